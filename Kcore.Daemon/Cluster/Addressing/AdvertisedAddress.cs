using System.Collections.Immutable;
using System.Net;
using System.Net.Sockets;

namespace Kcore.Daemon.Cluster.Addressing;

/// <summary>The address at which other nodes should reach this one, or the reason why there is none.</summary>
internal abstract record AdvertisedAddress
{
    private AdvertisedAddress()
    {
    }

    /// <param name="Address">The address.</param>
    /// <param name="Interface">
    /// The device with the address. If the address is on the loopback device, the device through which other nodes are reached.
    /// </param>
    /// <param name="Reason">Why this address was chosen, as shown by <c>kctl describe node</c>.</param>
    public sealed record Chosen(IPAddress Address, string Interface, string Reason) : AdvertisedAddress;

    /// <param name="Reason">The problem and how to solve it, for log and status.</param>
    public sealed record Refused(string Reason) : AdvertisedAddress;

    /// <summary>
    /// Chooses the first of these that exists: the address given by the flag; the current address while other nodes answer on it; the address that
    /// the kernel uses to reach other nodes; the address of the default route's device; the only usable address.
    /// </summary>
    /// <param name="interfaces">All devices of the host.</param>
    /// <param name="advertise">The value of <c>--advertise</c>: an IPv4 address or a device name. Null if the flag was not given.</param>
    /// <param name="routes">The kernel's routes to the known other nodes.</param>
    /// <param name="current">The address under which other nodes know this one. Null if it never advertised one.</param>
    public static AdvertisedAddress Choose(
        ImmutableArray<HostInterface> interfaces, string? advertise, ImmutableArray<PeerRoute> routes = default, IPAddress? current = null)
    {
        if (!string.IsNullOrEmpty(advertise))
        {
            return ByFlag(interfaces, advertise, current);
        }

        // Ignore devices that Kcore created. They lead to guest networks, and there may be thousands.
        ImmutableArray<HostInterface> usable = [.. interfaces.Where(i => !i.IsOwn).Select(i => i with { Addresses = [.. i.Addresses.Where(IsUsable)] })];
        PeerRoute[] peers = routes.IsDefault
            ? []
            : [.. routes.Where(r => IsUsable(r.Source) && usable.Any(i => i.Name == r.Device && i.Kind != InterfaceKind.Loopback))];

        // While a device has a route but no address, as during a move to a bridge, the kernel takes the source from any other device.
        peers = [.. peers.Where(p => !interfaces.Any(i => i.IsOwn && i.Addresses.Contains(p.Source)))];
        PeerRoute? best = Best(peers, usable, current);
        HostInterface? holder = current is null ? null : usable.FirstOrDefault(i => i.IsUp && i.Addresses.Contains(current));
        if (holder is not null && (best is null || best.Device == holder.Name || peers.Any(p => p.Peer.Answers && IsReachedAt(current!, holder, p))))
        {
            bool leadsOut = holder.Kind is not (InterfaceKind.Loopback or InterfaceKind.Dummy);
            return best is not null ? ForPeers(current!, leadsOut ? holder.Name : best.Device)
                : ByOwnDevices(interfaces, usable) is Chosen same && same.Address.Equals(current) ? same
                : new Chosen(current!, holder.Name, "this node has advertised it before");
        }

        return best is null ? ByOwnDevices(interfaces, usable) : ForPeers(best.Source, best.Device);
    }

    private static Chosen ForPeers(IPAddress address, string device) => new(address, device, $"other nodes are reached through {device}");

    /// <summary>
    /// Returns whether a peer reaches the current address. A peer in the subnet of that address reaches it even if this host answers through another
    /// card.
    /// </summary>
    private static bool IsReachedAt(IPAddress current, HostInterface holder, PeerRoute route) =>
        route.Device == holder.Name || route.Source.Equals(current) || holder.Subnets.Any(s => s.Contains(route.Peer.Address));

