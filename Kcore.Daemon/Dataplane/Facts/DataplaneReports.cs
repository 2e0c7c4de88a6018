using System.Collections.Immutable;
using System.Globalization;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Dataplane.Observed;
using Kcore.Daemon.Events;
using Kcore.Daemon.Reconciliation;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Dataplane.Facts;

/// <summary>Publishes the results of the data plane and records events for them.</summary>
internal sealed partial class DataplaneReports(LocalNode self, EventLog events, TimeProvider time, ILogger logger) : IDataplaneObserver
{
    private readonly SpoofingEvents _spoofing = new();
    private readonly RecentDrops _drops = new();
    private readonly RepairConflicts _fights = new();
    private readonly Lock _turn = new();
    private ILookup<string, string> _notAdopted = Enumerable.Empty<string>().ToLookup(t => t);
    private ReconcileStatus? _last;
    private long _repairs;

    public Published<ReconcileStatus> Status { get; } = new(ReconcileStatus.None);

    /// <summary>The number of objects repaired since the daemon started.</summary>
    public long Repairs => Volatile.Read(ref _repairs);

    /// <summary>Objects whose repairs are currently reverted again and again by another program.</summary>
    public ImmutableArray<Fight> Fights => _fights.At(time.GetUtcNow());

    /// <summary>The ports whose guests currently send frames with a false source.</summary>
    public IEnumerable<(string Device, DropReason Reason)> RecentDrops => _drops.At(time.GetUtcNow());

    /// <summary>Devices of other programs that are not NICs, by network. Each text contains a remedy.</summary>
    public void NotAdopted(ILookup<string, string> ports)
    {
        lock (_turn)
        {
            if (_notAdopted.Count == ports.Count && ports.All(p => _notAdopted[p.Key].SequenceEqual(p)))
            {
                return;
            }

            _notAdopted = ports;
            if (_last is { } last)
            {
                Publish(last);
            }
        }
    }

    public void DriftRepaired(DriftRepair repair)
    {
        Interlocked.Increment(ref _repairs);
        double? milliseconds = repair.SinceNotification?.TotalMilliseconds;
        string took = milliseconds is { } ms ? $"{ms:0.0}" : "";
        Fight? fight = repair.IsFight ? _fights.Note(repair, time.GetUtcNow(), repair.Object.StartsWith("nft", StringComparison.Ordinal) ? () => null : NetworkPrograms.Running) : null;
        if (repair.IsFight && fight is null)
        {
            // This conflict was reported recently, and the status still shows it.
            return;
        }

        Log.Repaired(logger, repair.Object, took, repair.Count);

        events.Add(
            fight is null ? EventTypes.DriftRepaired : EventTypes.DriftFight,
            fight is null
                ? $"{repair.Object} was changed by {repair.By ?? "another program"} and repaired"
                : $"{fight}; repaired at most once a second",
            self.Id.ToString(),
            repair.Network.Length == 0 ? null : repair.Network,
            ("object", repair.Object),
            ("milliseconds", took),
            ("by", fight?.By ?? repair.By ?? ""));
    }

    public void Reconciled(ReconcileStatus status)
    {
        lock (_turn)
        {
            _last = status;
            Publish(status);
        }
    }

    private void Publish(ReconcileStatus pass)
    {
        ReconcileStatus status = _notAdopted.Count == 0 ? pass : pass with
        {
            Networks = pass.Networks.ToImmutableSortedDictionary(
                n => n.Key, n => _notAdopted.Contains(n.Key) ? n.Value with { Shortfalls = [.. n.Value.Shortfalls, .. _notAdopted[n.Key]] } : n.Value, StringComparer.Ordinal),
        };
        ReconcileStatus before = Status.Current;
        foreach ((string network, NetworkHealth health) in status.Networks)
        {
            bool known = before.Networks.TryGetValue(network, out NetworkHealth? last);
            if (health is { Failure: { } failure, IsPending: false } && (!known || last!.Failure != failure))
            {
                events.Add(EventTypes.NetworkFailed, $"network '{network}': {failure}", self.Id.ToString(), network);
            }
            else if (health.IsReady && health.Outage is null && (!known || !last!.IsReady || (health.Shortfalls.IsEmpty && !last.Shortfalls.IsEmpty)))
            {
                string ready = $"network '{network}' is ready on node {self.Name}";
                events.AddRoutine(EventTypes.NetworkReady, ready, self.Id.ToString(), network);
            }

            foreach (string shortfall in health.Shortfalls.Except(known ? last!.Shortfalls : []))
            {
                events.Add(EventTypes.NetworkDegraded, $"network '{network}': {shortfall}", self.Id.ToString(), network);
            }
        }

        foreach (FirewallBlock block in status.Blocks.Except(before.Blocks))
        {
            events.Add(
                EventTypes.FirewallBlocks, block.ToString(), self.Id.ToString(), null, ("table", $"{block.Family} {block.Table}"),
                ("chain", block.Chain), ("hook", block.Hook), ("rule", block.Rule));
        }

        foreach (FirewallBlock block in before.Blocks.Except(status.Blocks))
        {
            events.Add(
                EventTypes.FirewallCleared,
                $"{block.Traffic}: no longer dropped by {block.Rule} of chain {block.Chain} in table {block.Family} {block.Table}",
                self.Id.ToString(), null, ("table", $"{block.Family} {block.Table}"), ("chain", block.Chain), ("hook", block.Hook),
                ("rule", block.Rule));
        }

        if (status.Error is null)
        {
            _drops.Note(status.Drops, time.GetUtcNow());
        }

        foreach (GuestDrop drop in _spoofing.New(status))
        {
            Log.Dropped(logger, drop.Nic, drop.Network, drop.Reason, drop.Count.Packets);
            events.Add(
                EventTypes.SpoofingDropped,
                $"NIC '{drop.Nic}' sends {SpoofingEvents.Describe(drop.Reason)}; {drop.Count.Packets} frames were dropped at its port since it was attached",
                self.Id.ToString(),
                drop.Network,
                ("nic", drop.Nic),
                ("device", drop.Device),
                ("reason", drop.Reason.ToString().ToLowerInvariant()),
                ("packets", drop.Count.Packets.ToString(CultureInfo.InvariantCulture)));
        }

        Status.Replace(status);
    }

    private static partial class Log
    {
        [LoggerMessage(1410, LogLevel.Warning, "DriftRepaired: {Object} put back after {Milliseconds} ms (time {Count} within 10 s)")]
        public static partial void Repaired(ILogger logger, string @object, string milliseconds, int count);

        [LoggerMessage(1411, LogLevel.Warning, "SpoofingDropped: NIC {Nic} of {Network}, {Reason}: {Packets} frames so far")]
        public static partial void Dropped(ILogger logger, string nic, string network, DropReason reason, ulong packets);
    }
}
