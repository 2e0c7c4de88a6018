using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Gossip;
using Kcore.Netlink.Packet;
using static Kcore.Contracts.TraceStep;

namespace Kcore.Daemon.Operations.Traces;

/// <summary>The steps of a trace that concern the hosts and the way between them. Pure.</summary>
internal sealed class HopSteps(TracePath path, TraceEvidence found, CatalogSnapshot now)
{
    private ProbeKind Kind => path.Port.Kind;

    public IEnumerable<TraceStep?> Forward() => path.Nodes.Zip(path.Nodes.Skip(1), (from, to) => Hop(from, to, isReaction: false));

    /// <summary>Finds where an answer has ended that has not reached the source.</summary>
    public IEnumerable<TraceStep?> Back() => path.Nodes.Zip(path.Nodes.Skip(1), (to, from) => Hop(from, to, isReaction: true))
        .Reverse().Where(step => step?.Result == Failed).Append(LostInHost(path.Sender, isReaction: true));

    /// <summary>The way out of the cluster.</summary>
    public TraceStep? Exit()
    {
        Sighting? exit = Departure(path.Sender, isReaction: false);
        if (exit is null)
        {
            return found.Works ? null : LostInHost(path.Sender, isReaction: false);
        }

        string text = $"packets leave node {now.NameOf(path.Sender)} through {exit.Device}, from the address {exit.Packet.Source}";
        return new TraceStep("host", Ok, text).On(path.Sender, now);
    }

    public TraceStep Absence(NodeId node) =>
        new TraceStep("node", Failed, $"node {now.NameOf(node)} {found.Absent[node]}", Remedy.ShowNode(now.NameOf(node))).On(node, now);

    public TraceStep NoNextHop()
    {
        TracedGuest guest = path.From.Guest!;
        bool isDirect = path.NextHop!.Equals(path.To.Address);
        bool isRouterUnknown = isDirect && path.To.Guest is null && !TraceEnds.Contains(guest.Network, path.NextHop);
        string text = $"{path.From.Name} gets no MAC for {(isDirect ? "" : "its gateway ")}{path.NextHop} in network {guest.Network.Name}";
        if (isRouterUnknown)
        {
            return new("lan", Warning, $"{text}, and Kcore does not know the router of this LAN, so it cannot send probes through it");
        }

        string cause = guest.IsInLan ? ": the machine is off, or the uplink, a switch or a VLAN does not connect the two" : "";
        return new(guest.IsInLan ? "lan" : "network", Failed, text + cause, Remedy.ShowNetwork(guest.Network.Name));
    }

    public TraceStep LostInHost(NodeId node, bool isReaction) =>
        found.Absent.ContainsKey(node) ? Absence(node) : CauseInHost(node, isReaction).On(node, now);

    private TraceStep CauseInHost(NodeId node, bool isReaction)
    {
        (string name, NodeEvidence? evidence) = (now.NameOf(node), found.Nodes.GetValueOrDefault(node));
        TraceStep? rule = new BarrierSteps(path, found, now).InHost(node) ?? new GroupSteps(path, found, now).AtForwardedPort(node);
        if (!isReaction && rule is not null)
        {
            return rule;
        }

        if (!isReaction && evidence?.Block is not null)
        {
            return new("host", Failed, $"the firewall of node {name} blocks the packets: {evidence.Block.Text}", evidence.Block.Next);
        }

        if (evidence?.SilentNeighbour is not null)
        {
            string text = $"node {name} cannot pass {Packets(isReaction)} on, because {evidence.SilentNeighbour} does not answer ARP";
            return new("host", Failed, $"{text}: that machine is off, or not in this LAN");
        }

        if (isReaction && path.From.IsNode && node == path.Sender)
        {
            return new("host", Failed, $"answers reach node {name}, whose firewall drops them", Remedy.Run("nft list ruleset"));
        }

        return new(
            "host", Failed, $"{Packets(isReaction)} end in the host of node {name}: it lacks a route, or a rule drops them",
            Remedy.RunChecks);
    }

