using Kcore.Daemon.Ledger.State;

namespace Kcore.Daemon.Ledger.Requests;

/// <summary>Writes to the replicated log.</summary>
internal interface IProposals
{
    /// <inheritdoc cref="ProposalClient.KnownIndex"/>
    ulong KnownIndex { get; }

    /// <inheritdoc cref="ProposalClient.ProposeAsync"/>
    Task<LedgerResult> ProposeAsync(LedgerCommand command, TimeSpan patience, CancellationToken token);
}
