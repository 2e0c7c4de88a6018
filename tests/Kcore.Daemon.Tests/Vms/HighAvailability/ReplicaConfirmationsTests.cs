using System.Net;
using Kcore.Contracts;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Tests.Catalog;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.HighAvailability;
using Kcore.Daemon.Vms.Records;
using Kcore.Gossip;

namespace Kcore.Daemon.Tests.Vms.HighAvailability;

/// <summary>Each confirmation of a replica is a dry run of its failover.</summary>
public sealed class ReplicaConfirmationsTests : IAsyncLifetime
{
    private readonly CopyNode _node = new();

    private ConfirmationRequest Report =>
        new(CopyNode.Vm.Id, 1, ReplicaSource.ReportOf(CopyNode.Vm, ReplicaNews.Unchanged, _node.History, null));

    public async ValueTask InitializeAsync()
    {
        await _node.CopyAsync("boot", "data1", "log");
        Change(vm => vm with { Nics = [], Spec = VmSample.Spec with { MemoryBytes = 1 << 20 } });
    }

    public async ValueTask DisposeAsync() => await _node.DisposeAsync();

    [Fact]
    public async Task A_refused_replica_does_not_affect_the_others_of_its_request()
    {
        ConfirmationResult[] answers = await _node.Confirmations.ConfirmAsync([Report with { Copy = 2 }, Report], default);

        Assert.Equal([(false, ErrorCode.NotFound), (true, null)], answers.Select(a => (a.Answer is { Obstacle: null }, a.Refusal?.Code)));
    }

    [Fact]
    public async Task A_voter_that_is_reached_only_through_the_owner_does_not_count()
    {
        _node.Voters.Nodes = [TestFacts.B, TestFacts.C, new NodeId(13)];
        Assert.Null(await LackOfQuorumAsync());
        Assert.Equal([TestFacts.C, new NodeId(13)], _node.Detours.Requested.Current.Order());

        _node.Detours.NoteProbe(TestFacts.C, relay: TestFacts.B, isUnreachable: false);
        Assert.Contains("reaches it only through", await LackOfQuorumAsync(), StringComparison.Ordinal);
        _node.Detours.NoteProbe(TestFacts.C, relay: null, isUnreachable: true);
        Assert.Contains("cannot connect to it", await LackOfQuorumAsync(), StringComparison.Ordinal);
        _node.Detours.NoteProbe(TestFacts.C, relay: new NodeId(77), isUnreachable: false);
        Assert.Null(await LackOfQuorumAsync());
    }

    [Fact]
    public async Task A_large_cluster_probes_only_the_voters_that_were_unreachable()
    {
        _node.Voters.Nodes = [TestFacts.B, TestFacts.C, new NodeId(13)];
        _node.Know([.. Enumerable.Range(100, 17).Select(id => TestFacts.Admitted(new NodeId((ulong)id)))]);
        _node.Detours.NoteProbe(TestFacts.C, relay: null, isUnreachable: true);

        Assert.NotNull(await LackOfQuorumAsync());
        Assert.Equal(TestFacts.C, Assert.Single(_node.Detours.Requested.Current));
    }

    [Fact]
    public async Task A_voter_whose_log_is_not_durable_does_not_count()
    {
        _node.Voters.Nodes = [TestFacts.C];
        var witness = new NodeFact("witness", IPAddress.Parse("192.0.2.12"), true, "0.3.0", 1500, "eth0", Votes: true);
        _node.Know(OfWitness(witness));
        Assert.Null(await LackOfQuorumAsync());

        _node.Know(OfWitness(witness with { Votes = false }));
        Assert.Contains("its Raft log does not work", await LackOfQuorumAsync(), StringComparison.Ordinal);
        _node.Know(OfWitness(witness), OfWitness(new DriveFact("the drive fails")));
        Assert.Contains("drive has failed", await LackOfQuorumAsync(), StringComparison.Ordinal);
        _node.Know(OfWitness(witness), OfWitness(new DriveFact("the drive of the VMs fails") { SystemDriveWorks = true }));
        Assert.Null(await LackOfQuorumAsync());
    }

