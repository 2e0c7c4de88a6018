using Kcore.Daemon.Persistence;
using Kcore.Daemon.Tests.Persistence;
using Kcore.Daemon.Vms.Records;

namespace Kcore.Daemon.Tests.Vms;

public sealed class PostponedRecordTests
{
    [Fact]
    public void A_change_that_may_wait_takes_effect_at_once_and_is_stored_when_the_database_accepts_it()
    {
        using var database = new TestDatabase();
        var table = new VmTable(database.Database);
        VmRecord vm = table.Change(_ => VmSample.Record)!;
        database.Database.Write(
            c => SqlStatement.Run(c, "CREATE TRIGGER refuse BEFORE UPDATE ON vm BEGIN SELECT RAISE(FAIL, 'full'); END"));
        static VmRecord Stopped(VmRecord record) => record with { IsWanted = false };

        Assert.Throws<StorageException>(() => table.Change(vm, Stopped));
        Assert.True(table.Current.Current.Find(vm.Id)!.IsWanted);
        table.ChangeEvenIfFull(vm, Stopped);
        Assert.False(table.Current.Current.Find(vm.Id)!.IsWanted);
        Assert.Throws<StorageException>(table.StorePostponed);
        Assert.Equal(vm.Id, Assert.Single(table.Postponed.Current));

        database.Database.Write(c => SqlStatement.Run(c, "DROP TRIGGER refuse"));
        table.StorePostponed();
        Assert.Empty(table.Postponed.Current);
        Assert.False(new VmTable(database.Reopen()).Current.Current.Find(vm.Id)!.IsWanted);
    }
}
