using System.Collections.Immutable;
using System.Net;
using System.Runtime.InteropServices;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Findings;
using Kcore.Daemon.Tests.Catalog;
using Kcore.Daemon.Tests.Vms.HighAvailability;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Health;
using Kcore.Daemon.Vms.Records;
using Kcore.Gossip;

namespace Kcore.Daemon.Tests.Vms.Disks;

/// <summary>The tests play node B, which has a VM, and which uses a root of node A too. The storage null is the directory of VMs.</summary>
public sealed class SharedRootsTests : IAsyncLifetime
{
    private const uint Epoch = 7;

    private static readonly VmRecord Vm = CopyNode.Vm;

    private readonly CopyNode _node;

    public SharedRootsTests()
    {
        _node = new CopyNode(findsSharedRoots: true);
        Directory.CreateDirectory(_node.Directories.Data);
        Know();
    }

    private SharedRoots Roots => _node.Roots!;

    public ValueTask InitializeAsync() => ValueTask.CompletedTask;

    public async ValueTask DisposeAsync() => await _node.DisposeAsync();

    [Theory]
    [InlineData("fast")]
    [InlineData(null)]
    public async Task A_move_into_a_shared_root_is_refused_and_changes_nothing(string? storage)
    {
        string[] before = Share(storage);
        VmRecord moving = Vm with { Protection = null, Move = new VmMove(1, _node.Id, MoveStage.Copying) };

        await AssertRefusedAsync(
            storage, () => _node.Arrivals.AnnounceAsync(TestFacts.B, moving, [1, 1, 1], RuntimeInformation.OSArchitecture, default));
        Assert.Equal(before, FilesIn(storage));
    }

    [Theory]
    [InlineData("fast")]
    [InlineData(null)]
    public async Task A_replica_in_a_shared_root_is_refused_and_changes_nothing(string? storage)
    {
        string[] before = Share(storage);

        await AssertRefusedAsync(storage, () => _node.AnnounceAsync(Vm));
        Assert.Equal(before, FilesIn(storage));
    }

    [Theory]
    [InlineData("fast")]
    [InlineData(null)]
    public async Task No_disk_is_sent_to_a_node_that_shares_its_root(string? storage)
    {
        Share(storage);

        await AssertRefusedAsync(storage, () => Task.Run(() => Roots.CheckApart(TestFacts.B, [null, "fast"])));
        Roots.CheckApart(TestFacts.C, [null, "fast"]);
    }

    [Theory]
    [InlineData("fast", true)]
    [InlineData("fast", false)]
    [InlineData(null, true)]
    [InlineData(null, false)]
    public async Task The_end_of_a_replica_leaves_the_files_in_a_shared_root(string? storage, bool hasWarrant)
    {
        await _node.CopyAsync("boot", "data1", "log");
        string[] before = Share(storage);

        _node.Disposal.Discard(_node.Record, hasWarrant ? new DiskWarrant.Newer(_node.History) : null, "a test");

        Assert.Equal(before, FilesIn(storage));
        string? own = storage is null ? "fast" : null;
        Assert.False(Directory.Exists(_node.Files.FolderOf(Vm.Name, own)));
    }

    [Theory]
    [InlineData("fast")]
    [InlineData(null)]
    public async Task Nothing_that_goes_by_the_name_of_a_VM_touches_the_files_of_another_node(string? storage)
    {
        await _node.CopyAsync("boot", "data1", "log");
        await File.WriteAllTextAsync(Path.Combine(_node.Files.FolderOf(Vm.Name, storage), "attached-new.raw.part"), "in progress");
        string[] before = Share(storage);

        new SnapshotDisks(_node.Directories).DeleteUnfinished(_node.Directories.Of(Vm.Name));
        new DiskLabels(_node.Directories).Write(_node.Record, DiskLabel.Of(Vm) with { Role = DiskRole.OutdatedCopy });
        _node.Held.Hold(_node.Record);
        _node.Held.Restore(_node.Record);
        _node.Table.Remove(_node.Record);
        _node.Disposal.SetAside(Vm);

        Assert.Equal(before, FilesIn(storage));
        Assert.DoesNotContain(_node.Files.Of(Vm.Name), disk => disk.Storage == storage);
        Assert.Empty(new LostVms(_node.Table, _node.Directories).Findings);
    }

    [Fact]
    public async Task A_VM_without_a_disk_in_the_shared_storage_gets_its_replica()
    {
        string[] before = Share("fast");

        await _node.AnnounceAsync(Vm with { Disks = [] });

        Assert.Equal(VmPhase.Standby, _node.Record.Phase);
        Assert.Equal(before, FilesIn("fast"));
    }

    [Fact]
    public void A_shared_storage_takes_an_empty_disk_unless_the_VM_is_protected_or_has_the_name_of_another()
    {
        Share("fast");
        VmSet none = _node.Table.Current.Current;

        _node.Files.CheckStorageFor(Vm with { Name = "other", Protection = null }, "fast", none);
        Assert.Throws<RefusedException>(() => _node.Files.CheckStorageFor(Vm with { Name = "other" }, "fast", none));
        Assert.Throws<RefusedException>(() => _node.Files.CheckStorageFor(Vm with { Protection = null }, "fast", none));
    }

