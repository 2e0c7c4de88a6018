using System.Collections.Immutable;
using System.Net;
using System.Net.NetworkInformation;
using System.Net.Sockets;
using Kcore.Daemon.Dataplane.Entries;
using Kcore.Daemon.Dataplane.Routing;
using Kcore.Netlink.Route;

namespace Kcore.Daemon.Dataplane.Desired;

/// <summary>Builds what networks with IPv6 need in addition. Networks without IPv6 have none of these objects.</summary>
internal sealed partial class DesiredStateBuilder
{
    /// <summary>
    /// The multicast MACs of router solicitations, of MLDv2 reports and of DHCPv6 requests. Only the guest's own host answers these messages, so they do not enter
    /// the tunnels.
    /// </summary>
    private static readonly ImmutableArray<PhysicalAddress> _forOwnHost =
        [PhysicalAddress.Parse("33-33-00-00-00-02"), PhysicalAddress.Parse("33-33-00-00-00-16"), PhysicalAddress.Parse("33-33-00-01-00-02")];

    private void AddIpv6(OverlayIntent overlay, Origin origin)
    {
        AddGateway6(overlay.Name, overlay.Bridge, overlay.Prefix6, overlay.Obstacle6, overlay.Gateway, overlay.OutboundNat || IsRouted(overlay), origin);
        if (overlay.Prefix6 is not { } prefix)
        {
            return;
        }

        IPAddress nobody = LocalEnd(overlay).AddressFamily == AddressFamily.InterNetworkV6 ? IPAddress.IPv6Any : IPAddress.Any;
        _tunnelEntries.AddRange(_forOwnHost.Select(mac => new Wanted<TunnelEntry>(
            new TunnelEntry(overlay.VxlanDevice, mac, nobody), origin with { Reason = "each host answers its own guests" })));
        if (IsRouted(overlay))
        {
            _routes.Add(new(new RemoteRoute(prefix, null, overlay.Bridge, InTransit(_transit!.Address), RouteSpec.MainTable), origin));
            if (overlay.Encrypted)
            {
                _entries.Add(new(new RoutingRule(overlay.Bridge, TransitIntent.SecretTable, IsIpv6: true), origin));
            }
        }
    }

    /// <param name="isRouted">True if the host forwards packets of the guests.</param>
    private void AddGateway6(string network, string bridge, IPNetwork? prefix6, string? obstacle, IPAddress gateway, bool isRouted, Origin origin)
    {
        if (obstacle is not null)
        {
            _refusals.Add(new Refusal(network, null, Blocks: false, Refusal.Ipv6, bridge, $"guests on this node have no IPv6 address: {obstacle}"));
        }

        if (prefix6 is not { } prefix)
        {
            return;
        }

        if (isRouted)
        {
            _sysctls.Add(new(new Sysctl(Sysctl.Forwarding6, "1", null), origin with { Reason = $"network {network} has IPv6" }));
        }

        _addresses.Add(new(new InterfaceAddress(bridge, Ipv6.AddressOf(prefix, gateway), Ipv6.PrefixLength), origin));
        _addresses.Add(new(new InterfaceAddress(bridge, Ipv6.Router, Ipv6.PrefixLength), origin));
    }

    /// <summary>Enables IPv6 of the host on the device, which ignores router advertisements of guests.</summary>
    private void EnableIpv6(string device, Origin origin)
    {
        _sysctls.Add(new(new Sysctl($"net/ipv6/conf/{device}/accept_ra", "0", device), origin));
        _sysctls.Add(new(new Sysctl($"net/ipv6/conf/{device}/disable_ipv6", "0", device), origin));
    }

    private static IEnumerable<(string Set, string Element)> Elements6(OverlayIntent overlay)
    {
        if (overlay.Prefix6 is not { } prefix)
        {
            return [];
        }

        string subnet = Subnets.Element(prefix);
        return
        [
            (NftSkeleton.Routed6, subnet),
            .. overlay.Encrypted ? [(NftSkeleton.SecretSubnets6, subnet)] : Array.Empty<(string, string)>(),
            .. overlay.OutboundNat ? Translation(prefix) : [],
        ];
    }

    /// <summary>Returns the IPv6 address that belongs to an address of the transit network.</summary>
    private static IPAddress InTransit(IPAddress address) => Ipv6.AddressOf(TransitIntent.Prefix6, address);

    /// <summary>
    /// Returns the address of another node in IPv6 routes. It is link-local, because the kernel refuses a global address that it would reach through another
    /// device.
    /// </summary>
    private static IPAddress NextHop(IPAddress router) => Ipv6.AddressOf(Ipv6.LinkLocal, router);

    /// <summary>True if the device with this MTU carries IPv6 to other hosts. The MTU of the encrypted one can be too small although the other one has IPv6.</summary>
    private bool RoutesIpv6(int mtu) => _transit!.HasIpv6 && mtu >= Ipv6.MtuMin;

    private static IEnumerable<IPAddress> AddressesOf(TransitPeer peer, bool hasIpv6) => hasIpv6 ? [peer.Address, InTransit(peer.Address), NextHop(peer.Address)] : [peer.Address];
}
