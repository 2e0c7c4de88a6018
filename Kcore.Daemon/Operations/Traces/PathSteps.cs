using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Gossip;
using Kcore.Netlink.Packet;

namespace Kcore.Daemon.Operations.Traces;

/// <summary>
/// Turns the evidence of a trace into its steps, in the order of the path. The probes decide whether a step has passed. Rules only explain
/// why. Pure.
/// </summary>
internal sealed class PathSteps(TracePath path, TraceEvidence found, CatalogSnapshot now)
{
    private readonly EndSteps _ends = new(path, found);
    private readonly HopSteps _hops = new(path, found, now);
    private readonly GroupSteps _groups = new(path, found, now);

    private ProbeKind Kind => path.Port.Kind;

    public IEnumerable<TraceStep> All()
    {
        if (found.Sent is null && found.Absent.TryGetValue(path.Sender, out string? absence))
        {
            // The guests of a node whose daemon only does not answer may still work.
            TraceStep absent = _hops.Absence(path.Sender);
            string text = $"no probe can be sent, because node {now.NameOf(path.Sender)} {absence}";
            return [now.MemberOf(path.Sender)?.IsActive == true ? absent with { Result = TraceStep.Warning, Text = text } : absent];
        }

        return Departure().Concat(found.Sent?.LacksNextHop == true ? Unsent() : Journey()).UpToFailure();
    }

    private IEnumerable<TraceStep?> Departure()
    {
        yield return EndSteps.Link(path.From, found.Source)?.On(path.From.Node, now);
        yield return _ends.Address(path.From, found.Source)?.On(path.From.Node, now);
    }

    private IEnumerable<TraceStep?> Unsent()
    {
        if (path.NextHop!.Equals(path.Last.Address))
        {
            yield return path.Last.Node is not null && found.Absent.ContainsKey(path.Last.Node.Value)
                ? _hops.Absence(path.Last.Node.Value)
                : null;
            yield return EndSteps.Link(path.Last, found.Target)?.On(path.Last.Node, now);
            yield return _ends.Address(path.Last, found.Target)?.On(path.Last.Node, now);
        }

        yield return _hops.NoNextHop();
    }

    private IEnumerable<TraceStep?> Journey()
    {
        yield return _groups.Outgoing()?.On(path.Sender, now);
        foreach (TraceStep? step in _hops.Forward())
        {
            yield return step;
        }

        foreach (TraceStep? step in path.Last.Node is null ? [_hops.Exit()] : Arrival(path.Last.Node.Value))
        {
            yield return step;
        }

        yield return (new BarrierSteps(path, found, now).AtHostPort() ?? _ends.Answer()).On(path.Last.Node, now);
        bool isLostOnWayBack = !found.Works && found.Reaction(Kind)?.Signal == ProbeSignal.Answer;
        foreach (TraceStep? step in isLostOnWayBack ? _hops.Back() : [])
        {
            yield return step;
        }
    }

    private IEnumerable<TraceStep?> Arrival(NodeId node)
    {
        yield return EndSteps.Link(path.Last, found.Target)?.On(node, now);
        yield return _ends.Address(path.Last, found.Target)?.On(node, now);
        if (found.Nodes.ContainsKey(node))
        {
            yield return _groups.Incoming()?.On(node, now);
            yield return found.Works || found.IsDelivered(Kind) ? null : _hops.LostInHost(node, isReaction: false);
        }

        yield return path.MeasuresMtu ? new MtuStep(path, found, now).Of() : null;
    }
}
