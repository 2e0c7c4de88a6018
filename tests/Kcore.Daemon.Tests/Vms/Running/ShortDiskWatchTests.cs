using Kcore.Daemon.Tests.Persistence;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Running;
using Kcore.TestKit;

namespace Kcore.Daemon.Tests.Vms.Running;

public sealed class ShortDiskWatchTests : IDisposable
{
    private const int Bytes = 1 << 20;

    private readonly TestDatabase _database = new();

    public void Dispose() => _database.Dispose();

    /// <summary>The wait has no time limit, so only the report of the kernel can end it.</summary>
    [Theory]
    [InlineData(0)]
    [InlineData(3)]
    public async Task A_truncation_begins_the_next_turn_and_a_write_does_not(int writes)
    {
        string folder = Path.GetDirectoryName(_database.File)!;
        var directories = new VmDirectories(Path.Combine(folder, "data"), Path.Combine(folder, "run"));
        VmRecord vm = VmSample.Record with { DiskBytes = Bytes };
        var table = new VmTable(_database.Database);
        table.Change(_ => vm);
        LocalVm local = VmSample.OwnerOf(table).Of(vm);
        Directory.CreateDirectory(directories.Of(vm).Directory);
        await using var disk = new FileStream(directories.Of(vm).Disk, FileMode.Create, FileAccess.Write, FileShare.ReadWrite, bufferSize: 0);
        disk.SetLength(Bytes);

        new ShortDiskWatch(local, directories, TimeProvider.System).Follow(vm);
        Task turn = local.Watch.ChangedAsync(CancellationToken.None);
        for (int i = 0; i < writes; i++)
        {
            disk.WriteByte(1);
            await Task.WhenAny(turn, Task.Delay(TimeSpan.FromMilliseconds(100)));
        }

        Assert.False(turn.IsCompleted);
        disk.SetLength(Bytes / 2);

        await turn.WaitAsync(Until.Timeout);
    }
}
