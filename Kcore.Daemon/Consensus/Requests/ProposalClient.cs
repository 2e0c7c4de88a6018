using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Cluster.Streams;
using Kcore.Daemon.Consensus.Replication;
using Kcore.Daemon.Consensus.State;
using Kcore.Daemon.Reconciliation;
using Kcore.Raft;

namespace Kcore.Daemon.Consensus.Requests;

/// <summary>Sends a command to the leader and retries until it is answered or the time is up. Retries are safe because every command is idempotent.</summary>
internal sealed class ProposalClient(ClusterConsensus consensus, LeaderRoute route, QuorumMonitor sight, TimeProvider time) : IProposals
{
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(50);

    /// <summary>After <see cref="QuorumMonitor.ElectionMax"/> each waiting command is repeated less often, because the quorum is probably missing.</summary>
    private static readonly TimeSpan LongPause = TimeSpan.FromMilliseconds(500);

    /// <exception cref="RefusedException">
    /// Unavailable: no quorum answered within <paramref name="timeout"/>. FailedPrecondition: a node must be upgraded first, and the message names it.
    /// </exception>
    public async Task<ConsensusResult> ProposeAsync(ConsensusCommand command, TimeSpan timeout, CancellationToken token)
    {
        byte[] bytes = CommandCodec.Encode(command);
        using var limit = new TimeLimit(timeout, time, token);
        string last = "";
        long began = time.GetTimestamp();
        try
        {
            while (true)
            {
                (ConsensusResult? result, last) = await TryOnceAsync(bytes, limit.Token);
                if (result is not null)
                {
                    sight.Answered();
                    return result is ConsensusResult.Refused { IsUpgradeNeeded: true } refused
                        ? throw Errors.Precondition(refused.Text, Remedy.ListVersions, "every node that is named needs the newer package")
                        : result;
                }

                sight.Failed();
                await Task.Delay(time.GetElapsedTime(began) < QuorumMonitor.ElectionMax ? Pause : LongPause, time, limit.Token);
            }
        }
        catch (OperationCanceledException) when (!token.IsCancellationRequested)
        {
            sight.Failed();
            string effect = command is ConsensusCommand.Allocate ? ", so no new address can be given out" : "";
            throw sight.NoQuorum($"the Raft log does not answer{effect}", last);
        }
    }

    /// <inheritdoc cref="ClusterConsensus.KnownIndex"/>
    public ulong KnownIndex => consensus.KnownIndex;

    private async Task<(ConsensusResult? Result, string Failure)> TryOnceAsync(byte[] command, CancellationToken token)
    {
        if (consensus.Open is { } open && open.Loop.Status.Role == RaftRole.Leader)
        {
            try
            {
                return (await open.Loop.ProposeAsync(command, token), "");
            }
            catch (ProposeException e)
            {
                return (null, e.Message);
            }
        }

        (ConsensusReply? reply, string failure) = await route.AskAsync(StreamKind.Propose, command, token);
        return reply is null ? (null, failure)
            : ResultCodec.TryDecode(reply.Result.Span, out ConsensusResult? result) ? (result, "")
            : (null, "the leader's answer cannot be read");
    }
}
