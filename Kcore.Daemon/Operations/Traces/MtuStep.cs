using System.Globalization;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Netlink.Packet;
using static Kcore.Contracts.TraceStep;

namespace Kcore.Daemon.Operations.Traces;

/// <summary>
/// Compares a small ping with one of the source's MTU. The target need not answer them, because its node sees them arrive. Pure.
/// </summary>
internal sealed class MtuStep(TracePath path, TraceEvidence found, CatalogSnapshot now)
{
    private const string Name = "mtu";

    /// <summary>Returns null if the small ping was lost too.</summary>
    public TraceStep? Of()
    {
        string packets = string.Create(CultureInfo.InvariantCulture, $"packets of {found.Sent!.Mtu} bytes");
        bool isSmallAnswered = found.Returned(ProbeKind.Ping)?.Signal == ProbeSignal.Answer;
        bool isLargeDelivered = found.IsDelivered(ProbeKind.LargePing);
        bool isObserved = found.Nodes.ContainsKey(path.Last.Node!.Value);
        return found.Returned(ProbeKind.LargePing)?.Signal switch
        {
            ProbeSignal.Answer => new(Name, Ok, $"{packets} pass in both directions"),
            ProbeSignal.TooBig => new(Name, Ok, $"{packets} are too large, and {path.From.Name} is told to send smaller ones"),
            _ when !isSmallAnswered && !found.IsDelivered(ProbeKind.Ping) => null,
            _ when !isLargeDelivered && isObserved => Lost($"small packets reach {path.Last.Name}, but {packets} are lost"),
            _ when !isSmallAnswered => new(Name, Ok, $"{packets} reach {path.Last.Name}"),
            _ when found.Reaction(ProbeKind.LargePing) is not null =>
                Lost($"small answers reach {path.From.Name}, but {packets} are lost"),
            _ => new(Name, Warning, $"{path.Last.Name} ignores pings in {packets}, so its MTU may be smaller", path.Last.Guest?.Inspect),
        };
    }

    private TraceStep Lost(string text)
    {
        IEnumerable<PeerEvidence> peers = path.Nodes.SelectMany(node => found.Nodes.GetValueOrDefault(node)?.Peers ?? []);
        Cause? measured = peers.FirstOrDefault(peer => peer.IsTooSmall)?.Problem;
        string nodes = string.Join(" and ", path.Nodes.Select(node => $"node {now.NameOf(node)}"));
        if (measured is not null)
        {
            return new(Name, Failed, $"{text}: {measured.Text}", measured.Next);
        }

        // Outside of a tunnel, a router can see that the packets are pings.
        string cause = $"{text}: a device {(path.Nodes.Length == 1 ? "of" : "between")} {nodes} has a smaller MTU";
        return found.Seen(path.Sender, ProbeKind.Ping).Any(seen => seen.Kind == DeviceKind.Tunnel)
            ? new(Name, Failed, cause, Remedy.ShowStatus)
            : new(Name, Warning, $"{cause}, or drops large pings", Remedy.ShowStatus);
    }
}
