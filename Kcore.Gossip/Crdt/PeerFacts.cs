using Kcore.Gossip.Wire;

namespace Kcore.Gossip;

/// <summary>Applies the deltas and snapshots that peers send.</summary>
internal sealed class PeerFacts(Turn turn, MemberTable members, Roster roster, CatalogState catalog, Replica replica, OwnOrigin own)
{
    private readonly Staging _staging = new(turn);

    /// <summary>Origins for which a snapshot was requested at an unchanged version, because a peer's entries differ.</summary>
    private readonly HashSet<NodeId> _healing = [];

    /// <summary>Requests a snapshot that replaces the stored entries, even at the same version.</summary>
    public void Heal(OriginState origin, Exchange exchange)
    {
        turn.Emit(new GossipEffect.ContentDiverged(exchange.From, origin.Origin));
        _healing.Add(origin.Origin);
        exchange.Want(new HeadDigest(origin.Origin, 0, 0, 0));
    }

    /// <summary>
    /// Adopts what a peer with equal settled entries knows about a later epoch, and whether the peer has hidden the old entries because of it.
    /// </summary>
    public void AdoptLaterEpoch(OriginState origin, Surface theirs)
    {
        if (theirs.LaterEpoch > origin.LaterEpoch)
        {
            replica.MarkStale(origin, theirs.LaterEpoch);
        }

        if (theirs.IsHidden && !origin.IsHidden && theirs.LaterEpoch == origin.LaterEpoch)
        {
            replica.Hide(origin);
        }
    }

    /// <summary>Requests the entries that a peer holds beyond the stored ones.</summary>
    public void WantMore(NodeId id, ulong epoch, Exchange exchange)
    {
        if (OriginToFill(id, epoch) is not { } origin)
        {
            return;
        }

        if (epoch > origin.Epoch)
        {
            replica.MarkStale(origin, epoch);
        }

        // Epoch 0 requests a snapshot. Deltas cannot be applied to entries of an outdated epoch.
        exchange.Want(new HeadDigest(id, origin.IsStale ? 0 : origin.Epoch, origin.Version, 0));
    }

    public void Forget(NodeId origin)
    {
        _staging.Drop(origin);
        _healing.Remove(origin);
        replica.Remove(origin);
    }

    public void OnDelta(ref MessagePackReader reader, Exchange exchange)
    {
        int extra = reader.BeginArray(6);
        NodeId id = reader.ReadId();
        ulong epoch = reader.ReadUInt64(WireLimits.MaxVersion);
        ulong floor = reader.ReadUInt64(WireLimits.MaxVersion);
        ulong from = reader.ReadUInt64(WireLimits.MaxVersion);
        ulong to = reader.ReadUInt64(WireLimits.MaxVersion);
        List<CatalogEntry> entries = ReadEntries(ref reader, id, WireLimits.EntriesPerOrigin);
        reader.EndArray(extra);
        if (from >= to || entries.Exists(e => e.Version <= from || e.Version > to))
        {
            throw new WireFormatException("the delta contains an entry outside its version range");
        }

        if (id == members.Self.Id)
        {
            own.Check(epoch, to);
            return;
        }

        if (OriginToFill(id, epoch) is not { } origin || epoch < origin.Epoch)
        {
            return;
        }

        if (epoch > origin.Epoch)
        {
            WantMore(id, epoch, exchange);
            return;
        }

        if (to > origin.Version + WireLimits.VersionJump)
        {
            throw new WireFormatException("the version of the delta is too far ahead");
        }

        replica.Apply(origin, from, to, entries, exchange.From, WireLimits.EntriesPerOrigin);
        if (from > origin.Version)
        {
            WantMore(id, epoch, exchange);
        }

        replica.RaiseFloor(origin, floor);
    }

