using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Tests.Catalog;
using Kcore.Daemon.Tests.Vms.HighAvailability;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Snapshots;

namespace Kcore.Daemon.Tests.Vms.Disks;

/// <summary>The VM has a data disk in the storage <c>fast</c>, and one in the usual directory.</summary>
public sealed class LeftSnapshotsTests : IAsyncLifetime
{
    private static readonly VmRecord _vm = CopyNode.Vm;
    private static readonly DateTimeOffset _taken = new(2026, 3, 1, 12, 0, 0, TimeSpan.Zero);

    private readonly CopyNode _node = new();

    private SnapshotDisks Disks => new(_node.Directories);

    private LeftFolder Folder => Assert.Single(_node.Snapshots.Folders());

    public async ValueTask InitializeAsync() => await _node.CopyAsync("boot", "data1", "log");

    public async ValueTask DisposeAsync() => await _node.DisposeAsync();

    [Fact]
    public void A_snapshot_outlives_the_replica_and_a_rename_with_all_its_files_and_its_time()
    {
        Take(_vm, "one", "old");

        _node.Snapshots.Leave(_vm);
        _node.Snapshots.Leave(_vm);
        _node.Disposal.Discard(_node.Record, DiskWarrant.VmDeleted, "a test");
        VmRecord renamed = _vm with { Name = "store" };
        VmDisks.MakeDirectory(_node.Directories.Of("store"));
        _node.Disks.Claim(renamed);
        _node.Snapshots.Return(Folder, renamed);

        SnapshotFiles returned = Assert.Single(SnapshotFiles.Of(_node.Directories.Of("store")));
        AssertHas(returned, "old");
        Assert.Equal(("one", _taken), (returned.Name, returned.DescribeBoot("").CreatedAt));
        Assert.Empty(_node.Kept);
        Assert.Empty(LeftDirectories());
    }

    [Theory]
    [InlineData(3)]
    [InlineData(63)]
    public void A_returning_snapshot_gets_a_number_if_its_name_is_taken(int length)
    {
        string name = new('a', length);
        Take(_vm, name, "old");
        _node.Snapshots.Leave(_vm);
        SnapshotFiles newer = Take(_vm, name, "new");

        _node.Snapshots.Return(Folder, _vm);

        AssertHas(newer, "new");
        AssertHas(new SnapshotFiles(newer.Vm, new string('a', Math.Min(length, 61)) + "-2"), "old");
        Assert.Equal(2, SnapshotFiles.Of(newer.Vm).Length);
    }

    [Fact]
    public void A_snapshot_does_not_return_to_the_directory_of_another_VM()
    {
        Take(_vm, "one", "old");
        _node.Snapshots.Leave(_vm);
        VmFiles files = _node.Directories.Of(_vm.Name);
        DiskLabel.Of(_vm with { Id = _vm.Id + 1 }).Write(files.Label);

        _node.Snapshots.Return(Folder, _vm);

        Assert.Empty(SnapshotFiles.Of(files));
        AssertHas(new SnapshotFiles(Folder.Files, "one"), "old");
    }

    [Fact]
    public void A_snapshot_returns_only_when_the_storages_of_all_its_disks_are_mounted()
    {
        Take(_vm, "one", "old");
        _node.Snapshots.Leave(_vm);
        (VmFiles files, string storage) = (_node.Directories.Of(_vm.Name), _node.Directories.Storages["fast"]);

        Directory.Move(storage, storage + "-unmounted");
        _node.Snapshots.Return(Folder, _vm);
        Assert.Empty(SnapshotFiles.Of(files));
        Directory.Move(storage + "-unmounted", storage);
        _node.Snapshots.Return(Folder, _vm);

        AssertHas(new SnapshotFiles(files, "one"), "old");
    }

