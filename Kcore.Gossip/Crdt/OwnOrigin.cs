using System.Collections.Immutable;
using System.Text;
using Kcore.Gossip.Wire;

namespace Kcore.Gossip;

/// <summary>
/// The entries that this node writes. Only this node assigns their versions, and it never uses one version for two different entries.
/// If peers hold more versions than this node remembers, it starts a new epoch.
/// </summary>
internal sealed class OwnOrigin
{
    /// <summary>Reported epochs whose counter is ahead of the local one by more than this are ignored. Lost history cannot explain such a jump.</summary>
    private const ulong MaxEpochJump = 1_000_000;

    /// <summary>New epochs that may be started in a burst, because peers may remember several epochs. After that, one in ten seconds.</summary>
    private const double JumpBurst = 4;
    private readonly Turn _turn;
    private readonly MemberTable _members;
    private readonly Replica _replica;
    private readonly Disseminator _rumors;
    private readonly TombstoneDisposal _tombstones;
    private readonly Allowance _jumps;

    public OwnOrigin(Turn turn, MemberTable members, CatalogState catalog, Replica replica, Disseminator rumors, TombstoneDisposal tombstones)
    {
        _turn = turn;
        _members = members;
        _replica = replica;
        _rumors = rumors;
        _tombstones = tombstones;
        _jumps = new Allowance(0.1, JumpBurst, turn.Now);
        // The lower half of the first epoch is random. Otherwise a node that lost its store could continue a sequence that peers have already seen.
        State = catalog.GetOrAdd(members.Self.Id, (1UL << 32) | (uint)turn.Random.Next());
    }

    public OriginState State { get; }

    /// <summary>Another node uses the same id and has precedence. This node then no longer starts new epochs to supersede the entries of the other.</summary>
    public bool IsFrozen { get; set; }

    public void Put(ImmutableArray<LocalWrite> writes)
    {
        string? refusal = RefusalOf(writes);
        if (refusal is not null)
        {
            throw new ArgumentOutOfRangeException(nameof(writes), refusal);
        }

        foreach (LocalWrite write in writes)
        {
            ThrowIfOutOfBounds(write);
            CatalogEntry? held = State.Held(write.Key);
            bool isStale = write.Expected is { } expected && held?.Value.Span.SequenceEqual(expected.Span) != true;
            if (isStale || IsSame(held, write))
            {
                continue;
            }

            ulong version = State.Version + 1;
            EntryFlags flags = write.Tombstone ? EntryFlags.Tombstone : default;
            CatalogEntry entry = CatalogEntry.Create(State.Origin, write.Key, version, write.Kind, flags, write.Value);
            State.Advance(version);
            State.Take(entry);
            State.MarkComplete();
            _replica.Note(State, entry);
            _rumors.TellEntry(State, write.Key, source: null);
        }

        _tombstones.Trim(State);
        _replica.Flush(durable: true);
    }

    /// <inheritdoc cref="GossipCore.RefusalOf"/>
    public string? RefusalOf(ImmutableArray<LocalWrite> writes)
    {
        int added = 0;
        foreach (LocalWrite write in writes)
        {
            int keyBytes = Encoding.UTF8.GetByteCount(write.Key);
            if (keyBytes > WireLimits.KeyBytes)
            {
                return $"the key of the catalog entry '{write.Key}' has {keyBytes} bytes, and the limit is {WireLimits.KeyBytes}";
            }

            if (write.Value.Length > WireLimits.ValueBytes)
            {
                return $"the catalog entry '{write.Key}' has {write.Value.Length} bytes, and the limit is {WireLimits.ValueBytes}";
            }

            bool isLive = State.Held(write.Key) is { IsTombstone: false };
            if (!isLive && !write.Tombstone)
            {
                added++;
            }
            else if (isLive && write.Tombstone && write.Expected is null)
            {
                added--;
            }
        }

        bool isTooMany = added > 0 && State.LiveCount + added > WireLimits.EntriesPerOrigin;
        return isTooMany ? $"this node has reached its limit of {WireLimits.EntriesPerOrigin} entries in the catalog" : null;
    }

    /// <summary>A peer reports how much of this node's origin it holds.</summary>
    public void Acknowledge(NodeId peer, ulong epoch, ulong version)
    {
        if (epoch == State.Epoch && _members.Slot(peer) is { } slot)
        {
            slot.Acknowledged = Math.Min(version, State.Version);
        }

        Check(epoch, version);
    }

    /// <summary>
    /// Starts a new epoch if a peer holds more of this node's origin than the node has written. In that case the local
    /// store was lost or restored from an old copy. Versions that peers have seen must not be assigned to other entries.
    /// </summary>
    public void Check(ulong epoch, ulong version)
    {
        // The last condition: if this node has written nothing yet, it must start a new epoch
        // as well. An empty origin is not sent, so it could not supersede the peer's entries.
        if (epoch > State.Epoch || (epoch == State.Epoch && version > State.Version) || (State.Version == 0 && version > 0))
        {
            StartNewEpoch(epoch);
        }
    }

    /// <summary>
    /// A peer holds different entries at the same version. Only the owner knows which are right, so it publishes its own entries again under a new epoch.
    /// </summary>
    public void Reassert(NodeId peer)
    {
        _turn.Emit(new GossipEffect.ContentDiverged(peer, State.Origin));
        StartNewEpoch(State.Epoch);
    }

    public static void ThrowIfOutOfBounds(LocalWrite write)
    {
        ArgumentException.ThrowIfNullOrEmpty(write.Key);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(Encoding.UTF8.GetByteCount(write.Key), WireLimits.KeyBytes, nameof(write));
        ArgumentOutOfRangeException.ThrowIfGreaterThan(write.Value.Length, WireLimits.ValueBytes, nameof(write));
    }

    private static bool IsSame(CatalogEntry? held, LocalWrite write) => held is null
        ? write.Tombstone
        : held.IsTombstone == write.Tombstone && held.Kind == write.Kind && held.Value.Span.SequenceEqual(write.Value.Span);

    private void StartNewEpoch(ulong seen)
    {
        ulong counter = Math.Max(seen, State.Epoch) >> 32;
        if (IsFrozen || counter > (State.Epoch >> 32) + MaxEpochJump || !_jumps.TrySpend(1, _turn.Now))
        {
            return;
        }

        ulong version = 0;
        List<CatalogEntry> entries =
        [
            .. State.AllHeld.Where(e => !e.IsTombstone).OrderBy(e => e.Version)
                .Select(e => CatalogEntry.Create(State.Origin, e.Key, ++version, e.Kind, e.Flags, e.Value)),
        ];
        // Use at least version 1, even without entries. Version 0 would mean an unknown origin, and peers would keep their old entries.
        version = Math.Max(version, 1);
        _members.ForgetAcknowledgements();
        _tombstones.Restart();
        _replica.Replace(State, ((counter + 1) << 32) | (uint)_turn.Random.Next(), version, 0, entries);
        _replica.Flush(durable: true);
        if (entries.Count > 0)
        {
            // Send only one entry of the new epoch. Peers that receive it request the others.
            _rumors.TellEntry(State, entries[^1].Key, source: null);
        }
    }
}
