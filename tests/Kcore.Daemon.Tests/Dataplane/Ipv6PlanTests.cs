using System.Net;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Naming;
using Kcore.Daemon.Dataplane;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Dataplane.Entries;
using Kcore.Daemon.Dataplane.Mesh;
using Kcore.Daemon.Dataplane.Observed;
using Kcore.Daemon.Dataplane.Plan;
using Kcore.Daemon.Dataplane.Routing;
using Kcore.Gossip;

namespace Kcore.Daemon.Tests.Dataplane;

public sealed class Ipv6PlanTests
{
    internal static readonly IPNetwork Prefix = IPNetwork.Parse("fd00:1:2:3::/64");

    private static DataplaneIntent Plain => Intents.With(Intents.Prod) with { Transit = Intents.Transit(1, 2, 3) };

    private static DataplaneIntent Dual => Intents.With(WithIpv6(Intents.Prod)) with { Transit = Intents.Transit(1, 2, 3) with { HasIpv6 = true } };

    internal static OverlayIntent WithIpv6(OverlayIntent overlay) => overlay with
    {
        Prefix6 = Prefix,
        RemoteNics = [.. overlay.RemoteNics.Select(n => n with { Address6 = Ipv6.AddressOf(Prefix, n.Address) })],
        LocalNics =
        [
            .. overlay.LocalNics.Select(n => n with { Address6 = Ipv6.AddressOf(Prefix, n.Address!), Gateway6 = Ipv6.AddressOf(Prefix, overlay.Gateway), UsesIpv6 = true }),
        ],
    };

    [Fact]
    public void A_network_with_IPv6_needs_exactly_these_objects_in_addition()
    {
        string[] plain = [.. Lines(Plan(Kernel(), Plain))];
        string b = Mac(Intents.NodeB), c = Mac(Intents.NodeC);

        Assert.Equal(
            [
                "~ sysctl - net/ipv6/conf/eth0/accept_ra 1 -> 2",
                "~ sysctl - net/ipv6/conf/all/forwarding 0 -> 1",
                "~ sysctl kbr-prod net/ipv6/conf/kbr-prod/accept_ra default -> 0",
                "~ sysctl kbr-prod net/ipv6/conf/kbr-prod/disable_ipv6 default -> 0",
                "~ sysctl vxlan16000 net/ipv6/conf/vxlan16000/accept_ra default -> 0",
                "~ sysctl vxlan16000 net/ipv6/conf/vxlan16000/disable_ipv6 default -> 0",
                "+ addr kbr-prod fd00:1:2:3::a58:1/64",
                "+ addr kbr-prod fe80::1/64",
                "+ addr vxlan16000 fd37:4708:fff7:719d::c613:c065/64",
                "+ fdb vxlan14458 33:33:00:00:00:02 -> nobody",
                "+ fdb vxlan14458 33:33:00:00:00:16 -> nobody",
                "+ fdb vxlan14458 33:33:00:01:00:02 -> nobody",
                "+ neigh kbr-prod fd00:1:2:3::a58:b is 52:54:00:00:00:01",
                "+ neigh kbr-prod fd00:1:2:3::a58:c is 52:54:00:00:00:02",
                $"+ neigh vxlan16000 fd37:4708:fff7:719d::c613:c002 is {b}",
                $"+ neigh vxlan16000 fe80::c613:c002 is {b}",
                $"+ neigh vxlan16000 fd37:4708:fff7:719d::c613:c003 is {c}",
                $"+ neigh vxlan16000 fe80::c613:c003 is {c}",
                "+ route kbr-prod fd00:1:2:3::/64 src fd37:4708:fff7:719d::c613:c065",
                "+ route vxlan16000 fd00:1:2:3::a58:c/128 via fe80::c613:c002 src fd37:4708:fff7:719d::c613:c065",
            ],
            Lines(Plan(Kernel(), Dual)).Except(plain));

        static string Mac(UInt128 node) => DerivedNames.MacText(KernelFacts.TunnelMac(new NodeId(node), TransitIntent.Vni));
    }

