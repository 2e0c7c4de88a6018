using System.Collections.Immutable;
using System.Net;
using Kcore.Daemon.Cluster.Addressing;

namespace Kcore.Daemon.Tests.Cluster.Addressing;

public sealed class AdvertisedAddressTests
{
    private static readonly HostInterface Loopback = Device("lo", "127.0.0.1", kind: InterfaceKind.Loopback);
    private static readonly HostInterface Eno1 = Device("eno1", "10.0.0.11", metric: 100);
    private static readonly HostInterface Eno2 = Device("eno2", "192.168.7.3");
    private static readonly HostInterface Docker = Device("docker0", "172.17.0.1", kind: InterfaceKind.Bridge);
    private static readonly HostInterface Overlay = Device("kbr-red", "10.99.0.1", kind: InterfaceKind.Bridge) with { IsOwn = true };
    private static readonly HostInterface WireGuard = Device("wg0", "10.8.0.1", kind: InterfaceKind.Tunnel, metric: 1);

    [Fact]
    public void The_default_route_decides_between_cards()
    {
        Assert.Equal(
            new AdvertisedAddress.Chosen(IPAddress.Parse("10.0.0.11"), "eno1", "the default route goes through eno1"),
            Choose([Loopback, Eno2, Eno1, Docker, Overlay]));
    }

    [Fact]
    public void A_card_that_the_flag_names_is_followed_to_its_bridge() => Assert.Equal(
        "kbr-lan",
        Interface(Choose([Eno1 with { Addresses = [], Master = "kbr-lan" }, Device("kbr-lan", "10.0.0.11", kind: InterfaceKind.Bridge)], "eno1")));

    [Fact]
    public void A_default_route_into_a_tunnel_is_passed_over()
    {
        Assert.Equal("eno1", Interface(Choose([WireGuard, Eno1])));
        Assert.Equal("eno1", Interface(Choose([WireGuard with { Name = "corp-vpn" }, Eno1])));
    }

    [Fact]
    public void The_lower_metric_wins_between_two_default_routes() =>
        Assert.Equal("eno1", Interface(Choose([Eno2 with { DefaultRouteMetric = 600 }, Eno1])));

    [Fact]
    public void Without_a_default_route_the_only_card_is_taken()
    {
        Assert.Equal(
            new AdvertisedAddress.Chosen(IPAddress.Parse("192.168.7.3"), "eno2", "eno2 is the only device with a usable address"),
            Choose([Loopback, Docker, Overlay, Eno2]));
    }

    [Fact]
    public void A_container_whose_only_card_is_a_veth_named_eth0_has_an_address() =>
        Assert.Equal("eth0", Interface(Choose([Loopback, Device("eth0", "10.1.0.2")])));

    [Fact]
    public void Several_cards_without_a_default_route_are_not_guessed_between()
    {
        var refused = Assert.IsType<AdvertisedAddress.Refused>(Choose([Eno2, Eno1 with { DefaultRouteMetric = null }]));
        Assert.Equal(
            "no default route, and several devices have an address (eno2 192.168.7.3, eno1 10.0.0.11); choose one with --advertise",
            refused.Reason);
    }

    [Theory]
    [InlineData(InterfaceKind.Tap)]
    [InlineData(InterfaceKind.Tunnel)]
    [InlineData(InterfaceKind.Dummy)]
    internal void A_device_that_does_not_lead_to_other_hosts_is_never_guessed(InterfaceKind kind) =>
        Assert.IsType<AdvertisedAddress.Refused>(Choose([Loopback, Device("uplink", "10.5.0.1", kind, metric: 1), Overlay]));

    [Fact]
    public void A_bridge_that_contains_a_card_is_an_uplink_whatever_its_name()
    {
        HostInterface bridge = Device("virbr-lan", "10.0.0.2", InterfaceKind.Bridge);
        HostInterface port = Eno1 with { Addresses = [], DefaultRouteMetric = null, Master = bridge.Name };

        Assert.Equal("virbr-lan", Interface(Choose([Loopback, port, Docker, Device("veth12ab", "10.4.0.1", InterfaceKind.Pair) with { Master = "docker0" }, bridge])));
    }

