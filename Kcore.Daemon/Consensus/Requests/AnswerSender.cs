using System.Buffers;
using Kcore.Daemon.Cluster.Streams;
using Kcore.Daemon.Consensus.Replication;
using Kcore.Daemon.Consensus.State;
using Kcore.Gossip;
using Kcore.Raft;

namespace Kcore.Daemon.Consensus.Requests;

/// <summary>
/// Sends the answers to the proposals that arrive on one stream. The consensus loop sends all answers of one round in one write. If the stream breaks, its
/// answers are lost. This is acceptable because every command can be repeated.
/// </summary>
/// <param name="stream">The stream. Nothing else writes to it until <see cref="Close"/>.</param>
/// <param name="max">Maximum number of proposals in progress.</param>
internal sealed class AnswerSender(PeerStream stream, int max) : IProposalAnswers<ConsensusResult>
{
    private readonly Lock _turn = new();
    private readonly ArrayBufferWriter<byte> _buffer = new(1024);
    private TaskCompletionSource? _roomWanted;
    private int _underWay;
    private bool _isOver;

    /// <summary>Waits until one more proposal may be in progress. Only one caller at a time.</summary>
    public async ValueTask EnterAsync(CancellationToken token)
    {
        Task room = Task.CompletedTask;
        lock (_turn)
        {
            if (_underWay < max)
            {
                _underWay++;
            }
            else
            {
                _roomWanted = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
                room = _roomWanted.Task;
            }
        }

        if (!room.IsCompleted)
        {
            await room.WaitAsync(token);
        }
    }

    public void Grant(ulong number, ConsensusResult result) =>
        Add(new ConsensusReply(null, ResultCodec.Encode(result), null, Number: number));

    public void Refuse(ulong number, ProposeException failure) =>
        Add(new ConsensusReply(failure.Failure, default, failure.Message, NodeOf(failure.LeaderHint), number));

    /// <summary>Buffers one answer. <see cref="Send"/> sends it.</summary>
    public void Add(ConsensusReply reply)
    {
        ReadOnlyMemory<byte> body = reply.Encode();
        lock (_turn)
        {
            if (_roomWanted is { } wanted)
            {
                // Pass the free place directly to the waiting caller.
                _roomWanted = null;
                wanted.SetResult();
            }
            else
            {
                _underWay--;
            }

            if (!_isOver)
            {
                StreamFrame.Append(_buffer, StreamKind.Propose, body.Span);
            }
        }
    }

    public void Send()
    {
        lock (_turn)
        {
            if (_isOver || _buffer.WrittenCount == 0)
            {
                return;
            }

            try
            {
                stream.Write(_buffer.WrittenSpan);
            }
            catch (Exception e) when (e is IOException or ObjectDisposedException)
            {
                // The reader of the stream detects the failure as well.
                _isOver = true;
            }

            _buffer.ResetWrittenCount();
        }
    }

    /// <summary>Stops all writes, because the stream is about to be disposed.</summary>
    public void Close()
    {
        lock (_turn)
        {
            _isOver = true;
        }
    }

    public static NodeId? NodeOf(MemberId member) => member.IsNone ? null : new NodeId(member.NodeUid);
}
