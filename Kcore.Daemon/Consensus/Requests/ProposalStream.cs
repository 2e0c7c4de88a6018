using System.Collections.Concurrent;
using Kcore.Daemon.Cluster.Streams;
using Kcore.Gossip;
using Kcore.Gossip.Wire;

namespace Kcore.Daemon.Consensus.Requests;

/// <summary>The client side of a stream of proposals. It carries many requests at once and assigns the answers by number. Thread-safe.</summary>
internal sealed class ProposalStream : IAsyncDisposable
{
    private readonly ConcurrentDictionary<ulong, TaskCompletionSource<ConsensusReply>> _asked = new();
    private readonly CancellationTokenSource _end = new();
    private readonly Stream _stream;
    private readonly FrameWriter _questions;
    private readonly Task _reading;
    private ulong _number;
    private volatile bool _isBroken;

    /// <param name="stream">An open stream to a node that serves <see cref="StreamKind.Propose"/>. This object disposes it.</param>
    public ProposalStream(Stream stream)
    {
        _stream = stream;
        _questions = new FrameWriter(stream);
        _reading = ReadAsync();
    }

    /// <summary>True if the stream has ended, so that no more answers can arrive.</summary>
    public bool IsBroken => _isBroken;

    /// <inheritdoc cref="PeerStream.Relay"/>
    public NodeId? Relay => (_stream as PeerStream)?.Relay;

    /// <param name="request">The command, or an empty body for a read.</param>
    /// <param name="token">Cancels the wait for the answer.</param>
    /// <param name="kind"><see cref="StreamKind.Propose"/> or <see cref="StreamKind.Read"/>.</param>
    /// <exception cref="IOException">The stream broke. The command may or may not have been appended to the log.</exception>
    public async Task<ConsensusReply> AskAsync(ConsensusRequest request, CancellationToken token, StreamKind kind = StreamKind.Propose)
    {
        ulong number = Interlocked.Increment(ref _number);
        var answer = new TaskCompletionSource<ConsensusReply>(TaskCreationOptions.RunContinuationsAsynchronously);
        _asked[number] = answer;
        try
        {
            if (_isBroken)
            {
                throw Broken();
            }

            // Do not use the caller's token. A partly written frame would break the stream for all callers.
            await _questions.WriteAsync(kind, (request with { Number = number }).Encode(), _end.Token);
            return await answer.Task.WaitAsync(token);
        }
        catch (Exception e) when (e is ObjectDisposedException || (e is OperationCanceledException && !token.IsCancellationRequested))
        {
            throw Broken();
        }
        finally
        {
            _asked.TryRemove(number, out _);
        }
    }

    public async ValueTask DisposeAsync()
    {
        _isBroken = true;
        await _end.CancelAsync();
        await _reading;
    }

    private async Task ReadAsync()
    {
        try
        {
            while (await StreamFrame.ReadAsync(_stream, _end.Token) is { Kind: StreamKind.Propose } frame)
            {
                ConsensusReply reply = ConsensusReply.Decode(frame.Body);
                if (_asked.TryGetValue(reply.Number, out TaskCompletionSource<ConsensusReply>? answer))
                {
                    answer.TrySetResult(reply);
                }
            }
        }
        catch (Exception e) when (e is IOException or InvalidDataException or WireFormatException or OperationCanceledException or ObjectDisposedException)
        {
            // The stream has ended. The cause does not matter.
        }

        // Later callers see this flag. Earlier callers are in the table and get the exception below.
        _isBroken = true;
        await _stream.DisposeAsync();
        foreach (TaskCompletionSource<ConsensusReply> answer in _asked.Values)
        {
            answer.TrySetException(Broken());
        }
    }

    private static IOException Broken() => new("the stream to the leader broke");
}
