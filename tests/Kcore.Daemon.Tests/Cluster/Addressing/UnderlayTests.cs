using System.Net;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Netlink.Route;

namespace Kcore.Daemon.Tests.Cluster.Addressing;

public sealed class UnderlayTests
{
    private static readonly Underlay Chosen = new(new AdvertisedAddress.Chosen(IPAddress.Parse("10.77.0.2"), "eth0", "a test"), 1500);

    [Fact]
    public void Other_computers_use_the_lasting_IPv6_addresses_of_the_card_with_the_advertised_address()
    {
        AddressInfo[] addresses =
        [
            At(2, "192.0.2.10"), At(2, "2001:db8::7"), At(2, "2001:db8::a:b", AddressFlags.Secondary), At(2, "fe80::7", scope: 253),
            At(3, "192.0.2.99"), At(3, "2001:db8:1::7"), At(2, "fd00::7"),
        ];

        Assert.Equal(["2001:db8::7", "fd00::7"], HostInterfaceReader.Ipv6Beside(IPAddress.Parse("192.0.2.10"), addresses).Select(a => a.ToString()));
        Assert.Empty(HostInterfaceReader.Ipv6Beside(IPAddress.Parse("192.0.2.11"), addresses));

        static AddressInfo At(int link, string address, AddressFlags flags = AddressFlags.Permanent, byte scope = 0) => new(link, IPAddress.Parse(address), 64, 0, flags, scope);
    }

    [Fact]
    public void An_unplugged_card_is_named_until_it_works_again()
    {
        HostInterface card = new("eth0", InterfaceKind.Link, false, [IPAddress.Parse("10.77.0.2")]);
        HostInterface other = new("eth1", InterfaceKind.Link, false, []);

        Underlay unplugged = Chosen.On([other, card]);

        Assert.Equal("eth0", unplugged.DeadDevice);
        Assert.Null(unplugged.On([other, card with { IsUp = true }]).DeadDevice);
    }

    [Fact]
    public void The_address_of_a_guest_network_is_not_advertised_while_the_NIC_has_none()
    {
        HostInterface guests = new("kbr-default", InterfaceKind.Bridge, true, [IPAddress.Parse("10.222.0.1")]) { IsOwn = true };
        PeerRoute route = new(new PeerAddress(IPAddress.Parse("10.77.0.3"), true), Device: "eth0", Source: guests.Addresses[0]);

        Assert.IsType<AdvertisedAddress.Refused>(
            AdvertisedAddress.Choose([new("eth0", InterfaceKind.Link, true, []), guests], null, [route], IPAddress.Parse("10.77.0.2")));
    }
}
