using System.Collections.Immutable;
using System.Net;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Daemon.Dataplane.Firewalls;
using Kcore.Daemon.Dataplane.Observed;

namespace Kcore.Daemon.Tests.Dataplane;

/// <summary>Determines for which devices and addresses Kcore opens the ports between nodes.</summary>
public sealed class NodePortTests
{
    private const string Drop = """{"chain":{"family":"ip","table":"TABLE","name":"NAME","hook":"input","policy":"drop"}}""";

    /// <summary>A rented server with a public NIC and two private ones.</summary>
    private static readonly HostInterface[] _devices = [Nic("eth0", "192.0.2.1"), Nic("eth1", "10.1.0.1"), Nic("eth2", "10.2.0.1")];

    private static readonly NodePorts _private = Ports("eth1", "10.1.0.1"), _public = Ports("eth0", "192.0.2.1");

    [Fact]
    public void A_node_that_is_alone_admits_its_private_subnets_and_nothing_on_a_public_NIC() => Assert.Equal(
        [
            "TCP 7946 from 10.1.0.0/24 on eth1", "UDP 5353 from 10.1.0.0/24 on eth1",
            "TCP 7946 from 10.2.0.0/24 on eth2", "UDP 5353 from 10.2.0.0/24 on eth2",
        ],
        Opened(_public with { UsesMdns = true }));

    [Fact]
    public void A_member_admits_the_subnet_of_its_cluster_and_the_members_outside_of_it() => Assert.Equal(
        [
            "TCP 7946 from 10.1.0.0/24 on eth1", "UDP 4789 from 10.1.0.0/24 on eth1",
            "TCP 7946 from 10.9.0.2/32 on eth1", "UDP 4789 from 10.9.0.2/32 on eth1",
        ],
        Opened(_private with { Members = [Member("10.1.0.2"), Member("10.9.0.2")], TunnelPorts = [new("udp", 4789)] }));

    [Fact]
    public void A_public_NIC_admits_only_members_and_invited_hosts_with_public_addresses() => Assert.Equal(
        ["TCP 7946 from 192.0.2.2/32 on eth0", "UDP 4789 from 192.0.2.2/32 on eth0", "TCP 7946 from 203.0.113.7/32 on eth0"],
        Opened(_public with
        {
            Members = [Member("192.0.2.2"), Member("192.168.0.5")],
            Contacts = [IPAddress.Parse("203.0.113.7"), IPAddress.Parse("192.168.0.6"), IPAddress.Parse("2001:db8::1")],
            TunnelPorts = [new("udp", 4789)],
            UsesMdns = true,
        }));

    [Fact]
    public void A_link_and_the_bridge_of_the_NIC_admit_the_same_addresses()
    {
        LinkEnd link = new(IPNetwork.Parse("10.2.0.0/24"), IPAddress.Parse("10.2.0.1"), "eth2", 1500);
        NodePorts ports = _private with
        {
            Underlay = _private.Underlay with { Links = [link] },
            Members = [Member("10.1.0.2")],
            Bridges = [("kbr-lan", "eth1")],
        };

        Assert.Equal(
            ["TCP 7946 from 10.1.0.0/24 on eth1", "TCP 7946 from 10.1.0.0/24 on kbr-lan", "TCP 7946 from 10.1.0.0/24 on eth2"],
            Opened(ports));
    }

