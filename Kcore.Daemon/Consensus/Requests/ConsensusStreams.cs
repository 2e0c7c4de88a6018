using System.Buffers.Binary;
using System.Diagnostics.CodeAnalysis;
using Kcore.Daemon.Cluster.Streams;
using Kcore.Daemon.Consensus.Replication;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;
using Kcore.Gossip.Wire;
using Kcore.Raft;

namespace Kcore.Daemon.Consensus.Requests;

/// <summary>Serves requests of other nodes on the Raft port. Only the leader executes them. Any other node refuses and names the leader.</summary>
internal sealed class ConsensusStreams(ClusterConsensus consensus, TimeProvider time)
{
    // Limits for each stream. If a peer has more requests in progress, or does not read its answers, its stream is not read any further.
    private const int ProposalsMax = 256;
    private const int UntakenBytesMax = 256 * 1024;

    // In most clusters fewer nodes request addresses at the same time. The proposals of further nodes are read slightly later.
    private const int ThreadsMax = 16;

    // Longer than any answer takes.
    private static readonly TimeSpan IdleLimit = TimeSpan.FromMinutes(2);

    private static readonly TimeSpan HandOverLimit = TimeSpan.FromSeconds(3);

    // A leader that lost its quorum notices it after one to two seconds. The client has given up by then.
    private static readonly TimeSpan ReadLimit = TimeSpan.FromSeconds(2);

    private readonly FrameThreads _threads = new("proposals", ThreadsMax);

    /// <summary>Serves <see cref="StreamKind.Raft"/>.</summary>
    public Task ReceiveAsync(NodeId peer, ReadOnlyMemory<byte> first, PeerStream stream, CancellationToken token) =>
        consensus.Open is { } open
            ? open.ReceiveAsync(peer, first, stream, token)
            : throw new InvalidDataException("this node holds no log");

    /// <summary>
    /// Serves <see cref="StreamKind.Propose"/>: any number of commands and reads on one stream. Each request is answered as soon as it is done, in any order.
    /// </summary>
    public Task HandleProposalsAsync(NodeId peer, ReadOnlyMemory<byte> first, PeerStream stream, CancellationToken token) =>
        ServeAsync(new StreamFrame(StreamKind.Propose, false, first), stream, token);

    /// <summary>Serves <see cref="StreamKind.Read"/>. Works like <see cref="HandleProposalsAsync"/>, but the first request is a read.</summary>
    public Task HandleReadsAsync(NodeId peer, ReadOnlyMemory<byte> first, PeerStream stream, CancellationToken token) =>
        ServeAsync(new StreamFrame(StreamKind.Read, false, first), stream, token);

    private async Task ServeAsync(StreamFrame first, PeerStream stream, CancellationToken token)
    {
        var answers = new AnswerSender(stream, ProposalsMax);
        try
        {
            await TakeAsync(first);
            await _threads.ReadAsync(stream, [StreamKind.Propose, StreamKind.Read], TakeAsync, IdleLimit, time, token);
        }
        finally
        {
            // The client is gone and gets no more answers. The log still decides about commands that were appended.
            answers.Close();
        }

        async ValueTask TakeAsync(StreamFrame frame)
        {
            ConsensusRequest request = Read(frame.Body);
            await answers.EnterAsync(token);
            if (stream.WaitingBytes > UntakenBytesMax)
            {
                await stream.FlushAsync(token);
            }

            if (frame.Kind == StreamKind.Read)
            {
                _ = ConfirmAsync(request, answers, token);
            }
            else
            {
                Propose(request, answers);
            }
        }
    }

    // The caller does not await this method, so that it can read the next request. Every failure is reported as an answer.
    private async Task ConfirmAsync(ConsensusRequest request, AnswerSender answers, CancellationToken token)
    {
        using var limit = new TimeLimit(ReadLimit, time, token);
        ConsensusReply reply;
        try
        {
            reply = await AnswerAsync(request, async (open, _) =>
            {
                ulong index = await open.Loop.ReadCommittedAsync(() => open.Mirror.Index, limit.Token);
                byte[] bytes = new byte[sizeof(ulong)];
                BinaryPrimitives.WriteUInt64BigEndian(bytes, index);
                return bytes;
            });
        }
        catch (OperationCanceledException)
        {
            reply = new ConsensusReply(ProposeFailure.Unavailable, default, "no quorum confirmed that it is still the leader");
        }

        answers.Add(reply with { Number = request.Number });
        answers.Send();
    }

