using System.Globalization;
using System.Net;
using System.Net.Sockets;
using Kcore.Contracts;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Dataplane.Entries;
using Kcore.Daemon.Dataplane.Floating;
using Kcore.Daemon.Dataplane.Routing;
using Kcore.Netlink.Route;

namespace Kcore.Daemon.Dataplane.Desired;

/// <summary>Builds the routing between hosts (<see cref="TransitIntent"/>): its devices and the routes to guests of other nodes.</summary>
internal sealed partial class DesiredStateBuilder
{
    private readonly TransitIntent? _transit;
    private readonly IReadOnlyDictionary<IPAddress, TransitPeer> _routers;

    private static Dictionary<IPAddress, TransitPeer> RoutersOf(TransitIntent? transit)
    {
        Dictionary<IPAddress, TransitPeer> routers = [];
        foreach (TransitPeer peer in transit?.Peers ?? [])
        {
            routers.TryAdd(peer.Vtep, peer);
            if (peer.SecretVtep is { } secret)
            {
                routers.TryAdd(secret, peer);
            }
        }

        return routers;
    }

    private bool IsRouted(OverlayIntent overlay) => _transit is { Obstacle: null } && !overlay.Isolated;

    /// <summary>Builds the transit devices as a separate network, so that a problem with them does not affect other networks.</summary>
    private WantedNetwork AddTransit(TransitIntent transit)
    {
        Origin origin = new(TransitIntent.Name, null, "hosts reach each other's guests");
        if (transit.Obstacle is { } obstacle)
        {
            _refusals.Add(new Refusal(TransitIntent.Name, null, Blocks: true, "network", TransitIntent.Device, $"{obstacle}; {ChooseRange}"));
            return Take();
        }

        List<(string, string)> elements =
        [
            (NftSkeleton.Vnis, Text(TransitIntent.Vni)), (NftSkeleton.Routed, Subnets.Element(transit.Range)), (NftSkeleton.Router, $"{TransitIntent.Device} : {transit.Address}"),
        ];
        AddTransitDevice(TransitIntent.Device, TransitIntent.Vni, _mtu, _self.Vtep, TransitRange.PrefixLength, p => p.Vtep, origin);
        if (_mesh is not null)
        {
            // With the prefix length 32, the kernel creates no route to the other nodes for this device. So packets without a routing rule use the first
            // device.
            AddTransitDevice(TransitIntent.SecretDevice, TransitIntent.SecretVni, _encryptedMtu, _mesh.Address, prefixLength: 32, p => p.SecretVtep, origin);
            _routes.Add(new(new RemoteRoute(transit.Range, null, TransitIntent.SecretDevice, transit.Address, TransitIntent.SecretTable), origin));
            if (RoutesIpv6(_encryptedMtu))
            {
                _routes.Add(new(new RemoteRoute(TransitIntent.Prefix6, null, TransitIntent.SecretDevice, InTransit(transit.Address), TransitIntent.SecretTable), origin));
            }

            elements.AddRange([(NftSkeleton.Vnis, Text(TransitIntent.SecretVni)), (NftSkeleton.SecretVnis, Text(TransitIntent.SecretVni)), (NftSkeleton.Router, $"{TransitIntent.SecretDevice} : {transit.Address}")]);
        }

        if (transit.HasIpv6)
        {
            string[] devices = [TransitIntent.Device, .. _mesh is null ? [] : (string[])[TransitIntent.SecretDevice]];
            elements.Add((NftSkeleton.Routed6, Subnets.Element(TransitIntent.Prefix6)));
            elements.AddRange(devices.Select(device => (NftSkeleton.Router6, $"{device} : {InTransit(transit.Address)}")));
        }

        elements.AddRange(EntranceFilter.Elements(isClosed: true, transit.Range, TransitIntent.Prefix6));
        elements.AddRange(
            [.. HostFilter.Elements(_self, TransitIntent.Device), .. HostFilter.Elements(_self, TransitIntent.SecretDevice)]);
        _nft = new NftContribution(TransitIntent.Name, [.. elements]);
        return Take();

        static string Text(uint vni) => vni.ToString(CultureInfo.InvariantCulture);
    }

