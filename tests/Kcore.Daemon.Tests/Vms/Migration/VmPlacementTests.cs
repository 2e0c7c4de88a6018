using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Vms.Migration;
using Kcore.Daemon.Vms.Records;
using Kcore.Gossip;
using static Kcore.Daemon.Tests.Catalog.TestFacts;

namespace Kcore.Daemon.Tests.Vms.Migration;

/// <summary>The nodes to which a VM of node A with 2 GiB of memory can move.</summary>
public sealed class VmPlacementTests
{
    private const long GiB = 1L << 30;

    private static readonly NodeId D = new(0xD);
    private static readonly VmRecord Vm = VmSample.Record with { Nics = [new VmNic("private", null, null)] };
    private static readonly Dictionary<string, long> Free = new(StringComparer.Ordinal) { ["node-a"] = 9 * GiB, ["node-b"] = 3 * GiB, ["node-c"] = 8 * GiB };

    [Fact]
    public void Each_other_node_with_enough_memory_can_take_the_VM() => Assert.Equal([B, C], Place(Free, Now([])).Nodes.ToArray());

    [Fact]
    public void A_VM_with_a_device_stays_on_its_host_until_the_guest_has_lost_the_device()
    {
        var stick = new VmDevice(DeviceInfo.Usb, "usb-10c4:ea60-A", "Zigbee stick", "1-1");
        Problem Refusal(VmDevice device) => Assert.Throws<RefusedException>(() => VmPlacement.Check(Vm with { Devices = [device] }, A, C, Now([]))).Problem;

        Assert.Equal("VM 'web-01' cannot move, because it has the device usb-10c4:ea60-A (Zigbee stick) of its host", Refusal(stick).Message);
        Assert.Equal("kctl detach device web-01 usb-10c4:ea60-A", Refusal(stick).Next);
        Assert.Equal("kctl restart vm web-01", Refusal(stick with { IsLeaving = true }).Next);
    }

    [Fact]
    public void A_node_that_would_drop_a_setting_does_not_get_the_VM()
    {
        CatalogSnapshot now = Now([At(B, KcoreRelease.Version040), At(C, KcoreRelease.Unreleased)]);

        Assert.Equal(2, VmPlacement.Of(Vm, A, UsageOf(Free), now).Nodes.Length);
        Assert.Equal([C], VmPlacement.Of(Vm.With(s => s with { InheritedGroups = "db" }), A, UsageOf(Free), now).Nodes.ToArray());

        static CatalogEntry At(NodeId id, KcoreRelease release) =>
            Entry(id, FactKeys.Node, FactKind.Node, FactCodec.Encode(Now([]).View.Nodes[id] with { Level = (int)release }), version: 2);
    }

    [Fact]
    public void Memory_that_guests_have_not_used_yet_excludes_no_node() => Assert.Equal(
        [B, C], VmPlacement.Of(Vm, A, UsageOf(Free).Select(n => n.Node == "node-c" ? n with { VmMemoryBytes = 6 * GiB } : n), Now([])).Nodes.ToArray());

    [Fact]
    public void Every_node_that_cannot_take_the_VM_is_named_with_the_reason()
    {
        CatalogSnapshot now = Now([Participation(D, 5, ObjectState.Failed)], Member(B, MemberStatus.Dead), Member(C), Member(D), Member(new NodeId(0xE)));
        VmPlacement placement = Place(new(StringComparer.Ordinal) { ["node-c"] = GiB }, now);

        Assert.Empty(placement.Nodes);
        Problem refusal = VmPlacement.Refusal(Vm, placement.Refusing).Problem;
        Assert.Equal("no node can take VM 'web-01'", refusal.Message);
        Assert.Equal(
            [
                "node node-b is not heard: it cannot take the NIC",
                "VM 'web-01' has 2 GiB of memory, and node node-c has 1 GiB free",
                "network 'private' is not ready on node node-d",
                "node node-e is not heard: it cannot take the NIC",
            ],
            refusal.Details.ToArray());
    }

