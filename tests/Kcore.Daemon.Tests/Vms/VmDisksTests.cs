using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Persistence;
using Kcore.Daemon.Tests.Persistence;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Health;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Seed;
using Kcore.TestKit;

namespace Kcore.Daemon.Tests.Vms;

/// <summary>A command deletes only what it created itself or what the user named. Each test is one way in which a disk could be lost.</summary>
public sealed class VmDisksTests : IDisposable
{
    private const string Old = "PAYROLL";

    private static readonly VmRecord _db = VmSample.Record with { Name = "db", DiskBytes = 1 << 20 };

    private readonly string _directory = Directory.CreateTempSubdirectory("kcore-disks-").FullName;
    private readonly VmDirectories _directories;
    private readonly VmDisks _disks;

    public VmDisksTests()
    {
        _directories = new VmDirectories(Path.Combine(_directory, "data"), Path.Combine(_directory, "run"));
        _disks = new VmDisks(_directories);
    }

    private VmFiles Files => _directories.Of(_db.Name);

    private string[] Kept => Directory.Exists(_directories.Kept) ? Directory.GetFiles(_directories.Kept, "*.raw") : [];

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    [Fact]
    public void A_deleted_VM_loses_its_files_and_no_others()
    {
        Make(_db);
        string copy = Path.Combine(Files.Directory, "before-upgrade.raw");
        File.WriteAllText(copy, "a copy that the user made");
        Directory.CreateDirectory(Files.Sockets);

        _disks.Remove(_db);

        Assert.Equal([copy], Directory.GetFileSystemEntries(Files.Directory));
        Assert.False(Directory.Exists(Files.Sockets));
        File.Delete(copy);
        _disks.Remove(_db);
        Assert.False(Directory.Exists(Files.Directory));
    }

    [Fact]
    public void The_creation_of_the_first_VM_does_not_continue_below_an_empty_mount_point()
    {
        VmRecord first = _disks.Settle(_db with { Phase = VmPhase.Creating }).Vm;
        var known = new VmSet(ImmutableSortedDictionary<string, VmRecord>.Empty.Add(first.Name, first));
        _disks.CheckMounted(known);

        Directory.Delete(_directories.OfVms);

        Assert.Contains("not mounted", Assert.Throws<RefusedException>(() => _disks.CheckMounted(known)).Message, StringComparison.Ordinal);
    }

