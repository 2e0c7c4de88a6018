using Kcore.Daemon.Catalog;
using Kcore.Gossip.Wire;
using Kcore.Raft;

namespace Kcore.Daemon.Consensus.State;

/// <summary>The leader keeps the state so small that it fits into one origin of the catalog, and into one snapshot.</summary>
internal sealed record ConsensusLimits
{
    /// <summary>The limit for emergency reserves, which must leave room for NICs.</summary>
    public int FactsForReserves { get; init; } = WireLimits.EntriesPerOrigin / 4 * 3;

    /// <summary>The limit for new networks, addresses, protected VMs and nodes.</summary>
    public int FactsForNew { get; init; } = CatalogSpace.CommittedMax;

    /// <summary>The limit for what existing guests and nodes need, such as a failover.</summary>
    public int Facts { get; init; } = WireLimits.EntriesPerOrigin;

    /// <summary>Each node needs an origin of the catalog, a place among the members and an address in the mesh.</summary>
    public int Nodes { get; init; } = 16_000;

    /// <summary>The limit for new objects. The rest of a snapshot is left for releases, which are remembered, and for a recovery.</summary>
    public int StateBytes { get; init; } = RaftSnapshot.DataBytesMax / 4 * 3;
}
