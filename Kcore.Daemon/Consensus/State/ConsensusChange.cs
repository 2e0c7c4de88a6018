using Kcore.Daemon.Catalog.Facts;

namespace Kcore.Daemon.Consensus.State;

/// <summary>A change of the Raft log's state. Every node that applies the log copies these changes into the catalog.</summary>
public abstract record ConsensusChange
{
    private ConsensusChange()
    {
    }

    /// <summary>A fact was added or changed.</summary>
    public sealed record Put(CommittedFact Fact) : ConsensusChange;

    /// <summary>A fact no longer holds.</summary>
    /// <param name="Fact">Its last value.</param>
    public sealed record Removed(CommittedFact Fact) : ConsensusChange;

    /// <summary>The address pool of a network was created, or its addresses changed without a change of a lease.</summary>
    public sealed record PoolPut(NetworkUid Network) : ConsensusChange;

    public sealed record PoolRemoved(NetworkUid Network) : ConsensusChange;

    /// <summary>The cluster was founded.</summary>
    public sealed record Founded(UInt128 ClusterId, uint Epoch) : ConsensusChange;

    /// <summary>
    /// The state of this member differs from the leader's state at the same log index. Each member reports this only about itself, so it is not part of the
    /// replicated state.
    /// </summary>
    public sealed record StateDiffers(ulong Index, UInt128 Own, UInt128 Leaders) : ConsensusChange;
}