    /// <summary>Adds the routes to the subnets that other nodes have for their containers.</summary>
    private WantedNetwork AddRouted(RoutedIntent routed)
    {
        Origin origin = new(routed.Name, null, $"network {routed.Name} is routed");
        if (_transit is not { Obstacle: null } || !routed.HasSubnet)
        {
            string missing = routed.HasSubnet ? "an address for routing between hosts" : "a subnet";
            string? fault = routed.IsExhausted ? $"every subnet of {routed.Range} belongs to another node" : _transit?.Obstacle;
            string reason = fault ?? $"the Raft log has not assigned {missing} to this node yet";
            _refusals.Add(new Refusal(routed.Name, null, Blocks: true, "network", routed.Range.ToString(), reason) { IsPending = fault is null });
            return Take();
        }

        _sysctls.Add(new(new Sysctl(Sysctl.Forwarding, "1", null), origin));
        foreach (RemoteSubnet other in routed.Others)
        {
            if (_transit.Peers.FirstOrDefault(p => p.NodeUid == other.Node) is { } router)
            {
                AddRouteVia(router, other.Subnet, isEncrypted: false, origin with { Reason = $"containers on {router.NodeName}" });
            }
        }

        if (routed.Obstacle6 is { } obstacle)
        {
            _refusals.Add(new Refusal(routed.Name, null, Blocks: false, Refusal.Ipv6, TransitIntent.Device, $"containers on this node have no IPv6 address: {obstacle}"));
        }

        string range = Subnets.Element(routed.Range);
        _nft = new NftContribution(
            routed.Name,
            [
                (NftSkeleton.Tunnels, TransitIntent.Device),
                (NftSkeleton.Routed, range),
                (EntranceFilter.PodBridges, ContainerBridge.NameOf(routed.Name)),
                .. EntranceFilter.Elements(routed.IsClosed, routed.Range, routed.Prefix6),
                .. routed.OutboundNat ? Translation(routed.Range) : [],
                .. routed.Prefix6 is { } six ? AddRouted6(routed, six, origin) : [],
            ]);
        return Take();
    }

    /// <summary>Adds the IPv6 routes to the containers of other nodes, and returns the nftables elements of the prefix.</summary>
    private IEnumerable<(string Set, string Element)> AddRouted6(RoutedIntent routed, IPNetwork prefix, Origin origin)
    {
        _sysctls.Add(new(new Sysctl(Sysctl.Forwarding6, "1", null), origin));
        foreach (RemoteSubnet other in routed.Others)
        {
            if (_transit!.Peers.FirstOrDefault(p => p.NodeUid == other.Node) is { } router)
            {
                AddRouteVia(router, NodeSubnets.Ipv6Of(prefix, other.Subnet), isEncrypted: false, origin with { Reason = $"containers on {router.NodeName}" });
            }
        }

        return [.. routed.OutboundNat ? Translation(prefix) : [], (NftSkeleton.Routed6, Subnets.Element(prefix))];
    }

    /// <summary>The remedy if the address range of the transit network overlaps another subnet.</summary>
    internal const string ChooseRange = "choose another range: kctl cluster set transit-range 10.X.0.0/18";

    private void AddTransitDevice(string device, uint vni, int mtu, IPAddress local, int prefixLength, Func<TransitPeer, IPAddress?> endpoint, Origin origin)
    {
        AddTunnel(device, vni, mtu, KernelFacts.Alias(TransitIntent.Name), local, master: null, origin);
        _addresses.Add(new(new InterfaceAddress(device, _transit!.Address, prefixLength), origin));

        // Use loose reverse path filtering. After a guest has moved, answers come from its new host and may arrive on another device.
        _sysctls.Add(new(new Sysctl($"net/ipv4/conf/{device}/rp_filter", "2", device), origin));

        // Disable ICMP redirects. Packets for a guest that has moved away leave through the device on which they arrived, which would trigger redirects.
        _sysctls.Add(new(new Sysctl($"net/ipv4/conf/{device}/accept_redirects", "0", device), origin));
        _sysctls.Add(new(new Sysctl($"net/ipv4/conf/{device}/send_redirects", "0", device), origin));
        bool hasIpv6 = RoutesIpv6(mtu);
        if (hasIpv6)
        {
            EnableIpv6(device, origin);
            _addresses.Add(new(new InterfaceAddress(device, InTransit(_transit.Address), prefixLength == 32 ? 128 : Ipv6.PrefixLength), origin));
        }
        else
        {
            SilenceIPv6(device, origin);
        }

        HashSet<IPAddress> known = [];
        foreach (TransitPeer peer in _transit.Peers.Where(p => !p.Address.Equals(_transit.Address) && known.Add(p.Address)))
        {
            if (endpoint(peer) is { } vtep && Unreachable(vtep, local) is null)
            {
                Origin to = origin with { Reason = $"{peer.NodeName} routes to its guests" };
                _tunnelEntries.Add(new(new TunnelEntry(device, KernelFacts.TunnelMac(peer.NodeUid, vni), vtep), to));
                _neighbours.AddRange(AddressesOf(peer, hasIpv6).Select(a => new Wanted<Neighbour>(new Neighbour(device, a, KernelFacts.TunnelMac(peer.NodeUid, vni)), to)));
            }
        }
    }

