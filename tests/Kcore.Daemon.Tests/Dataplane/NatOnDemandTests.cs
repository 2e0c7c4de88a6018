using System.Net;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Dataplane;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Dataplane.Observed;
using Kcore.Daemon.Dataplane.Routing;

namespace Kcore.Daemon.Tests.Dataplane;

/// <summary>Which nodes have NAT chains, and therefore track connections.</summary>
public sealed class NatOnDemandTests
{
    private static readonly PublishedPort _port = new(Intents.Vtep(1), TransportProtocol.Tcp, 8080, Intents.Guest(2), 80);

    internal static LocalNetworkIntent EmptyNat => Intents.Lan with { LocalNics = [], Nat = Intents.Lan.Nat! with { Ports = [] } };

    private static OverlayIntent Empty => Intents.Prod with { LocalNics = [] };

    private static OverlayIntent Closed => Intents.Prod with { OutboundNat = false };

    [Fact]
    public void Networks_without_a_guest_on_this_node_need_no_connection_tracking()
    {
        foreach (OverlayIntent overlay in (OverlayIntent[])[Empty, Ipv6PlanTests.WithIpv6(Empty), Closed])
        {
            string text = NftText.Render(Tables(Node(overlay, Intents.Numbered(1))));
            Assert.DoesNotContain("type nat", text, StringComparison.Ordinal);
            Assert.DoesNotContain(" ct ", text, StringComparison.Ordinal);
        }
    }

    [Fact]
    public void Every_kind_of_first_guest_brings_the_chains_also_if_the_last_state_is_reused()
    {
        LocalNicIntent nic = Intents.Tap("vm", 5);
        LocalNicIntent[] guests = [nic, nic with { Move = new(70) }, nic with { AllowSpoofing = true }];
        DataplaneIntent idle = Node(Empty);
        foreach (LocalNicIntent guest in guests)
        {
            DataplaneIntent used = idle with { Overlays = [idle.Overlays[0] with { LocalNics = [guest] }] };
            DesiredState first = DesiredStateBuilder.From(used, DesiredStateBuilder.From(idle));

            Assert.True(Translates(first.State.Nft!));
            Assert.False(Translates(DesiredStateBuilder.From(idle, first).State.Nft!));
            Assert.True(Translates(Tables(idle with { Locals = [EmptyNat with { LocalNics = [guest] }] })));
        }
    }

    [Fact]
    public void Forwarded_ports_and_resolvers_need_the_chains_without_a_guest_that_gets_out()
    {
        Assert.True(Translates(Tables(Node(Empty with { Published = [_port] }))));
        Assert.True(Translates(Tables(Node(Empty) with { ClusterPorts = [new ClusterPortIntent(_port, IsRelayed: true)] })));
        Assert.True(Translates(Tables(Node(Closed with { LocalNics = [Intents.Tap("web", 5) with { AsksHostServers = true }] }))));
    }

    [Fact]
    public void A_routed_network_needs_the_chains_because_its_containers_are_no_NICs()
    {
        RoutedIntent pods = new("pods", IPNetwork.Parse("10.244.0.0/16"), OutboundNat: true, HasSubnet: true, []);

        Assert.True(Translates(Tables(Node() with { Routed = [pods] })));
    }

    [Theory]
    [InlineData(NftSkeleton.SecretSubnets, "10.88.0.0/24")]
    [InlineData(RelayFilter.Ports, "51820")]
    [InlineData(EntranceFilter.PublicNics, "eth0")]
    [InlineData(GroupFilter.Relays, "vxlan1")]
    [InlineData(CardFilter.Cards, "eth0", "eth1")]
    public void The_chains_stay_if_packets_that_the_host_passes_on_need_them(string set, params string[] elements)
    {
        NftTables tables = NftSkeleton.With(Tables(Node(Empty)).With([], [.. elements.Select(element => (set, element))]).Elements);

        Assert.True(Translates(tables));
        Assert.Equal(tables, NftSkeleton.With(tables.Elements));
    }

