using System.Collections.Immutable;
using Kcore.Raft;

namespace Kcore.Daemon.Consensus.Replication;

/// <summary>
/// Sends Raft messages to peers. Messages may be lost, delayed, duplicated and reordered, but not changed. The receiver compares cluster id and epoch
/// before it passes a message to <see cref="ConsensusLoop{TResult, TChange}.TryReceive"/>.
/// </summary>
public interface IRaftTransport
{
    /// <summary>
    /// Sends each message to its <see cref="RaftMessage.To"/>, in order. Returns immediately and drops messages that cannot be sent now. Called on
    /// the loop.
    /// </summary>
    void Send(ImmutableArray<RaftMessage> messages);
}
