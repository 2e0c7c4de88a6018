using System.Collections.Immutable;
using System.Net;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Dataplane.Routing;

namespace Kcore.Daemon.Dataplane.Observed;

/// <summary>Finds the senders that need NAT and are not NICs of Kcore. Only the state of the kernel shows them.</summary>
internal static class ForeignSenders
{
    private const string Loopback = "lo";

    private static readonly IPNetwork _linkLocal = IPNetwork.Parse("169.254.0.0/16");

    /// <summary>Returns the tables with the devices of these senders in <see cref="NftSkeleton.NatUsers"/>.</summary>
    public static NftTables With(NftTables tables, DesiredState desired, ObservedState observed)
    {
        ImmutableSortedSet<string> known = tables.Elements[NftSkeleton.NatUsers];
        ImmutableSortedSet<string> users = known.Union(BridgesWithForeignPorts(desired, observed));

        // Other hosts cannot answer a sender behind a VPN or a further NIC of this host, unless it gets the address of this host.
        if (!tables.Elements[NftSkeleton.Routed].IsEmpty && HasSeveralLans(observed.Host))
        {
            users = users.Add(TransitIntent.Device);
        }

        return users.Count == known.Count ? tables : NftSkeleton.With(tables.Elements.SetItem(NftSkeleton.NatUsers, users));
    }

    /// <summary>True if intact tables change only because such a sender has come or gone. That is no repair.</summary>
    public static bool AreOnlyChange(NftTables? before, NftTables? after) =>
        after is not null
        && before?.Elements.GetValueOrDefault(NftSkeleton.NatUsers) is { } users
        && before.Equals(NftSkeleton.With(after.Elements.SetItem(NftSkeleton.NatUsers, users)));

    /// <summary>
    /// True if the host has a further device, subnet or static route. Single addresses and link-local subnets count only on a further
    /// device, because keepalived and DHCP clients add them to ordinary hosts. No sender can be behind the loopback device.
    /// </summary>
    private static bool HasSeveralLans(HostReach host)
    {
        (string Device, IPNetwork Subnet)[] all = [.. host.Subnets, .. host.Routes];
        all = Array.FindAll(all, s => s.Device != Loopback);
        IEnumerable<IPNetwork> lans = all.Select(s => s.Subnet).Where(s => s.PrefixLength < 32 && !_linkLocal.Contains(s.BaseAddress));
        IEnumerable<string> devices = all.Select(s => s.Device).Union(host.Ipv6Devices.Where(d => d != Loopback), StringComparer.Ordinal);
        return devices.Skip(1).Any() || lans.Distinct().Skip(1).Any();
    }

    /// <summary>Skips overlays with NICs. They have NAT anyway, and a partial pass can turn their foreign ports into NICs.</summary>
    private static IEnumerable<string> BridgesWithForeignPorts(DesiredState desired, ObservedState observed)
    {
        HashSet<string> masters = [.. observed.Foreign.Select(link => link.Master).OfType<string>()];
        return
            from network in desired.Networks
            where network is { Nics.IsEmpty: true, Links.IsEmpty: false }
            let bridge = network.Links[0].Value.Name
            where masters.Contains(bridge) && network.Nft?.Elements.Any(e => e.Set is NftSkeleton.Nat4 or NftSkeleton.Nat6) == true
            select bridge;
    }
}