    /// <summary>
    /// Adds a route from the host to its own guests with its transit address as source. So connections survive if such a guest moves to another node. This
    /// route takes precedence over the one that the kernel created for the subnet.
    /// </summary>
    private void AddOwnRoute(OverlayIntent overlay, Origin origin)
    {
        if (overlay.Gateway.AddressFamily == AddressFamily.InterNetwork)
        {
            _routes.Add(new(new RemoteRoute(Subnets.Of(overlay.Gateway, overlay.PrefixLength), null, overlay.Bridge, _transit!.Address, RouteSpec.MainTable), origin));
            if (overlay.Encrypted)
            {
                _entries.Add(new(new RoutingRule(overlay.Bridge, TransitIntent.SecretTable), origin));
            }
        }
    }

    private void AddRemoteRoute(OverlayIntent overlay, RemoteNicIntent nic, Origin origin)
    {
        if (!_routers.TryGetValue(nic.Vtep, out TransitPeer? router) || nic.Address.AddressFamily != AddressFamily.InterNetwork)
        {
            return;
        }

        AddRouteVia(router, new IPNetwork(nic.Address, 32), overlay.Encrypted, origin);
        if (nic.Address6 is { } second)
        {
            AddRouteVia(router, new IPNetwork(second, 128), overlay.Encrypted, origin);
        }
    }

    /// <summary>
    /// Adds the routes to floating addresses on other nodes. They get no neighbour or forwarding entries, so that a failover within the network
    /// needs no daemon.
    /// </summary>
    private void AddFloating(OverlayIntent overlay)
    {
        foreach (FloatingIntent floating in overlay.Floating)
        {
            if (floating.Vtep is not null && IsRouted(overlay) && _routers.TryGetValue(floating.Vtep, out TransitPeer? router))
            {
                Origin origin = new(overlay.Name, null, $"floating address of {floating.Holder} on {router.NodeName}");
                AddRouteVia(router, new IPNetwork(floating.Address, 32), overlay.Encrypted, origin);
            }
        }
    }

    private static bool IsHere(IPAddress guest, OverlayIntent overlay) =>
        overlay.LocalNics.Any(n => guest.Equals(n.Address) || guest.Equals(n.Address6))
        || overlay.Floating.Any(f => f.Vtep is null && guest.Equals(f.Address));

    /// <summary>
    /// Adds the routes to guests of another node. Guests of encrypted networks reach all others through the mesh, with a table of their own.
    /// </summary>
    private void AddRouteVia(TransitPeer router, IPNetwork guests, bool isEncrypted, Origin origin)
    {
        bool isIpv4 = guests.BaseAddress.AddressFamily == AddressFamily.InterNetwork;
        (IPAddress via, IPAddress source) = isIpv4 ? (router.Address, _transit!.Address) : (NextHop(router.Address), InTransit(_transit!.Address));
        _routes.Add(new(new RemoteRoute(guests, via, isEncrypted ? TransitIntent.SecretDevice : TransitIntent.Device, source, RouteSpec.MainTable), origin));
        if (!isEncrypted && _mesh is not null && router.SecretVtep is not null && (isIpv4 || RoutesIpv6(_encryptedMtu)))
        {
            _routes.Add(new(new RemoteRoute(guests, via, TransitIntent.SecretDevice, source, TransitIntent.SecretTable), origin));
        }
    }
}
