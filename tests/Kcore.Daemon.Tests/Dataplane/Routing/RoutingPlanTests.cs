using System.Net;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Dataplane;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Dataplane.Entries;
using Kcore.Daemon.Dataplane.Facts;
using Kcore.Daemon.Dataplane.Mesh;
using Kcore.Daemon.Dataplane.Observed;
using Kcore.Daemon.Dataplane.Plan;
using Kcore.Daemon.Dataplane.Routing;
using Kcore.Daemon.Tests.Catalog;
using Kcore.Gossip;
using Kcore.Netlink.Route;

namespace Kcore.Daemon.Tests.Dataplane.Routing;

public sealed class RoutingPlanTests
{
    private static readonly IPAddress SecretOwn = IPAddress.Parse("100.127.192.1");
    private static readonly IPAddress SecretOther = IPAddress.Parse("100.127.192.2");

    private static OverlayIntent Secret => Intents.Prod with
    {
        Name = "secret",
        Uid = new NetworkUid(7),
        Vni = 12000,
        Bridge = "kbr-secret",
        VxlanDevice = "vxlan12000",
        Gateway = IPAddress.Parse("10.66.0.1"),
        Encrypted = true,
        Peers = [new PeerIntent(SecretOther, "node-b", new NodeId(Intents.NodeB))],
        RemoteNics = [Intents.Remote("vault", 9, 2) with { Vtep = SecretOther, Address = IPAddress.Parse("10.66.0.9") }],
        LocalNics = [],
    };

    private static DataplaneIntent Plain => Intents.With(Intents.Prod) with { Transit = Intents.Transit(1, 2, 3) };

    private static DataplaneIntent Mixed => Intents.With(Intents.Prod, Secret) with
    {
        Mesh = new MeshIntent(SecretOwn, 1440, [new MeshPeer("node-b", MeshKey.Make().Public, new IPEndPoint(Intents.Vtep(2), MeshIntent.Port), SecretOther)]),
        Transit = Intents.Transit(1, 3) with
        {
            Peers = [new TransitPeer("node-b", new NodeId(Intents.NodeB), Intents.Router(2), Intents.Vtep(2), SecretOther)],
        },
    };

    private static RoutedIntent Pods => new(
        "pods", IPNetwork.Parse("10.244.0.0/16"), OutboundNat: true, HasSubnet: true,
        [new RemoteSubnet(new NodeId(Intents.NodeB), IPNetwork.Parse("10.244.1.0/24"))]);

    [Theory]
    [InlineData("10.244.1.0/24")]
    [InlineData("fd00:1:2:3::af4:100/120")]
    public void Guests_of_an_encrypted_network_reach_containers_of_other_hosts_through_the_mesh(string subnet)
    {
        DataplaneIntent intent = Mixed with
        {
            Routed = [Pods with { Prefix6 = IPNetwork.Parse("fd00:1:2:3::/64") }],
            Transit = Mixed.Transit! with { HasIpv6 = true },
        };

        Assert.Equal(
            [("vxlan16000", RouteSpec.MainTable), ("vxlan16001", TransitIntent.SecretTable)],
            DesiredStateBuilder.From(intent).State.Routes.Where(r => r.Destination.ToString() == subnet).Select(r => (r.Device, r.Table)));
    }

    [Theory]
    [InlineData(2, true, "the Raft log has not assigned a subnet to this node yet")]
    [InlineData(1, false, "every subnet of 10.244.0.0/16 belongs to another node")]
    public void A_node_without_a_subnet_is_pending_while_one_is_free(int subnetBits, bool isPending, string reason)
    {
        ClaimFact claim = TestFacts.Created(TestFacts.A, "pods", 1, 7, TestFacts.Overlay("10.244.255.254", 16) with { NodePrefix = 16 + subnetBits });
        CatalogView view = CatalogViewBuilder.Build(
        [
            TestFacts.Claim(claim), TestFacts.Pool(7, "pods"),
            TestFacts.Lease(1, 7, "10.244.0.1", TestFacts.B), TestFacts.Lease(2, 7, "10.244.128.1", TestFacts.C),
        ]);
        DataplaneIntent intent = Plain with { Routed = [RoutedIntent.Of(view.Networks["pods"], view, TestFacts.A)] };

        ReconcileStatus status = new PassResult(Plan(Converged(intent), intent), [], null, null, ChangeFilter.Everything, null)
            .ToStatus(intent, ReconcileStatus.None, DateTimeOffset.UnixEpoch, TimeSpan.Zero);

        Assert.Equal((isPending ? ObjectState.Pending : ObjectState.Failed, reason), OwnFacts.StateOf(view.Networks["pods"], status));
    }

