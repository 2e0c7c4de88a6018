using System.Collections.Immutable;
using Kcore.Daemon.Attachments;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Networks;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Daemon.Cluster.Founding;
using Kcore.Daemon.Consensus;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Dataplane.Firewalls;
using Kcore.Daemon.Dataplane.HostNics;
using Kcore.Daemon.Dataplane.Hosts;
using Kcore.Daemon.Dataplane.Mesh;
using Kcore.Daemon.Hosting;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Dataplane.Facts;

/// <summary>
/// Connects the data plane and the catalog. The catalog's content becomes the intent of the data plane. The resulting state of the kernel becomes this node's
/// facts in the catalog.
/// </summary>
internal sealed partial class DataplaneFeed(
    LocalNode self,
    Published<Underlay> underlay,
    CatalogHub catalog,
    AttachmentTable attachments,
    NicFaults faults,
    DeletionGate gate,
    ClusterLoop cluster,
    ClusterConsensus consensus,
    DataplaneLoop kernel,
    DataplaneReports reports,
    Published<ServiceStatus> services,
    Published<HostObservations> hosts,
    Published<LanFailures> lans,
    Published<FirewallOpenings> openings,
    MeshKeys keys,
    Published<MeshStatus> mesh,
    NodeIdentity identity,
    DataplaneOptions options,
    UplinkCards cards,
    TimeProvider time,
    ILogger logger) : HostReconciler("the facts of this node", time, logger, _recheck)
{
    private static readonly TimeSpan _recheck = TimeSpan.FromSeconds(1);

    /// <summary>How often an intent that has changed is compared with one that is built from nothing.</summary>
    private static readonly TimeSpan _verification = TimeSpan.FromSeconds(30);

    private readonly OwnNicFacts _nics = new(time);
    private IntentBuilder _builder = NewBuilder(options);
    private (TimeSpan At, DataplaneIntent? Intent) _verified;
    private readonly Derived<HostObservations, string> _gone = new(seen => seen.Gone);
    private DataplaneIntent? _intended;
    private DataplaneIntent? _last;
    private (CatalogSnapshot, Underlay, AttachmentSet, string) _builtFrom;
    private OwnState? _stated;
    private bool _isCleared;

    /// <summary>What the facts of this node are computed from.</summary>
    private sealed record OwnState(
        CatalogSnapshot Facts, Underlay Link, AttachmentSet Nics, ReconcileStatus Kernel, ServiceStatus Services, MeshKeys.Holding Key, MeshStatus Mesh, NodeDuty Duty,
        ImmutableDictionary<AttachmentId, LeaseRefusal> Refusals, bool Votes, UInt128 Store, LanFailures Lans, ulong DivergedAt);

    /// <summary>The wanted state of this node's kernel. Null until the node is in a cluster.</summary>
    public Published<IntendedState> Intended { get; } = new(new IntendedState(null));

    /// <summary>If true, everything of this node is removed from the kernel, whatever the catalog contains. Set before the node is reset.</summary>
    public bool IsCleared
    {
        get => Volatile.Read(ref _isCleared);
        set => Volatile.Write(ref _isCleared, value);
    }

    /// <summary>Waits until the data plane has removed a network that the catalog no longer has. Each step ends after <paramref name="limit"/> at the latest.</summary>
    public async Task WhenRemovedAsync(string network, TimeSpan limit, CancellationToken token)
    {
        await Intended.WhenAsync(
            s => s.Intent is { } i && i.Locals.All(n => n.Name != network) && i.Overlays.All(n => n.Name != network) && i.Routed.All(n => n.Name != network), limit, Time, token);

        // A pass with an earlier intent may still be creating the network. Plans are made between passes, so such a pass has ended after this call.
        await kernel.PlanAsync(token);
        await reports.Status.WhenAsync(s => !s.Networks.ContainsKey(network), limit, Time, token);
    }

    protected override async Task CheckAsync(Watch read, CancellationToken token)
    {
        // The deletion gate opens after some time, and only the host knows the MTU of an uplink.
        read.Within(_recheck);
        Underlay link = read.Read(underlay);
        CatalogSnapshot facts = read.Read(catalog.Current, FeedInputs.All);
        AttachmentSet wanted = read.Read(attachments.Current);
        HostObservations seen = read.Read(hosts, _gone.Of);
        consensus.StatusNow(read);

        // Until the node is in a cluster, its wanted state is unknown and the kernel stays unchanged. A node that was removed from its cluster also keeps
        // its configuration, because its guests may be running. A node that left has no guests, so everything is removed.
        ClusterPhase phase = read.Read(cluster.State).Phase;
        if (IsCleared || phase == ClusterPhase.Left)
        {
            Intend(IntentBuilder.Nothing(self, link, link.Gateway));
            (_last, _stated) = (null, null);
            return;
        }

        if (phase != ClusterPhase.Member)
        {
            _stated = null;
            return;
        }

        string? heldBack = gate.HeldBack(facts.Gossip);
        ImmutableDictionary<NetworkUid, UplinkChoice> uplinks = cards.Of(facts.View, link);

        // While an address of the host conflicts with an IPv6 prefix, rebuild the intent every time. No input signals the removal of that address.
        bool isComplete = _last?.Overlays.All(o => o.Obstacle6 is null or HostSubnets.NoIpv6) == true;
        _last = isComplete && _builtFrom == (facts, link, wanted, _gone.Of(seen))
            ? IntentBuilder.Renew(_last!, self, link, facts, wanted, heldBack, UnderlayWatch.MtuOf, uplinks)
            : _builder.Next(self, link, link.Gateway, facts, wanted, heldBack, UnderlayWatch.MtuOf, seen, uplinks);
        _builtFrom = (facts, link, wanted, _gone.Of(seen));
        if (Now - _verified.At > _verification && _intended != _verified.Intent)
        {
            IntentBuilder fresh = NewBuilder(options);
            DataplaneIntent complete = fresh.Next(self, link, link.Gateway, facts, wanted, heldBack, UnderlayWatch.MtuOf, seen, uplinks);
            if (!IntentComparison.SameRemote(complete, _last))
            {
                Log.Missed(Logger);
                (_builder, _last) = (fresh, complete);
            }

            _verified = (Now, _intended);
        }

        Intend(_last with { Self = _last.Self with { Openings = read.Read(openings) } });
        if (!self.VxlanDisabled && facts.View.Networks.Values.Any(n => IntentBuilder.IsHere(n, self.Id) && IntentBuilder.IsEncrypted(n)))
        {
            keys.Ensure();
        }

        // Skip the comparison if none of its inputs has changed since the catalog was last found up to date.
        var now = new OwnState(
            facts, link, wanted, read.Read(reports.Status, s => s.Content()), read.Read(services), read.Read(keys.Current),
            read.Read(mesh), read.Read(identity.Duties), read.Read(faults.Refusals), consensus.Votes, consensus.Store, read.Read(lans),
            consensus.DivergedAt);
        bool isStated = (_stated is not null && !Differ(_stated, now)) || await StateAsync(now, token);
        _stated = isStated ? now : null;
    }

    private static IntentBuilder NewBuilder(DataplaneOptions options) =>
        new() { ObstacleTo = HostSubnets.ObstacleTo, IsRouter = options.Router };

    /// <summary>The guests of other nodes, and the passes for them, change no fact of this node.</summary>
    private bool Differ(OwnState before, OwnState now)
    {
        (CatalogView old, CatalogView view) = (before.Facts.View, now.Facts.View);
        return before with { Facts = now.Facts, Kernel = now.Kernel } != now
            || before.Kernel.Networks != now.Kernel.Networks
            || Subscription.AllButGuests.Concerns(before.Facts, now.Facts)
            || old.NetworksByUid != view.NetworksByUid
            || old.Origins.Find(self.Id) != view.Origins.Find(self.Id)
            || view.Leases.ChangesSince(old.Leases).Any(lease => now.Nics.Records.ContainsKey(lease.Key));
    }

    private void Intend(DataplaneIntent intent)
    {
        if (_intended is null || !IntentComparison.Same(intent, _intended))
        {
            _intended = intent;
            kernel.Intend(intent);
            Intended.Replace(new IntendedState(intent));
        }
    }

    /// <summary>Writes changed facts of this node to the catalog. Returns true if there was nothing to write.</summary>
    private async Task<bool> StateAsync(OwnState now, CancellationToken token)
    {
        // Before the first pass the state of the kernel is unknown, so keep the facts that were written before the restart.
        if (ReferenceEquals(now.Kernel, ReconcileStatus.None))
        {
            return false;
        }

        ImmutableArray<LocalWrite> writes = OwnFacts.Difference(
            self, now.Link, now.Facts, now.Nics, now.Lans.AppliedTo(now.Kernel), now.Refusals, now.Votes, now.Store,
            now.Services, now.Duty.Duty, now.DivergedAt,
            now.Key.Key?.Public, now.Key.Failure is { } failure ? now.Mesh with { IsUp = false, Failure = failure } : now.Mesh, _nics);
        if (writes.IsEmpty)
        {
            return !_nics.IsWaiting;
        }

        try
        {
            await cluster.PutAsync(writes, token);
        }
        catch (ObstacleException e)
        {
            // Do not wait longer after a failure, because the data plane must still learn of every change.
            Log.NotStated(Logger, e.Message);
        }

        return false;
    }

    private static partial class Log
    {
        [LoggerMessage(1401, LogLevel.Debug, "The facts of this node could not be written to the catalog yet: {Cause}")]
        public static partial void NotStated(ILogger logger, string cause);

        [LoggerMessage(1419, LogLevel.Error, "The handlers have missed a change of the catalog. It is applied now. This is a bug")]
        public static partial void Missed(ILogger logger);
    }
}
