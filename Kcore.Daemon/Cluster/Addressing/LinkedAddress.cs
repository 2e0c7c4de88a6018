using System.Collections.Immutable;
using System.Net;

namespace Kcore.Daemon.Cluster.Addressing;

/// <summary>
/// Chooses the advertised address of a node that has links. Its connections use this address on every link, so the address stays
/// while the advertised network is dead. Pure.
/// </summary>
internal static class LinkedAddress
{
    /// <inheritdoc cref="AdvertisedAddress.Choose"/>
    public static AdvertisedAddress Choose(
        ImmutableArray<HostInterface> interfaces, string? advertise, ImmutableArray<PeerRoute> routes, Underlay last)
    {
        (IPAddress current, string name) = (last.Advertised.Address, last.Advertised.Interface);
        if (last.Links is [] || !last.HasHostAddress || !string.IsNullOrEmpty(advertise))
        {
            return AdvertisedAddress.Choose(interfaces, advertise, routes, last.HasHostAddress ? current : null);
        }

        // Without the devices of the links, the routes through them do not count either.
        ImmutableArray<HostInterface> rest =
            [.. interfaces.Where(i => i.Name == name || IsInLan(i) || !last.Links.Any(end => i.Addresses.Any(end.Subnet.Contains)))];
        if (rest.Any(i => i is { IsUp: true, Kind: not (InterfaceKind.Loopback or InterfaceKind.Dummy) } && IsInLan(i)))
        {
            // If all peers are behind links, an address that mDNS has found on any other NIC would be the only route left.
            ImmutableArray<PeerRoute> inLan = [.. routes.Where(route => rest.Any(i => i.Name == route.Device && IsInLan(i)))];
            return AdvertisedAddress.Choose(rest, advertise, inLan, current);
        }

        return rest.Any(i => i.Addresses.Contains(current)) ? last.Advertised
            : AdvertisedAddress.Choose([.. rest.Where(i => i.Name == name)], advertise, routes, current) as AdvertisedAddress.Chosen
            ?? (AdvertisedAddress)new AdvertisedAddress.Refused($"{name} has lost {current}, which the node keeps for its links");

        bool IsInLan(HostInterface device) => device.Subnets.Any(subnet => subnet.Contains(current));
    }
}
