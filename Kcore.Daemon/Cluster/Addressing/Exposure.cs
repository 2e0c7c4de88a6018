using System.Collections.Immutable;
using System.Net;
using Kcore.Netlink.Route;

namespace Kcore.Daemon.Cluster.Addressing;

/// <summary>Where strangers can send packets to this host.</summary>
/// <param name="PublicNics">Sorted. A NIC that the operator trusts is not public.</param>
/// <param name="TrustsAdvertised">True if the advertised address is public, but the operator trusts its device.</param>
internal sealed record Exposure(ValueList<string> PublicNics, bool TrustsAdvertised)
{
    /// <summary>The largest number of public NICs that a node names to the others.</summary>
    public const int PublishedMax = 16;

    public static Exposure None { get; } = new([], TrustsAdvertised: false);

    /// <summary>Classifies the devices of the host. Pure.</summary>
    /// <param name="underlay">Has the present cards, and the former exposure.</param>
    /// <param name="trusted">The names of the devices that the operator trusts.</param>
    public static Exposure Of(
        Underlay underlay, IReadOnlyList<LinkInfo> links, ImmutableArray<HostInterface> interfaces, IReadOnlyList<AddressInfo> addresses,
        IReadOnlyCollection<string> trusted)
    {
        IEnumerable<string> publicNics =
            from device in interfaces
            join link in links on device.Name equals link.Name
            where LeadsOutside(device) && HostCards.IsPlain(device.Name) && !IsTrusted(device.Name)
            let wasPublic = underlay.Exposure.PublicNics.Contains(device.Name)
            where IsPublic(device.Addresses, HostInterfaceReader.Ipv6Of(link.Index, addresses), wasPublic)
            select device.Name;
        bool trustsAdvertised = AddressScope.IsPublic(underlay.Advertised.Address) && IsTrusted(underlay.Advertised.Interface);
        return new Exposure([.. publicNics.Order(StringComparer.Ordinal)], trustsAdvertised);

        // Modems, macvlan devices and tunnels are no cards. The bridges and veth pairs of containers lead to no stranger.
        bool LeadsOutside(HostInterface device) =>
            underlay.Cards.Names.Contains(device.Name) || device.Name == underlay.DefaultRouteDevice
            || device is { IsOwn: false, Kind: InterfaceKind.Link or InterfaceKind.Tunnel or InterfaceKind.Tap };

        bool IsTrusted(string name) => Trusts(name, interfaces, trusted);
    }

    /// <summary>
    /// Returns <see cref="Underlay.InnerDevices"/>, sorted. A VPN with the default route can belong to a provider. Pure.
    /// </summary>
    /// <param name="underlay">Has the present cards and the present exposure.</param>
    public static ValueList<string> InnerDevices(
        Underlay underlay, ImmutableArray<HostInterface> interfaces, IReadOnlyCollection<string> trusted)
    {
        IEnumerable<string> inner =
            from device in interfaces
            where device is { IsOwn: false, Master: null, Kind: not (InterfaceKind.Link or InterfaceKind.Loopback) }
            where !underlay.Cards.Names.Contains(device.Name) && !underlay.Exposure.PublicNics.Contains(device.Name)
            where device.Name != underlay.DefaultRouteDevice
            select device.Name;
        IEnumerable<string> chosen = interfaces.Select(device => device.Name).Where(name => Trusts(name, interfaces, trusted));
        return [.. inner.Union(chosen, StringComparer.Ordinal).Where(HostCards.IsPlain).Order(StringComparer.Ordinal)];
    }

    /// <summary>The address of a trusted NIC can move to a bridge.</summary>
    private static bool Trusts(string name, ImmutableArray<HostInterface> interfaces, IReadOnlyCollection<string> trusted) =>
        trusted.Contains(name) || interfaces.Any(port => port.Master == name && trusted.Contains(port.Name));

    /// <summary>
    /// IPv6 decides only for a NIC without IPv4, because an ordinary LAN behind a router has global IPv6 addresses too.
    /// A NIC that has lost its addresses still receives packets, so it stays as it was.
    /// </summary>
    private static bool IsPublic(ImmutableArray<IPAddress> ipv4, ImmutableArray<IPAddress> ipv6, bool wasPublic)
    {
        if (!ipv4.All(HostCards.IsLinkLocal))
        {
            return ipv4.Any(AddressScope.IsPublic);
        }

        return wasPublic || ipv6.Any(AddressScope.IsPublic);
    }
}
