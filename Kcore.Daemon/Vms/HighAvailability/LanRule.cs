using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Vms.Records;
using Kcore.Gossip;

namespace Kcore.Daemon.Vms.HighAvailability;

/// <summary>A change of the node that gives a VM its LAN back.</summary>
internal sealed record LanMove(VmRecord Vm, Member To, string Cause);

/// <summary>Decides when a protected VM follows its LAN to the node of its replica. Pure: the caller passes the time.</summary>
/// <param name="isCut">Whether this node reaches another one only through a relay.</param>
internal sealed class LanRule(NodeId self, Func<NodeId, bool> isCut)
{
    /// <summary>How long the networks must have worked on the other node without a break. Its cable may be loose too.</summary>
    private static readonly TimeSpan Steady = TimeSpan.FromSeconds(30);

    private readonly HoldingSince<Target> _working = new();
    private Dictionary<UInt128, RecentOutages> _uplinks = [];
    private TimeSpan? _faultAt;

    /// <summary>Whether this node has had a fault recently. Only then must <see cref="Next"/> be called regularly.</summary>
    public bool IsWatching => _faultAt is not null;

    /// <summary>While this is false, no move is due.</summary>
    public bool HasFault(CatalogSnapshot now) => AdvertisedNetwork.IsIsolated(self, now)
        || now.View.Origins.GetValueOrDefault(self)?.Participations.Any(part => part.State == ObjectState.Failed) == true;

    /// <param name="time">Monotonic time.</param>
    public LanMove[] Next(IEnumerable<VmRecord> vms, CatalogSnapshot now, TimeSpan time)
    {
        if (HasFault(now))
        {
            _faultAt = time;
        }
        else if (time - _faultAt > RecentOutages.Window)
        {
            _faultAt = null;
        }

        (VmRecord Vm, Member? To)[] watched = IsWatching ? [.. vms.Select(vm => (vm, WorkingPeerOf(vm, now)))] : [];
        _working.Update(watched.Where(next => next.To is not null).Select(next => Target.Of(next.Vm, next.To!)), time);
        _uplinks = watched.ToDictionary(next => next.Vm.Id, next => _uplinks.GetValueOrDefault(next.Vm.Id) ?? new RecentOutages());

        List<LanMove> moves = [];
        string? lostNetwork = AdvertisedNetwork.IsIsolated(self, now) ? AdvertisedNetwork.FaultOf(self, now) : null;
        foreach ((VmRecord vm, Member? to) in watched)
        {
            string? uplinkFailure = to is null ? null : UplinkFailureOf(vm, to.Id, now);
            bool hasLasted = _uplinks[vm.Id].Note(isDown: uplinkFailure is not null, time);
            string? cause = hasLasted ? uplinkFailure : lostNetwork;
            if (cause is not null && to is not null && _working.IsFor(Target.Of(vm, to), Steady, time) && CanLeave(vm, now))
            {
                moves.Add(new LanMove(vm, to, cause));
            }
        }

        return [.. moves];
    }

    /// <summary>Returns the node of the replica, if all networks of the VM work there. It must not trade one for another.</summary>
    private Member? WorkingPeerOf(VmRecord vm, CatalogSnapshot now)
    {
        ProtectionFact? row = now.View.Protections.GetValueOrDefault(vm.Id);

        // A migration counts too, so that the failover after a failed one need not wait for the node again.
        bool shouldRun = vm is { Phase: VmPhase.Ready or VmPhase.Leaving, IsWanted: true, Protection: not null };
        if (!shouldRun || row is not { IsClaimed: false } || row.Owner != self)
        {
            return null;
        }

        Member? peer = now.MemberOf(row.Copy);
        bool works = peer is { Status: MemberStatus.Alive } && AdvertisedNetwork.FactOf(row.Copy, now) is null
            && vm.Nics.All(nic => NetworkFaults.PartOf(nic, row.Copy, now.View) is { State: ObjectState.Ready });
        return works ? peer : null;
    }

    /// <summary>Only a network with an uplink has a connection. This node has none if its NIC has vanished, so the peer tells.</summary>
    private string? UplinkFailureOf(VmRecord vm, NodeId peer, CatalogSnapshot now) =>
        NetworkFaults.FailureOf(vm.Nics.Where(nic => NetworkFaults.PartOf(nic, peer, now.View)?.Connection is not null), self, now);

    private bool CanLeave(VmRecord vm, CatalogSnapshot now) => vm.Phase == VmPhase.Ready && !AwaitsReplica(vm, now);

    /// <summary>Replicas use no relay, so behind a cut the wait would never end. A migration passes through the relay.</summary>
    private bool AwaitsReplica(VmRecord vm, CatalogSnapshot now)
    {
        ProtectionFact row = now.View.Protections[vm.Id];
        return !row.IsComplete && !isCut(row.Copy);
    }

    /// <summary>It includes the epoch, because a daemon that has just started still has the facts of its last run.</summary>
    private sealed record Target(UInt128 Vm, NodeId Node, uint Epoch)
    {
        public static Target Of(VmRecord vm, Member node) => new(vm.Id, node.Id, node.Epoch);
    }
}