    [Fact]
    public void A_snapshot_that_lacks_a_disk_at_the_failover_becomes_detached_disks()
    {
        SnapshotFiles snapshot = Take(_vm, "one", "old");
        File.Delete(Disks.PathOf(snapshot, _vm.Disks[0]));

        _node.Snapshots.Leave(_vm);

        Assert.Equal(["disk0 old", "log old"], _node.Kept);
        Assert.Empty(LeftDirectories());
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_move_that_a_crash_has_interrupted_ends_with_one_snapshot(bool wasCommitted)
    {
        SnapshotFiles source = Take(_vm, "one", "old");
        var target = new SnapshotFiles(LeftFolder.Of(_vm, _node.Directories).Files, "one");
        Link(source.Disk, wasCommitted ? target.Disk : target.Unfinished);
        Link(source.List, target.List);
        Link(Disks.PathOf(source, _vm.Disks[0]), Disks.PathOf(target, _vm.Disks[0]));
        if (wasCommitted)
        {
            Link(Disks.PathOf(source, _vm.Disks[1]), Disks.PathOf(target, _vm.Disks[1]));
            Link(source.Firmware.Tpm, target.Firmware.Tpm);
        }

        _node.Snapshots.Leave(_vm);

        Assert.Equal(target, Assert.Single(SnapshotFiles.Of(Folder.Files)));
        AssertHas(target, "old");
        Assert.Empty(_node.Files.FoldersOf(_vm.Name).SelectMany(folder => Directory.GetFiles(folder, "snapshot-*")));

        static void Link(string from, string to)
        {
            Directory.CreateDirectory(Path.GetDirectoryName(to)!);
            Assert.True(Host.Files.TryLink(from, to));
        }
    }

    [Fact]
    public void Only_the_named_snapshot_is_deleted_and_the_others_can_become_detached_disks_of_their_VM()
    {
        Take(_vm, "one", "old");
        Take(_vm, "two", "new");
        _node.Snapshots.Leave(_vm);

        Assert.False(_node.Snapshots.Delete(Folder, "store", "three"));
        Assert.True(_node.Snapshots.Delete(Folder, "store", "one"));
        _node.Snapshots.DetachAll(Folder, "store");

        Assert.Equal(["data new", "disk0 new", "log new"], _node.Kept);
        Assert.Equal("store", FormerVm.Read(_node.Files.Kept.Find($"store-{DiskLabel.Of(_vm).ShortId}-two-data")));
        Assert.Empty(LeftDirectories());
    }

    [Fact]
    public void A_migration_to_the_node_of_the_replica_leaves_the_snapshots_intact()
    {
        Take(_vm, "one", "old");

        _node.Held.Hold(_node.Record);

        AssertHas(new SnapshotFiles(Folder.Files, "one"), "old");
    }

    [Fact]
    public void Snapshots_are_left_in_the_storage_of_their_VM_although_another_storage_has_earlier_ones()
    {
        VmFiles earlier = LeftFolder.Of(_vm with { Storage = "fast" }, _node.Directories).Files;
        VmDisks.MakeDirectory(_node.Directories.In(storage: null, earlier.Name));
        Take(_vm, "one", "old");

        _node.Snapshots.Leave(_vm);

        AssertHas(new SnapshotFiles(LeftFolder.Of(_vm, _node.Directories).Files, "one"), "old");
    }

    [Theory]
    [InlineData("db")]
    [InlineData("db.copy")]
    [InlineData("db.1.snapshots")]
    [InlineData("db.0123456789abcdef0123456789abcdeg.snapshots")]
    [InlineData("db.0123456789abcdef0123456789abcdef.snapshots.old")]
    public void Other_directories_are_no_left_snapshots(string name) => Assert.Null(LeftFolder.Parse(name, _node.Directories));

    [Fact]
    public void The_name_of_a_folder_gives_its_VM_back()
    {
        var random = new Random(1);
        for (int i = 0; i < 1000; i++)
        {
            UInt128 id = new UInt128((ulong)random.NextInt64(), (ulong)random.NextInt64()) << random.Next(128) >> random.Next(128);
            var folder = LeftFolder.Of(_vm with { Id = id, Storage = i % 2 == 0 ? null : "fast" }, _node.Directories);
            Assert.Equal(folder, LeftFolder.Parse(folder.Files.Name, _node.Directories));
        }
    }

    [Theory]
    [InlineData(ReplicationEnd.None, true, null, "Stay")]
    [InlineData(ReplicationEnd.None, true, "Standby", "Stay")]
    [InlineData(ReplicationEnd.None, false, "Arriving", "Stay")]
    [InlineData(ReplicationEnd.Unprotected, true, null, "Stay")]
    [InlineData(ReplicationEnd.Unprotected, false, "Ready", "Return")]
    [InlineData(ReplicationEnd.None, false, null, "DetachIfLost")]
    [InlineData(ReplicationEnd.Deleted, true, "Standby", "Delete")]
    [InlineData(ReplicationEnd.DeletedKeepingDisks, true, "Ready", "Detach")]
    [InlineData(null, true, null, "Stay")]
    [InlineData(null, false, null, "DetachIfLost")]
    public void Only_the_deletion_of_the_VM_deletes_its_left_snapshots(ReplicationEnd? ending, bool isListed, string? phase, string fate)
    {
        var row = new ProtectionFact(_vm.Id, _vm.Name, TestFacts.B, TestFacts.A, false, false);
        VmPhase? here = phase is null ? null : Enum.Parse<VmPhase>(phase);

        Assert.Equal(fate, LeftSnapshotRule.FateOf(ending is null ? null : row with { Ending = ending.Value }, isListed, here).ToString());
    }

    private SnapshotFiles Take(VmRecord vm, string name, string word)
    {
        var snapshot = new SnapshotFiles(_node.Directories.Of(vm.Name), name);
        Disks.Write(snapshot, new SnapshotList([.. vm.Disks]));
        foreach (VmDisk disk in vm.Disks)
        {
            File.WriteAllText(Disks.PathOf(snapshot, disk), $"{disk.Name} {word}");
        }

        File.WriteAllText(snapshot.Firmware.Tpm, $"tpm {word}");
        File.WriteAllText(snapshot.Disk, $"disk0 {word}");
        SnapshotFiles.Date(snapshot.Disk, _taken);
        return snapshot;
    }

    private void AssertHas(SnapshotFiles snapshot, string word) => Assert.Equal(
        [$"disk0 {word}", $"data {word}", $"log {word}", $"tpm {word}"],
        Disks.SetOf(snapshot).Select(disk => disk.Path).Append(snapshot.Firmware.Tpm).Select(File.ReadAllText));

    private IEnumerable<string> LeftDirectories() =>
        _node.Files.FoldersOf(LeftFolder.Of(_vm, _node.Directories).Files.Name).Where(Directory.Exists);
}