    [Fact]
    public void The_plan_adds_one_device_between_the_hosts_and_a_route_for_each_guest_elsewhere()
    {
        DesiredState desired = DesiredStateBuilder.From(Plain);
        string[] lines =
        [
            .. PlanRenderer.Lines(Planner.Plan(desired, new ModelKernel().Observe(desired)))
                .Where(l => l.Device == "vxlan16000" || l.Object == "route")
                .Where(l => l.Object != "sysctl")
                .Select(l => $"{l.Op} {l.Object} {l.Device} {l.Detail}"),
        ];

        Assert.Equal(
            [
                "+ link vxlan16000 vxlan 16000 local 192.0.2.11:4789 mtu 1450",
                "+ addr vxlan16000 198.19.192.101/18",
                $"+ fdb vxlan16000 {Text(Intents.NodeB)} -> 192.0.2.12",
                $"+ fdb vxlan16000 {Text(Intents.NodeC)} -> 192.0.2.13",
                $"+ neigh vxlan16000 198.19.192.2 is {Text(Intents.NodeB)}",
                $"+ neigh vxlan16000 198.19.192.3 is {Text(Intents.NodeC)}",
                "+ route kbr-prod 10.88.0.0/24 src 198.19.192.101",
                "+ route vxlan16000 10.88.0.12/32 via 198.19.192.2 src 198.19.192.101",
            ],
            lines);

        static string Text(UInt128 node) => Daemon.Catalog.Naming.DerivedNames.MacText(KernelFacts.TunnelMac(new NodeId(node), TransitIntent.Vni));
    }

    [Fact]
    public void A_guest_that_moves_between_other_hosts_is_one_replaced_route()
    {
        ModelKernel kernel = Converged(Plain);
        DataplanePlan plan = Plan(kernel, Plain with { Overlays = [Intents.Prod with { RemoteNics = [Intents.Remote("web-02", 2, 3)] }] });

        DataplaneStep.SetEntry step = Assert.Single(plan.Steps.OfType<DataplaneStep.SetEntry>(), s => s.Entry is RemoteRoute);
        Assert.Equal((Intents.Router(2), Intents.Router(3)), ((step.Old as RemoteRoute)?.Via, (step.Entry as RemoteRoute)?.Via));
        Assert.Empty(Removed(plan.Steps));
    }

    /// <summary>Otherwise the host and other networks could not reach this guest until the catalog has been compared with a peer.</summary>
    [Fact]
    public void A_route_that_leads_away_from_a_guest_here_goes_even_while_nothing_else_may_be_deleted()
    {
        ModelKernel kernel = Converged(Plain);
        DataplaneIntent arrived = Plain with
        {
            Self = Intents.Self with { DeletionsHeldBack = "no peer yet" },
            Overlays = [Intents.Prod with { RemoteNics = [], LocalNics = [.. Intents.Prod.LocalNics, Intents.Tap("web-02", 2)] }],
        };
        DataplaneIntent gone = arrived with { Overlays = [Intents.Prod with { RemoteNics = [] }] };

        Assert.Single(Removed(Plan(kernel, arrived).Steps));
        Assert.Empty(Removed(Plan(kernel, gone).Steps));
        Assert.Single(Removed(Plan(kernel, gone).HeldBack));
    }

