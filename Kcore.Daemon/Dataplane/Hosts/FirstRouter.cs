using System.Net;
using System.Net.Sockets;
using System.Security.Cryptography;
using Kcore.Daemon.Reconciliation;

namespace Kcore.Daemon.Dataplane.Hosts;

/// <summary>
/// Finds the address from which the default gateway sends packets to this host, as traceroute does. It often differs from the address of the gateway itself. If this
/// host is a VM of Kcore, it is the address of the VM's host in the transit range of that cluster.
/// </summary>
internal static class FirstRouter
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(2);

    /// <summary>An address that leads to the default gateway. It is for documentation (RFC 5737), and the packet does not pass the gateway.</summary>
    private static readonly IPEndPoint Beyond = new(new IPAddress([192, 0, 2, 1]), 0);

    /// <summary>Returns null if there is no gateway, or if it sends no answer.</summary>
    public static async Task<IPAddress?> FindAsync(TimeProvider time, CancellationToken token)
    {
        byte[] request = new byte[EchoPacket.Bytes], received = new byte[256];
        EchoPacket.WriteRequest(request, (ushort)RandomNumberGenerator.GetInt32(ushort.MaxValue), 1, RandomNumberGenerator.GetBytes(EchoPacket.CookieBytes));
        using var limit = new TimeLimit(Timeout, time, token);
        try
        {
            using var socket = new Socket(AddressFamily.InterNetwork, SocketType.Raw, ProtocolType.Icmp) { Ttl = 1 };
            await socket.SendToAsync(request, Beyond, limit.Token);
            while (true)
            {
                SocketReceiveFromResult result = await socket.ReceiveFromAsync(received, new IPEndPoint(IPAddress.Any, 0), limit.Token);
                if (EchoPacket.IsDropReport(received.AsSpan(0, result.ReceivedBytes), request))
                {
                    return ((IPEndPoint)result.RemoteEndPoint).Address;
                }
            }
        }
        catch (SocketException)
        {
            return null;
        }
        catch (OperationCanceledException) when (!token.IsCancellationRequested)
        {
            return null;
        }
    }
}