    [Fact]
    public async Task The_stamps_of_a_stopped_guest_are_stored_although_they_arrive_before_the_end_of_its_connection()
    {
        await _node.MirrorAsync(hasFlushes: true);
        (Stream stream, Task serving) = await _node.ConnectAsync(VmDisk.Boot);
        var stamps = new SortedDictionary<string, string>(
            CopyNode.Vm.AllDisks.ToDictionary(d => d.Name, d => CopyNode.StampOf(d.Name), StringComparer.Ordinal), StringComparer.Ordinal);

        Task accepting = _node.Confirmations.AcceptAsync(Report with { Report = Report.Report with { Stamps = stamps } }, default);
        await stream.DisposeAsync();
        await Task.WhenAll(serving, accepting);

        Assert.Equal(stamps, new DiskLabels(_node.Directories).Of(_node.Record)!.Bases);
    }

    [Fact]
    public void VMs_that_fit_one_by_one_can_lack_memory_together()
    {
        VmRecord large = CopyNode.Vm.With(s => s with { MemoryBytes = 13L << 30 });

        Assert.Null(ReplicaConfirmations.LackOfMemory([large], "n2", 22L << 30));
        Assert.Equal(
            "2 VMs of its node need 26 GiB of memory, and node n2 with their replicas has 22 GiB free",
            ReplicaConfirmations.LackOfMemory([large, large], "n2", 22L << 30));
    }

    [Theory]
    [InlineData("would start too", true)]
    [InlineData("is too large by itself", false)]
    [InlineData("is off", false)]
    [InlineData("has another owner", false)]
    [InlineData("has no row", false)]
    public async Task The_memory_of_another_VM_counts_if_the_same_failure_would_start_it_here(string other, bool counts)
    {
        const long Free = 8L << 30;
        VmRecord huge = _node.Record with
        {
            Id = 8,
            Name = "db-01",
            Spec = VmSample.Spec with { MemoryBytes = other == "is too large by itself" ? Free + 1 : Free },
            IsWanted = other != "is off",
            Protection = new VmProtection(other == "has another owner" ? TestFacts.C : TestFacts.B, 1),
        };
        _node.Table.Change(_ => huge);
        _node.Know(other == "has no row" ? [] : [_node.RowOf(huge)]);

        ReplicaAnswer answer = await _node.Confirmations.AcceptAsync(Report, Free, default);

        Assert.Equal(counts ? "2 VMs of its node need" : null, answer.Obstacle?[..22]);
        Assert.Equal(counts, answer.FitsAlone);
    }

    [Fact]
    public async Task A_VM_that_is_too_large_does_not_fit_alone()
    {
        Change(vm => vm.With(s => s with { MemoryBytes = 1L << 50 }));

        Assert.True(await _node.Confirmations.AcceptAsync(Report, default) is { Obstacle: not null, FitsAlone: false });
    }

    [Fact]
    public async Task A_network_that_this_node_lacks_is_an_obstacle()
    {
        Change(vm => vm with { Nics = [new VmNic("lan", null, null)] });
        CatalogEntry[] owner = [Lan(TestFacts.B, 5), TestFacts.Nic(TestFacts.B, TestFacts.NicFact(1, 5, CopyNode.Vm.Name, 1))];
        _node.Know([.. owner, Lan(_node.Id, 6)]);
        Assert.Null(await ObstacleAsync());

        _node.Know(owner);

        Assert.Equal("it could not start on node node-a: network 'lan' is not on node node-a", await ObstacleAsync());

        static CatalogEntry Lan(NodeId home, UInt128 uid) =>
            TestFacts.Claim(TestFacts.Local(home, "lan", home, 1, uid, TestFacts.Overlay("10.99.0.1") with { Type = NetworkType.Bridge }));
    }

    [Fact]
    public async Task A_machine_type_that_this_node_lacks_is_an_obstacle()
    {
        Assert.Null(await ObstacleAsync());

        Change(vm => vm with { Machine = "pc-q35-99.0" });

        Assert.Contains("has the machine type pc-q35-99.0, which QEMU", await ObstacleAsync(), StringComparison.Ordinal);
    }

    private void Change(Func<VmRecord, VmRecord> change) => _node.Table.Change(_node.Record, change);

    private async Task<string?> ObstacleAsync() => (await _node.Confirmations.AcceptAsync(Report, default)).Obstacle;

    private static CatalogEntry OfWitness(object fact)
    {
        LocalWrite write = FactCodec.Publish(fact);
        return TestFacts.Entry(TestFacts.C, write.Key, (FactKind)write.Kind, write.Value);
    }

    private async Task<string?> LackOfQuorumAsync() => (await _node.Confirmations.AcceptAsync(Report, default)).LackOfQuorum;
}
