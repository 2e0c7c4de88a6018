using System.Collections.Immutable;
using System.Net;
using System.Net.Sockets;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Daemon.Dataplane;
using Kcore.Daemon.Dataplane.Apply;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Dataplane.Observed;
using Kcore.Daemon.Dataplane.Probes.Mesh;
using Kcore.Daemon.Dataplane.Probes.Tunnels;
using Kcore.Daemon.Programs;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;
using Kcore.Netlink.Packet;
using Kcore.Netlink.Route;

namespace Kcore.Daemon.Operations.Traces;

/// <summary>Collects what can explain a lost probe on this node: the firewalls of other programs, and the state of the tunnels.</summary>
internal sealed class HostCheck(
    CatalogHub catalog, PathObservationSets paths, MeshPathLoop mesh, Published<Underlay> underlay, HomeNamespace home, TimeProvider time)
{
    private static readonly string[] Arriving = ["prerouting", "input"], Leaving = ["output", "postrouting"];
    private static readonly string[] Passing = ["prerouting", "forward", "postrouting"];

    public async Task<NodeEvidence> ExplainAsync(ReportOrder order, ImmutableArray<Sighting> sightings, CancellationToken token)
    {
        CatalogSnapshot now = catalog.Current.Current;
        ForeignFirewall firewall = new(order.HasFailed ? await ReadRulesAsync(token) : ForeignRuleset.Empty);
        IEnumerable<NodeId> peers = now.View.Nodes.Keys.Where(node => order.Peers.Contains(now.NameOf(node)))
            .Where(node => node != now.Gossip.Members.Self);
        return new NodeEvidence(
            sightings, [.. peers.Select(peer => Peer(peer, order.IsEncrypted, firewall, now))], BlockOf(order, sightings, firewall))
        {
            SilentNeighbour = SilentNeighbour(sightings.LastOrDefault(seen => seen.IsAtHost)?.Packet, order.Target),
        };
    }

    /// <param name="last">The last packet that the host has received.</param>
    private IPAddress? SilentNeighbour(ProbeEcho? last, IPAddress target)
    {
        using RouteSocket socket = home.OpenRoute();
        IPAddress destination = last is { Signal: ProbeSignal.Answer or ProbeSignal.Closed } ? last.Destination : target;
        RouteInfo? route = socket.FindRoute(destination);
        IPAddress next = route?.Gateway ?? destination;
        NeighbourInfo? entry = route?.LinkIndex is null ? null : socket.FindNeighbour(route.LinkIndex.Value, next);
        return entry?.State is NeighbourState.Incomplete or NeighbourState.Failed ? next : null;
    }

    private async Task<ForeignRuleset> ReadRulesAsync(CancellationToken token)
    {
        try
        {
            return await new NftProcess(home, time).ReadForeignAsync(token);
        }
        catch (DataplaneException)
        {
            // The trace still says where the packets end.
            return ForeignRuleset.Empty;
        }
    }

    private Cause? BlockOf(ReportOrder order, ImmutableArray<Sighting> sightings, ForeignFirewall firewall)
    {
        using RouteSocket socket = home.OpenRoute();
        RouteInfo? route = socket.FindRoute(order.Target);
        string? exit = route?.LinkIndex is null ? null : socket.FindLink(route.LinkIndex.Value)?.Name;
        Sighting? entry = sightings.LastOrDefault(seen =>
            !seen.IsOutgoing && seen.Packet.Signal == ProbeSignal.Request && seen.Packet.Kind == order.Port.Kind);
        bool isIpv6 = order.Target.AddressFamily == AddressFamily.InterNetworkV6;
        int? port = order.Port.IsPing ? null : order.Port.Number;
        ProbePacket packet = new(entry?.Master ?? entry?.Device, exit, ProtocolOf(order.Port, isIpv6), port, "new")
        {
            V6 = isIpv6,
            From = RangesOf(entry?.Packet.Source),
            To = RangesOf(order.Target),
            IsPublished = entry?.Packet.Destination.Equals(order.Target) == false,
        };
        NeededPacket needed = entry switch
        {
            null => new("", Leaving, packet),
            { Master: not null } => new("", Passing, packet with { Out = entry.Master }),
            _ when route?.Kind == RouteKind.Local => new("", Arriving, packet with { Out = null }),
            _ => new("", Passing, packet),
        };

        // The command of a block allows a port of the host. For other packets, it would allow a whole device.
        return CauseOf(firewall.BlockOf(needed), opensPort: needed.Hooks == Arriving && !order.Port.IsPing);
    }

    private PeerEvidence Peer(NodeId peer, bool isEncrypted, ForeignFirewall firewall, CatalogSnapshot now)
    {
        Underlay local = underlay.Current;
        PathObservation? sight = (isEncrypted ? paths.Mesh.Current.Of(peer) : null) ?? paths.Direct.Current.Of(peer);
        PathFinding? finding = sight is null ? null : PathFinding.Of(now.NameOf(peer), sight, local);
        NodeId? relay = mesh.Sights().FirstOrDefault(path => path.Node == peer)?.Relay;
        ProbePacket tunnel = new(null, null, "udp", KernelFacts.VxlanPort, "untracked");
        ImmutableArray<AddressRange> other = RangesOf(now.View.Nodes[peer].Vtep);
        string device = local.Advertised.Interface;
        return new PeerEvidence(now.NameOf(peer))
        {
            Relay = relay is null ? null : now.NameOf(relay.Value),
            Problem = finding is null ? null : new Cause(finding.Text, finding.Next),
            IsTooSmall = sight?.State == PathState.TooSmall,
            BlockOfIncoming = CauseOf(firewall.BlockOf(new("", Arriving, tunnel with { In = device, From = other })), opensPort: true),
            BlockOfOutgoing = CauseOf(firewall.BlockOf(new("", Leaving, tunnel with { Out = device, To = other })), opensPort: false),
        };
    }

    private static Cause? CauseOf(FirewallBlock? block, bool opensPort)
    {
        if (block is null)
        {
            return null;
        }

        string chain = string.Join(' ', new[] { block.Family, block.Table, block.Chain }.Select(ShellWord.Of));
        Remedy next = (opensPort ? block.Next : null) ?? Remedy.Run($"nft -a list chain {chain}");
        return new Cause($"{block.Rule} of chain {block.Chain} in table {block.Family} {block.Table} ({block.Owner})", next);
    }

    private static string ProtocolOf(TracedPort port, bool isIpv6) => port.Kind switch
    {
        ProbeKind.Tcp => "tcp",
        ProbeKind.Udp => "udp",
        _ => isIpv6 ? "ipv6-icmp" : "icmp",
    };

    private static ImmutableArray<AddressRange> RangesOf(IPAddress? address) =>
        address is not null && AddressMatch.Range(address) is { } range ? [range] : [];
}
