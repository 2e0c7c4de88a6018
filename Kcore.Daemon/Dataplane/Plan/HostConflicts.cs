using System.Collections.Immutable;
using System.Net;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Dataplane.Entries;
using Kcore.Daemon.Dataplane.Observed;
using Kcore.Daemon.Dataplane.Routing;

namespace Kcore.Daemon.Dataplane.Plan;

/// <summary>
/// Gives the host's own subnets and ports precedence. A network that overlaps a subnet of the host is Failed on this node. It gets no gateway address, because
/// the address would create a route. Its guests on this node still reach the other guests. A port that a program of the host uses is not published.
/// </summary>
internal static class HostConflicts
{
    private static readonly string[] _routedSets =
    [
        NftSkeleton.Nat4, NftSkeleton.Nat6, "inet inside4", "inet inside6",
        NftSkeleton.Published, NftSkeleton.Published6,
        EntranceFilter.Guests4, EntranceFilter.Closed4,
    ];

    /// <summary>Returns the desired state without the objects that conflict with the host. Returns the same object if there is no conflict.</summary>
    public static DesiredState Resolve(DesiredState desired, ObservedState observed)
    {
        ImmutableArray<WantedNetwork>.Builder? networks = null;
        HashSet<InterfaceAddress> present = [.. observed.Owned.Addresses];
        for (int i = 0; i < desired.Networks.Length; i++)
        {
            WantedNetwork wanted = desired.Networks[i], network = WithoutTakenPorts(wanted, observed.TakenPorts);
            if (network.Addresses is [var gateway, ..] && (network.Overlap ?? Conflict(network, gateway.Value, observed.Host, present.Contains(gateway.Value))) is { } reason)
            {
                bool isTransit = gateway.Origin.Overlay == TransitIntent.Name;
                network = WithoutGateway(network, gateway, isTransit ? $"the nodes' own range {Subnets.Of(gateway.Value.Local, gateway.Value.PrefixLength)} {reason}; {DesiredStateBuilder.ChooseRange}" : reason);
            }

            ImmutableArray<Refusal> faults = [.. UnreachablePorts(network, desired.Node.Self, observed.Host), .. WayOut(network, desired.Node.Self, observed.Host)];
            network = faults.IsEmpty ? network : network with { Refusals = [.. network.Refusals, .. faults] };
            if (!ReferenceEquals(network, wanted))
            {
                networks ??= desired.Networks.ToBuilder();
                networks[i] = network;
            }
        }

        if (networks is null)
        {
            return desired;
        }

        // Without addresses in the transit network, no route can lead to another node.
        bool isRouted = !networks.Any(n => n.Refusals.Any(r => r is { Overlay: TransitIntent.Name, Blocks: true }));
        return new DesiredState
        {
            Node = desired.Node,
            Networks = isRouted ? networks.MoveToImmutable() : [.. networks.Select(n => n.Routes.IsEmpty ? n : n with { Of = null, Routes = [], Entries = WithoutRules(n) })],
            NftShared = desired.NftShared,
            NftHost = desired.NftHost,
            NftGroups = desired.NftGroups,
            DeletionsHeldBack = desired.DeletionsHeldBack,
        };
    }

    private static string? Conflict(WantedNetwork network, InterfaceAddress gateway, HostReach host, bool isPresent)
    {
        IPNetwork subnet = Subnets.Of(gateway.Local, gateway.PrefixLength);
        return host.Overlap(subnet)
            // Check this only until the gateway address exists. Later, the host may get a route or name server that intentionally leads into the network.
            ?? (isPresent ? null : host.TakenOver(subnet, a => a.Equals(gateway.Local) || IsGuest(network, a)));
    }

    private static bool IsGuest(WantedNetwork network, IPAddress address) =>
        network.Nics.Any(n => IsGuest(n, address))
        || network.Neighbours.Any(n => n.Value.Address.Equals(address))
        || (network.Nft?.Elements.Any(e => e.Set == NftSkeleton.GuestIps && e.Element.EndsWith($" . {address}", StringComparison.Ordinal)) ?? false);