    [Fact]
    public void Comparing_only_networks_that_changed_gives_the_same_steps()
    {
        OverlayIntent other = Intents.Prod with
        {
            Name = "other",
            Uid = new NetworkUid(8),
            Vni = 13000,
            Bridge = "kbr-other",
            VxlanDevice = "vxlan13000",
            Gateway = IPAddress.Parse("10.89.0.1"),
            LocalNics = [],
            RemoteNics = [Intents.Remote("db", 30, 2) with { Address = IPAddress.Parse("10.89.0.9") }],
        };
        DataplaneIntent before = Plain with { Overlays = [Intents.Prod, other] };
        DataplaneIntent after = before with { Overlays = [Intents.Prod with { RemoteNics = [Intents.Remote("web-03", 3, 2), Intents.Remote("web-04", 4, 3)] }, other] };
        ModelKernel kernel = Converged(before);
        DesiredState was = DesiredStateBuilder.From(before), wanted = DesiredStateBuilder.From(after, was);
        ObservedState seen = kernel.Observe(wanted);

        string[] steps = Routes(Planner.Plan(wanted, seen with { RoutesSettledFor = was }));
        Assert.Equal(3, steps.Length);
        Assert.Equal(Routes(Planner.Plan(wanted, seen)), steps);
        Assert.Empty(Routes(Planner.Plan(was, seen with { RoutesSettledFor = was })));

        static string[] Routes(DataplanePlan plan) => [.. PlanRenderer.Lines(plan).Where(l => l.Object == "route").Select(l => $"{l}")];
    }

    [Fact]
    public void Everything_to_and_from_guests_of_an_encrypted_network_goes_through_the_mesh()
    {
        NetworkState wanted = DesiredStateBuilder.From(Mixed).State;

        Assert.Equal(new RoutingRule("kbr-secret", TransitIntent.SecretTable), Assert.Single(wanted.Entries.OfType<RoutingRule>()));
        Assert.Equal("vxlan16001", wanted.Routes.Single(r => r.Destination.ToString() == "10.66.0.9/32").Device);
        Assert.Equal(
            [("vxlan16000", RouteSpec.MainTable), ("vxlan16001", TransitIntent.SecretTable)],
            wanted.Routes.Where(r => r.Destination.ToString() == "10.88.0.12/32").Select(r => (r.Device, r.Table)));
        Assert.Contains(wanted.Routes, r => r is { Table: TransitIntent.SecretTable, Device: "vxlan16001", Via: null } && r.Destination.ToString() == "198.19.192.0/18");
        Assert.Equal(["10.66.0.0/24"], wanted.Nft!.Elements[NftSkeleton.SecretSubnets]);
        Assert.Contains("16001", wanted.Nft.Elements[NftSkeleton.SecretVnis]);
        Link.Vxlan device = Assert.Single(wanted.Links.OfType<Link.Vxlan>(), v => v.Vni == TransitIntent.SecretVni);
        Assert.Equal((SecretOwn, 1390), (device.Local, device.Mtu));
        Assert.True(Plan(Converged(Mixed), Mixed).IsEmpty);
    }

    [Fact]
    public void Ports_lead_to_guests_here_and_on_other_hosts_if_there_is_a_route()
    {
        PublishedPort here = new(Intents.Vtep(1), TransportProtocol.Tcp, 443, Intents.Guest(1), 443), there = here with { Port = 444, Target = Intents.Guest(2) };
        DataplaneIntent intent = Plain with { Overlays = [Intents.Prod with { Published = [here, there] }] };
        NftTables tables = DesiredStateBuilder.From(intent).State.Nft!;
        Assert.Equal([here.Element, there.Element], tables.Elements[NftSkeleton.Published]);
        Assert.Equal([here.Opened, there.Opened], tables.Elements[NftSkeleton.Opened]);
        Assert.Contains(tables.Skeleton, l => l.StartsWith("chain inet far_ports", StringComparison.Ordinal));
        Assert.DoesNotContain(DesiredStateBuilder.From(Plain).State.Nft!.Skeleton, l => l.StartsWith("chain inet far_ports", StringComparison.Ordinal));

        DesiredState alone = DesiredStateBuilder.From(intent with { Transit = null });
        Assert.Equal([here.Element], alone.State.Nft!.Elements[NftSkeleton.Published]);
        Assert.Contains("another host", Assert.Single(alone.Refusals).Reason, StringComparison.Ordinal);
    }

