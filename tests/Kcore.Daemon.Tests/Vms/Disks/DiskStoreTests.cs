using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Records;

namespace Kcore.Daemon.Tests.Vms.Disks;

/// <summary>A data disk is deleted only by a user who names it. Each test is one way in which it could be lost.</summary>
public sealed class DiskStoreTests : IDisposable
{
    private const string Content = "PAYROLL";

    private readonly string _directory = Directory.CreateTempSubdirectory("kcore-further-").FullName;
    private readonly VmDirectories _directories;
    private readonly VmDisks _disks;
    private readonly DiskStore _files;
    private readonly VmRecord _db;

    public DiskStoreTests()
    {
        string fast = Directory.CreateDirectory(Path.Combine(_directory, "fast")).FullName;
        _directories = new VmDirectories(Path.Combine(_directory, "data"), Path.Combine(_directory, "run"))
        {
            Storages = ImmutableSortedDictionary<string, string>.Empty.Add("fast", fast),
        };
        _disks = new VmDisks(_directories);
        _files = new DiskStore(_directories);
        VmDisk[] disks = [new VmDisk("data", 1 << 20, 0), new VmDisk("log", 1 << 20, 1) { Storage = "fast" }];
        _db = VmSample.Record with { Name = "db", Disks = [.. disks] };
    }

    private string[] Kept => [.. _files.Kept.All().Select(k => $"{k.Storage}/{k.Name}: {File.ReadAllText(k.Path)[..Content.Length]}")];

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    [Fact]
    public void The_deletion_of_a_VM_needs_no_new_directory_because_its_file_system_may_be_full()
    {
        Make(hasBootDisk: true);
        string[] before = Directory.GetDirectories(_directory, "*", SearchOption.AllDirectories);

        _disks.Remove(_db);

        Assert.Empty(Directory.GetDirectories(_directory, "*", SearchOption.AllDirectories).Except(before, StringComparer.Ordinal));
    }

    [Fact]
    public void Data_disks_of_a_VM_are_kept_in_whatever_way_it_goes()
    {
        (string Way, Action Step)[] losses =
        [
            ("deleted", () => _disks.Remove(_db)),
            ("deleted with its disk kept", () => _disks.Remove(_db with { KeepDisk = true })),
            ("deleted with a damaged record", () => _disks.Remove(_db with { Disks = [], Phase = VmPhase.Unreadable })),
            ("replaced", () => _disks.Settle(_db with { Id = 8, Disks = [], Image = new VmImage("alpine-3.24", null, null) })),
            ("replaced by one from another node", () => _disks.SetAside(_db.Name, 8)),
        ];
        foreach ((string way, Action step, bool hasBootDisk) in losses.SelectMany(l => ((string, Action, bool)[])[(l.Way, l.Step, true), (l.Way, l.Step, false)]))
        {
            Make(hasBootDisk);

            step();
            step();

            Assert.True(Kept.Intersect(["/db-data: " + Content, "fast/db-log: " + Content]).Count() == 2, $"{way}: {string.Join(", ", Kept)}");
            Assert.Empty(_files.Of("db"));
            foreach (DiskFile kept in _files.Kept.All())
            {
                OwnFiles.Delete(kept, DiskWarrant.Named);
            }
        }
    }

    [Fact]
    public void After_a_move_only_the_disks_that_have_moved_are_deleted()
    {
        Make(hasBootDisk: true);
        VmDisk unknown = new("unknown", 1 << 20, 2);
        _files.Create("db", unknown);
        File.WriteAllText(_files.PathOf("db", unknown), Content);
        var moved = new DiskWarrant.Moved(_disks.Claim(_db));

        _disks.RemoveCopy(_db, moved);
        _disks.RemoveCopy(_db, moved);

        Assert.Equal(["/db-unknown: " + Content], Kept);
        Assert.Empty(_files.Of("db"));
        Assert.False(Directory.Exists(_directories.Of("db").Directory));
        Assert.False(Directory.Exists(VmDirectories.InStorage(_directories.Storages["fast"], "db")));
    }

