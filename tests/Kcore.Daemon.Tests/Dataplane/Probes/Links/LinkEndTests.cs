using System.Collections.Immutable;
using System.Net;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Networks;
using Kcore.Daemon.Cluster.Addressing;

namespace Kcore.Daemon.Tests.Dataplane.Probes.Links;

public sealed class LinkEndTests
{
    private static readonly HostInterface Lan = Nic("eth0", "192.0.2.1"), Cable = Nic("eth1", "10.99.0.1");
    private static readonly HostInterface Third = Nic("eth2", "10.1.0.1");
    private static readonly LinkDemands Demands = new([LinkedCluster.First], null);
    private static readonly Underlay Linked = new(new(Lan.Addresses[0], "eth0", "reason"), 1500)
    {
        Links = [new(LinkedCluster.First, Cable.Addresses[0], "eth1", 1500)],
    };

    [Theory]
    [InlineData(" 10.99.0.1/24\r\n", "10.99.0.0/24")]
    [InlineData("10.99.0.4/30, 10.99.0.0/31 10.99.0.5/30,", "10.99.0.4/30, 10.99.0.0/31")]
    [InlineData("OFF", "off")]
    public void Links_are_read_as_people_type_them(string text, string read) =>
        Assert.Equal(read, ClusterLinks.TextOf(ClusterLinks.Parse(text)));

    [Theory]
    [InlineData("")]
    [InlineData("eth1")]
    [InlineData("10.99.0.0")]
    [InlineData("10.99.0.1/32")]
    [InlineData("0.0.0.0/0")]
    [InlineData("127.0.0.0/8")]
    [InlineData("fd00::/64")]
    [InlineData("off,10.99.0.0/24")]
    [InlineData("10.99.0.0/16,10.99.3.0/24")]
    public void Other_text_is_refused(string text) =>
        Assert.Equal(ErrorCode.InvalidArgument, Assert.Throws<RefusedException>(() => ClusterLinks.Parse(text)).Problem.Code);

    [Fact]
    public void Random_links_survive_their_text()
    {
        var random = new Random(1);
        for (int run = 0; run < 500; run++)
        {
            ValueList<IPNetwork> links = [.. Enumerable.Range(1, random.Next(LinkEnd.Max + 1))
                .Select(i => Ipv4.Subnet(Ipv4.ToAddress((uint)((i << 24) | random.Next(1 << 24))), random.Next(8, 32)))];
            Assert.Equal(links, ClusterLinks.Parse(ClusterLinks.TextOf(links)));
        }
    }

    [Fact]
    public void An_end_says_why_it_cannot_be_used()
    {
        Assert.Equal(LinkFault.None, FaultOf(Lan, Cable));
        Assert.Equal(LinkFault.SmallMtu, FaultOf(Lan, Cable with { Mtu = 1400 }));
        Assert.Equal(LinkFault.None, LinkEnd.Of(Demands with { PathMtu = 1400 }, [Lan, Cable with { Mtu = 1400 }], Linked)[0].Fault);
        Assert.Equal(LinkFault.SeveralDevices, FaultOf(Lan, Cable, Nic("eth2", "10.99.0.5")));
        Assert.Equal(LinkFault.AdvertisedDevice, FaultOf(Nic("eth0", "192.0.2.1", "10.99.0.1")));
        Assert.Equal(LinkFault.NoAddress, FaultOf(Lan));
        Assert.Equal(LinkFault.NoAddress, FaultOf(Lan, Nic("eth1") with { IsUp = false }));
        Assert.Null(FaultOf(Lan, Nic("eth1")));

        static LinkFault? FaultOf(params ImmutableArray<HostInterface> nics) => LinkEnd.Of(Demands, nics, Linked).SingleOrDefault()?.Fault;
    }

    [Fact]
    public void The_advertised_address_outlasts_a_dead_LAN_but_follows_a_new_configuration()
    {
        Assert.Equal("192.0.2.1 eth0", ChoiceOf(Lan, Cable, Third));
        Assert.Equal("192.0.2.1 eth0", ChoiceOf(Lan with { IsUp = false }, Cable, Third));
        Assert.Null(ChoiceOf(Nic("eth0") with { IsUp = false }, Cable, Third));
        Assert.Null(ChoiceOf(Cable));
        Assert.Equal("198.51.100.9 eth0", ChoiceOf(Nic("eth0", "198.51.100.9"), Cable, Third));
        Assert.Equal("192.0.2.1 br0", ChoiceOf(Nic("eth0"), Nic("br0", "192.0.2.1"), Cable));
        Assert.Equal("192.0.2.9 eth3", ChoiceOf(Nic("eth3", "192.0.2.9"), Cable));

        static string? ChoiceOf(params ImmutableArray<HostInterface> nics) =>
            LinkedAddress.Choose(nics, null, [new(new(IPAddress.Parse("192.0.2.2"), true), "eth1", Lan.Addresses[0])], Linked)
                is AdvertisedAddress.Chosen chosen ? $"{chosen.Address} {chosen.Interface}" : null;
    }

    [Fact]
    public void A_peer_that_was_discovered_on_another_NIC_does_not_move_the_advertised_address()
    {
        PeerRoute linked = new(new(IPAddress.Parse("192.0.2.2"), Answers: true), "eth1", Lan.Addresses[0]);
        PeerRoute discovered = new(new(IPAddress.Parse("10.1.0.2"), Answers: false), "eth2", Third.Addresses[0]);

        AdvertisedAddress choice = LinkedAddress.Choose([Lan, Cable, Third], null, [linked, discovered], Linked);

        Assert.Equal(Lan.Addresses[0], Assert.IsType<AdvertisedAddress.Chosen>(choice).Address);
    }

    private static HostInterface Nic(string name, params string[] addresses) =>
        new(name, InterfaceKind.Link, true, [.. addresses.Select(IPAddress.Parse)])
        {
            Mtu = 1500,
            Subnets = [.. addresses.Select(address => Ipv4.Subnet(IPAddress.Parse(address), 24))],
        };
}
