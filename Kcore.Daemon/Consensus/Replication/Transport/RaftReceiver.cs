using Kcore.Daemon.Cluster.Streams;
using Kcore.Gossip;
using Kcore.Raft;

namespace Kcore.Daemon.Consensus.Replication.Transport;

/// <summary>Receives Raft messages from the streams of peers.</summary>
/// <param name="cluster">The cluster of this log.</param>
/// <param name="self">This member.</param>
/// <param name="receive">Processes or drops a message, on the thread that read it.</param>
/// <param name="time">The clock.</param>
internal sealed class RaftReceiver(ClusterRef cluster, MemberId self, Func<RaftMessage, bool> receive, TimeProvider time)
{
    // Enough threads for all members that send at the same time, including both configurations during a change of voters.
    private const int ThreadsMax = 16;

    // The sender closes a stream after a minute without messages.
    private static readonly TimeSpan IdleLimit = TimeSpan.FromMinutes(2);

    private readonly FrameThreads _threads = new("raft-in", ThreadsMax);

    /// <summary>Passes the peer's messages on until the stream ends.</summary>
    /// <param name="peer">The node named by the certificate.</param>
    /// <param name="first">The greeting.</param>
    /// <param name="stream">The stream.</param>
    /// <param name="token">Ends the method.</param>
    /// <exception cref="InvalidDataException">
    /// The greeting names another sender, receiver or cluster, or the peer does not use this protocol.
    /// </exception>
    public Task RunAsync(NodeId peer, ReadOnlyMemory<byte> first, PeerStream stream, CancellationToken token)
    {
        if (!RaftGreeting.TryDecode(first.Span, out RaftGreeting? greeting)
            || greeting.Value.Cluster != cluster
            || greeting.Value.To != self
            || greeting.Value.From.NodeUid != peer.Value)
        {
            throw new InvalidDataException($"node {peer.Short} sent a greeting for another Raft log");
        }

        MemberId from = greeting.Value.From;
        return _threads.ReadAsync(stream, [StreamKind.Raft], frame => Take(peer, from, frame), IdleLimit, time, token);
    }

    private ValueTask Take(NodeId peer, MemberId from, StreamFrame frame)
    {
        if (!RaftMessageCodec.TryDecode(frame.Body.Span, out RaftMessage? message) || message.From != from || message.To != self)
        {
            throw new InvalidDataException($"node {peer.Short} sent an invalid Raft message");
        }

        // Ignore the result. If the queue is full, the message is dropped and the sender repeats it.
        receive(message);
        return ValueTask.CompletedTask;
    }
}