    [Fact]
    public void A_node_that_does_not_report_its_memory_is_left_out() =>
        Assert.Equal("node node-b does not report its free memory", Assert.Single(Place(new(StringComparer.Ordinal) { ["node-c"] = 8 * GiB }, Now([])).Refusing).Problem.Message);

    [Fact]
    public void If_the_VM_itself_is_the_reason_it_is_given_once()
    {
        CatalogSnapshot now = Snapshot([Node(A), Node(B), Node(C), Claim(Local(A, "private", A, 1, 5)), Nic(A, NicFact(1, 5, "web-01", 1))], Member(A), Member(B), Member(C));

        Problem refusal = VmPlacement.Refusal(Vm, Place(Free, now).Refusing).Problem;

        Assert.Equal("VM 'web-01' cannot move: its network 'private' is of type nat and belongs to node node-a alone", refusal.Message);
        Assert.StartsWith("kctl create network private-all --type vxlan", refusal.Next, StringComparison.Ordinal);
    }

    [Fact]
    public void A_VM_on_a_network_of_one_node_is_led_to_an_overlay_that_exists()
    {
        CatalogView view = Now([]).View;
        Assert.Equal("kctl attach nic --vm web-01 --network private", view.OverlayFor("default", "web-01", ["default"])?.Command);
        Assert.Equal("kctl detach nic --vm web-01 default", view.OverlayFor("default", "web-01", ["default", "private"])?.Command);
    }

    [Fact]
    public void A_VM_does_not_move_while_it_loses_a_disk()
    {
        VmRecord vm = Vm with { Disks = [new VmDisk("data", 1 << 20, 0) { KeptAs = "web-01-data" }] };
        Problem refusal = VmPlacement.Refusal(vm, VmPlacement.Of(vm, A, UsageOf(Free), Now([])).Refusing).Problem;
        Assert.Equal(("VM 'web-01' cannot move while its disk 'data' is being detached", "kctl get disks web-01"), (refusal.Message, refusal.Next));
    }

    [Fact]
    public void A_cluster_of_one_node_says_so() =>
        Assert.Equal("VM 'web-01' cannot move, because the cluster has no other node", VmPlacement.Refusal(Vm, Place(Free, Snapshot([Node(A)], Member(A))).Refusing).Message);

    [Fact]
    public void A_VM_remembers_the_first_node_whose_drain_has_not_ended()
    {
        VmRecord fromB = Vm with { DrainedFrom = B };
        NodeFact node = Now([]).View.Nodes[B];
        CatalogSnapshot drained = Now([Entry(B, FactKeys.Node, FactKind.Node, FactCodec.Encode(node with { Drained = true }), version: 2)]);

        Assert.Equal(A, VmPlacement.Origin(Vm, A, drained));
        Assert.Equal(B, VmPlacement.Origin(fromB, A, drained));
        Assert.Equal(A, VmPlacement.Origin(fromB, A, Now([])));
        Assert.Equal([C], Place(Free, drained).Nodes.ToArray());
    }

    private static VmPlacement Place(Dictionary<string, long> free, CatalogSnapshot now) => VmPlacement.Of(Vm, A, UsageOf(free), now);

    private static NodeUsage[] UsageOf(Dictionary<string, long> free) => [.. free.Select(node => new NodeUsage(node.Key, 1, 0, node.Value, 0, 0, 0, []))];

    /// <summary>The network is ready on nodes A to C.</summary>
    private static CatalogSnapshot Now(ImmutableArray<CatalogEntry> more, params Member[] others)
    {
        CatalogEntry[] usual =
        [
            Node(A), Node(B), Node(C), Node(D), Claim(Created(A, "private", 1, 5)), Participation(A, 5), Participation(B, 5), Participation(C, 5),
            Nic(A, NicFact(1, 5, "web-01", 1, "10.88.0.2", 5)), Lease(1, 5, "10.88.0.2", A),
        ];
        return Snapshot(
            [.. usual.Where(u => !more.Any(m => m.Origin == u.Origin && m.Key == u.Key)), .. more], [Member(A), .. others.Length > 0 ? others : [Member(B), Member(C)]]);
    }
}