    [Fact]
    public void A_bridge_with_the_default_route_is_an_uplink_also_in_a_container_whose_card_is_a_veth()
    {
        HostInterface bridge = Device("br0", "10.0.0.2", InterfaceKind.Bridge, metric: 0);
        HostInterface port = new("eth0", InterfaceKind.Pair, IsUp: true, []) { Master = "br0" };

        Assert.Equal("br0", Interface(Choose([Loopback, port, bridge, Docker])));
        Assert.Equal("br0", Interface(Choose([Loopback, port, bridge with { DefaultRouteMetric = null }, Docker])));
    }

    [Fact]
    public void The_card_of_a_container_is_preferred_to_the_bridge_of_containers_inside()
    {
        HostInterface inside = new("veth9", InterfaceKind.Pair, IsUp: true, []) { Master = "docker0" };

        Assert.Equal("eth0", Interface(Choose([Loopback, inside, Docker, Device("eth0", "10.1.0.2", InterfaceKind.Pair)])));
    }

    [Fact]
    public void An_address_is_kept_while_a_peer_answers_on_it_wherever_the_default_route_goes()
    {
        HostInterface lan = Eno1 with { DefaultRouteMetric = null };
        HostInterface modem = Device("lte0", "10.79.0.1", metric: 0);

        Assert.Equal("10.0.0.11", Address(Choose([lan, modem], [Route("10.0.0.12", "eno1", "10.0.0.11")], current: "10.0.0.11")));
        Assert.Equal("10.0.0.11", Address(Choose([lan, modem], [], current: "10.0.0.11")));
    }

    [Fact]
    public void An_address_is_kept_when_the_kernel_reaches_its_subnet_through_another_card()
    {
        HostInterface wired = Eno1 with { Subnets = [IPNetwork.Parse("10.0.0.0/24")] };
        HostInterface wireless = Device("wlan0", "10.0.0.44", metric: 50);

        Assert.Equal("10.0.0.11", Address(Choose([wired, wireless], [Route("10.0.0.12", "wlan0", "10.0.0.44")], current: "10.0.0.11")));
    }

    [Fact]
    public void A_floating_address_does_not_replace_the_own_one_and_is_given_up_when_it_moves_away()
    {
        HostInterface both = Eno1 with { Addresses = [IPAddress.Parse("10.0.0.100"), IPAddress.Parse("10.0.0.11")], DefaultRouteSource = IPAddress.Parse("10.0.0.11") };
        PeerRoute peer = Route("10.0.0.12", "eno1", "10.0.0.100");

        Assert.Equal("10.0.0.11", Address(Choose([both], [])));
        Assert.Equal("10.0.0.11", Address(Choose([both], [peer], current: "10.0.0.11")));
        Assert.Equal("10.0.0.11", Address(Choose([Eno1], [peer with { Source = IPAddress.Parse("10.0.0.11") }], current: "10.0.0.100")));
    }

    [Fact]
    public void Behind_a_NAT_of_its_own_a_machine_takes_the_address_from_which_it_reaches_its_peers()
    {
        HostInterface nat = Device("enp0s3", "10.0.2.15", metric: 100);
        HostInterface hostOnly = Device("enp0s8", "192.168.56.11");
        PeerRoute seed = Route("192.168.56.10", "enp0s8", "192.168.56.11", answers: false);

        Assert.Equal("10.0.2.15", Address(Choose([nat, hostOnly], [])));
        Assert.Equal("192.168.56.11", Address(Choose([nat, hostOnly], [seed])));
        Assert.Equal("192.168.56.11", Address(Choose([nat, hostOnly], [seed], current: "10.0.2.15")));
    }

    [Fact]
    public void An_address_on_which_no_peer_answers_is_replaced_by_that_on_which_one_does()
    {
        PeerRoute silent = Route("10.0.0.12", "eno1", "10.0.0.11", answers: false), answering = Route("192.168.7.9", "eno2", "192.168.7.3");

        Assert.Equal("192.168.7.3", Address(Choose([Eno1, Eno2], [silent, silent, answering], current: "10.0.0.11")));
        Assert.Equal("10.0.0.11", Address(Choose([Eno1, Eno2], [silent], current: "10.0.0.11")));
    }

