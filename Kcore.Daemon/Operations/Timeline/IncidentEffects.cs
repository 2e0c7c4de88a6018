using System.Collections.Frozen;
using Kcore.Contracts;
using Kcore.Daemon.Events;
using Kcore.Daemon.Findings;
using static Kcore.Daemon.Events.EventTypes;

namespace Kcore.Daemon.Operations.Timeline;

/// <summary>Declares the events that each kind of incident causes. The timeline folds no other event into it. Pure.</summary>
internal static class IncidentEffects
{
    /// <summary>The recorder notices a beginning or an end at most this late.</summary>
    public static readonly TimeSpan Delay = TimeSpan.FromSeconds(10);

    /// <summary>An incident explains only what happens around its beginning and its end, because it can last for weeks.</summary>
    private static readonly TimeSpan Aftermath = TimeSpan.FromMinutes(5);

    private static readonly EventType[] OfFailover =
        [VmTakenOver, VmFrozen, VmResumed, VmFenced, VmStarted, VmCopyKept, VmSnapshotsKept, AutomaticStep, VmMoved, VmMoveFailed];

    private static readonly FrozenDictionary<string, FrozenSet<string>> Declared = new Dictionary<string, EventType[]>
    {
        [PowerCuts.Kind] = [.. OfFailover, HostStartedUncleanly],
        [$"{FindingKinds.NodeDead}"] = [.. OfFailover, HostStartedUncleanly],
        [$"{FindingKinds.NodeSuspect}"] = OfFailover,
        [$"{FindingKinds.QuorumLost}"] = [.. OfFailover, HostStartedUncleanly],
        [$"{FindingKinds.NoCarrier}"] = OfFailover,
        [$"{FindingKinds.AddressMissing}"] = OfFailover,
        [$"{FindingKinds.GatewaySilent}"] = OfFailover,
        [$"{FindingKinds.ConnectionCut}"] = OfFailover,
        [$"{FindingKinds.DriveFailed}"] = [.. OfFailover, VmDiskFailed, VmPaused, VmFailed],
        [$"{FindingKinds.DiskFailing}"] = [VmDiskFailed, VmPaused, VmTakenOver, AutomaticStep],
        [$"{FindingKinds.DataDiskFull}"] = [VmPaused, VmResumed],
        [$"{FindingKinds.VmNotRunning}"] = [VmCrashed, VmFailed, VmPaused, VmResumed, VmStarted],
        [$"{FindingKinds.BackupFailed}"] = [VmBackupFailed],
    }.ToFrozenDictionary(row => row.Key, row => row.Value.Select(type => type.Name).ToFrozenSet(StringComparer.Ordinal));

    /// <summary>These incidents are about some VMs. They explain nothing about the other VMs of their node.</summary>
    private static readonly string[] OfVms =
        [$"{FindingKinds.DiskFailing}", $"{FindingKinds.VmNotRunning}", $"{FindingKinds.BackupFailed}"];

    /// <summary>The next start of a VM follows from the last of these.</summary>
    private static readonly EventType[] OfPower =
        [VmCreated, VmStarted, VmStopped, VmKilled, VmCrashed, VmFailed, VmFenced, VmTakenOver, VmRolledBack, VmRestored];

    /// <summary>Pairs each event with the last one before it that has created, started or ended its VM.</summary>
    /// <param name="events">Oldest first.</param>
    public static IEnumerable<(EventInfo Event, EventInfo? Previous)> WithPrevious(IEnumerable<EventInfo> events)
    {
        Dictionary<string, EventInfo> last = [];
        foreach (EventInfo e in events)
        {
            string vm = e.Detail("vm") ?? "";
            yield return (e, last.GetValueOrDefault(vm));
            if (OfPower.Any(type => type.Name == e.Type))
            {
                last[vm] = e;
            }
        }
    }

    /// <param name="previous">From <see cref="WithPrevious"/>.</param>
    public static bool Explains(RecordedIncident incident, EventInfo e, EventInfo? previous)
    {
        if (e.Type != nameof(VmStarted) || incident.IsPlanned || previous is null || previous.Time < incident.Since)
        {
            return Covers(incident, e);
        }

        // The VM has run again since the incident began, or something else has ended it.
        bool hasOtherCause = previous.Type == nameof(VmStarted) || !Covers(incident, previous);
        return !hasOtherCause && Covers(incident, e);
    }

    /// <summary>Whether the incident can cause an event of this type, at this time and for its VM or node.</summary>
    public static bool Covers(RecordedIncident incident, EventInfo e)
    {
        bool isDuring = e.Time >= incident.Since - Delay && !(e.Time > incident.Until + AftermathFor(e));
        bool isNear = incident.IsPlanned || e.Time <= incident.Since + Aftermath || e.Time >= incident.Until - Aftermath;
        if (!isDuring || !isNear)
        {
            return false;
        }

        if (incident.IsPlanned)
        {
            return IsStepOfReboot(e) && NodesOf(e).Any(incident.Objects.Contains);
        }

        bool isDeclared = Declared.GetValueOrDefault(incident.Kind)?.Contains(e.Type) == true && e.Detail("user") is null;
        return isDeclared && Concerns(incident, e);
    }

    /// <summary>A host that starts after the end of an incident has had a further power cut.</summary>
    private static TimeSpan AftermathFor(EventInfo e) => e.Type == nameof(HostStartedUncleanly) ? Delay : Aftermath;

    private static bool Concerns(RecordedIncident incident, EventInfo e)
    {
        bool hasVm = incident.Objects.Contains($"vm/{e.Detail("vm")}");
        if (OfVms.Contains(incident.Kind))
        {
            return hasVm;
        }

        // A node fences its VMs because of a fault of its own, even if they have just come from a dead node.
        hasVm &= e.Type != nameof(VmFenced);

        // A VM can fail over twice within minutes, and each failover belongs to the node that it has left.
        return e.Type == nameof(VmTakenOver) && e.Detail("from") is not null
            ? incident.Objects.Contains(FindingKey.ObjectOfNode(e.Detail("from")!))
            : hasVm || NodesOf(e).Any(incident.Objects.Contains);
    }

    private static IEnumerable<string> NodesOf(EventInfo e) =>
        new[] { e.Reporter, e.Detail("from"), e.Detail("to") }.OfType<string>().Select(FindingKey.ObjectOfNode);

    private static bool IsStepOfReboot(EventInfo e) => e.Type switch
    {
        nameof(VmMoved) or nameof(NodeDrained) or nameof(NodeUndrained) or nameof(NodeRebooting) => true,
        nameof(VmStarted) or nameof(VmStopped) => e.Detail("user") is null,
        _ => false,
    };
}
