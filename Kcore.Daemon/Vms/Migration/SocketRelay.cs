using System.Net.Sockets;
using Kcore.Daemon.Cluster.Streams;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Replication;

namespace Kcore.Daemon.Vms.Migration;

/// <summary>Connects the first client of a Unix socket with another node, to which the connection exists already.</summary>
internal sealed class SocketRelay : IAsyncDisposable
{
    private readonly CancellationTokenSource _end = new();
    private readonly Task _running;

    private SocketRelay(IListener listener, PeerConnection remote) => _running = RunAsync(listener, remote);

    /// <param name="path">The socket. An old one of this name is replaced.</param>
    /// <param name="remote">The connection, which the relay then owns.</param>
    public static SocketRelay Start(string path, PeerConnection remote)
    {
        IListener listener = HypervisorUser.Listen(path);
        return new SocketRelay(listener, remote);
    }

    public async ValueTask DisposeAsync()
    {
        await _end.CancelAsync();
        await _running;
        _end.Dispose();
    }

    private async Task RunAsync(IListener listener, PeerConnection remote)
    {
        await using (remote)
        {
            try
            {
                Stream client;
                using (listener)
                {
                    client = await listener.AcceptAsync(_end.Token);
                }

                await using Stream local = client;
                await Splice.RunAsync(local, remote.Stream, _end.Token);
            }
            catch (Exception e) when (e is IOException or SocketException or OperationCanceledException)
            {
                // The hypervisors notice the end of the connection themselves.
            }
        }
    }
}