    [Fact]
    public void IPv6_can_be_switched_on_and_off_and_then_nothing_of_it_is_left()
    {
        ModelKernel kernel = Kernel();
        Run(kernel, Plain);
        string before = Text(kernel);
        Run(kernel, Dual);
        Assert.True(Plan(kernel, Dual).IsEmpty);
        Assert.Contains(kernel.State.Sysctls, s => s is { Path: "net/ipv6/conf/eth0/accept_ra", Value: "2" });
        Run(kernel, Plain);

        Assert.True(Plan(kernel, Plain).IsEmpty);
        Assert.Equal(before, Text(kernel));
        Assert.DoesNotContain(kernel.State.Sysctls, s => s.Device is null && s.Path.StartsWith("net/ipv6/", StringComparison.Ordinal) && s.Value != (s.Path == Sysctl.Forwarding6 ? "0" : "1"));

        static string Text(ModelKernel kernel)
        {
            NetworkState state = kernel.State;
            return string.Join('\n', (IEnumerable<object>)
            [
                .. state.Links, .. state.Addresses, .. state.Routes, .. state.Entries, .. state.Neighbours.Values.SelectMany(n => n).OrderBy(n => n.ToString(), StringComparer.Ordinal),
                .. state.Forwarding.Values.SelectMany(f => f.Tunnel).OrderBy(t => t.ToString(), StringComparer.Ordinal), .. state.Nft!.Skeleton,
            ]);
        }
    }

    [Fact]
    public void A_network_card_that_appears_later_keeps_its_router_as_well()
    {
        ModelKernel kernel = Kernel();
        Run(kernel, Dual);
        kernel.Foreign.Add(new ForeignLink("eth3", "", null, null, false, []) { AcceptsRouters = true });
        kernel.Foreign.Add(new ForeignLink("veth1", "veth", null, null, false, []) { AcceptsRouters = true });

        Assert.Equal(["~ sysctl - net/ipv6/conf/eth3/accept_ra 1 -> 2"], Lines(Plan(kernel, Dual)));
    }

    [Fact]
    public void A_host_that_was_a_router_before_does_not_begin_to_listen_to_others()
    {
        DesiredState desired = DesiredStateBuilder.From(Dual);

        Assert.DoesNotContain(Lines(Planner.Plan(desired, Kernel().Observe(desired) with { IsIpv6Router = true })), l => l.Contains("eth0/accept_ra", StringComparison.Ordinal));
    }