    [Fact]
    public void The_node_of_a_VM_still_detaches_its_disk_in_a_shared_storage()
    {
        Share("fast");
        _node.Table.Change(_ => Vm with { Phase = VmPhase.Deleting });

        _node.Disks.Remove(_node.Record);

        Assert.Equal(["of the guest"], _node.Kept);
    }

    [Theory]
    [InlineData(Epoch, MemberStatus.Alive, true)]
    [InlineData(Epoch + 1, MemberStatus.Alive, true)]
    [InlineData(Epoch, MemberStatus.Dead, true)]
    [InlineData(Epoch - 1, MemberStatus.Alive, false)]
    [InlineData(Epoch, MemberStatus.Left, false)]
    public void Only_the_mark_of_the_last_start_of_a_member_counts(uint marked, MemberStatus status, bool counts)
    {
        new RootMark(TestFacts.B, marked).Write(RootOf("fast"));
        new RootMark(new NodeId(0xD), 1).Write(RootOf("fast"));
        Know(status: status);

        Assert.Equal(counts ? [TestFacts.B] : Array.Empty<NodeId>(), Roots.Inspect("fast"));
    }

    [Fact]
    public void The_finding_says_what_to_do_reads_no_file_and_ends_with_the_next_start_of_the_other_node()
    {
        Share("fast");
        Roots.Inspect("fast");
        Directory.Delete(RootOf("fast"), recursive: true);

        Finding finding = Assert.Single(Roots.Findings);
        Assert.Equal(new FindingKey("drives", "shared", "storage/fast"), finding.Key);
        string advice = $"own subdirectory, such as {RootOf("fast")}/node-a, with the setting storage.fast";
        Assert.Contains(advice, finding.Text, StringComparison.Ordinal);
        Assert.Contains("if the directory is only a copy", finding.Text, StringComparison.Ordinal);

        Know(epoch: Epoch + 1);
        Assert.Empty(Roots.Findings);
    }

    [Fact]
    public void A_storage_that_was_mounted_late_is_marked_before_it_gets_a_disk()
    {
        Directory.CreateDirectory(RootOf("fast"));
        Assert.Empty(RootMark.In(RootOf("fast")));

        new DiskStore(_node.Directories).CheckStorageFor(Vm with { Protection = null }, "fast", new VmSet(ImmutableSortedDictionary<string, VmRecord>.Empty));
        Assert.Equal(_node.Id, Assert.Single(RootMark.In(RootOf("fast"))).Node);
    }

    [Fact]
    public void A_mark_is_read_back_from_its_name_and_no_other_name_is_one()
    {
        var random = new Random(1);
        for (int round = 0; round < 200; round++)
        {
            var mark = new RootMark(new NodeId(new UInt128((ulong)random.NextInt64(), (ulong)random.NextInt64())), (uint)random.Next());
            Assert.Equal(mark, RootMark.Parse(mark.FileName));
            Assert.Null(RootMark.Parse(mark.FileName.Insert(random.Next(mark.FileName.Length + 1), "x")));
        }
    }

    private static async Task AssertRefusedAsync(string? storage, Func<Task> request)
    {
        Problem problem = (await Assert.ThrowsAsync<RefusedException>(request)).Problem;
        Assert.Equal(ErrorCode.FailedPrecondition, problem.Code);
        string cause = storage is null ? "shares its directory of VMs" : "shares its storage 'fast'";
        Assert.Contains(cause, problem.Message, StringComparison.Ordinal);
        Assert.EndsWith("with node node-b", problem.Message, StringComparison.Ordinal);
    }

    /// <summary>Lets node B begin to use a root, in which its VM has a disk.</summary>
    /// <returns>As <see cref="FilesIn"/>.</returns>
    private string[] Share(string? storage)
    {
        string disk = _node.Files.PathOf(Vm.Name, Vm.AllDisks.First(d => d.Storage == storage));
        Directory.CreateDirectory(Path.GetDirectoryName(disk)!);
        File.WriteAllText(disk, "of the guest");
        new RootMark(TestFacts.B, Epoch).Write(RootOf(storage));
        return FilesIn(storage);
    }

    /// <summary>Returns the path and the content of each file in a root, except marks.</summary>
    private string[] FilesIn(string? storage) =>
    [
        .. Directory.GetFiles(RootOf(storage), "*", SearchOption.AllDirectories)
            .Where(file => RootMark.Parse(Path.GetFileName(file)) is null)
            .Select(file => $"{file}: {File.ReadAllText(file)}")
            .Order(StringComparer.Ordinal),
    ];

    private string RootOf(string? storage) => _node.Files.RootOf(storage);

    private void Know(uint epoch = Epoch, MemberStatus status = MemberStatus.Alive)
    {
        CatalogEntry[] entries = [_node.RowOf(Vm), NodeAt(_node.Id), NodeAt(TestFacts.B)];
        Member self = TestFacts.Member(TestFacts.A) with { Id = _node.Id };
        _node.Catalog.Current.Replace(TestFacts.Snapshot(entries, self, TestFacts.Member(TestFacts.B, status) with { Epoch = epoch }));
    }

    private static CatalogEntry NodeAt(NodeId node)
    {
        var fact = new NodeFact("node", IPAddress.Loopback, false, "0.4.0", 1500, "eth0", false) { Level = (int)KcoreRelease.Version040 };
        return TestFacts.Entry(node, FactKeys.Node, FactKind.Node, FactCodec.Encode(fact));
    }
}
