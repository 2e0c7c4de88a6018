using System.Collections.Frozen;
using Kcore.Contracts;
using Kcore.Daemon.Events;

namespace Kcore.Daemon.Operations.Timeline;

/// <summary>Selects the events of the timeline. All others are diagnostics, and stay on their node. Pure.</summary>
internal static class TimelineEvents
{
    /// <summary>These count also if no user has caused them.</summary>
    private static readonly FrozenSet<string> Happenings = NamesOf(
        EventTypes.VmCreated, EventTypes.VmDeleted, EventTypes.VmStarted, EventTypes.VmStopped, EventTypes.VmKilled, EventTypes.VmPaused,
        EventTypes.VmResumed, EventTypes.VmCrashed, EventTypes.VmFailed, EventTypes.VmCpuChanged, EventTypes.VmMoved,
        EventTypes.VmMoveFailed, EventTypes.AutomaticStep, EventTypes.VmTakenOver, EventTypes.VmFrozen, EventTypes.VmFenced,
        EventTypes.VmDiskFailed, EventTypes.VmReplicaDiffered, EventTypes.VmCopyKept, EventTypes.VmSnapshotsKept,
        EventTypes.VmBackupFailed, EventTypes.BackupCopyFailed, EventTypes.NodeDrained, EventTypes.NodeUndrained,
        EventTypes.NodeRebooting, EventTypes.HostStartedUncleanly, EventTypes.ClusterJoined, EventTypes.MeshChanged,
        EventTypes.IncidentBegan, EventTypes.IncidentChanged, EventTypes.IncidentEnded);

    /// <summary>These are steps of a request that has an event of its own. Anybody can cause failed logins.</summary>
    private static readonly FrozenSet<string> Steps = NamesOf(
        EventTypes.VmArrived, EventTypes.NicHandedOver, EventTypes.NicMoved, EventTypes.AddressAllocated, EventTypes.AddressReleased,
        EventTypes.NetworkReady, EventTypes.VmHaStateChanged, EventTypes.LoginFailed);

    public static bool Belongs(EventInfo e) => Happenings.Contains(e.Type) || (e.Detail("user") is not null && !Steps.Contains(e.Type));

    public static string? Detail(this EventInfo e, string key) => e.Details.GetValueOrDefault(key);

    /// <summary>A host that replaces another one can have its name, and begins its sequence again.</summary>
    public static (DateTimeOffset Time, string Reporter, long Sequence) IdOf(EventInfo e) => (e.Time, e.Reporter, e.Sequence);

    /// <summary>Returns each event once, in an order that is the same on all nodes.</summary>
    public static IEnumerable<EventInfo> Merged(IEnumerable<EventInfo> events) =>
        events.DistinctBy(IdOf).OrderBy(e => e.Time).ThenBy(e => e.Reporter, StringComparer.Ordinal).ThenBy(e => e.Sequence);

    private static FrozenSet<string> NamesOf(params EventType[] types) => types.Select(t => t.Name).ToFrozenSet(StringComparer.Ordinal);
}
