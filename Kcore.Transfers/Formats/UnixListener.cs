using System.Net.Sockets;

namespace Kcore.Transfers.Formats;

internal static class UnixListener
{
    /// <summary>Creates a socket whose file appears only when it accepts connections.</summary>
    public static Socket Open(string path)
    {
        var socket = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        try
        {
            socket.Bind(new UnixDomainSocketEndPoint(path + ".new"));
            socket.Listen();
            File.Move(path + ".new", path);
            return socket;
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }
}