    [Fact]
    public void Guests_of_an_encrypted_network_are_reached_through_the_mesh_only()
    {
        var secretB = IPAddress.Parse("100.127.192.2");
        OverlayIntent secret = WithIpv6(Intents.Prod with { Encrypted = true, Peers = [], RemoteNics = [Intents.Remote("web-02", 2, 2) with { Vtep = secretB }] });
        NetworkState wanted = DesiredStateBuilder.From(Intents.With(secret) with
        {
            Mesh = new MeshIntent(IPAddress.Parse("100.127.192.1"), 1440, [new MeshPeer("node-b", MeshKey.Make().Public, new IPEndPoint(Intents.Vtep(2), MeshIntent.Port), secretB)]),
            Transit = Intents.Transit(1) with { HasIpv6 = true, Peers = [new TransitPeer("node-b", new NodeId(Intents.NodeB), Intents.Router(2), Intents.Vtep(2), secretB)] },
        }).State;

        Assert.Contains(new RoutingRule("kbr-prod", TransitIntent.SecretTable, IsIpv6: true), wanted.Entries);
        Assert.Equal("vxlan16001", wanted.Routes.Single(r => r.Destination.ToString() == "fd00:1:2:3::a58:c/128").Device);
        Assert.Contains(wanted.Routes, r => r is { Table: TransitIntent.SecretTable, Device: "vxlan16001", Via: null } && r.Destination == TransitIntent.Prefix6);
        Assert.Equal(["fd00:1:2:3::/64"], wanted.Nft!.Elements[NftSkeleton.SecretSubnets6]);
        Assert.Contains(wanted.Nft.Skeleton, l => l == $"rule inet mesh_forward {NftSkeleton.CommentOf("oifname \"vxlan16000\" ip6 saddr @secret6 drop")}");
    }

    [Fact]
    public void Published_ports_at_IPv6_addresses_have_elements_and_rules_of_their_own()
    {
        PublishedPort here = new(IPAddress.Parse("2001:db8::1"), TransportProtocol.Tcp, 443, Ipv6.AddressOf(Prefix, Intents.Guest(1)), 80);
        PublishedPort there = here with { Port = 444, Target = Ipv6.AddressOf(Prefix, Intents.Guest(2)) };
        DesiredState wanted = DesiredStateBuilder.From(Dual with { Overlays = [Dual.Overlays[0] with { Published = [here, there] }] });
        NftTables tables = wanted.State.Nft!;

        Assert.Equal(["2001:db8::1 . tcp . 443 : fd00:1:2:3::a58:b . 80", "2001:db8::1 . tcp . 444 : fd00:1:2:3::a58:c . 80"], tables.Elements[NftSkeleton.Published6]);
        Assert.Equal(["fd00:1:2:3::a58:b . tcp . 80", "fd00:1:2:3::a58:c . tcp . 80"], tables.Elements[NftSkeleton.Opened6]);
        Assert.Equal(["vxlan16000 : fd37:4708:fff7:719d::c613:c065"], tables.Elements[NftSkeleton.Router6]);
        Assert.Contains("fd00:1:2:3::/64 . fd00:1:2:3::/64", tables.Elements["inet inside6"]);
        Assert.All(["pre", "pre_host", "far_ports", "moved_away"], chain => Assert.Contains(tables.Skeleton, l => l.StartsWith($"rule inet {chain} ", StringComparison.Ordinal)));
        Assert.Empty(tables.Elements[NftSkeleton.Published]);

        // A program of the host has one of the ports.
        ObservedState observed = Kernel().Observe(wanted) with { TakenPorts = new Dictionary<PublishedPort, string> { [here] = "nginx (process 7)" } };
        DesiredState resolved = HostConflicts.Resolve(wanted, observed);
        Assert.Equal([there.Element], resolved.State.Nft!.Elements[NftSkeleton.Published6]);
        Assert.Equal("port 443/tcp of 2001:db8::1: nginx (process 7) of this host answers there", Assert.Single(resolved.Refusals).Reason);
    }

    [Fact]
    public void Containers_of_a_routed_network_are_reached_by_IPv6_through_their_hosts()
    {
        var range = IPNetwork.Parse("10.244.0.0/16");
        RoutedIntent pods = new("pods", range, OutboundNat: true, HasSubnet: true, [new RemoteSubnet(new NodeId(Intents.NodeB), IPNetwork.Parse("10.244.1.0/24"))]);
        DataplaneIntent Routed(RoutedIntent network, bool hasIpv6) => Intents.With() with { Routed = [network], Transit = Intents.Transit(1, 2) with { HasIpv6 = hasIpv6 } };
        string[] plain = [.. Lines(Plan(Kernel(), Routed(pods, false)))];
        DataplaneIntent dual = Routed(pods with { Prefix6 = Prefix }, true);

        string[] more = [.. Lines(Plan(Kernel(), dual)).Except(plain)];
        Assert.Contains("+ route vxlan16000 fd00:1:2:3::af4:100/120 via fe80::c613:c002 src fd37:4708:fff7:719d::c613:c065", more);
        Assert.Contains("~ sysctl - net/ipv6/conf/all/forwarding 0 -> 1", more);
        NftTables tables = DesiredStateBuilder.From(dual).State.Nft!;
        Assert.Contains("fd00:1:2:3::/64", tables.Elements[NftSkeleton.Routed6]);
        Assert.Contains("fd00:1:2:3::/64", tables.Elements["inet nat6"]);
        Assert.DoesNotContain(more, l => l.Contains("kbr-", StringComparison.Ordinal));

        DataplanePlan without = Plan(Kernel(), Routed(pods with { Obstacle6 = "the MTU is too small" }, false));
        Assert.Equal("containers on this node have no IPv6 address: the MTU is too small", Assert.Single(without.Refusals).Reason);
        Assert.Equal(plain, Lines(without));
    }

    [Fact]
    public void A_guest_that_is_not_known_to_use_its_address_is_watched_until_it_does()
    {
        OverlayIntent overlay = Dual.Overlays[0];
        NftTables tables = DesiredStateBuilder.From(Dual with { Overlays = [overlay with { LocalNics = [overlay.LocalNics[0] with { UsesIpv6 = false }] }] }).State.Nft!;

        Assert.Equal(["tap-00000001"], tables.Elements[GuestGuard.Quiet6]);
        Assert.Empty(tables.Elements[GuestGuard.GuestPairs6]);
        Assert.Equal("", GuestGuard.Heard6(tables));
        Assert.Equal("tap-00000001", GuestGuard.Heard6(tables with { Counts = tables.Counts.Add((GuestGuard.Quiet6, "tap-00000001"), new FrameCount(1, 72)) }));
        Assert.Empty(DesiredStateBuilder.From(Dual).State.Nft!.Elements[GuestGuard.Quiet6]);

        // A guest that may use all addresses is watched, but not checked.
        LocalNicIntent router = overlay.LocalNics[0] with { UsesIpv6 = false, AllowSpoofing = true };
        tables = DesiredStateBuilder.From(Dual with { Overlays = [overlay with { LocalNics = [router] }] }).State.Nft!;
        Assert.Equal(["tap-00000001"], tables.Elements[GuestGuard.Quiet6]);
        Assert.Empty(tables.Elements[GuestGuard.Checked6]);
    }

    [Fact]
    public void A_guest_may_send_from_its_own_address_only()
    {
        NftTables tables = DesiredStateBuilder.From(Dual).State.Nft!;

        Assert.Equal(["tap-00000001 . 52:54:00:00:00:01 . fd00:1:2:3::a58:b"], tables.Elements[GuestGuard.GuestPairs6]);
        Assert.Equal(["tap-00000001 . 0xfd00000100020003000000000a58000b"], tables.Elements["bridge targets6"]);
        Assert.Equal(["tap-00000001"], tables.Elements["bridge not_ip6"]);
        Assert.Equal(["tap-00000001"], tables.Elements["bridge not_nd"]);
        Assert.Equal(["fd00:1:2:3::/64"], tables.Elements["inet nat6"]);
    }

    [Fact]
    public void A_network_without_IPv6_has_no_rule_or_set_for_it()
    {
        NftTables tables = DesiredStateBuilder.From(Plain).State.Nft!;

        Assert.DoesNotContain(tables.Elements.Keys,
            k => k is "bridge guest_pairs6" or "bridge targets6" or "bridge not_ip6" or "bridge not_nd" or "inet secret6");
        Assert.DoesNotContain(tables.Skeleton, l => GuestGuard.Rules6.Any(r => l.EndsWith(NftSkeleton.CommentOf(r), StringComparison.Ordinal)));
    }

    [Fact]
    public void A_host_that_cannot_have_the_prefix_says_so_and_has_the_network_without_IPv6()
    {
        DataplaneIntent intent = Plain with { Overlays = [Intents.Prod with { Obstacle6 = "the kernel of this host has no IPv6" }] };
        DataplanePlan plan = Plan(Kernel(), intent);

        Refusal refusal = Assert.Single(plan.Refusals);
        Assert.Equal((true, "guests on this node have no IPv6 address: the kernel of this host has no IPv6"), (refusal.IsShortfall, refusal.Reason));
        Assert.Equal(Lines(Plan(Kernel(), Plain)), Lines(plan));
    }

    [Fact]
    public void A_guest_on_a_host_that_cannot_have_the_prefix_may_use_no_address_of_it()
    {
        OverlayIntent overlay = Intents.Prod with { Obstacle6 = "the MTU is too small", LocalNics = [.. Intents.Prod.LocalNics.Select(n => n with { LacksIpv6 = true })] };
        NftTables tables = DesiredStateBuilder.From(Plain with { Overlays = [overlay] }).State.Nft!;

        Assert.Equal(["tap-00000001"], tables.Elements[GuestGuard.Checked6]);
        Assert.Equal(["tap-00000001"], tables.Elements["bridge not_nd"]);
        Assert.Empty(tables.Elements[GuestGuard.GuestPairs6]);
    }

    private static ModelKernel Kernel()
    {
        ModelKernel kernel = new();
        kernel.Foreign[0] = kernel.Foreign[0] with { AcceptsRouters = true };
        return kernel;
    }

    private static IEnumerable<string> Lines(DataplanePlan plan) =>
        PlanRenderer.Lines(plan).Where(l => l.Object != "nft" && l.Op != '!').Select(l => $"{l.Op} {l.Object} {l.Device} {l.Detail}");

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
