using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Nics;
using Kcore.Daemon.Vms.HighAvailability;
using Kcore.Daemon.Vms.Records;
using Kcore.Gossip;
using static Kcore.Daemon.Tests.Catalog.TestFacts;

namespace Kcore.Daemon.Tests.Vms.HighAvailability;

/// <summary>The node that keeps the copy of the disk of a VM of node A.</summary>
public sealed class ReplicaPlacementTests
{
    private static readonly VmRecord Vm = VmSample.Record with { Nics = [new VmNic("private", null, null)], Protection = new VmProtection(null, 1) { IsDegraded = true } };

    [Fact]
    public void A_node_that_has_refused_the_copy_is_asked_again_only_after_the_others()
    {
        CatalogSnapshot now = Now();
        HashSet<NodeId> refused = [];
        Assert.Equal(B, ReplicaPlacement.Choose(Vm, A, refused, now));
        refused.Add(B);
        Assert.Equal(C, ReplicaPlacement.Choose(Vm with { Protection = new VmProtection(B, 1) { IsDegraded = true } }, A, refused, now));
        refused.Add(C);
        Assert.Equal(C, ReplicaPlacement.Choose(Vm with { Protection = new VmProtection(C, 1) { IsDegraded = true } }, A, refused, now));
        Assert.Empty(refused);
    }

    [Fact]
    public void A_replica_returns_to_a_node_with_a_failed_network_only_after_the_others_have_refused_it()
    {
        CatalogSnapshot now = Now(Participation(B, 5, ObjectState.Failed));

        Assert.True(FallsBack(C));
        Assert.False(FallsBack());
        Assert.False(FallsBack(B, C));

        bool FallsBack(params NodeId[] refused) => ReplicaPlacement.FallsBackTo(B, Vm, A, refused.ToHashSet(), now, isCut: _ => false);
    }