    [Fact]
    public void A_creation_does_not_continue_in_a_storage_that_is_no_longer_mounted()
    {
        string root = Directory.CreateDirectory(Path.Combine(_directory, "fast")).FullName;
        var directories = new VmDirectories(_directories.Data, Path.Combine(_directory, "run"))
        {
            Storages = ImmutableSortedDictionary<string, string>.Empty.Add("fast", root),
        };
        var store = new DiskStore(directories);
        VmRecord first = new VmDisks(directories).Settle(_db with { Phase = VmPhase.Creating, Storage = "fast" }).Vm;
        var known = new VmSet(ImmutableSortedDictionary<string, VmRecord>.Empty.Add(first.Name, first));
        store.CheckStillMounted(first, known);

        Directory.Delete(store.SignOfVms("fast"));

        RefusedException refusal = Assert.Throws<RefusedException>(() => store.CheckStillMounted(first, known));
        Assert.Contains("not mounted", refusal.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void Nothing_is_created_while_the_disks_of_all_VMs_are_missing()
    {
        var none = new VmSet(ImmutableSortedDictionary<string, VmRecord>.Empty);
        VmSet one = new(none.Records.Add(_db.Name, _db)), other = new(one.Records.Add("web", _db with { Name = "web" }));

        _disks.CheckMounted(none);
        Problem problem = Assert.Throws<RefusedException>(() => _disks.CheckMounted(one)).Problem;
        Assert.Contains("probably not mounted", problem.Message, StringComparison.Ordinal);
        Assert.Equal($"df {_directories.Data}", problem.Next);
        Assert.False(Directory.Exists(_directories.Data));

        // If one disk is there, its file system is mounted.
        Make(_db);
        _disks.CheckMounted(other);

        // A label proves it too, and an empty file system that is mounted is a new drive.
        File.Delete(Files.Disk);
        _disks.CheckMounted(other);
        Assert.Null(new VmDisks(new VmDirectories("/proc", _directories.Runtime)).UnmountedOf(_db, one));
    }

    [Fact]
    public void Nothing_is_created_below_the_mount_point_of_a_node_that_has_only_replicas()
    {
        VmSet replicas = new(ImmutableSortedDictionary<string, VmRecord>.Empty.Add(_db.Name, _db with { Phase = VmPhase.Standby }));
        Directory.CreateDirectory(_directories.Images);

        Problem problem = Assert.Throws<RefusedException>(() => _disks.CheckMounted(replicas)).Problem;
        Assert.Contains("none of this node's replicas", problem.Message, StringComparison.Ordinal);

        // The advice for a file system that is gone.
        Directory.CreateDirectory(_directories.OfVms);
        _disks.CheckMounted(replicas);

        // A new drive is empty too, but mounted.
        new VmDisks(new VmDirectories("/proc", _directories.Runtime)).CheckMounted(replicas);
    }

    [Fact]
    public void A_kept_disk_has_a_place_where_no_later_VM_finds_it()
    {
        Make(_db);
        string path = _disks.KeptPathOf(_db);
        _disks.Remove(_db with { KeepDisk = true });

        // A deletion is repeated after a crash.
        _disks.Remove(_db with { KeepDisk = true });
        (VmRecord next, var warnings) = _disks.Settle(_db with { Id = 8 });
        Make(next);
        _disks.Remove(next);

        Assert.Empty(warnings);
        Assert.Equal([path], Kept);
        Assert.Equal(Old, Content(path));
    }

    [Fact]
    public void A_kept_disk_and_its_snapshots_have_their_UEFI_variables_beside_them()
    {
        Make(_db);
        var snapshot = new SnapshotFiles(Files, "old");
        File.WriteAllText(Files.FirmwareVariables, "present entries");
        File.WriteAllText(snapshot.Disk, "disk");
        File.WriteAllText(snapshot.Firmware.Variables, "old entries");
        string path = Path.ChangeExtension(_disks.KeptPathOf(_db), null);

        _disks.Remove(_db with { KeepDisk = true });

        Assert.Equal(("present entries", "old entries"), (File.ReadAllText(path + ".fd"), File.ReadAllText(path + "-old.fd")));
    }

    [Fact]
    public void A_kept_disk_has_its_TPM_beside_it()
    {
        Make(_db);
        File.WriteAllText(Files.Tpm, "the key of the disk");
        string path = _disks.KeptPathOf(_db);

        _disks.Remove(_db with { KeepDisk = true });

        Assert.Equal("the key of the disk", File.ReadAllText(Path.ChangeExtension(path, ".tpm")));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_VM_created_again_continues_with_the_disk_that_survived(bool isLabelled)
    {
        Make(_db, isLabelled);
        SeedImage.Write(Files.Seed, SeedText.For("db", "de45f78ef1a8a4dcb920eff18dea5492", [], [], null));

        (VmRecord again, var warnings) = _disks.Settle(_db with { Id = 8, CreatedAt = DateTimeOffset.UnixEpoch.AddYears(50) });

        Assert.Equal(Old, Content(Files.Disk));
        Assert.Equal("de45f78ef1a8a4dcb920eff18dea5492", again.InstanceId);
        Assert.Contains("continues with its disk", Assert.Single(warnings), StringComparison.Ordinal);

        // The creation is refused, for example because its address is taken.
        _disks.Remove(again);
        Assert.Equal(Old, Content(Files.Disk));

        // Only a created VM owns the disk.
        _disks.Claim(again);
        _disks.Remove(again);
        Assert.False(File.Exists(Files.Disk));
    }

    [Fact]
    public void A_larger_disk_than_the_backup_knows_keeps_its_size()
    {
        Make(_db);
        using (FileStream disk = File.OpenWrite(Files.Disk))
        {
            disk.SetLength(2 << 20);
        }

        Assert.Equal(2 << 20, _disks.Settle(_db with { Id = 8 }).Vm.DiskBytes);
    }

    [Fact]
    public void A_VM_with_another_image_gets_a_new_disk_and_the_old_one_is_kept()
    {
        Make(_db);

        (VmRecord vm, var warnings) = _disks.Settle(_db with { Id = 8, Image = new VmImage("alpine-3.24", null, null) });

        Assert.Null(vm.InstanceId);
        Assert.False(Directory.Exists(Files.Directory));
        Assert.Equal(Old, Content(Assert.Single(Kept)));
        Assert.Contains(Kept[0], Assert.Single(warnings), StringComparison.Ordinal);
    }

    [Fact]
    public void A_disk_that_was_kept_by_an_older_version_is_no_disk_of_a_new_VM()
    {
        // Older versions left the disk alone in its directory.
        Directory.CreateDirectory(Files.Directory);
        File.WriteAllBytes(Files.Disk, Disk());

        _disks.Settle(_db with { Id = 8 });

        Assert.False(File.Exists(Files.Disk));
        Assert.Equal(Old, Content(Assert.Single(Kept)));
    }

    [Fact]
    public void A_VM_that_arrives_from_another_node_replaces_no_disk()
    {
        Make(_db);
        _disks.SetAside(_db.Name, 8);
        Assert.False(File.Exists(Files.Disk));
        Assert.Equal(Old, Content(Assert.Single(Kept)));
    }

    [Fact]
    public void A_record_from_an_older_copy_of_the_database_does_not_own_the_disk_of_a_newer_VM()
    {
        Make(_db);
        VmRecord older = _db with { Id = 3 };
        Assert.False(_disks.Owns(older));
        _disks.Remove(older);
        Assert.Equal(Old, Content(Files.Disk));
    }

    [Fact]
    public void Snapshots_are_deleted_only_with_their_VM()
    {
        // For each way in which a disk leaves the directory of its VM: what happens to its snapshot.
        (Action Step, bool IsKept)[] ways =
        [
            (() => _disks.Remove(_db), false),
            (() => _disks.Remove(_db with { KeepDisk = true }), true),
            (() => _disks.Settle(_db with { Id = 8, Image = new VmImage("alpine-3.24", null, null) }), true),
            (() => _disks.SetAside(_db.Name, 8), true),
        ];
        foreach ((Action step, bool isKept) in ways)
        {
            foreach (bool hasDisk in (bool[])[true, false])
            {
                Make(_db);
                var snapshot = new SnapshotFiles(Files, "before-upgrade");
                File.WriteAllText(snapshot.Disk, Old + " before");
                if (!hasDisk)
                {
                    // A roll back was interrupted.
                    File.Delete(Files.Disk);
                }

                step();

                Assert.False(Directory.Exists(Files.Directory));
                Assert.Equal(isKept ? (hasDisk ? 2 : 1) : 0, Kept.Length);
                Assert.Equal(isKept ? 1 : 0, Kept.Count(k => k.EndsWith("-before-upgrade.raw", StringComparison.Ordinal) && File.ReadAllText(k) == Old + " before"));
                Array.ForEach(Kept, File.Delete);
            }
        }
    }

    [Fact]
    public void Snapshots_of_one_name_become_another_detached_disk_each_time()
    {
        for (int times = 1; times <= 2; times++)
        {
            Make(_db);
            File.WriteAllText(new SnapshotFiles(Files, "before-upgrade").Disk, Old + times);

            string kept = Assert.Single(_disks.KeepSnapshots(Files, _db.Name, _db.Id));

            Assert.Empty(_disks.KeepSnapshots(Files, _db.Name, _db.Id));
            Assert.Equal(Old + times, File.ReadAllText(kept));
            Assert.Equal(Old, Content(Files.Disk));
            _disks.Remove(_db);
            Assert.Equal(times, Kept.Length);
        }
    }

    [Fact]
    public void Snapshots_stay_if_they_belong_to_another_VM_or_if_the_VM_continues_with_its_disk()
    {
        Make(_db);
        var snapshot = new SnapshotFiles(Files, "before-upgrade");
        File.WriteAllText(snapshot.Disk, Old);
        _disks.Remove(_db with { Id = 3 });
        _disks.Settle(_db with { Id = 8 });
        Assert.Equal([snapshot.Disk], SnapshotFiles.Of(Files).Select(s => s.Disk));
        File.Delete(Files.Disk);
        _disks.Remove(_db with { Id = 3 });
        Assert.Equal([snapshot.Disk], SnapshotFiles.Of(Files).Select(s => s.Disk));
    }

    [Fact]
    public void A_dry_run_gives_the_same_warnings_and_changes_nothing()
    {
        Make(_db);
        string[] before = Directory.GetFileSystemEntries(_directory, "*", SearchOption.AllDirectories);
        foreach (VmRecord next in (VmRecord[])[_db with { Id = 8 }, _db with { Id = 8, Image = new VmImage("alpine-3.24", null, null) }])
        {
            (_, var planned) = _disks.Settle(next, dryRun: true);

            Assert.Equal(before, Directory.GetFileSystemEntries(_directory, "*", SearchOption.AllDirectories));
            Assert.Equal(Assert.Single(planned), Assert.Single(_disks.Settle(next).Warnings));
        }
    }

    [Fact]
    public void A_VM_whose_record_is_damaged_stays_visible_and_owns_its_disk()
    {
        using var database = new TestDatabase();
        var table = new VmTable(database.Database);
        table.Change(_ => _db);
        table.Change(_ => _db with { Id = 8, Name = "web" });
        database.Database.Write(c => SqlStatement.Run(c, "UPDATE vm SET body=substr(body, 1, 70) WHERE id=$0", Uid.Bytes(_db.Id)));
        Make(_db);

        table = new VmTable(database.Reopen());

        Assert.Equal(VmPhase.Ready, table.Current.Current.Find("web")!.Phase);
        VmRecord damaged = table.Current.Current.Find("db")!;
        Assert.Equal((_db.Id, VmPhase.Unreadable), (damaged.Id, damaged.Phase));
        Assert.Empty(new LostVms(table, _directories).Findings);
        Assert.Equal(Old, Content(Files.Disk));
        _disks.Remove(damaged);
        Assert.False(File.Exists(Files.Disk));
    }

    [Fact]
    public void A_VM_whose_record_is_lost_is_named()
    {
        using var database = new TestDatabase();
        var table = new VmTable(database.Database);
        var lost = new LostVms(table, _directories);
        Assert.Empty(lost.Findings);
        Make(_db);
        Assert.Contains("VM 'db'", Assert.Single(lost.Findings).Text, StringComparison.Ordinal);
        Directory.CreateDirectory(Files.Sockets);
        File.WriteAllText(Files.Control, "");
        Assert.Equal("systemctl stop kcore-vm-db.service", Assert.Single(lost.Findings).Next?.Command);
        table.Change(_ => _db);
        Assert.Empty(lost.Findings);
    }

    [Fact]
    public void Only_one_class_deletes_files_of_VMs_and_images() => Assert.Empty(
        from path in Repository.Sources("Kcore.Daemon/Vms")
        where Path.GetFileName(path) != "OwnFiles.cs"
        let text = Repository.Read(path)
        where ((string[])[" File.Delete", "(File.Delete", "Directory.Delete"]).Any(call => text.Contains(call, StringComparison.Ordinal))
        select path);

    [Fact]
    public void A_path_to_a_disk_is_not_enough_to_delete_it()
    {
        Make(_db);
        Assert.All([Files.Disk, Files.FirmwareVariables, Path.Combine(_directory, "movies.raw")], path => Assert.Throws<InvalidOperationException>(() => OwnFiles.Delete(path)));
        Assert.Equal(Old, Content(Files.Disk));
    }

    /// <summary>Creates all files that a VM can have.</summary>
    private void Make(VmRecord vm, bool isLabelled = true)
    {
        VmDisks.MakeDirectory(Files);
        foreach (string file in (string[])[Files.Seed, Files.FirmwareVariables, Files.ConsoleLog, Files.ConsoleLog + ".1", Files.HypervisorLog, Files.Start,
            Files.Disk + ".part"])
        {
            File.WriteAllText(file, "x");
        }

        File.WriteAllBytes(Files.Disk, Disk());
        if (isLabelled)
        {
            _disks.Claim(vm);
        }
    }

    private static byte[] Disk() => [.. System.Text.Encoding.ASCII.GetBytes(Old), .. new byte[(1 << 20) - Old.Length]];

    private static string Content(string path) => System.Text.Encoding.ASCII.GetString(File.ReadAllBytes(path).AsSpan(0, Old.Length));
}
