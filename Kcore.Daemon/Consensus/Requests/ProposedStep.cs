using Kcore.Daemon.Consensus.State;
using Kcore.Daemon.Reconciliation;

namespace Kcore.Daemon.Consensus.Requests;

/// <summary>Lets a loop propose a command as one of its steps.</summary>
internal static class ProposedStep
{
    /// <summary>How long a step waits for a quorum.</summary>
    public static readonly TimeSpan Timeout = TimeSpan.FromSeconds(5);

    /// <returns>Why the log refused the command, or null.</returns>
    /// <exception cref="Catalog.RefusedException">As for <see cref="ProposalClient.ProposeAsync"/>.</exception>
    public static async Task<StepFailure?> TryAsync(this IProposals proposals, ConsensusCommand command, CancellationToken token) =>
        await proposals.ProposeAsync(command, Timeout, token) is ConsensusResult.Refused refused ? new StepFailure(refused.Text) : null;
}