    [Theory]
    [InlineData(true, "10.99.0.1", "192.168.1.11")]
    [InlineData(true, "192.168.1.11", "192.168.1.11")]
    [InlineData(false, "192.168.1.11", "192.168.1.11")]
    [InlineData(false, "10.99.0.1", "10.99.0.1")]
    public void Hosts_with_a_direct_cable_meet_in_the_LAN_and_members_keep_their_network(bool seeks, string current, string expected)
    {
        HostInterface lan = Device("eno1", "192.168.1.11", metric: 100) with { Subnets = [IPNetwork.Parse("192.168.1.0/24")] };
        PeerRoute[] found = [Route("10.99.0.2", "eno2", "10.99.0.1"), Route("192.168.1.12", "eno1", "192.168.1.11")];

        Assert.Equal(expected, Address(Choose(
            [lan, Device("eno2", "10.99.0.1")],
            [.. found.Select(route => route with { Peer = new(route.Peer.Address, Answers: false, seeks) })],
            current)));
    }

    [Theory]
    [InlineData("10.0.1.2", "203.0.113.20", "10.0.1.3")]
    [InlineData("10.0.1.2", "10.0.1.3", "10.0.1.3")]
    [InlineData("198.51.100.10", "10.0.1.3", "203.0.113.20")]
    [InlineData("198.51.100.10,10.0.1.2", "203.0.113.20", "10.0.1.3")]
    [InlineData("", "203.0.113.20", "10.0.1.3")]
    public void A_new_node_takes_the_network_of_its_seed_and_otherwise_the_private_one(string seeds, string current, string expected)
    {
        PeerRoute[] found = [Route("198.51.100.10", "eth0", "203.0.113.20"), Route("10.0.1.2", "eth1", "10.0.1.3")];

        Assert.Equal(expected, Address(Choose(
            [Device("eth0", "203.0.113.20", metric: 0), Device("eth1", "10.0.1.3")],
            [.. found.Select(route => route with { Peer = Candidate(route.Peer.Address) })],
            current)));

        PeerAddress Candidate(IPAddress address) => new(address, Answers: false, IsCandidate: true)
        {
            IsSeed = seeds.Split(',').Contains(address.ToString(), StringComparer.Ordinal),
        };
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_member_keeps_its_public_address_although_it_knows_a_private_one_of_its_peer(bool answers)
    {
        PeerRoute member = Route("198.51.100.10", "eth0", "203.0.113.20", answers);
        PeerRoute seed = Route("10.0.1.2", "eth1", "10.0.1.3", answers: false);

        Assert.Equal("203.0.113.20", Address(Choose(
            [Device("eth0", "203.0.113.20", metric: 0), Device("eth1", "10.0.1.3")], [member, seed], current: "203.0.113.20")));
    }

    [Fact]
    public void An_address_on_loopback_counts_when_the_kernel_reaches_peers_from_it()
    {
        HostInterface routed = Loopback with { Addresses = [IPAddress.Loopback, IPAddress.Parse("10.255.0.5")] };
        var chosen = Assert.IsType<AdvertisedAddress.Chosen>(Choose([routed, Eno1], [Route("10.255.0.6", "eno1", "10.255.0.5")]));

        Assert.Equal(("10.255.0.5", "eno1"), (chosen.Address.ToString(), chosen.Interface));
        Assert.Equal("eno1", Interface(Choose([routed, Eno1], [Route("10.255.0.6", "eno1", "10.255.0.5")], current: "10.255.0.5")));
    }

    [Fact]
    public void A_route_into_an_overlay_says_nothing_about_the_way_to_other_hosts() =>
        Assert.Equal("10.0.0.11", Address(Choose([Eno1, Overlay], [Route("10.99.0.7", "kbr-red", "10.99.0.1")])));

    [Fact]
    public void An_address_that_moved_to_a_bridge_with_its_card_is_kept_there()
    {
        HostInterface port = Eno1 with { Addresses = [], DefaultRouteMetric = null, Master = "br0" };
        HostInterface bridge = Device("br0", "10.0.0.11", InterfaceKind.Bridge, metric: 0);

        Assert.Equal("br0", Interface(Choose([port, bridge], [], current: "10.0.0.11")));
    }

    [Fact]
    public void A_flag_that_names_a_device_keeps_the_address_known_to_others()
    {
        HostInterface two = Eno1 with { Addresses = [IPAddress.Parse("10.0.0.100"), .. Eno1.Addresses] };

        Assert.Equal("10.0.0.11", Address(AdvertisedAddress.Choose([two], "eno1", [], IPAddress.Parse("10.0.0.11"))));
    }

    [Theory]
    [InlineData("eno2", "192.168.7.3")]
    [InlineData("192.168.7.3", "192.168.7.3")]
    [InlineData("10.0.0.12", "10.0.0.12")]
    public void The_flag_wins(string flag, string expected)
    {
        HostInterface two = Eno1 with { Addresses = [.. Eno1.Addresses, IPAddress.Parse("10.0.0.12")] };
        var chosen = Assert.IsType<AdvertisedAddress.Chosen>(Choose([two, Eno2], flag));

        Assert.Equal(IPAddress.Parse(expected), chosen.Address);
        Assert.Equal($"chosen by --advertise {flag}", chosen.Reason);
    }

    [Theory]
    [InlineData("10.9.9.9", "no device has this address")]
    [InlineData("eno9", "neither a device nor an IPv4 address")]
    [InlineData("2001:db8::1", "neither a device nor an IPv4 address")]
    [InlineData("1", "neither a device nor an IPv4 address")]
    [InlineData("lo", "does not lead to other hosts")]
    [InlineData("127.0.0.1", "does not lead to other hosts")]
    [InlineData("kbr-red", "does not lead to other hosts")]
    [InlineData("down0", "is down")]
    [InlineData("bare0", "has no IPv4 address")]
    public void A_flag_that_can_not_be_followed_is_refused_and_nothing_else_taken(string flag, string reason)
    {
        HostInterface down = Device("down0", "10.3.0.1") with { IsUp = false };
        HostInterface bare = Eno1 with { Name = "bare0", Addresses = [], DefaultRouteMetric = null };

        Assert.Contains(
            reason,
            Assert.IsType<AdvertisedAddress.Refused>(Choose([Loopback, Eno1, Overlay, down, bare], flag)).Reason,
            StringComparison.Ordinal);
    }

    [Fact]
    public void A_link_local_address_is_none() =>
        Assert.Equal("eno1", Interface(Choose([Device("eno3", "169.254.3.4"), Eno1 with { DefaultRouteMetric = null }])));

    [Fact]
    public void Default_routes_are_read_from_the_kernels_table()
    {
        string[] lines =
        [
            "Iface\tDestination\tGateway \tFlags\tRefCnt\tUse\tMetric\tMask\t\tMTU\tWindow\tIRTT",
            "eno1\t00000000\t0100000A\t0003\t0\t0\t200\t00000000\t0\t0\t0",
            "eno1\t00000000\t0100000A\t0003\t0\t0\t100\t00000000\t0\t0\t0",
            "tun0\t00000000\t00000000\t0001\t0\t0\t0\t00000080\t0\t0\t0",
            "eno2\t0007A8C0\t00000000\t0001\t0\t0\t0\t00FFFFFF\t0\t0\t0",
            "*\t00000000\t00000000\t0200\t0\t0\t4294967295\t00000000\t0\t0\t0",
            "rubbish",
            "eno3\t00000000\t0\tzz\t0\t0\t1\t00000000",
        ];

        KeyValuePair<string, HostInterfaceReader.DefaultRoute> route = Assert.Single(HostInterfaceReader.ParseDefaultRoutes(lines));
        Assert.Equal(("eno1", new HostInterfaceReader.DefaultRoute(100, IPAddress.Parse("10.0.0.1"))), (route.Key, route.Value));
    }

    [Fact]
    public void This_machines_devices_can_be_read()
    {
        HostInterface loopback = Assert.Single(HostInterfaceReader.Read(), i => i.Name == "lo");
        Assert.Equal(InterfaceKind.Loopback, loopback.Kind);
    }

    private static HostInterface Device(
        string name, string address, InterfaceKind kind = InterfaceKind.Link, uint? metric = null) =>
        new(name, kind, IsUp: true, [IPAddress.Parse(address)], metric);

    private static AdvertisedAddress Choose(ImmutableArray<HostInterface> interfaces, string? flag = null) =>
        AdvertisedAddress.Choose(interfaces, flag);

    private static AdvertisedAddress Choose(ImmutableArray<HostInterface> interfaces, ImmutableArray<PeerRoute> routes, string? current = null) =>
        AdvertisedAddress.Choose(interfaces, null, routes, current is null ? null : IPAddress.Parse(current));

    private static PeerRoute Route(string peer, string device, string source, bool answers = true) =>
        new(new PeerAddress(IPAddress.Parse(peer), answers), device, IPAddress.Parse(source));

    private static string Address(AdvertisedAddress address) => Assert.IsType<AdvertisedAddress.Chosen>(address).Address.ToString();

    private static string Interface(AdvertisedAddress address) => Assert.IsType<AdvertisedAddress.Chosen>(address).Interface;
}
