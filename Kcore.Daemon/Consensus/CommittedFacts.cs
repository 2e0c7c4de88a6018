using System.Collections.Immutable;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Consensus.State;
using Kcore.Gossip;

namespace Kcore.Daemon.Consensus;

/// <summary>The changes of one log entry, or the complete state from a snapshot.</summary>
/// <param name="From">
/// The log index of the catalog's copy before these changes. 0 means that the changes are the complete state, so every fact that is missing was deleted.
/// </param>
/// <param name="Index">The log index of the copy after these changes.</param>
/// <param name="Undated">The version of facts without a log index of their own: deletions, and some facts from snapshots of older versions.</param>
/// <param name="Pools">The pools that the changes affected, with their usage directly afterwards.</param>
internal sealed record Commit(ulong From, ulong Index, ulong Undated, ImmutableArray<ConsensusChange> Changes, ImmutableArray<PoolFact> Pools);

/// <summary>
/// Merges consecutive commits into catalog entries. For each key only the latest change remains. Its log index becomes the version of the entry.
/// </summary>
internal sealed class CommittedFacts
{
    private readonly Dictionary<string, LocalWrite> _writes = new(StringComparer.Ordinal);

    // The usage of a pool changes with every lease, so it is encoded only once for all commits.
    private readonly Dictionary<NetworkUid, (PoolFact Pool, ulong Undated)> _pools = [];

    /// <summary>The network whose address pool the change affects, or null.</summary>
    public static NetworkUid? PoolOf(ConsensusChange change) => change switch
    {
        ConsensusChange.Put { Fact: LeaseFact lease } => lease.Network,
        ConsensusChange.Removed { Fact: LeaseFact lease } => lease.Network,
        ConsensusChange.Put { Fact: ParkedFact parked } => parked.Network,
        ConsensusChange.Removed { Fact: ParkedFact parked } => parked.Network,
        ConsensusChange.PoolPut pool => pool.Network,
        _ => null,
    };

    public void Add(Commit commit)
    {
        foreach (ConsensusChange change in commit.Changes)
        {
            Add(change, commit);
        }

        foreach (PoolFact pool in commit.Pools)
        {
            _pools[pool.Network] = (pool, commit.Undated);
        }
    }

    public ImmutableArray<LocalWrite> ToWrites()
    {
        foreach ((PoolFact pool, ulong undated) in _pools.Values)
        {
            Put(pool, undated);
        }

        return [.. _writes.Values];
    }

    private void Add(ConsensusChange change, Commit commit)
    {
        switch (change)
        {
            case ConsensusChange.Put { Fact: RemovalFact gone }:
                if (commit.From != 0)
                {
                    Remove(FactKeys.Admission(gone.Node), FactKind.Admission, commit);
                    Remove(FactKeys.Mesh(gone.Node), FactKind.Mesh, commit);
                }

                Put(gone, commit.Undated);
                break;
            case ConsensusChange.Put put:
                Put(put.Fact, commit.Undated);
                break;
            case ConsensusChange.Removed { Fact: var fact }:
                LocalWrite write = FactCodec.Withdraw(fact);
                _writes[write.Key] = write with { Version = commit.Undated };
                break;
            case ConsensusChange.PoolRemoved pool:
                _pools.Remove(pool.Network);
                Remove(FactKeys.Pool(pool.Network), FactKind.Pool, commit);
                break;
            default:
                // The other changes have no catalog entry.
                break;
        }
    }

    private void Put(CommittedFact fact, ulong undated)
    {
        LocalWrite write = FactCodec.Publish(fact);
        _writes[write.Key] = write.Version == 0 ? write with { Version = undated } : write;
    }

    private void Remove(string key, FactKind kind, Commit commit) => _writes[key] = LocalWrite.Remove(key, (ushort)kind) with { Version = commit.Undated };
}
