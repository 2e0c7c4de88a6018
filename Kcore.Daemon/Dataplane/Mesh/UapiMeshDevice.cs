using System.Net.Sockets;
using System.Text;
using Kcore.Daemon.Reconciliation;
using Kcore.Netlink;
using Kcore.Netlink.Wireguard;

namespace Kcore.Daemon.Dataplane.Mesh;

/// <summary>Configures WireGuard in a wireguard-go process over its Unix socket.</summary>
internal sealed class UapiMeshDevice(string path, TimeProvider time) : IMeshDevice
{
    private static readonly TimeSpan _timeout = TimeSpan.FromSeconds(5);

    /// <summary>The largest accepted answer. A peer takes about 400 bytes, and a cluster has at most a thousand nodes.</summary>
    private const int AnswerBytesMax = 4 * 1024 * 1024;

    public async Task<WireguardInfo> ReadAsync(CancellationToken token) =>
        UapiText.Read(await AskAsync(UapiText.Get, token)) ?? throw new IOException("the answer of wireguard-go cannot be parsed");

    public Task ChangeAsync(WireguardChange change, CancellationToken token) => AskAsync(UapiText.Set(change), token);

    private async Task<string> AskAsync(string request, CancellationToken token)
    {
        using var limit = new TimeLimit(_timeout, time, token);
        try
        {
            using Socket socket = new(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
            await socket.ConnectAsync(new UnixDomainSocketEndPoint(path), limit.Token);
            await socket.SendAsync(Encoding.ASCII.GetBytes(request), limit.Token);
            string answer = await ReceiveAsync(socket, limit.Token);
            return UapiText.Errno(answer) switch
            {
                0 => answer,
                -(int)Errno.EADDRINUSE => throw new PortInUseException(),
                { } errno => throw new IOException($"wireguard-go refused its configuration (errno {errno})"),
                null => throw new IOException("wireguard-go ended its answer early"),
            };
        }
        catch (OperationCanceledException e) when (!token.IsCancellationRequested)
        {
            throw new IOException($"wireguard-go did not answer within {_timeout.TotalSeconds:0} s", e);
        }
        catch (SocketException e)
        {
            throw new IOException($"cannot communicate with wireguard-go: {e.Message}", e);
        }
    }

    /// <summary>Receives until the empty line that ends an answer.</summary>
    private static async Task<string> ReceiveAsync(Socket socket, CancellationToken token)
    {
        StringBuilder answer = new();
        byte[] buffer = new byte[16 * 1024];
        while (answer.Length < AnswerBytesMax)
        {
            int received = await socket.ReceiveAsync(buffer, token);
            answer.Append(Encoding.ASCII.GetString(buffer, 0, received));
            if (received == 0 || (answer.Length >= 2 && answer[^1] == '\n' && answer[^2] == '\n'))
            {
                break;
            }
        }

        return answer.ToString();
    }
}
