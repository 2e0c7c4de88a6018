using System.Collections.Immutable;
using System.Net;
using System.Net.NetworkInformation;
using Kcore.Daemon.Catalog.Naming;
using Kcore.Daemon.Dataplane.Entries;
using Kcore.Daemon.Dataplane.Mesh;
using Kcore.Daemon.Dataplane.Routing;

namespace Kcore.Daemon.Dataplane.Desired;

/// <summary>Builds the entries of an overlay for other nodes and their NICs.</summary>
internal sealed partial class DesiredStateBuilder
{
    /// <summary>Returns the entries for some peers and NICs of an overlay, as if it had no others.</summary>
    /// <param name="state">A state that was built from an intent with this overlay.</param>
    public static WantedNetwork EntriesFor(
        DesiredState state, OverlayIntent overlay, IEnumerable<PeerIntent> peers, IEnumerable<RemoteNicIntent> nics)
    {
        var builder = new DesiredStateBuilder(state.Of!.Self, state.Of.Mesh, state.Of.Transit, state.Routers);
        builder.AddPeers(overlay, peers);
        builder.AddRemoteNics(overlay, nics, [], []);
        return builder.Take();
    }

    /// <summary>
    /// Completes an overlay with its NICs on this node, and with its entries for other nodes (<see cref="OverlayParts"/>).
    /// </summary>
    private WantedNetwork WithRemote(WantedNetwork own, OverlayIntent overlay, ImmutableArray<WantedNetwork> nics)
    {
        (NodeIntent self, MeshIntent? mesh, TransitIntent? transit) = (_self, _mesh, _transit);
        IReadOnlyDictionary<IPAddress, TransitPeer> routers = _routers;
        return own with
        {
            Nics = nics,
            Overlay = new OverlayParts(own, () => new DesiredStateBuilder(self, mesh, transit, routers).Whole(own, overlay, nics)),
            TunnelEntries = default,
            Neighbours = default,
            Routes = default,
            Refusals = default,
        };
    }

    private WantedNetwork Whole(WantedNetwork own, OverlayIntent overlay, ImmutableArray<WantedNetwork> nics)
    {
        AddPeers(overlay, overlay.Peers);
        _tunnelEntries.AddRange(own.TunnelEntries);
        _neighbours.AddRange(own.Neighbours);
        _routes.AddRange(own.Routes);
        _refusals.AddRange(own.Refusals);
        HashSet<PhysicalAddress> macs = [.. nics.SelectMany(nic => nic.BridgeEntries).Select(entry => entry.Value.Mac)];
        HashSet<IPAddress> addresses = [.. nics.SelectMany(nic => nic.Neighbours).Select(entry => entry.Value.Address)];
        AddRemoteNics(overlay, overlay.RemoteNics, macs, addresses);
        AddFloating(overlay);
        return Take();
    }

    private void AddPeers(OverlayIntent overlay, IEnumerable<PeerIntent> peers)
    {
        foreach (string node in overlay.WithoutKey)
        {
            _refusals.Add(new Refusal(overlay.Name, null, Blocks: false, "fdb", overlay.VxlanDevice,
                $"flood to {node}: it has no WireGuard key or no address in the mesh yet"));
        }

        HashSet<IPAddress> seen = [];
        foreach (PeerIntent peer in peers.OrderBy(p => p.NodeUid))
        {
            if (Unreachable(peer.Vtep, LocalEnd(overlay)) is { } reason)
            {
                _refusals.Add(new Refusal(overlay.Name, null, Blocks: false, "fdb", overlay.VxlanDevice,
                    $"flood to {peer.Vtep} of {peer.NodeName}: {reason}"));
            }
            else if (seen.Add(peer.Vtep))
            {
                _tunnelEntries.Add(new(new TunnelEntry(overlay.VxlanDevice, TunnelEntry.FloodMac, peer.Vtep), new Origin(overlay.Name, null, $"{peer.NodeName} takes part")));
            }
        }
    }

    private static string? Unreachable(IPAddress vtep, IPAddress own) =>
        vtep.Equals(own) ? "that is this node's own tunnel address"
        : vtep.AddressFamily != own.AddressFamily ? "the address family differs from this node's"
        : vtep.Equals(IPAddress.Any) || vtep.Equals(IPAddress.IPv6Any) || IPAddress.IsLoopback(vtep) ? "not an address of a host"
        : null;

    /// <summary>
    /// Adds a neighbour entry for ARP suppression at the tunnel port. The bridge answers requests for remote guests itself, and does not flood requests for
    /// local guests to other nodes.
    /// </summary>
    private void AddNeighbour(OverlayIntent overlay, IPAddress address, IPAddress? address6, PhysicalAddress mac, HashSet<IPAddress> addresses, Origin origin)
    {
        if (!address.Equals(overlay.Gateway) && address.AddressFamily == overlay.Gateway.AddressFamily && addresses.Add(address))
        {
            _neighbours.Add(new(new Neighbour(overlay.Bridge, address, mac), origin));
            if (address6 is not null)
            {
                _neighbours.Add(new(new Neighbour(overlay.Bridge, address6, mac), origin));
            }
        }
    }

    private void AddRemoteNics(
        OverlayIntent overlay, IEnumerable<RemoteNicIntent> nics, HashSet<PhysicalAddress> macs, HashSet<IPAddress> addresses)
    {
        PhysicalAddress gatewayMac = KernelFacts.GatewayMac(overlay.Vni);
        foreach (RemoteNicIntent nic in nics)
        {
            string? reason = Unreachable(nic.Vtep, LocalEnd(overlay))
                ?? (!KernelFacts.IsGuestMac(nic.Mac) || nic.Mac.Equals(gatewayMac) ? "the MAC cannot be a guest's"
                    : !macs.Add(nic.Mac) ? "the MAC is used by another NIC of the network"
                    : null);
            if (reason is not null)
            {
                _refusals.Add(new Refusal(overlay.Name, null, Blocks: false, "fdb", overlay.VxlanDevice,
                    $"{DerivedNames.MacText(nic.Mac)} of {nic.Name} on {nic.NodeName}: {reason}"));
                continue;
            }

            Origin origin = new(overlay.Name, null, $"{nic.Name} on {nic.NodeName}");
            _tunnelEntries.Add(new(new TunnelEntry(overlay.VxlanDevice, nic.Mac, nic.Vtep, OnBridge: true), origin));
            AddNeighbour(overlay, nic.Address, nic.Address6, nic.Mac, addresses, origin);
            if (IsRouted(overlay))
            {
                AddRemoteRoute(overlay, nic, origin);
            }
        }
    }
}