    [Theory]
    [InlineData("9.255.255.255", false)]
    [InlineData("10.0.0.0", true)]
    [InlineData("10.0.0.255", true)]
    [InlineData("10.0.1.0", false)]
    [InlineData("10.9.0.7", true)]
    [InlineData("10.9.0.8", false)]
    [InlineData("10.10.255.255", true)]
    [InlineData("255.255.255.255", true)]
    [InlineData("10.0.0.1.24.1", false)]
    [InlineData("{}", false)]
    public void A_guest_counts_if_its_address_is_in_a_subnet_with_NAT(string address, bool expected)
    {
        NftTables tables = Tables(Node()).With([], [
            (NftSkeleton.Nat4, "10.0.0.0/24"), (NftSkeleton.Nat4, "10.10.0.0/16"), (NftSkeleton.Nat4, "10.9.0.7"),
            (NftSkeleton.Nat4, "240.0.0.0/4"), (NftSkeleton.Nat4, "1.0.0.1-1.0.0.9"), (NftSkeleton.GuestIps, $"tap . {address}"),
        ]);

        Assert.Equal(expected, Translates(NftSkeleton.With(tables.Elements)));
    }

    [Theory]
    [InlineData("eth0", "10.8.0.0/24", true, true)]
    [InlineData("eth0", "10.8.0.0/24", false, true)]
    [InlineData("wg0", "10.9.0.2/32", true, true)]
    [InlineData("wg0", "10.9.0.2/32", false, true)]
    [InlineData("eth0", "192.0.2.0/24", false, false)]
    [InlineData("eth0", "192.0.2.9/32", true, false)]
    [InlineData("lo", "198.51.100.9/32", true, false)]
    [InlineData("eth0", "8.8.8.8/32", false, false)]
    [InlineData("eth0", "169.254.0.0/16", false, false)]
    public void Senders_that_only_this_host_may_reach_need_the_chains(string device, string destination, bool isAddress, bool expected)
    {
        (string, IPNetwork) lan = ("eth0", IPNetwork.Parse("192.0.2.0/24")), other = (device, IPNetwork.Parse(destination));
        HostReach host = isAddress ? new([lan, other], [lan], []) : new([lan], [lan, other], []);
        DesiredState desired = DesiredStateBuilder.From(Node(Empty));
        ObservedState observed = new() { Owned = desired.State, Host = host };

        Assert.Equal(expected, Translates(ForeignSenders.With(desired.State.Nft!, desired, observed)));
    }

    [Theory]
    [InlineData("wg0", true)]
    [InlineData("eth0", false)]
    [InlineData("lo", false)]
    public void A_further_device_that_has_only_IPv6_needs_the_chains(string device, bool expected)
    {
        HostReach host = new([("eth0", IPNetwork.Parse("192.0.2.0/24"))], [], []) { Ipv6Devices = [device] };
        DesiredState desired = DesiredStateBuilder.From(Node(Ipv6PlanTests.WithIpv6(Empty)));
        ObservedState observed = new() { Owned = desired.State, Host = host };

        Assert.Equal(expected, Translates(ForeignSenders.With(desired.State.Nft!, desired, observed)));
    }

    [Fact]
    public void Tables_of_a_version_that_always_had_the_chains_are_replaced()
    {
        NftTables idle = Tables(Node(Empty));
        NftTables old = new(Tables(Node(Intents.Prod)).Skeleton, idle.Elements.Remove(NftSkeleton.NatUsers));

        Assert.NotEqual(idle, old);
        Assert.Null(NftText.Change(old, idle));
    }

    /// <summary>Like a real node, this one has an empty nat network and routes to another host.</summary>
    private static DataplaneIntent Node(params OverlayIntent[] overlays) =>
        Intents.With(overlays) with { Locals = [EmptyNat], Transit = Intents.Transit(1, 2) };

    private static NftTables Tables(DataplaneIntent intent) => DesiredStateBuilder.From(intent).State.Nft!;

    private static bool Translates(NftTables tables) => NftSkeleton.ChainsOf(tables).Any(chain => chain.Type == "nat");
}