    private static WantedNetwork WithoutTakenPorts(WantedNetwork network, IReadOnlyDictionary<PublishedPort, string> holders)
    {
        PublishedPort[] taken = holders.Count == 0 ? [] : [.. network.Published.Where(holders.ContainsKey)];
        if (taken.Length == 0 || network is not { Nft: { } nft, Links: [var bridge, ..] })
        {
            return network;
        }

        HashSet<string> elements = [.. taken.Select(p => p.Element)];
        return network with
        {
            Nft = nft with { Elements = [.. nft.Elements.Where(e => e.Set is not (NftSkeleton.Published or NftSkeleton.Published6) || !elements.Contains(e.Element))] },
            Refusals = [.. network.Refusals, .. taken.Select(p => p.Refused(nft.Overlay, bridge.Value.Name, $"{holders[p]} of this host answers there"))],
        };
    }

    /// <summary>
    /// Reports published ports whose external address is missing on the host. The ports stay published, because a floating address may return at any time. A
    /// vxlan network is on many hosts, of which only one has a floating address.
    /// </summary>
    private static IEnumerable<Refusal> UnreachablePorts(WantedNetwork network, NodeIntent self, HostReach host) =>
        from port in host.AbsentAddresses.Count == 0 || network.Links.Any(l => l.Value is Link.Vxlan) ? [] : network.Published
        where !port.IsIpv6 && host.AbsentAddresses.Contains(port.External)
        select port.Refused(
            network.Nft!.Overlay, network.Links[0].Value.Name,
            $"this host no longer has that address; ip address add {port.External}/32 dev {self.EgressInterface}, or create the network with another --external-ip");

    /// <summary>Reports if guests that should use the host's address cannot reach the outside with it.</summary>
    private static IEnumerable<Refusal> WayOut(WantedNetwork network, NodeIntent self, HostReach host)
    {
        if (network is not { Nft: { } nft, Addresses: [{ Value: var gateway }, ..] } || !host.GuestExits.TryGetValue(gateway.Device, out string? exit))
        {
            yield break;
        }

        // Skip networks without outbound NAT, and those with a router in their VLAN.
        if (!nft.Elements.Any(e => e.Set == NftSkeleton.Nat4) || !nft.Elements.Contains(("inet egress", self.EgressInterface)))
        {
            yield break;
        }

        string? reason = exit is null
            ? self.DefaultRouteDevice is { } last ? $"guests do not get out: this host has no default route any more; ip route add default via ROUTER dev {last}" : null
            : !nft.Elements.Any(e => e.Set == NftSkeleton.Isolated) || nft.Elements.Contains(("inet egress", exit)) ? null
            : $"guests do not get out: their route leads to {exit}, but an isolated network may leave only by {self.EgressInterface}; "
                + $"set gatewayInterface: {exit} in /etc/kcore/kcored.yaml, then systemctl restart kcored";
        if (reason is not null)
        {
            yield return new Refusal(nft.Overlay, null, Blocks: false, Refusal.Route, gateway.Device, reason);
        }
    }

    private static WantedNetwork WithoutGateway(WantedNetwork network, Wanted<InterfaceAddress> gateway, string reason) => network with
    {
        Addresses = [],
        Withheld = network.Addresses,
        Routes = [],
        Entries = WithoutRules(network),
        Sysctls = [.. network.Sysctls.Where(s => s.Value.Device is not null)],
        Nft = network.Nft is { } nft ? nft with { Elements = [.. nft.Elements.Where(e => !_routedSets.Contains(e.Set))] } : null,
        Refusals = [.. network.Refusals, new Refusal(gateway.Origin.Overlay, null, Blocks: true, "addr", gateway.Value.Device, reason)],
    };

    private static ImmutableArray<Wanted<KernelEntry>> WithoutRules(WantedNetwork network) =>
        network.Entries.RemoveAll(e => e.Value is RoutingRule or VlanRoute);
}
