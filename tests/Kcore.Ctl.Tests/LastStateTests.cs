using Kcore.Transfers.Restores;
using Kcore.Transfers.Store;

namespace Kcore.Ctl.Tests;

/// <summary>Which VMs a restore of a whole cluster brings back.</summary>
public sealed class LastStateTests
{
    private static readonly DateTimeOffset _start = new(2027, 1, 1, 0, 0, 0, TimeSpan.Zero);

    [Fact]
    public void A_deleted_VM_and_one_without_a_backup_are_only_named()
    {
        var state = LastState.Of([Backup(0, "alpha=1", "alpha=1,db=2"), Backup(90, "db=2", "db=2,new=3")], "other");

        Assert.Equal("db from db", TextOf(state));
        Assert.Equal(("alpha", "new", "db"), (Assert.Single(state.Deleted).Folder, Assert.Single(state.WithoutBackup), state.Newest?.Folder));
    }

    [Fact]
    public void A_VM_that_was_renamed_after_its_backup_returns_with_the_new_name() =>
        Assert.Equal("shop from db, web from web", TextOf(LastState.Of([Backup(0, "db=1", "db=1"), Backup(1, "web=2", "shop=1,web=2")], "other")));

    [Fact]
    public void A_name_that_another_machine_has_taken_does_not_bring_back_the_old_data()
    {
        var state = LastState.Of([Backup(0, "db=1", "db=1"), Backup(1, "web=2", "db=3,web=2")], "other");

        Assert.Equal(("web from web", "db", "db"), (TextOf(state), Assert.Single(state.Deleted).Folder, Assert.Single(state.WithoutBackup)));
    }

    [Fact]
    public void Of_backups_without_a_list_each_machine_returns_once_and_much_older_ones_are_doubtful()
    {
        var state = LastState.Of([Backup(0, "old=1", null, null), Backup(50, "db=2", null, null), Backup(60, "shop=2", null, null)], "other");

        Assert.Equal([("old", true), ("shop", false)], state.Vms.Select(vm => (vm.Name, vm.MayBeDeleted)));
    }

    [Fact]
    public void A_VM_does_not_count_as_deleted_only_because_a_wrong_clock_ranks_its_backup_low()
    {
        LatestBackup doubtful = Backup(0, "db=2", "db=2") with { File = BackupFolder.NameOf(_start.AddYears(1)) + ".qcow2" };

        var state = LastState.Of([doubtful, Backup(1, "old=1", "old=1")], "other");

        Assert.Equal([("db", true), ("old", false)], state.Vms.Select(vm => (vm.Name, vm.MayBeDeleted)));
    }

    [Fact]
    public void A_list_also_decides_about_backups_of_an_older_version() =>
        Assert.Equal("db from db", TextOf(LastState.Of([Backup(0, "old=1", null, null), Backup(1, "db=2", "db=2")], "other")));

    /// <param name="later">The VMs of a second cluster. It is the successor if it has one of the first cluster.</param>
    /// <param name="present">The cluster that restores.</param>
    [Theory]
    [InlineData("mail=9", "c3", "db from db, mail from mail, web from web")]
    [InlineData("mail=9,db=1", "c3", "db from db, mail from mail")]
    [InlineData("mail=9,db=1", "c2", "db from db, mail from mail, web from web")]
    public void Only_a_successor_decides_about_the_VMs_of_another_cluster_and_not_while_it_repeats_its_restore(string later, string present, string expected)
    {
        LatestBackup[] folders = [Backup(0, "db=1", "db=1,web=2"), Backup(1, "web=2", "db=1,web=2"), Backup(2, "mail=9", later, "c2")];

        Assert.Equal(expected, TextOf(LastState.Of(folders, present)));
    }

    [Fact]
    public void After_any_history_the_VMs_of_the_last_backup_return_with_their_own_latest_data()
    {
        for (int seed = 0; seed < 500; seed++)
        {
            var random = new Random(seed);
            Dictionary<string, int> vms = [], listed = [];
            Dictionary<int, LatestBackup> latest = [];
            for (int day = 0; day < 40; day++)
            {
                string name = $"vm{random.Next(6)}", other = $"vm{random.Next(6)}";
                if (!vms.TryGetValue(name, out int instance))
                {
                    vms[name] = day;
                }
                else if (random.Next(2) == 0)
                {
                    latest[instance] = Backup(day, $"{name}={instance}", string.Join(',', vms.Select(vm => $"{vm.Key}={vm.Value}")));
                    listed = new(vms);
                }
                else if (vms.Remove(name) && random.Next(2) == 0)
                {
                    vms[other] = instance;
                }
            }

            var state = LastState.Of(latest.Values.OrderBy(_ => random.Next()), "other");

            Assert.Equal(
                listed.Where(vm => latest.ContainsKey(vm.Value)).OrderBy(vm => vm.Key, StringComparer.Ordinal).Select(vm => (seed, vm.Key, latest[vm.Value])),
                state.Vms.Select(vm => (seed, vm.Name, vm.Backup)));
            Assert.Equal(latest.Count, state.Vms.Length + state.Deleted.Length);
            Assert.Equal(listed.Count, state.Vms.Length + state.WithoutBackup.Length);
        }
    }

    [Fact]
    public void The_names_in_the_present_cluster_count_more_than_those_in_its_backups()
    {
        LatestBackup[] folders = [Backup(0, "new=2", "app=1,new=2"), Backup(1, "app=1", "app=1,new=2")];

        var swapped = LastState.Of(folders, "c1", new VmIdentity("old", "1"), new VmIdentity("app", "2"));
        var replaced = LastState.Of(folders, "c1", new VmIdentity("app", "2"));

        Assert.Equal(("app from new, old from app", 0), (TextOf(swapped), swapped.WithoutBackup.Length));
        Assert.Equal(("app from new", "app"), (TextOf(replaced), Assert.Single(replaced.Deleted).Folder));
    }

    private static string TextOf(LastState state) => string.Join(", ", state.Vms.Select(vm => $"{vm.Name} from {vm.Backup.Folder}"));

    /// <param name="vm">NAME=INSTANCE.</param>
    private static LatestBackup Backup(int day, string vm, string? list, string? cluster = "c1")
    {
        string[] own = vm.Split('=');
        var record = BackupRecord.Parse(
            $"kind: VM\nmetadata: {{name: {own[0]}}}\ninstanceId: '{own[1]}'\nclusterId: {cluster}\nclusterVms: {list}\nconsistency: crash\n");
        return new LatestBackup(own[0], $"{day}.qcow2", _start.AddDays(day), day, record);
    }
}
