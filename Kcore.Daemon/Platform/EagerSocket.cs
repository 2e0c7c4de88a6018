using System.Buffers;
using System.Net;
using System.Net.Sockets;
using Kcore.Netlink.Sockets;

namespace Kcore.Daemon.Platform;

/// <summary>
/// A TCP or Unix socket as a stream whose writes never block. Data that the kernel accepts is sent immediately on the caller's thread, and the rest
/// as soon as there is space. Callers that can wait use <see cref="WriteAsync(ReadOnlyMemory{byte}, CancellationToken)"/>. Others check
/// <see cref="WaitingBytes"/> first. Synchronous reads block the calling thread.
/// </summary>
/// <remarks>Make no asynchronous call on the socket itself, also not to connect it. <see cref="SocketReadiness"/> gives the reason.</remarks>
internal sealed class EagerSocket : Stream, IAbortable
{
    private readonly Socket _socket;
    private readonly SocketReadiness _readiness;
    private readonly Lock _turn = new();
    private ArrayBufferWriter<byte> _waiting = new(256);
    private ArrayBufferWriter<byte> _leaving = new(256);
    private Task _sending = Task.CompletedTask;
    private int _readTimeout = System.Threading.Timeout.Infinite;

    /// <param name="socket">This object then owns it.</param>
    public EagerSocket(Socket socket)
    {
        _socket = socket;
        _readiness = new SocketReadiness(socket.SafeHandle);
        socket.Blocking = false;
    }

    /// <summary>Number of bytes that were written but not yet accepted by the kernel.</summary>
    public int WaitingBytes
    {
        get
        {
            lock (_turn)
            {
                return _waiting.WrittenCount + _leaving.WrittenCount;
            }
        }
    }

    /// <summary>The address of this end of the connection.</summary>
    /// <exception cref="IOException">The peer has reset the connection. The runtime then assumes that it was never made.</exception>
    public IPAddress LocalAddress => (_socket.LocalEndPoint as IPEndPoint)?.Address ?? throw new IOException("the connection broke");

    public override bool CanRead => true;

    public override bool CanSeek => false;

    public override bool CanWrite => true;

    public override bool CanTimeout => true;

    /// <summary>How long <see cref="Read(Span{byte})"/> waits for data, in milliseconds.</summary>
    public override int ReadTimeout
    {
        get => _readTimeout;
        set => _readTimeout = value;
    }

    public override long Length => throw new NotSupportedException();

    public override long Position
    {
        get => throw new NotSupportedException();
        set => throw new NotSupportedException();
    }

    /// <exception cref="SocketException">The other side refuses the connection, or cannot be reached.</exception>
    public async Task ConnectAsync(EndPoint other, CancellationToken token)
    {
        if (BeginConnect(other))
        {
            await _readiness.ToWriteAsync().WaitAsync(token);
            if (_socket.GetSocketOption(SocketOptionLevel.Socket, SocketOptionName.Error) is int error and not 0)
            {
                throw new SocketException(error);
            }
        }
    }

