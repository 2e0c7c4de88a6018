using System.Net.Sockets;

namespace Kcore.Client;

/// <summary>One connection to a daemon. One thread may read while another one writes.</summary>
/// <param name="content">The bytes of the socket, or those inside its TLS session. It owns the socket.</param>
public sealed class ApiStream(Socket socket, Stream content) : Stream
{
    private int _peeked = -1;

    public override bool CanRead => true;

    public override bool CanSeek => false;

    public override bool CanWrite => true;

    public override long Length => throw new NotSupportedException();

    public override long Position
    {
        get => throw new NotSupportedException();
        set => throw new NotSupportedException();
    }

    /// <summary>While true, each read returns one byte. The HTTP client then cannot consume data of the protocol that follows an upgrade.</summary>
    internal bool IsBeforeUpgrade { get; set; }

    /// <summary>While true, a failed write is ignored if an answer has arrived. The daemon refuses a large request before it has read all of it.</summary>
    internal bool IsSendingRequest { get; set; }

    /// <summary>Returns the next byte without consuming it, or -1 at the end.</summary>
    public int Peek() => _peeked >= 0 ? _peeked : _peeked = content.ReadByte();

    /// <summary>Ends the connection, and with it all calls that wait. Any thread may call this.</summary>
    public void Abort() => socket.Dispose();

    public override int Read(byte[] buffer, int offset, int count) => Read(buffer.AsSpan(offset, count));

    public override int Read(Span<byte> buffer)
    {
        if (_peeked < 0 || buffer.IsEmpty)
        {
            return content.Read(IsBeforeUpgrade && !buffer.IsEmpty ? buffer[..1] : buffer);
        }

        (buffer[0], _peeked) = ((byte)_peeked, -1);
        return 1;
    }

    public override Task<int> ReadAsync(byte[] buffer, int offset, int count, CancellationToken cancellationToken) =>
        ReadAsync(buffer.AsMemory(offset, count), cancellationToken).AsTask();

    public override ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default) => _peeked >= 0
        ? ValueTask.FromResult(Read(buffer.Span))
        : content.ReadAsync(IsBeforeUpgrade && !buffer.IsEmpty ? buffer[..1] : buffer, cancellationToken);

    public override void Write(byte[] buffer, int offset, int count) => Write(buffer.AsSpan(offset, count));

    public override void Write(ReadOnlySpan<byte> buffer)
    {
        try
        {
            content.Write(buffer);
        }
        catch (IOException) when (IsSendingRequest && socket.Available > 0)
        {
            // The answer has the reason.
        }
    }

    public override Task WriteAsync(byte[] buffer, int offset, int count, CancellationToken cancellationToken) =>
        WriteAsync(buffer.AsMemory(offset, count), cancellationToken).AsTask();

    public override ValueTask WriteAsync(ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken = default) =>
        content.WriteAsync(buffer, cancellationToken);

    public override void Flush() => content.Flush();

    public override Task FlushAsync(CancellationToken cancellationToken) => content.FlushAsync(cancellationToken);

    public override long Seek(long offset, SeekOrigin origin) => throw new NotSupportedException();

    public override void SetLength(long value) => throw new NotSupportedException();

    /// <summary>Limits the wait of each blocking read and write.</summary>
    internal void LimitWaits(TimeSpan timeout) =>
        socket.SendTimeout = socket.ReceiveTimeout = timeout == Timeout.InfiniteTimeSpan ? 0 : (int)timeout.TotalMilliseconds;

    protected override void Dispose(bool disposing)
    {
        if (disposing)
        {
            content.Dispose();
        }

        base.Dispose(disposing);
    }
}