    private TraceStep? Hop(NodeId from, NodeId to, bool isReaction)
    {
        (string sender, string receiver) = (now.NameOf(from), now.NameOf(to));
        Sighting? exit = Departure(from, isReaction);
        bool isTunnel = exit?.Kind == DeviceKind.Tunnel;
        if (!isTunnel && !found.Works && found.Target is { State: not PortState.Answers })
        {
            // In a LAN, no packet is sent to a guest that does not answer ARP. Its own step says so.
            return null;
        }

        if (exit is null && found.Works)
        {
            return null;
        }

        if (exit is null)
        {
            // A node has no routes to the guests of a dead one.
            return found.Absent.ContainsKey(to) ? Absence(to) : LostInHost(from, isReaction);
        }

        string step = isTunnel ? "tunnel" : "lan";
        string way = $"from node {sender} to node {receiver} {(isTunnel ? Tunnel(from, to) : $"through {exit.Device}")}";
        bool hasArrived = found.Seen(to, Kind, isReaction).Any(seen => !seen.IsOutgoing && (!isTunnel || seen.Kind == DeviceKind.Tunnel));
        if (found.Absent.TryGetValue(to, out string? absence))
        {
            return found.Returned(Kind)?.Signal is ProbeSignal.Answer or ProbeSignal.Closed
                ? new(step, Warning, $"packets pass {way}, but the later steps are unknown, because node {receiver} {absence}")
                : Absence(to);
        }

        if (hasArrived || found.Works)
        {
            Cause? problem = isTunnel && found.Peer(from, receiver) is { IsTooSmall: false } peer ? peer.Problem : null;
            return problem is null
                ? new(step, Ok, $"packets pass {way}")
                : new(step, Warning, $"packets pass {way}, but {problem.Text}", problem.Next);
        }

        string lost = $"{Packets(isReaction)} are lost on the way {way}";
        return isTunnel
            ? LostInTunnel(lost, from, to)
            : new(step, Failed, $"{lost}: a switch or a router drops them", Remedy.ShowNode(receiver));
    }

    private TraceStep LostInTunnel(string lost, NodeId from, NodeId to)
    {
        (PeerEvidence? here, PeerEvidence? there) = (found.Peer(from, now.NameOf(to)), found.Peer(to, now.NameOf(from)));
        (NodeId blocker, Cause? block) = here?.BlockOfOutgoing is null ? (to, there?.BlockOfIncoming) : (from, here.BlockOfOutgoing);
        if (block is not null && !path.IsEncrypted)
        {
            string text = $"{lost}: the firewall of node {now.NameOf(blocker)} blocks UDP 4789 by {block.Text}";
            return new TraceStep("tunnel", Failed, text, block.Next).On(blocker, now);
        }

        bool isWireguard = path.IsEncrypted || IsInMesh(from);
        string advice = $"let {(isWireguard ? "the port of WireGuard" : "UDP 4789")} pass in this direction";
        return new("tunnel", Failed, $"{lost}: {advice}", Remedy.ShowNode(now.NameOf(to)));
    }

    private string Tunnel(NodeId from, NodeId to)
    {
        string? relay = found.Peer(from, now.NameOf(to))?.Relay;
        if (IsInMesh(from))
        {
            return relay is null ? "through the mesh" : $"through the mesh and its relay {relay}";
        }

        return path.IsEncrypted ? "through an encrypted tunnel" : "through a VXLAN tunnel";
    }

    private bool IsInMesh(NodeId node) => now.View.Nodes.GetValueOrDefault(node)?.IsInMesh == true;

    /// <summary>Ignores the ports of guests, because a bridge floods a frame for an unknown MAC to all of them.</summary>
    private Sighting? Departure(NodeId node, bool isReaction)
    {
        HashSet<string> guests = [.. now.View.Nics.Where(nic => nic.Node == node).Select(nic => nic.Fact.Device)];
        return found.Seen(node, Kind, isReaction).FirstOrDefault(seen => seen.IsLeaving && !guests.Contains(seen.Device));
    }

    private static string Packets(bool isReaction) => isReaction ? "answers" : "packets";
}
