using System.Net;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Networks;
using Kcore.Daemon.Catalog.View;
using Kcore.Gossip;
using static Kcore.Daemon.Tests.Catalog.TestFacts;

namespace Kcore.Daemon.Tests.Catalog.Networks;

/// <summary>What is open at the address of the cluster, and what must not take this address or its ports.</summary>
public sealed class ClusterPortTests
{
    private static readonly PublishRule _web = new(TransportProtocol.Tcp, 8080, "web", 80);

    [Fact]
    public void The_oldest_network_has_a_port_that_several_nodes_publish()
    {
        CatalogSnapshot now = Cluster(Claim(Local(B, "older", B, 1, 1, Nat())), Claim(Local(A, "newer", A, 2, 2, Nat())));

        Assert.Equal(["http://10.0.0.50:8080", "http://10.0.0.2:8080"], Urls("older", now));
        Assert.Equal(["http://10.0.0.1:8080"], Urls("newer", now));
    }

    [Fact]
    public void A_port_of_a_dead_node_has_no_URL() => Assert.Empty(Urls("lab", Cluster(Claim(Local(C, "lab", C, 1, 1, Nat())))));

    [Fact]
    public void A_network_with_an_external_address_and_the_port_of_the_web_UI_are_left_out()
    {
        Assert.Empty(ClusterPorts.Of(Cluster(Claim(Local(A, "lab", A, 1, 1, Nat() with { ExternalIp = IPAddress.Parse("10.0.0.9") })))));
        Assert.Empty(ClusterPorts.Of(Cluster(Claim(Local(A, "lab", A, 1, 1, Nat())), Setting(A, "8080", 3, SettingFact.Https))));
    }

    [Fact]
    public void The_web_UI_cannot_take_a_published_port()
    {
        CatalogSnapshot now = Cluster(Claim(Local(B, "lab", B, 1, 1, Nat())));

        Assert.Equal("port 8080/tcp is forwarded by network 'lab'",
            Assert.Throws<RefusedException>(() => PortChecks.CheckUnpublished(TransportProtocol.Tcp, 8080, now)).Message);
        Assert.Null(Record.Exception(() => PortChecks.CheckUnpublished(TransportProtocol.Tcp, 8443, now)));
    }

    [Theory]
    [InlineData("10.0.0.50", "ip 10.0.0.50 is the address of the cluster")]
    [InlineData("10.0.0.3", "ip 10.0.0.3 is the address of node node-c")]
    [InlineData("10.0.0.60", null)]
    public void A_guest_in_the_LAN_gets_neither_the_address_of_the_cluster_nor_that_of_a_host(string address, string? refusal)
    {
        CatalogView view = Cluster(Lan()).View;

        Assert.Equal(refusal, Record.Exception(() => LanAddresses.CheckGuest(IPAddress.Parse(address), view.LanNetworks.Single(), view))?.Message);
    }

    [Fact]
    public void The_address_of_a_guest_in_the_LAN_is_in_use() => Assert.Equal(
        "NIC 'nas' of network 'lan'", LanAddresses.UserOf(IPAddress.Parse("10.0.0.60"), Cluster(Lan(), Nic(A, NicFact(7, 1, "nas", 7, "10.0.0.60"))).View));

    private static CatalogEntry Lan() =>
        Claim(Created(A, "lan", 1, 1, Overlay("10.0.0.254") with { Type = NetworkType.Bridge, AllNodes = true, OutboundNat = false }));

    private static NetworkSpec Nat() => Overlay() with { Type = NetworkType.Nat, Ports = new PortRules([_web]) };

    private static string[] Urls(string network, CatalogSnapshot now) => [.. PortUrls.Of(_web, now.View.AllNetworks.Single(n => n.Name == network), now)];

    /// <summary>Three nodes, of which the last is dead.</summary>
    private static CatalogSnapshot Cluster(params CatalogEntry[] more) => Snapshot(
        [
            Node(A, "node-a", "10.0.0.1"), Node(B, "node-b", "10.0.0.2"), Node(C, "node-c", "10.0.0.3"),
            Setting(A, "10.0.0.50", 9, ClusterAddress.Setting), .. more,
        ],
        Member(A),
        Member(B),
        Member(C, MemberStatus.Dead));
}
