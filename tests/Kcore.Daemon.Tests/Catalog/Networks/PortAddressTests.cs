using System.Net;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Networks;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Gossip;
using static Kcore.Daemon.Tests.Catalog.TestFacts;

namespace Kcore.Daemon.Tests.Catalog.Networks;

/// <summary>At which addresses of hosts with several cards a published port is open.</summary>
public sealed class PortAddressTests
{
    private static readonly PublishRule Web = new(TransportProtocol.Tcp, 8080, "web", 80), Released = Web with { OnAllCards = false };
    private static readonly IPAddress Office = IPAddress.Parse("198.51.100.1");

    [Fact]
    public void A_port_is_open_on_every_card_unless_an_older_version_published_it_or_the_user_chose_an_address()
    {
        AddressList cards = new([Office, IPAddress.Parse("2001:db8:2::1")]);

        Assert.Equal("10.0.0.1 198.51.100.1", At(Web, Overlay(), hasIpv6: false));
        Assert.Equal("10.0.0.1 2001:db8:1::1 198.51.100.1 2001:db8:2::1", At(Web, Overlay(), hasIpv6: true));
        Assert.Equal("10.0.0.1 2001:db8:1::1", At(Released, Overlay(), hasIpv6: true));
        Assert.Equal("198.51.100.1", At(Web, Overlay() with { ExternalIp = Office }, hasIpv6: true));

        string At(PublishRule rule, NetworkSpec spec, bool hasIpv6) =>
            string.Join(' ', PortAddresses.Of(rule, spec, IPAddress.Parse("10.0.0.1"), [IPAddress.Parse("2001:db8:1::1")], cards, hasIpv6));
    }

    [Theory]
    [InlineData(null)]
    [InlineData("node-a")]
    public void A_port_of_an_older_version_stays_closed_on_other_cards_if_the_network_changes_or_the_VM_is_renamed(string? host)
    {
        PortRules request = new([Web with { Host = host, Nic = "renamed" }, Web with { Port = 8081 }]);

        PortRules settled = PortChecks.Settled(request, With(Released with { Host = host }), hasIpv6: true, Cluster());
        Assert.Equal([false, true], settled.Rules.Select(r => r.OnAllCards));
    }

    [Fact]
    public void Another_network_cannot_take_the_port_at_the_address_of_a_second_card()
    {
        NetworkSpec chosen = With(Web) with { ExternalIp = Office };

        NetworkConflictException refused = Assert.Throws<NetworkConflictException>(() => PortChecks.Check("other", chosen, null, Cluster(Web)));
        Assert.Equal("port 8080/tcp of 198.51.100.1 is forwarded by network 'prod'", refused.Message);
        PortChecks.Check("other", chosen, null, Cluster(Released));
    }

    [Fact]
    public void The_URLs_name_the_live_nodes_that_forward_the_port()
    {
        Assert.Equal(["http://10.0.0.1:8080", "http://198.51.100.1:8080", "http://10.0.0.2:8080"], Urls(Web));
        Assert.Equal(["http://10.0.0.1:8080", "http://10.0.0.2:8080"], Urls(Released));
        Assert.Equal(["udp://10.0.0.2:8080"], Urls(Web with { Protocol = TransportProtocol.Udp, Host = "node-b" }));
        Assert.Empty(Urls(Web with { Host = "node-c" }));

        static string[] Urls(PublishRule rule) => Cluster(rule) is var now ? [.. PortUrls.Of(rule, now.View.AllNetworks.Single(), now)] : [];
    }

    [Theory]
    [InlineData(443, "https://[2001:db8::1]:8080")]
    [InlineData(22, "ssh://[2001:db8::1]:8080")]
    [InlineData(5432, "tcp://[2001:db8::1]:8080")]
    public void The_scheme_follows_from_the_port_of_the_guest(int port, string url) =>
        Assert.Equal(url, Assert.Single(PortUrls.Of(Web with { TargetPort = port }, [IPAddress.Parse("2001:db8::1")])));

    private static NetworkSpec With(params PublishRule[] rules) => Overlay() with { Ports = new PortRules([.. rules]) };

    /// <summary>Three nodes, of which the first has a second card and the last is dead.</summary>
    private static CatalogSnapshot Cluster(params PublishRule[] rules) => Snapshot(
        [Host(A, "node-a", 1, Office), Host(B, "node-b", 2), Host(C, "node-c", 3), Claim(Created(A, "prod", 1, 1, With(rules)))],
        Member(A),
        Member(B),
        Member(C, MemberStatus.Dead));

    private static CatalogEntry Host(NodeId id, string name, byte number, params IPAddress[] cards) => Entry(
        id,
        FactKeys.Node,
        FactKind.Node,
        FactCodec.Encode(new NodeFact(name, new IPAddress([10, 0, 0, number]), false, "0.1.0", 1500, "eth0", false) { CardAddresses = new([.. cards]) }));
}