    /// <summary>Serves <see cref="StreamKind.LogReport"/>.</summary>
    public Task HandleReportAsync(
        StreamOrigin origin, ReadOnlyMemory<byte> body, Func<ReadOnlyMemory<byte>, bool, ValueTask> reply, CancellationToken token) =>
        AnswerAsync(body, reply, async (open, _) => LogReportCodec.Encode(await open.Loop.ReportAsync(token)));

    /// <summary>Serves <see cref="StreamKind.Transfer"/>.</summary>
    public Task HandleTransferAsync(
        StreamOrigin origin, ReadOnlyMemory<byte> body, Func<ReadOnlyMemory<byte>, bool, ValueTask> reply, CancellationToken token) =>
        AnswerAsync(body, reply, async (open, request) => NodeBytes(await HandOverAsync(open, request.Command.Span is { Length: NodeId.ByteCount } id ? NodeId.FromBytes(id) : null, token)));

    /// <summary>Transfers the leadership from this node to <paramref name="to"/>, or to any voter if it is null.</summary>
    /// <exception cref="ProposeException">This node is not the leader, or no node took over in time.</exception>
    public static async Task<NodeId> HandOverAsync(OpenConsensus open, NodeId? to, CancellationToken token)
    {
        MemberId target = MemberId.None;
        if (to is { } node)
        {
            target = open.Loop.Status.Voters.FirstOrDefault(v => v.NodeUid == node.Value, MemberId.None);
            if (target.IsNone)
            {
                throw new ProposeException(ProposeFailure.Unavailable, $"node {node.Short} does not vote, so it cannot lead");
            }
        }

        if (target == open.Loop.Status.Self)
        {
            return new NodeId(target.NodeUid);
        }

        MemberId leader = await open.Loop.HandOverAsync(target, HandOverLimit, token);
        return leader.IsNone
            ? throw new ProposeException(ProposeFailure.UnknownOutcome, $"no other node took over the leadership within {HandOverLimit.TotalSeconds:0} s")
            : new NodeId(leader.NodeUid);
    }

    private static byte[] NodeBytes(NodeId node)
    {
        var bytes = new byte[NodeId.ByteCount];
        node.WriteBytes(bytes);
        return bytes;
    }

    private async Task AnswerAsync(
        ReadOnlyMemory<byte> body, Func<ReadOnlyMemory<byte>, bool, ValueTask> reply, Func<OpenConsensus, ConsensusRequest, Task<byte[]>> act)
    {
        await reply((await AnswerAsync(Read(body), act)).Encode(), true);
    }

    private void Propose(ConsensusRequest request, AnswerSender answers)
    {
        if (TryOpen(request, out OpenConsensus? open, out ConsensusReply? refusal))
        {
            open.Loop.Propose(request.Command, request.Number, answers);
            return;
        }

        answers.Add(refusal with { Number = request.Number });
        answers.Send();
    }

    private static ConsensusRequest Read(ReadOnlyMemory<byte> body)
    {
        try
        {
            return ConsensusRequest.Decode(body);
        }
        catch (WireFormatException e)
        {
            throw new InvalidDataException(e.Message, e);
        }
    }

    private async Task<ConsensusReply> AnswerAsync(ConsensusRequest request, Func<OpenConsensus, ConsensusRequest, Task<byte[]>> act)
    {
        if (!TryOpen(request, out OpenConsensus? open, out ConsensusReply? refusal))
        {
            return refusal;
        }

        try
        {
            return new ConsensusReply(null, await act(open, request), null);
        }
        catch (ProposeException e)
        {
            return new ConsensusReply(e.Failure, default, e.Message, AnswerSender.NodeOf(e.LeaderHint));
        }
    }

    private bool TryOpen(ConsensusRequest request, [NotNullWhen(true)] out OpenConsensus? open, [NotNullWhen(false)] out ConsensusReply? refusal)
    {
        open = consensus.Open;
        if (open is null || open.Cluster != request.Cluster)
        {
            refusal = new ConsensusReply(ProposeFailure.Stopped, default, "this node holds no log of that cluster");
            return false;
        }

        // Do not wait for an election. The client knows other voters and retries.
        LogStatus status = open.Loop.Status;
        refusal = status.Role == RaftRole.Leader
            ? null
            : new ConsensusReply(ProposeFailure.NotLeader, default, "it is not the leader of the Raft log", AnswerSender.NodeOf(status.Leader));
        return refusal is null;
    }
}