    [Fact]
    public void HTTPS_is_open_for_the_subnets_of_private_NICs_and_of_the_address_of_the_cluster()
    {
        HostInterface[] devices =
        [
            .. _devices, Nic("macvlan0", "10.3.0.1"), Nic("docker0", "172.17.0.1"), Nic("eth3", "169.254.0.1"),
            Nic("eth1.7", "10.7.0.1") with { IsOwn = true },
        ];
        NodePorts ports = _public with
        {
            Underlay = _public.Underlay with { Cards = new HostCards(["eth0", "eth1", "eth2", "eth3", "eth1.7"], AddressList.Empty) },
            Members = [Member("192.0.2.2")],
            Bridges = [("kbr-lan", "eth1")],
            HttpsPort = 8443,
        };
        string[] usual = ["10.1.0.0/24 on eth1", "10.1.0.0/24 on kbr-lan", "10.2.0.0/24 on eth2"];

        Assert.Equal(usual, Https(ports));
        Assert.Equal(usual, Https(ports with { ClusterAddress = IPAddress.Parse("192.0.2.50") }));
        Assert.Equal([.. usual, "10.3.0.0/24 on macvlan0"], Https(ports with { ClusterAddress = IPAddress.Parse("10.3.0.50") }));
        Assert.Empty(Https(ports with { HttpsPort = null }));

        string[] Https(NodePorts of) =>
        [
            .. of.Packets(devices, _ => "eth0").Where(p => p.Packet.DestinationPort == 8443).Select(p => $"{p.Peers} on {p.Packet.In}"),
        ];
    }

    [Theory]
    [InlineData("filter", "ufw-input", "ufw allow in on eth1 from 10.1.0.0/24 to any port 7946 proto tcp comment kcore")]
    [InlineData(
        "firewalld", "filter_INPUT",
        "firewall-cmd --add-rich-rule='rule family=ipv4 source address=10.1.0.0/24 port port=7946 protocol=tcp accept'")]
    [InlineData(
        "t", "i",
        "nft insert rule ip t i iifname \"eth1\" ip saddr 10.1.0.0/24 tcp dport 7946 accept "
            + "comment \"kcore: iifname eth1 ip saddr 10.1.0.0/24 tcp dport 7946\"")]
    public void Each_firewall_gets_a_rule_with_the_source(string table, string chain, string expected) =>
        Assert.Equal(expected, Assert.Single(Review(table, chain).Blocks).Permit?.ToString());

    [Fact]
    public void A_rich_rule_is_one_argument() => Assert.Equal(
        ["--zone=public", "--add-rich-rule=rule family=ipv4 accept"],
        FirewallPermit.Arguments("--zone=public --add-rich-rule='rule family=ipv4 accept'"));

    [Theory]
    [InlineData("""{"match":{"op":"==","left":{"payload":{"protocol":"ip","field":"saddr"}},"right":"10.1.0.9"}}""")]
    [InlineData("""{"xt":{"type":"match","name":"multiport"}}""")]
    public void A_rule_of_the_NIC_for_one_host_or_for_hidden_ports_opens_nothing_for_the_nodes(string condition)
    {
        const string Device = """{"match":{"op":"==","left":{"meta":{"key":"iifname"}},"right":"eth1"}}""", Accept = """{"accept":null}""";

        Assert.Single(Review("t", "i", $"{Device},{condition},{Accept}").Blocks);
    }

    [Theory]
    [InlineData(true, false)]
    [InlineData(false, true)]
    public void Only_a_foreign_rule_for_the_NIC_keeps_the_whole_bridge_open(bool isOwn, bool staysOpen)
    {
        const string Listing = """
            table ip filter {
            \tchain ufw-user-input {
            \t\tiifname "kbr-lan" counter accept
            \t\tiifname "eth1" ip saddr 10.1.0.0/24 tcp dport 7946 counter accept
            \t}
            }
            """;
        FirewallPermit[] added = isOwn ? [Assert.Single(Review("filter", "ufw-input").Blocks).Permit!] : [];
        Counterparts counterparts = new("eth1", "kbr-lan", added, isMoved: true);

        Assert.Equal(staysOpen, counterparts.NeedsOpenBridge(Listing.Replace("\\t", "\t", StringComparison.Ordinal)));
    }

    [Fact]
    public void A_rule_of_an_earlier_version_for_the_whole_port_gets_its_successor_before_it_goes()
    {
        AddedPermit wide = new(new("ufw", "allow 7946/tcp comment kcore", "delete allow 7946/tcp"), ["gossip"]);
        FirewallReview review = Review("filter", "ufw-input", """{"accept":null}""");

        (ImmutableArray<AddedPermit> missing, ImmutableArray<AddedPermit> unneeded) = FirewallPermits.Compare([wide], review);

        Assert.Contains("from 10.1.0.0/24", Assert.Single(missing).Permit.Add, StringComparison.Ordinal);
        Assert.Same(wide, Assert.Single(unneeded));
        Assert.Empty(FirewallPermits.Compare([], review).Missing);
    }