    [Fact]
    public void A_storage_that_cannot_be_read_does_not_prevent_that_other_VMs_leave()
    {
        VmFiles files = _directories.Of("db");
        VmDisks.MakeDirectory(files);
        var moved = new DiskWarrant.Moved(_disks.Claim(_db));
        Directory.CreateDirectory(Path.Combine(VmDirectories.InStorage(_directories.Storages["fast"], "db"), "disks.json"));

        _disks.RemoveCopy(_db with { Disks = [] }, moved);

        Assert.False(Directory.Exists(files.Directory));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Disks_that_were_never_given_to_a_moving_VM_are_kept(bool isOfAnother)
    {
        Make(hasBootDisk: true);
        if (isOfAnother)
        {
            _disks.Claim(_db with { Id = 8 });
        }

        // The disk in the usual directory belongs to the VM because of the label of its boot disk.
        _disks.RemoveCopy(_db, new DiskWarrant.Moved(new DiskLabels(_directories).Of(_db)?.History));

        string[] expected = isOfAnother ? ["/data", "fast/log"] : ["fast/db-log: " + Content];
        string[] left = [.. Kept, .. _files.Of("db").Select(f => $"{f.Storage}/{f.Name}")];
        Assert.Equal(expected, left);
    }

    [Fact]
    public void A_disk_returns_to_its_storage_when_the_VM_moves_back()
    {
        VmDisk log = _db.Disks[1], there = new DiskStore(_directories with { Storages = ImmutableSortedDictionary<string, string>.Empty }).Place(log);
        Assert.Null(there.Storage);
        Assert.Equal("fast", there.MissingStorage);
        Assert.Equal(log, _files.Place(there));
        Assert.Equal(_db.Disks[0], _files.Place(_db.Disks[0]));
    }

    [Theory]
    [InlineData("fast", null)]
    [InlineData(null, "fast")]
    public void A_replica_stays_where_it_is_and_the_next_one_gets_the_storage_to_which_the_disk_was_moved(string? moved, string? former)
    {
        VmRecord owner = _db.WithDisk("log", d => d with { Storage = moved });
        VmRecord replica = _db.WithDisk("log", d => d with { Storage = former }) with { Phase = VmPhase.Standby };
        for (int announcement = 0; announcement < 2; announcement++)
        {
            replica = _files.Place(owner, replica) with { Phase = VmPhase.Standby };
            Assert.Equal((former, moved), (replica.Disks[1].Storage, replica.Disks[1].ChosenStorage));
        }

        Assert.Equal(owner.Disks[1], _files.Place(VmJson.Read(VmJson.Write(replica))!, known: null).Disks[1]);
    }

    [Fact]
    public void Kept_disks_are_found_by_the_name_of_their_VM()
    {
        Make(hasBootDisk: true);
        _disks.Remove(_db);
        VmDisk other = new("data", 1 << 20, 0);
        _files.Create("db-02", other);
        _files.Kept.KeepAll("db-02");

        var known = new VmSet(ImmutableSortedDictionary<string, VmRecord>.Empty.Add("db-02", _db with { Name = "db-02" }));
        Assert.Equal(["db-data", "db-log"], _files.Kept.LastingOf("db", known).Select(k => k.Name));
        Assert.Equal(["db-02-data"], _files.Kept.LastingOf("db-02", known).Select(k => k.Name));
    }

    [Fact]
    public void A_VM_that_was_created_again_has_all_its_disks()
    {
        Make(hasBootDisk: true);

        VmRecord again = _disks.Settle(_db with { Id = 8, Disks = [] }).Vm;

        Assert.Equal<VmDisk>(_db.Disks, again.Disks);
        Assert.Empty(_files.Kept.All());
    }

    [Fact]
    public void A_VM_that_was_created_again_keeps_the_disks_that_its_new_hypervisor_cannot_attach()
    {
        Make(hasBootDisk: true);

        (VmRecord again, ImmutableArray<string> warnings) = _disks.Settle(_db with { Id = 8, Disks = [], Hypervisor = HypervisorKind.CloudHypervisor });

        Assert.Empty(again.Disks);
        Assert.Equal(2, Kept.Length);
        Assert.Contains(warnings, w => w.EndsWith("are kept (kctl get disks): data, log", StringComparison.Ordinal));
    }

    [Fact]
    public void A_disk_that_the_database_does_not_know_is_attached_again_if_it_belongs_to_the_VM()
    {
        Make(hasBootDisk: true);

        Assert.Equal<VmDisk>(_db.Disks, _files.WithUnknown(_db with { Disks = [] }).Disks);
        Assert.Same(_db, _files.WithUnknown(_db));
        VmRecord other = _db with { Id = 8, Disks = [] };
        Assert.Same(other, _files.WithUnknown(other));
    }

    [Fact]
    public void Kept_disks_of_one_name_replace_each_other_never()
    {
        foreach (string expected in (string[])["db-data", "db-data-2", "db-data-3"])
        {
            _files.Create("db", _db.Disks[0]);
            Assert.Equal(expected, _files.Kept.NameFor("db", "data"));
            Assert.Equal(expected, _files.Kept.Keep(_files.Of("db").Single(), "db", "db-data"));
        }

        // A kept disk becomes one of another VM, and grows.
        VmDisk taken = new("old", 2 << 20, 5);
        _files.Kept.Take(_files.Kept.Find("db-data-2"), "web", taken);
        Assert.Equal(2 << 20, new FileInfo(_files.PathOf("web", taken)).Length);

        // It stays if it cannot become so small.
        Assert.Throws<RefusedException>(() => _files.Kept.Take(_files.Kept.Find("db-data-3"), "web", new VmDisk("small", 1 << 19, 6)));
        Assert.Equal(["db-data", "db-data-3"], _files.Kept.All().Select(k => k.Name).Order());
        Assert.Equal(ErrorCode.NotFound, Assert.Throws<RefusedException>(() => _files.Kept.Find("db-data-2")).Problem.Code);

        // A storage that was not mounted may come back with a disk of the same name.
        File.WriteAllText(Path.Combine(Directory.CreateDirectory(Path.Combine(_directories.Storages["fast"], "kept")).FullName, "db-data.raw"), Content);
        Assert.Contains("2 detached disks", Assert.Throws<RefusedException>(() => _files.Kept.Find("db-data")).Message, StringComparison.Ordinal);
    }

    [Fact]
    public void A_hypervisor_cannot_make_the_daemon_change_another_file()
    {
        string other = Path.Combine(_directory, "other"), link = Path.Combine(_directory, "attached-data.raw");
        File.WriteAllText(other, Content);
        File.CreateSymbolicLink(link, other);

        Assert.Throws<IOException>(() => DiskStore.Grow(link, 1 << 20));
        Assert.Equal(Content, File.ReadAllText(other));
    }

    [Fact]
    public void Nothing_is_created_in_a_storage_that_is_missing_or_not_mounted()
    {
        var known = new VmSet(ImmutableSortedDictionary<string, VmRecord>.Empty.Add("db", _db));
        Assert.Contains("known: fast", Assert.Throws<RefusedException>(() => _files.CheckStorage("slow", known)).Problem.Details);
        Assert.Contains("not mounted", Assert.Throws<RefusedException>(() => _files.CheckStorage("fast", known)).Message, StringComparison.Ordinal);
        _files.Create("db", _db.Disks[1]);
        _files.CheckStorage("fast", known);
        Directory.Delete(_directories.Storages["fast"], recursive: true);
        Assert.Contains("not mounted", Assert.Throws<RefusedException>(() => _files.CheckStorage("fast", known)).Message, StringComparison.Ordinal);
        _files.MakeFolders(_db);
        Assert.False(Directory.Exists(_directories.Storages["fast"]));
    }

    private void Make(bool hasBootDisk)
    {
        VmDisks.MakeDirectory(_directories.Of("db"));
        if (hasBootDisk)
        {
            File.WriteAllBytes(_directories.Of("db").Disk, new byte[1 << 20]);
        }

        _disks.Claim(_db);
        foreach (VmDisk disk in _db.Disks)
        {
            _files.Create("db", disk);
            using FileStream file = File.OpenWrite(_files.PathOf("db", disk));
            file.Write(System.Text.Encoding.ASCII.GetBytes(Content));
        }
    }
}