    public void OnFloating(ref MessagePackReader reader, Exchange exchange)
    {
        int extra = reader.BeginArray(3);
        NodeId id = reader.ReadId();
        ulong epoch = reader.ReadUInt64(WireLimits.MaxVersion);
        List<CatalogEntry> entries = ReadEntries(ref reader, id, WireLimits.FloatingPerOrigin);
        reader.EndArray(extra);
        if (entries.Count == 0)
        {
            return;
        }

        ulong latest = entries.Max(e => e.Version);
        if (id == members.Self.Id)
        {
            own.Check(epoch, latest);
            return;
        }

        if (OriginToFill(id, epoch) is not { } origin || epoch < origin.Epoch)
        {
            return;
        }

        if (latest > (epoch == origin.Epoch ? origin.Version : 0) + WireLimits.VersionJump)
        {
            throw new WireFormatException("the version of a floating entry is too far ahead");
        }

        if (epoch > origin.Epoch)
        {
            if (origin.Version > 0 && !origin.IsHidden)
            {
                // A snapshot of the new epoch may still arrive. Until then, keep the entries of the old epoch visible.
                replica.MarkStale(origin, epoch);
                return;
            }

            replica.StartOver(origin, epoch);
        }

        // Evict entries only if the owner is no longer active, because then nobody fills the
        // gap. Never evict entries of the Raft origin: it has no single owner that could fail.
        replica.ApplyFloating(origin, entries, exchange.From, mayDisplace: id != NodeId.Raft && members.Find(id) is { IsActive: false });
    }

    public void OnSnapshot(ref MessagePackReader reader, Exchange exchange)
    {
        int extra = reader.BeginArray(7);
        NodeId id = reader.ReadId();
        ulong epoch = reader.ReadUInt64(WireLimits.MaxVersion);
        ulong version = reader.ReadUInt64(WireLimits.MaxVersion);
        ulong floor = reader.ReadUInt64(WireLimits.MaxVersion);
        ulong part = reader.ReadUInt64();
        bool last = reader.ReadBoolean();
        List<CatalogEntry> entries = ReadEntries(ref reader, id, WireLimits.EntriesPerOrigin);
        reader.EndArray(extra);
        if (version == 0 || floor > version || entries.Exists(e => e.Version > version))
        {
            throw new WireFormatException("the snapshot has version 0, or a floor or an entry beyond its version");
        }

        if (id == members.Self.Id)
        {
            own.Check(epoch, version);
            return;
        }

        var head = new OriginHead(id, epoch, version, floor, Complete: true);
        if (_staging.Add(id, exchange.From, head, part, last, entries) is { } staged)
        {
            Adopt(id, staged);
        }
    }

    private void Adopt(NodeId id, StagedSnapshot staged)
    {
        (ulong epoch, ulong version) = (staged.Head.Epoch, staged.Head.Version);
        if (OriginToFill(id, epoch) is not { } origin)
        {
            return;
        }

        bool heals = _healing.Remove(id) && epoch == origin.Epoch && version == origin.Version;
        if (epoch > origin.Epoch || (epoch == origin.Epoch && version > origin.Version) || heals)
        {
            replica.Replace(origin, epoch, version, staged.Head.GcFloor, Replica.LatestPerKey(staged.Entries));
        }
    }

    /// <summary>
    /// Returns the origin that received entries belong to. Returns null if it is this node's own, was removed, or would exceed the limit of origins.
    /// </summary>
    private OriginState? OriginToFill(NodeId id, ulong epoch)
    {
        if (id == members.Self.Id || roster.IsForgotten(id))
        {
            return null;
        }

        OriginState? origin = catalog.Find(id);
        if (origin is null)
        {
            return catalog.Origins.Count < WireLimits.Origins ? catalog.GetOrAdd(id, epoch) : null;
        }

        if (origin.Count == 0 && origin.Version == 0)
        {
            // No entry is stored, so the epoch of the received entries can be adopted.
            origin.Restart(epoch);
        }

        return origin;
    }

    private static List<CatalogEntry> ReadEntries(ref MessagePackReader reader, NodeId origin, int most)
    {
        int count = reader.ReadArrayHeader(most);
        List<CatalogEntry> entries = [];
        for (int i = 0; i < count; i++)
        {
            entries.Add(CatalogEntry.Parse(origin, reader.ReadRaw().ToArray()));
        }

        return entries;
    }
}