    /// <summary>
    /// Returns a route whose source address serves the most peers. Peers that answer count first, then the addresses that a new node
    /// was told to join. Hosts that find each other in several networks all take the one with the default route, because the others can be
    /// cables between two of them. If they share no such network, they prefer a private one.
    /// </summary>
    private static PeerRoute? Best(PeerRoute[] peers, ImmutableArray<HostInterface> devices, IPAddress? current) => peers
        .GroupBy(p => p.Source)
        .OrderByDescending(g => g.Count(p => p.Peer.Answers))
        .ThenByDescending(g => g.Any(p => p.Peer.IsSeed && !AddressScope.IsPublic(p.Peer.Address)))
        .ThenByDescending(g => g.Any(p => p.Peer.IsSeed))
        .ThenByDescending(g => g.Any(p => p.Peer.IsCandidate
            && devices.Any(i => i.DefaultRouteMetric is not null && i.Subnets.Any(subnet => subnet.Contains(p.Peer.Address)))))
        .ThenByDescending(g => g.Any(p => p.Peer.IsCandidate) && !AddressScope.IsPublic(g.Key))
        .ThenByDescending(g => g.Count())
        .ThenByDescending(g => g.Key.Equals(current))
        .ThenBy(g => g.Key.ToString(), StringComparer.Ordinal)
        .FirstOrDefault()?
        .MinBy(p => p.Device, StringComparer.Ordinal);

    private static AdvertisedAddress ByOwnDevices(ImmutableArray<HostInterface> interfaces, ImmutableArray<HostInterface> usable)
    {
        ImmutableArray<HostInterface> uplinks = Uplinks.Likely(usable);
        HostInterface? routed = uplinks
            .Where(i => i.DefaultRouteMetric is not null)
            .OrderBy(i => i.DefaultRouteMetric)
            .ThenBy(i => i.Name, StringComparer.Ordinal)
            .FirstOrDefault();
        if (routed is not null)
        {
            IPAddress address = routed.DefaultRouteSource is { } source && routed.Addresses.Contains(source) ? source : routed.Addresses[0];
            return new Chosen(address, routed.Name, $"the default route goes through {routed.Name}");
        }

        return uplinks switch
        {
            [{ } only] => new Chosen(only.Addresses[0], only.Name, $"{only.Name} is the only device with a usable address"),
            [] => new Refused($"no device that leads to other hosts has an IPv4 address ({List(interfaces)})"),
            _ => new Refused(
                $"no default route, and several devices have an address ({List(uplinks)}); choose one with --advertise"),
        };
    }

    private static AdvertisedAddress ByFlag(ImmutableArray<HostInterface> interfaces, string advertise, IPAddress? current)
    {
        bool isAddress = IPAddress.TryParse(advertise, out IPAddress? address)
            && address.AddressFamily == AddressFamily.InterNetwork
            && address.ToString() == advertise;
        HostInterface? device = interfaces.FirstOrDefault(i =>
            isAddress ? i.Addresses.Contains(address!) : string.Equals(i.Name, advertise, StringComparison.Ordinal));
        string flag = $"--advertise {advertise}";
        if (device is null)
        {
            return new Refused(isAddress
                ? $"{flag}: no device has this address ({List(interfaces)})"
                : $"{flag}: there is neither a device nor an IPv4 address of this name ({List(interfaces)})");
        }

        // The address of a card moves to its bridge when guests share the card.
        if (device is { Addresses.IsEmpty: true, Master: { } master })
        {
            device = interfaces.FirstOrDefault(i => i.Name == master && !i.IsOwn) ?? device;
        }

        if (device.Kind == InterfaceKind.Loopback || device.IsOwn)
        {
            return new Refused($"{flag}: {device.Name} does not lead to other hosts");
        }

        if (!device.IsUp)
        {
            return new Refused($"{flag}: {device.Name} is down");
        }

        IPAddress? kept = device.Addresses.FirstOrDefault(a => a.Equals(current));
        return (isAddress ? address : kept ?? device.Addresses.FirstOrDefault(IsUsable)) is { } chosen
            ? new Chosen(chosen, device.Name, $"chosen by {flag}")
            : new Refused($"{flag}: {device.Name} has no IPv4 address");
    }

    // Excludes link-local addresses (RFC 3927), because hosts use them only if they got no other address.
    private static bool IsUsable(IPAddress address) =>
        address.GetAddressBytes() is var bytes && bytes is [> 0 and < 224 and not 127, _, _, _] and not [169, 254, ..];

    private static string List(ImmutableArray<HostInterface> interfaces)
    {
        const int Shown = 8;
        string[] named = [.. interfaces.Where(i => i is { IsOwn: false, Addresses.Length: > 0 }).Select(i => $"{i.Name} {i.Addresses[0]}")];
        return named.Length switch
        {
            0 => "none is there",
            <= Shown => string.Join(", ", named),
            _ => $"{string.Join(", ", named.Take(Shown))} and {named.Length - Shown} more",
        };
    }
}
