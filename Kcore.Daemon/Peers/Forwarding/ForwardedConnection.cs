using System.IO.Pipelines;
using Kcore.Daemon.Cluster.Streams;
using Kcore.Daemon.Requests;
using Microsoft.AspNetCore.Connections;

namespace Kcore.Daemon.Peers.Forwarding;

/// <summary>
/// Presents a stream from another node to the HTTP server as a connection. It always reads ahead, so that the server notices a disconnected caller while it
/// still processes the request.
/// </summary>
internal sealed class ForwardedConnection : DefaultConnectionContext
{
    private const int PieceBytes = 16 * 1024;

    private static readonly PipeOptions Buffers = new(
        LargeBlocks.Pool, pauseWriterThreshold: 4 * LargeBlocks.BlockBytes,
        resumeWriterThreshold: 2 * LargeBlocks.BlockBytes, useSynchronizationContext: false);

    private readonly PeerStream _stream;
    private readonly Stream _content;
    private readonly Pipe _incoming = new(Buffers);
    private readonly Pipe _outgoing = new(Buffers);
    private readonly CancellationTokenSource _closed = new();

    /// <param name="stream">The caller owns the stream and keeps it open until <see cref="RunAsync"/> has returned.</param>
    /// <param name="caller">The result of <see cref="ApiCaller.Of"/> for every request of this connection.</param>
    /// <param name="content">The stream as it continues after the greeting.</param>
    public ForwardedConnection(PeerStream stream, Stream content, ApiCaller caller)
        : base(Guid.NewGuid().ToString("n"))
    {
        _stream = stream;
        _content = content;
        Transport = new Ends(_incoming.Reader, _outgoing.Writer);
        ConnectionClosed = _closed.Token;
        Features.Set(caller);
    }

    /// <summary>Copies bytes in both directions until the server ends the connection, the peer disconnects, or the token is cancelled.</summary>
    /// <param name="greeting">Sent before the output of the server.</param>
    /// <param name="token">Aborts the connection.</param>
    public async Task RunAsync(StreamFrame greeting, CancellationToken token)
    {
        await using CancellationTokenRegistration abort = token.Register(_stream.Abort);
        Task receiving = ReceiveAsync();
        await SendAsync(greeting);
        _stream.Abort();
        await receiving;
    }

    public override void Abort(ConnectionAbortedException abortReason) => _stream.Abort();

    public override async ValueTask DisposeAsync()
    {
        // The server has finished reading and writing. Completing both pipes ends the copying in both directions.
        await _incoming.Reader.CompleteAsync();
        await _outgoing.Writer.CompleteAsync();
        await base.DisposeAsync();
    }

    private async Task ReceiveAsync()
    {
        try
        {
            while (await _content.ReadAsync(_incoming.Writer.GetMemory(PieceBytes)) is > 0 and var read)
            {
                _incoming.Writer.Advance(read);
                if ((await _incoming.Writer.FlushAsync()).IsCompleted)
                {
                    // The server has answered without reading the whole request. The answer may not have been sent yet.
                    await _incoming.Writer.CompleteAsync();
                    return;
                }
            }
        }
        catch (Exception e) when (e is IOException or ObjectDisposedException)
        {
            // The caller has disconnected. The cancellation below tells the server.
        }

        // Stop sending as well, because a request that ignores its cancellation would keep the stream open.
        _outgoing.Reader.CancelPendingRead();
        await _incoming.Writer.CompleteAsync();
        await _closed.CancelAsync();
    }

    private async Task SendAsync(StreamFrame greeting)
    {
        try
        {
            await StreamFrame.WriteAsync(_stream, greeting, CancellationToken.None);
            while (true)
            {
                ReadResult result = await _outgoing.Reader.ReadAsync();
                if (result.IsCanceled)
                {
                    break;
                }

                foreach (ReadOnlyMemory<byte> piece in result.Buffer)
                {
                    await _content.WriteAsync(piece);
                }

                _outgoing.Reader.AdvanceTo(result.Buffer.End);
                if (result.IsCompleted)
                {
                    await _stream.ShutdownAsync();
                    break;
                }
            }
        }
        catch (Exception e) when (e is IOException or ObjectDisposedException)
        {
            // The caller has disconnected.
        }

        await _outgoing.Reader.CompleteAsync();
    }

    private sealed record Ends(PipeReader Input, PipeWriter Output) : IDuplexPipe;
}
