using System.Net.Sockets;

namespace Kcore.Daemon.Platform;

/// <summary>An accepted Unix socket, which <see cref="StreamPump"/> can read on a thread of its own.</summary>
internal sealed class UnixStream(Socket socket) : NetworkStream(socket, ownsSocket: true), IAbortable
{
    public override int Read(Span<byte> buffer)
    {
        try
        {
            // Call poll(2) on this thread, because the runtime's own poller would cost another wake-up.
            Socket.Poll(Timeout.InfiniteTimeSpan, SelectMode.SelectRead);
            return Socket.Receive(buffer);
        }
        catch (SocketException e)
        {
            throw new IOException(e.Message, e);
        }
    }

    public void Abort()
    {
        try
        {
            Socket.Shutdown(SocketShutdown.Both);
        }
        catch (Exception e) when (e is SocketException or ObjectDisposedException)
        {
            // The connection is already closed.
        }
    }
}