    [Fact]
    public void A_user_cannot_name_a_node_that_has_lost_the_advertised_network()
    {
        var lost = new AdvertisedFact(IsIsolated: true, IsLost: true);
        CatalogSnapshot now = Now(Entry(B, FactKeys.Advertised, FactKind.Advertised, FactCodec.Encode(lost)));

        Assert.Equal(C, ReplicaPlacement.Named("node-c", Vm.Name, [], A, now));
        RefusedException refusal = Assert.Throws<RefusedException>(() => ReplicaPlacement.Named("node-b", Vm.Name, [], A, now));
        Assert.StartsWith("node node-b has lost the advertised network", refusal.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void A_new_replica_avoids_the_node_of_a_companion_and_an_existing_one_gets_a_warning()
    {
        CatalogSnapshot now = Now(Catalog.TestFacts.Vm(B, VmFact(7, "web-02") with { Apart = "web" }));
        VmRecord vm = Vm.With(s => s with { Apart = "web" }), beside = vm with { Protection = new VmProtection(B, 1) };

        Assert.Equal(C, ReplicaPlacement.Choose(vm, A, new HashSet<NodeId>(), now));
        Assert.Equal(B, ReplicaPlacement.Choose(vm, A, new HashSet<NodeId> { C }, now));
        Assert.Equal(B, ReplicaPlacement.Choose(beside, A, new HashSet<NodeId>(), now));
        Assert.Equal("kctl set vm web-01 --replica-on node-c", Assert.Single(Daemon.Vms.Health.ApartFindings.Of([beside], A, now)).Next?.Command);
        Assert.True(Assert.Single(Daemon.Vms.Health.ApartFindings.Of([beside], A, now)).Next?.RunsAnywhere);
    }

    [Theory]
    [InlineData("archive,old", "fast", true)]
    [InlineData("archive,old", null, true)]
    [InlineData("archive,old", "old", false)]
    [InlineData(null, null, false)]
    public void A_failed_storage_excludes_a_node_only_for_VMs_that_need_it(string? failed, string? needed, bool isAble)
    {
        var fact = new DriveFact("a drive fails") { Storages = failed };
        CatalogSnapshot now = Now(Entry(B, FactKeys.Drive, FactKind.Drive, FactCodec.Encode(fact)));
        VmRecord vm = Vm with { Disks = [new VmDisk("data", 1 << 20, 0) { MissingStorage = needed }] };

        Assert.Equal(isAble, ReplicaPlacement.Able(vm, A, now).Contains(B));
        Assert.Equal(isAble, ReplicaMoves.DriveFaultOf(vm, B, now) is null);
    }

    [Fact]
    public void A_VM_that_waits_for_another_NIC_gets_a_copy()
    {
        HashSet<NodeId> refused = [];
        VmRecord joining = Vm with { Nics = Vm.Nics.Add(new VmNic("backup", null, null) { Stage = VmNicStage.Joining }) };
        Assert.Equal(B, ReplicaPlacement.Choose(joining, A, refused, Now()));
    }

    [Fact]
    public void A_drained_node_takes_the_NICs_of_a_VM_if_it_has_the_only_copy()
    {
        CatalogEntry drained = Entry(B, FactKeys.Node, FactKind.Node, FactCodec.Encode(Now().View.Nodes[B] with { Drained = true }), version: 2);
        CatalogEntry protection = Entry(NodeId.Raft, FactKeys.Protection(9), FactKind.Protection, FactCodec.Encode(new ProtectionFact(9, "web-01", A, B, true, true)));

        Assert.Throws<RefusedException>(() => MoveTo(B, Now(drained)));
        Assert.Equal(B, MoveTo(B, Now(drained, protection)));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_replica_stays_on_a_node_in_maintenance_mode_and_leaves_one_that_leaves(bool inMaintenance)
    {
        NodeFact drained = Now().View.Nodes[B] with { Drained = true, InMaintenance = inMaintenance };
        CatalogSnapshot now = Now(
            Entry(B, FactKeys.Node, FactKind.Node, FactCodec.Encode(drained), version: 2),
            Row(new ProtectionFact(9, "web-01", A, B, true, false)));
        VmRecord vm = Vm with { Protection = new VmProtection(B, 1) };

        Assert.Equal(inMaintenance ? B : C, ReplicaPlacement.Choose(vm, A, new HashSet<NodeId>(), now));
        Assert.Equal(!inMaintenance, ReplicaSuccession.IsWanted(vm, now));
        Assert.True(now.View.NeedsNic(GuestPattern.NicName("web-01", 1), B));
    }

    [Fact]
    public void A_VM_with_an_ISO_file_gets_a_copy()
    {
        HashSet<NodeId> refused = [];
        Assert.Equal(B, ReplicaPlacement.Choose(Vm with { Isos = [new VmImage("/srv/cd.iso", null, null)] }, A, refused, Now()));
    }

    [Fact]
    public void A_new_replica_stays_at_the_site_of_its_VM_even_if_no_node_there_can_keep_it()
    {
        CatalogEntry[] nodes = Catalog.SitesTests.NodesAt("10.1.0.0/24 10.2.0.0/24 10.1.0.0/24");
        CatalogSnapshot now = Now(nodes);

        Assert.Equal(C, ReplicaPlacement.Choose(Vm, A, new HashSet<NodeId>(), now));
        Assert.Equal(C, ReplicaPlacement.Choose(Vm, A, new HashSet<NodeId> { C }, now));
        Assert.Equal(
            "no node at its site can keep a replica of the disk of VM 'web-01'",
            Assert.Throws<RefusedException>(() => ReplicaPlacement.Choose(Vm, A, new HashSet<NodeId>(), now, n => n == C)).Message);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_replica_at_another_site_stays_there(bool isChosen)
    {
        CatalogSnapshot now = Now(Catalog.SitesTests.NodesAt("main branch main"));
        VmRecord vm = Vm with { Protection = new VmProtection(B, 1) { IsDegraded = true, IsChosen = isChosen } };

        Assert.Equal(B, ReplicaPlacement.Choose(vm, A, new HashSet<NodeId>(), now));
    }

    [Fact]
    public void The_only_server_of_a_site_needs_a_named_node_but_a_rented_one_does_not()
    {
        CatalogSnapshot rented = At("198.51.100.1/32 198.51.100.2/32 203.0.113.3/32");
        ReplicaPlacement.CheckSite(Vm.Name, A, rented);
        Assert.Equal(B, ReplicaPlacement.Choose(Vm, A, new HashSet<NodeId>(), rented));

        Assert.Equal(
            "VM 'web-01' cannot be protected: node node-a is the only server at its site branch",
            Assert.Throws<RefusedException>(() => ReplicaPlacement.CheckSite(Vm.Name, A, At("branch main main"))).Message);

        static CatalogSnapshot At(string sites) => Now([.. Catalog.SitesTests.NodesAt(sites), Admitted(A), Admitted(B), Admitted(C)]);
    }

    private static NodeId MoveTo(NodeId node, CatalogSnapshot now) => MoveCheck.Check(MoveCheck.Find("web-01", "private", now, node), node, false, force: true, now).To;

    private static CatalogEntry Current(NodeId node) =>
        Entry(node, FactKeys.Node, FactKind.Node, FactCodec.Encode(
            Snapshot([Node(node)]).View.Nodes[node] with { Level = Daemon.Cluster.FeatureLevel.Current }));

    private static CatalogSnapshot Now(params CatalogEntry[] more)
    {
        CatalogEntry[] usual =
        [
            Current(A), Current(B), Current(C), Claim(Created(A, "private", 1, 5)), Participation(A, 5), Participation(B, 5), Participation(C, 5),
            Nic(A, NicFact(1, 5, "web-01", 1, "10.88.0.2", 5)), Lease(1, 5, "10.88.0.2", A),
        ];
        return Snapshot([.. usual.Where(u => !more.Any(m => m.Origin == u.Origin && m.Key == u.Key)), .. more], Member(A), Member(B), Member(C));
    }
}