    [Theory]
    [InlineData("ip saddr 10.1.0.0/24 tcp dport 7946 accept", true)]
    [InlineData("meta l4proto tcp ip saddr 10.1.0.0/24 tcp dport 7946 accept", true)]
    [InlineData("ip saddr 10.1.0.0/24 udp dport 7946 accept", false)]
    [InlineData("ip saddr 10.1.0.0/24 tcp dport 22 accept", false)]
    public void Own_rules_in_ufw_are_recognized_so_that_they_do_not_hold_back_a_bridge(string rest, bool isOwn)
    {
        FirewallPermit permit = Assert.Single(Review("filter", "ufw-input").Blocks).Permit!;
        DeviceRule rule = new("", [new DeviceMatch(IsInput: true, IsNegated: false, ["eth1"])], rest, "accept");

        Assert.Equal(isOwn, permit.IsListedAs("ufw-user-input", rule));
    }

    [Theory]
    [InlineData("ufw-output", "allow out proto udp from any port 51820 comment kcore", "allow out on kwg0 comment kcore")]
    [InlineData("out", "out udp sport 51820 accept", "out oifname \"kwg0\" accept")]
    public void A_filter_for_outgoing_packets_passes_the_mesh_by_its_source_port_and_its_device(string chain, string outer, string inner)
    {
        string listing = $$"""{"nftables":[{{Drop}}]}""".Replace("NAME", chain, StringComparison.Ordinal)
            .Replace("input", "output", StringComparison.Ordinal);
        Underlay joining = _private.Underlay with { Mesh = new MeshUse(IPAddress.Parse("198.18.64.1"), IsAdvertised: true) };

        FirewallReview review = ForeignFirewall.Review(
            ForeignRuleset.Read(listing), Packets(_private with { Underlay = joining, MeshPort = 51820 }));

        Assert.Contains(review.Blocks, block => block.Permit!.Add.Contains(outer, StringComparison.Ordinal));
        Assert.Contains(review.Blocks, block => block.Permit!.Add.Contains(inner, StringComparison.Ordinal));
    }

    private static FirewallReview Review(string table, string chain, string expressions = "")
    {
        string rule = $$$"""{"rule":{"family":"ip","table":"TABLE","chain":"NAME","expr":[{{{expressions}}}]}}""";
        string listing = $$"""{"nftables":[{{Drop}},{{rule}}]}"""
            .Replace("TABLE", table, StringComparison.Ordinal).Replace("NAME", chain, StringComparison.Ordinal);
        return ForeignFirewall.Review(ForeignRuleset.Read(listing), Packets(_private with { Members = [Member("10.1.0.2")] }));
    }

    private static IEnumerable<NeededPacket> Packets(NodePorts ports) => ports.Packets(_devices, _ => "eth0");

    private static string[] Opened(NodePorts ports) => [.. Packets(ports).Where(p => p.Packet.In is not null).Select(p => p.Traffic)];

    private static NodePorts Ports(string device, string address)
    {
        Underlay underlay = new(new AdvertisedAddress.Chosen(IPAddress.Parse(address), device, ""), 1500)
        {
            Cards = new HostCards(["eth0", "eth1", "eth2"], AddressList.Empty),
            Exposure = new Exposure(["eth0"], TrustsAdvertised: false),
        };
        return new NodePorts(underlay, [new("tcp", 7946)]);
    }

    private static (IPAddress, IPAddress) Member(string address) => (IPAddress.Parse(address), IPAddress.Parse(address));

    private static HostInterface Nic(string name, string address) =>
        new(name, InterfaceKind.Link, IsUp: true, [IPAddress.Parse(address)]) { Subnets = [IPNetwork.Parse($"{address[..^1]}0/24")] };
}
