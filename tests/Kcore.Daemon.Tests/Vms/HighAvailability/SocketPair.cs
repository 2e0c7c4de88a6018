using System.Net.Sockets;

namespace Kcore.Daemon.Tests.Vms.HighAvailability;

internal static class SocketPair
{
    /// <summary>Returns both ends of a new connection.</summary>
    /// <param name="directory">Has a Unix socket during the call.</param>
    public static async Task<(Socket Client, Socket Server)> OpenAsync(string directory, CancellationToken token)
    {
        var place = new UnixDomainSocketEndPoint(Path.Combine(directory, Guid.NewGuid().ToString("n")));
        using var listener = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        listener.Bind(place);
        listener.Listen();
        var client = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        await client.ConnectAsync(place, token);
        return (client, await listener.AcceptAsync(token));
    }
}
