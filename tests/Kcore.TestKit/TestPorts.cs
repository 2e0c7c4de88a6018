using System.Collections.Concurrent;
using System.Globalization;
using System.Net;
using System.Net.NetworkInformation;
using System.Net.Sockets;

namespace Kcore.TestKit;

/// <summary>Ports for servers that cannot bind port 0, and for addresses on which no server listens.</summary>
/// <remarks>
/// If another test starts a program, the child holds a copy of each socket until its exec. A port can therefore be bound again only if
/// it was closed under <see cref="Transfers.Programs.ForkLock"/>. Any other server that starts again in the test process needs a new port.
/// </remarks>
public static class TestPorts
{
    /// <summary>Above the fixed ports of Kcore and its tests, and above those that browsers refuse.</summary>
    private const int First = 20_000;

    private static readonly ConcurrentQueue<int> Candidates = new(Unused());

    /// <summary>Keeps the garbage collector from closing the locks.</summary>
    private static readonly ConcurrentBag<Socket> Locks = [];

    /// <summary>Returns a port for TCP and UDP that no other caller in any process gets until this process ends.</summary>
    public static int Reserve()
    {
        var claim = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        Locks.Add(claim);
        while (Candidates.TryDequeue(out int port))
        {
            try
            {
                // An abstract name is the lock. Like a port, it belongs to the network namespace and is released when its process ends.
                claim.Bind(new UnixDomainSocketEndPoint($"\0kcore-test-port-{port}"));
                return port;
            }
            catch (SocketException e) when (e.SocketErrorCode == SocketError.AddressAlreadyInUse)
            {
                // Another test process has reserved this port.
            }
        }

        throw new InvalidOperationException($"no port from {First} is free outside of net.ipv4.ip_local_port_range");
    }

    /// <summary>Returns the loopback address with a port from <see cref="Reserve"/>.</summary>
    public static IPEndPoint ReserveOnLoopback() => new(IPAddress.Loopback, Reserve());

    /// <summary>Omits the ports of running servers, and the ephemeral range, which the kernel can give to any socket.</summary>
    private static IEnumerable<int> Unused()
    {
        string range = File.ReadAllText("/proc/sys/net/ipv4/ip_local_port_range");
        int[] ephemeral = [.. range.Split('\t').Select(bound => int.Parse(bound, CultureInfo.InvariantCulture))];
        var host = IPGlobalProperties.GetIPGlobalProperties();
        return Enumerable.Range(First, IPEndPoint.MaxPort - First + 1)
            .Where(port => port < ephemeral[0] || port > ephemeral[1])
            .Except(host.GetActiveTcpListeners().Concat(host.GetActiveUdpListeners()).Select(server => server.Port));
    }
}