    /// <summary>
    /// Closes the connection if the other host does not answer for about this long. On an idle connection, the kernel sends a probe after half of
    /// that time (tcp(7), SO_KEEPALIVE and TCP_USER_TIMEOUT).
    /// </summary>
    /// <param name="limit">At least 2 s.</param>
    public void LimitSilence(TimeSpan limit)
    {
        const int TcpUserTimeout = 18;
        int half = (int)limit.TotalSeconds / 2;
        _socket.SetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveTime, half);
        _socket.SetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveInterval, Math.Max(half / 2, 1));
        _socket.SetSocketOption(SocketOptionLevel.Socket, SocketOptionName.KeepAlive, true);
        _socket.SetRawSocketOption((int)SocketOptionLevel.Tcp, TcpUserTimeout, BitConverter.GetBytes((int)limit.TotalMilliseconds));
    }

    /// <summary>Shuts down both directions. Pending and later reads and writes end. Thread-safe.</summary>
    public void Abort()
    {
        try
        {
            _socket.Shutdown(SocketShutdown.Both);
        }
        catch (Exception e) when (e is SocketException or ObjectDisposedException)
        {
            // The connection is already closed.
        }
    }

    /// <exception cref="IOException">The connection broke, or no data arrived in time.</exception>
    public override int Read(Span<byte> buffer)
    {
        try
        {
            while (true)
            {
                // SslStream makes an empty read before each real one. Waiting in both would cost a system call more.
                if ((buffer.IsEmpty ? 0 : ReceiveNow(buffer)) is { } read)
                {
                    return read;
                }

                // Call poll(2) on this thread, because the runtime's own poller and thread pool would cost two more wake-ups.
                TimeSpan limit = TimeSpan.FromMilliseconds(_readTimeout < 0 ? int.MaxValue / 1000 : Math.Min(_readTimeout, int.MaxValue / 1000));
                if (!_socket.Poll(limit, SelectMode.SelectRead) && _readTimeout >= 0)
                {
                    throw new IOException("nothing came in time");
                }
            }
        }
        catch (Exception e) when (e is SocketException or ObjectDisposedException)
        {
            throw new IOException("the connection broke", e);
        }
    }

    public override int Read(byte[] buffer, int offset, int count) => Read(buffer.AsSpan(offset, count));

    public override async ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default)
    {
        try
        {
            while (true)
            {
                cancellationToken.ThrowIfCancellationRequested();
                if (ReceiveNow(buffer.Span) is { } read)
                {
                    return read;
                }

                await _readiness.ToReadAsync().WaitAsync(cancellationToken);
            }
        }
        catch (Exception e) when (e is SocketException or ObjectDisposedException)
        {
            throw new IOException("the connection broke", e);
        }
    }

    public override Task<int> ReadAsync(byte[] buffer, int offset, int count, CancellationToken cancellationToken) =>
        ReadAsync(buffer.AsMemory(offset, count), cancellationToken).AsTask();

    /// <summary>Sends or queues the data and returns immediately.</summary>
    /// <exception cref="IOException">The connection broke.</exception>
    public override void Write(ReadOnlySpan<byte> buffer)
    {
        lock (_turn)
        {
            if (_sending.IsFaulted)
            {
                throw new IOException("the connection broke", _sending.Exception);
            }

            bool isIdle = _waiting.WrittenCount + _leaving.WrittenCount == 0;
            if (isIdle)
            {
                buffer = buffer[SendNow(buffer)..];
            }

            if (buffer.IsEmpty)
            {
                return;
            }

            _waiting.Write(buffer);
            if (isIdle)
            {
                _sending = SendRestAsync();
            }
        }
    }

    public override void Write(byte[] buffer, int offset, int count) => Write(buffer.AsSpan(offset, count));

    /// <summary>Returns when the kernel has accepted all data.</summary>
    /// <exception cref="IOException">The connection broke.</exception>
    public override async ValueTask WriteAsync(ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken = default)
    {
        Write(buffer.Span);
        await FlushAsync(cancellationToken);
    }

    public override Task WriteAsync(byte[] buffer, int offset, int count, CancellationToken cancellationToken) =>
        WriteAsync(buffer.AsMemory(offset, count), cancellationToken).AsTask();

    public override void Flush()
    {
        // Nothing to do, because data is always sent as soon as the kernel accepts it.
    }

    /// <summary>Returns when the kernel has accepted all data.</summary>
    public override Task FlushAsync(CancellationToken cancellationToken)
    {
        Task sending;
        lock (_turn)
        {
            sending = _sending;
        }

        return sending.IsCompletedSuccessfully ? Task.CompletedTask : sending.WaitAsync(cancellationToken);
    }

    public override long Seek(long offset, SeekOrigin origin) => throw new NotSupportedException();

    public override void SetLength(long value) => throw new NotSupportedException();

    protected override void Dispose(bool disposing)
    {
        if (disposing)
        {
            // Shut the connection down first, because closing a socket does not wake a thread that waits for it in poll(2).
            Abort();
            _readiness.Dispose();
            _socket.Dispose();
        }

        base.Dispose(disposing);
    }

    /// <returns>True if the connection is not complete yet.</returns>
    private bool BeginConnect(EndPoint other)
    {
        try
        {
            _socket.Connect(other);
            return false;
        }
        catch (SocketException e) when (e.SocketErrorCode == SocketError.WouldBlock)
        {
            return true;
        }
    }

    /// <returns>Null if nothing has arrived.</returns>
    private int? ReceiveNow(Span<byte> buffer)
    {
        int read = _socket.Receive(buffer, SocketFlags.None, out SocketError error);
        return error switch
        {
            SocketError.Success => read,
            SocketError.WouldBlock => null,
            _ => throw new IOException("the connection broke", new SocketException((int)error)),
        };
    }

    private int SendNow(ReadOnlySpan<byte> bytes)
    {
        try
        {
            int sent = _socket.Send(bytes, SocketFlags.None, out SocketError error);
            return error switch
            {
                SocketError.Success => sent,
                SocketError.WouldBlock => 0,
                _ => throw new IOException("the connection broke", new SocketException((int)error)),
            };
        }
        catch (ObjectDisposedException e)
        {
            throw new IOException("the connection broke", e);
        }
    }

    private async Task SendRestAsync()
    {
        try
        {
            while (TryTakeWaiting())
            {
                for (ReadOnlyMemory<byte> rest = _leaving.WrittenMemory; !rest.IsEmpty;)
                {
                    await _readiness.ToWriteAsync();
                    rest = rest[SendNow(rest.Span)..];
                }
            }
        }
        catch (Exception e) when (e is SocketException or ObjectDisposedException)
        {
            throw new IOException("the connection broke", e);
        }
    }

    private bool TryTakeWaiting()
    {
        lock (_turn)
        {
            _leaving.ResetWrittenCount();
            (_waiting, _leaving) = (_leaving, _waiting);
            return _leaving.WrittenCount > 0;
        }
    }
}