    [Fact]
    public void A_port_that_two_networks_publish_belongs_to_one_of_them_until_it_has_gone()
    {
        PublishedPort port = new(Intents.Vtep(1), TransportProtocol.Tcp, 8080, Intents.Guest(1), 443);
        OverlayIntent prod = Intents.Prod with { Published = [port] };
        DataplaneIntent one = Plain with { Overlays = [prod] }, both = one with { Locals = [Intents.Lan] }, other = both with { Overlays = [Intents.Prod] };

        DesiredState first = DesiredStateBuilder.From(one), second = DesiredStateBuilder.From(both, first), third = DesiredStateBuilder.From(other, second), last = DesiredStateBuilder.From(both, third);
        Assert.Equal([port.Element], second.State.Nft!.Elements[NftSkeleton.Published]);
        Assert.Equal("lan", Assert.Single(second.Refusals).Overlay);
        Assert.Equal([Intents.Lan.Nat!.Ports[0].Element], third.State.Nft!.Elements[NftSkeleton.Published]);
        Assert.Equal(second.State.Nft, last.State.Nft);
    }

    [Fact]
    public void An_isolated_network_has_no_routes_and_its_bridge_is_closed_but_for_the_way_out()
    {
        DataplaneIntent intent = Plain with { Overlays = [Intents.Prod with { Isolated = true }] };
        NetworkState wanted = DesiredStateBuilder.From(intent).State;

        Assert.Empty(wanted.Routes);
        Assert.Equal(["kbr-prod"], wanted.Nft!.Elements[NftSkeleton.Isolated]);
        Assert.Equal(["kbr-prod . eth0"], wanted.Nft.Elements[NftSkeleton.WaysOut]);
        Assert.Empty(DesiredStateBuilder.From(intent with { Overlays = [Intents.Prod with { Isolated = true, OutboundNat = false }] }).State.Nft!.Elements[NftSkeleton.WaysOut]);
    }

    [Fact]
    public void Where_the_host_uses_the_range_of_the_nodes_itself_nothing_is_routed_and_the_networks_work()
    {
        ModelKernel kernel = Converged(Plain);
        kernel.Host = HostReach.Nothing with { Subnets = [("eth1", IPNetwork.Parse("198.19.0.0/16"))] };
        DataplanePlan plan = Plan(kernel, Plain);

        Refusal refusal = Assert.Single(plan.Refusals);
        Assert.Equal(TransitIntent.Name, refusal.Overlay);
        Assert.Equal(
            "the nodes' own range 198.19.192.0/18 overlaps eth1 (198.19.0.0/16); choose another range: kctl cluster set transit-range 10.X.0.0/18", refusal.Reason);
        Run(kernel, Plain);
        Assert.Empty(kernel.State.Routes);
        Assert.Contains(kernel.State.Addresses, a => a.Device == "kbr-prod");
        Assert.DoesNotContain(kernel.State.Addresses, a => a.Device == "vxlan16000");
    }

    private static IEnumerable<DataplaneStep> Removed(IEnumerable<DataplaneStep> steps) => steps.Where(s => s is DataplaneStep.RemoveEntry { Entry: RemoteRoute });

    private static ModelKernel Converged(DataplaneIntent intent)
    {
        ModelKernel kernel = new();
        Run(kernel, intent);
        return kernel;
    }

    private static void Run(ModelKernel kernel, DataplaneIntent intent)
    {
        foreach (DataplaneStep step in Plan(kernel, intent).Steps)
        {
            kernel.Apply(step);
        }
    }

    private static DataplanePlan Plan(ModelKernel kernel, DataplaneIntent intent)
    {
        DesiredState desired = DesiredStateBuilder.From(intent);
        return Planner.Plan(desired, kernel.Observe(desired));
    }
}
