using System.Collections.Immutable;
using System.Net;
using System.Net.Sockets;
using Kcore.Netlink.Route;

namespace Kcore.Daemon.Cluster.Addressing;

/// <summary>
/// The devices by which the host has an address in a LAN: network cards, and the VLANs, bonds and bridges on them. The devices of VPNs, Docker and libvirt
/// are not cards. Two objects with the same content are equal.
/// </summary>
/// <param name="Names">Sorted.</param>
/// <param name="Addresses">
/// The main IPv4 address and the global IPv6 addresses of each card and of the default route's device, without those of the advertised device.
/// </param>
internal sealed record HostCards(ImmutableArray<string> Names, AddressList Addresses)
{
    public static HostCards None { get; } = new([], AddressList.Empty);

    /// <summary>The other cards in the subnet of the advertised address. Linux answers ARP for this address on each of them.</summary>
    public ValueList<string> BesideAdvertised { get; init; } = [];

    /// <param name="links">The devices with an address or a default route, and the ports of the bridges among them.</param>
    /// <param name="interfaces">The same devices.</param>
    public static HostCards Of(
        IReadOnlyList<LinkInfo> links, ImmutableArray<HostInterface> interfaces, IReadOnlyList<AddressInfo> addresses, Underlay underlay)
    {
        string?[] ways = [underlay.Advertised.Interface, underlay.DefaultRouteDevice];
        LinkInfo[] cards = [.. links.Where(l => !links.Any(b => b.Index == l.Master && b.Kind == "bridge") && IsCard(l))];

        // The VLAN device of a nat network has the external address of this network, at which other networks must not publish ports.
        IEnumerable<IPAddress> further =
            from device in interfaces
            join link in links on device.Name equals link.Name
            where device.Name != underlay.Advertised.Interface && (device.Name == underlay.DefaultRouteDevice || (!device.IsOwn && cards.Contains(link)))
            orderby device.Name == underlay.DefaultRouteDevice descending, link.Index
            from address in device.Addresses.Take(1).Concat(HostInterfaceReader.Ipv6Of(link.Index, addresses))
            where !address.Equals(underlay.Advertised.Address) && !IsLinkLocal(address)
            select address;
        ImmutableArray<string> names = [.. cards.Select(c => c.Name).Where(IsPlain).Order(StringComparer.Ordinal)];
        IEnumerable<string> beside =
            from name in names
            join device in interfaces on name equals device.Name
            where name != underlay.Advertised.Interface && device.Subnets.Any(subnet => subnet.Contains(underlay.Advertised.Address))
            select name;
        return new HostCards(names, new AddressList([.. further.Distinct().Take(AddressList.Max)])) { BesideAdvertised = [.. beside] };

        bool IsCard(LinkInfo link) => link.Kind switch
        {
            "bridge" => ways.Contains(link.Name) || links.Any(port => port.Master == link.Index && IsCard(port)),

            // The card of a host that is a container. Runtimes name the ends that stay on a host differently.
            "veth" => link.Name.StartsWith("eth", StringComparison.Ordinal) || ways.Contains(link.Name),
            "vlan" or "bond" or "team" or "dsa" or "ipoib" => true,
            null or "" => !link.Flags.HasFlag(LinkFlags.Loopback),
            _ => false,
        };
    }

    public bool Equals(HostCards? other) =>
        other is not null && Names.SequenceEqual(other.Names, StringComparer.Ordinal) && Addresses == other.Addresses
        && BesideAdvertised.Equals(other.BesideAdvertised);

    public override int GetHashCode() => Names.Length;

    /// <summary>The kernel allows characters in a name that have a meaning in the rules of nftables.</summary>
    public static bool IsPlain(string name) => name.All(c => char.IsAsciiLetterOrDigit(c) || c is '.' or '-' or '_');

    /// <summary>169.254.0.0/16 (RFC 3927), which a card has while its DHCP server does not answer.</summary>
    public static bool IsLinkLocal(IPAddress address) => address.AddressFamily == AddressFamily.InterNetwork && address.GetAddressBytes() is [169, 254, ..];
}
