using Kcore.Daemon.Consensus.State;

namespace Kcore.Daemon.Consensus.Requests;

/// <summary>Writes to the replicated log.</summary>
internal interface IProposals
{
    /// <inheritdoc cref="ProposalClient.KnownIndex"/>
    ulong KnownIndex { get; }

    /// <inheritdoc cref="ProposalClient.ProposeAsync"/>
    Task<ConsensusResult> ProposeAsync(ConsensusCommand command, TimeSpan timeout, CancellationToken token);
}
