using System.Net;
using System.Net.Sockets;
using Kcore.Contracts;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Netlink.Packet;
using static Kcore.Contracts.TraceStep;

namespace Kcore.Daemon.Operations.Traces;

/// <summary>The steps of a trace that concern its two ends. Pure.</summary>
internal sealed class EndSteps(TracePath path, TraceEvidence found)
{
    private string StepName => path.Port.IsPing ? "ping" : "port";

    /// <summary>Returns null unless the node of a guest has checked its port.</summary>
    public static TraceStep? Link(TraceEnd end, PortAnswer? port) => port?.State switch
    {
        null => null,
        PortState.Unplugged => new(
            "nic", Failed, $"the link of the NIC of {end.Name} is set down",
            Remedy.SetLinkUp(end.Name, end.Guest!.Network.Name)),
        PortState.NoCarrier =>
            new("nic", Failed, $"the link of {end.Name} is down: its port {port.Device} has no carrier", end.Guest!.Inspect),
        _ => new("nic", Ok, $"the link of {end.Name} is up"),
    };

    /// <inheritdoc cref="Link"/>
    public TraceStep? Address(TraceEnd end, PortAnswer? port)
    {
        string question = end.Address?.AddressFamily == AddressFamily.InterNetworkV6 ? "neighbour discovery" : "ARP";
        return port switch
        {
            null => null,
            { State: PortState.Answers } => new("arp", Ok, $"{end.Name} answers {question} for {end.Address}"),
            _ when found.Works => null,
            { Used: not null } =>
                new("arp", Failed, $"the guest {end.Name} uses {port.Used} instead of {end.Address}", end.Guest!.Inspect),
            _ => new(
                "arp", Failed,
                $"the guest {end.Name} does not answer {question} for {end.Address}: it boots, hangs, or lacks this address",
                end.Guest!.Inspect),
        };
    }

    /// <summary>The last step on the way to the target.</summary>
    public TraceStep Answer()
    {
        string target = path.Last.Name;
        if (found.Works)
        {
            string what = path.Port.Kind switch
            {
                ProbeKind.Tcp => $"accepts connections on {path.LastPort}",
                ProbeKind.Udp => $"answers on {path.LastPort}",
                _ => "answers ping",
            };
            bool isInside = path is { From.Host: not null, Router: null };
            return isInside ? new(StepName, Ok, $"the connection works: {target} {what}") : FromOutside($"{target} {what}");
        }

        ProbeEcho? reaction = found.Reaction(path.Port.Kind) ?? found.Returned(path.Port.Kind);
        if (reaction?.Signal == ProbeSignal.Answer)
        {
            return new(StepName, Ok, $"{target} answers the probe");
        }

        return path.Last switch
        {
            { Guest: not null } => OfGuest(path.Last.Guest, reaction?.Signal),
            { Node: not null } => OfNode(found.Nodes.GetValueOrDefault(path.Last.Node.Value)?.Block, reaction?.Signal),
            _ => OfOutside(reaction),
        };
    }

    /// <summary>The probes of a client outside begin at the NIC of a host, so they say nothing about the way there.</summary>
    private TraceStep FromOutside(string answer)
    {
        (IPAddress client, IPAddress target) = (path.From.Address!, path.To.Address!);
        string text = $"from the NIC of the host on, the connection works: {answer}";
        if (path.To.Guest is { IsInLan: false, Network: var network })
        {
            return new(StepName, Warning, $"{text}; {client} also needs a route to network {network.Name} by one of the hosts");
        }

        return AddressScope.IsPublic(client) && !AddressScope.IsPublic(target)
            ? new(StepName, Warning, $"{text}; {target} is a private address, so a router must also forward the port to it")
            : new(StepName, Ok, text);
    }

    private TraceStep OfGuest(TracedGuest guest, ProbeSignal? signal)
    {
        string name = path.Last.Name;
        bool isNeighbour = path.From.Guest?.Network.Uid == guest.Network.Uid && !path.IsForwarded;
        return signal switch
        {
            ProbeSignal.Closed =>
                Failure($"the guest {name} refuses: no program listens on {path.LastPort}, or its firewall rejects it", guest.Inspect),
            not null => Failure($"a firewall in the guest {name} rejects {path.LastPort}", guest.Inspect),
            _ when path.Port.IsUdp => Undecided($"datagrams reach {path.LastPort} of the guest {name}"),
            _ => Failure(
                $"packets reach the guest {name}, which does not answer: a firewall in the guest drops {path.LastPort}"
                    + (isNeighbour ? "" : ", or the guest has no route back"),
                guest.Inspect),
        };
    }

    private TraceStep OfNode(Cause? block, ProbeSignal? signal)
    {
        string name = path.Last.Name;
        if (block is not null)
        {
            return Failure($"the firewall of {name} blocks {path.LastPort}: {block.Text}", block.Next);
        }

        return signal switch
        {
            ProbeSignal.Closed => Failure(
                $"{path.LastPort} of {name} is not forwarded to a guest, and no program listens on it or a firewall rejects it",
                Remedy.Run("kctl help publish")),
            null when path.Port.IsUdp => Undecided($"datagrams reach {path.LastPort} of {name}"),
            _ => Failure($"packets reach {name}, whose firewall blocks {path.LastPort}", Remedy.Run("nft list ruleset")),
        };
    }

    private TraceStep OfOutside(ProbeEcho? reaction)
    {
        string name = path.Last.Name;
        Remedy route = Remedy.Run($"ip route get {path.Last.Address}");
        return reaction?.Signal switch
        {
            ProbeSignal.Closed => Failure($"{name} refuses: no program listens on {path.LastPort}, or a firewall rejects it", null),
            ProbeSignal.Rejected => Failure($"a firewall at {reaction.Source} rejects {path.LastPort}", null),
            not null => Failure($"the router {reaction.Source} reports that {name} is unreachable", route),
            _ when path.Port.IsUdp => Undecided($"datagrams to {path.LastPort} of {name} leave the cluster"),
            _ => Failure($"packets to {name} leave the cluster, and no answer returns for {path.LastPort}", route),
        };
    }

    private TraceStep Failure(string text, Remedy? next) => new(StepName, Failed, text, next);

    private TraceStep Undecided(string text) => new(StepName, Warning, $"{text}; it is silent, as most services are to an empty datagram");
}
