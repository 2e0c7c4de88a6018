using Kcore.Gossip.Wire;

namespace Kcore.Gossip;

/// <summary>
/// Removes old tombstones. Only the owner of an origin may do so. It waits until every active member has acknowledged a tombstone that has reached
/// <see cref="GossipOptions.TombstoneMin"/>, but at most until <see cref="GossipOptions.TombstoneMax"/>. A member that is further behind receives a snapshot.
/// For the Raft origin, the nodes that apply the log act as owner and always wait for the maximum age.
/// Above <see cref="GossipOptions.TombstonesPerOrigin"/>, nobody waits.
/// </summary>
internal sealed class TombstoneDisposal(Turn turn, MemberTable members, CatalogState catalog, Replica replica)
{
    private static readonly TimeSpan Period = TimeSpan.FromSeconds(30);
    private readonly TombstoneClock _own = new();
    private readonly TombstoneClock _cluster = new();

    public TimeSpan NextEvent { get; private set; }

    /// <summary>Treats all restored entries as written now, because their age is unknown.</summary>
    public void Start()
    {
        _own.Mark(turn.Now, catalog.Find(members.Self.Id)?.Version ?? 0);
        _cluster.Mark(turn.Now, catalog.Find(NodeId.Raft)?.Version ?? 0);
        NextEvent = turn.Now + Period;
    }

    /// <summary>The node's own sequence of versions has started over.</summary>
    public void Restart() => _own.Reset();

    public void Run()
    {
        if (turn.Now < NextEvent)
        {
            return;
        }

        NextEvent = turn.Now + Period;
        OriginState own = catalog.Find(members.Self.Id)!;
        ulong stable = own.Version;
        foreach (NodeId other in members.Others)
        {
            stable = Math.Min(stable, members.AcknowledgedBy(other));
        }

        Dispose(own, _own, stable);
        if (catalog.AppliesLog && catalog.Find(NodeId.Raft) is { } cluster)
        {
            Dispose(cluster, _cluster, 0);
        }
    }

    /// <summary>Removes the oldest tombstones if the origin has too many, or if its live entries need their place.</summary>
    public void Trim(OriginState origin)
    {
        int room = Math.Max(0, WireLimits.EntriesPerOrigin - origin.LiveCount);
        int allowed = Math.Min(turn.Options.TombstonesPerOrigin, room);
        if (origin.Tombstones > allowed)
        {
            // Remove half of them, because each removal goes through all entries.
            replica.RaiseFloor(origin, origin.FloorLeaving(allowed / 2));
        }
    }

    private void Dispose(OriginState origin, TombstoneClock clock, ulong stable)
    {
        Trim(origin);
        clock.Mark(turn.Now, origin.Version);
        ulong floor = clock.Floor(turn.Now, turn.Options.TombstoneMin, turn.Options.TombstoneMax, stable);
        if (origin.HasTombstoneUpTo(floor))
        {
            replica.RaiseFloor(origin, floor);
        }
    }
}
