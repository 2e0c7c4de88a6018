using System.Net;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Groups;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Dataplane.Facts;
using Kcore.Gossip;
using Kcore.Netlink.Packet;

namespace Kcore.Daemon.Operations.Traces;

/// <summary>
/// Explains a lost probe by a limit that all guests or all networks have. Each method returns null if none applies. Pure.
/// </summary>
internal sealed class BarrierSteps(TracePath path, TraceEvidence found, CatalogSnapshot now)
{
    private const string Name = "limits";

    private IPAddress Target => path.To.Address!;

    /// <summary>For a probe that this node has not passed on.</summary>
    public TraceStep? InHost(NodeId node)
    {
        if (path.From.Host is null || path.From.Guest?.IsInLan == true)
        {
            return AtEntrance(node);
        }

        if (path.From.IsNode || node != path.Sender || path.Port.IsPing)
        {
            return null;
        }

        bool isPrivileged = !path.IsForwarded && (path.Port.Number == ExitFilter.NfsPort || CloudMetadata.Contains(Target));
        if (path.From.Guest is null)
        {
            return isPrivileged ? Failure(BarrierAdvice.OfPod(path.From.Address!, Target, path.Port.InRules)) : null;
        }

        if (isPrivileged && !IsExempt(isToHost: false))
        {
            return Failure(BarrierAdvice.OfPrivilege(path.From.Guest.Nic.Name, Target, path.Port.InRules, now.View));
        }

        return path.To.IsNode && path.To.Node != node && path.From.Guest.Network.Spec.Isolated ? HostPort() : null;
    }

    /// <summary>
    /// For a probe that has reached a host. Kcore rejects it, so the guest gets an error. If the firewall of another host drops the probe
    /// first, the guest needs its rule as well, and that one opens the port to nobody else.
    /// </summary>
    public TraceStep? AtHostPort()
    {
        bool isRejected = found.Returned(path.Port.Kind)?.Signal == ProbeSignal.Rejected;
        bool isBlocked = found.Nodes.GetValueOrDefault(path.Last.Node ?? default)?.Block is not null;
        bool needsRule = isBlocked ? path.Last.Node != path.Sender : isRejected;
        return needsRule && path is { Last.IsNode: true, Port.IsPing: false, From.Guest.IsInLan: false } ? HostPort() : null;
    }

    private TraceStep? HostPort() => IsExempt(isToHost: true)
        ? null
        : Failure(BarrierAdvice.OfHostPort(path.From.Guest!.Nic.Name, Target, path.Port.InRules, now.View));

    private TraceStep? AtEntrance(NodeId node)
    {
        Network? network = path.Last.Guest?.Network;
        bool hasArrived = found.Seen(node, path.Port.Kind).Any(seen => seen.IsAtHost);
        return network is not null && BarrierAdvice.IsClosed(network) && hasArrived && !path.IsForwarded
            ? Failure(BarrierAdvice.OfClosed(path.From.Name, network, now))
            : null;
    }

    private bool IsExempt(bool isToHost) =>
        ExemptionAdvice.IsExempt(path.From.Guest!.Nic.Name, new Party(Target, []), path.Port.InRules, isToHost, now.View, path.Sender);

    private static TraceStep Failure(BarrierAdvice advice) => new(Name, TraceStep.Failed, advice.Text, advice.Next);
}
