using System.Buffers.Binary;
using System.Globalization;
using System.Net;
using System.Net.Sockets;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Transfers.Programs;

namespace Kcore.Daemon.Catalog.Networks;

/// <summary>Finds the program of this host that listens on an address and port. Searches the network namespace of the calling thread.</summary>
internal sealed class HostPorts
{
    /// <summary>Socket states in /proc/net: TCP_LISTEN, and TCP_CLOSE for unconnected UDP sockets (net/tcp_states.h).</summary>
    private const string Listening = "0A";
    private const string Unconnected = "07";

    /// <summary>Options of asm-generic/socket.h.</summary>
    private const int SolSocket = 1;
    private const int SoReuseAddress = 2;
    private const int SoReusePort = 15;
    private const int SoBindToDevice = 25;

    /// <summary>Stands for a program that has no name, for example because it is ending.</summary>
    public const string Unnamed = "another program";

    private readonly Dictionary<ulong, string> _holders = [];

    /// <param name="Inode">Identifies the socket; 0 for a socket of the kernel itself, such as WireGuard's.</param>
    internal readonly record struct Listener(IPAddress Address, int Port, ulong Inode)
    {
        /// <summary>
        /// True if the socket may receive packets for an IPv4 address, or for any address if that is 0.0.0.0. A socket bound to :: counts as well, although it
        /// may be restricted to IPv6.
        /// </summary>
        public bool MayAnswerAt(IPAddress address) => address.Equals(IPAddress.Any) || Address.Equals(IPAddress.Any) || Address.Equals(IPAddress.IPv6Any) || Address.Equals(address);
    }

    /// <summary>The program, for example "sshd (process 812)"; null if no program listens there.</summary>
    public string? HolderOf(TransportProtocol protocol, IPAddress address, int port) => HoldersOf(protocol, address, port).FirstOrDefault();

    /// <summary>All programs that listen there. Several programs can share a port.</summary>
    public IEnumerable<string> HoldersOf(TransportProtocol protocol, IPAddress address, int port)
    {
        string name = protocol == TransportProtocol.Udp ? "udp" : "tcp";
        string state = protocol == TransportProtocol.Udp ? Unconnected : Listening;
        foreach (string file in (string[])[$"/proc/thread-self/net/{name}", $"/proc/thread-self/net/{name}6"])
        {
            foreach (Listener listener in Parse(Lines(file), state))
            {
                // Test the port by binding to it only if the table has a match. Otherwise the test could block the port of a program that is just starting.
                if (listener.Port == port && listener.MayAnswerAt(address) && ForkLock.Hold(() => IsTaken(protocol, address, port)))
                {
                    yield return Describe(listener.Inode);
                }
            }
        }
    }

    /// <summary>The program that has a UDP port on all devices and shares it with nobody; null if a socket that is bound to one device may have the port as well.</summary>
    public string? ExclusiveHolderOf(int port) => HolderOf(TransportProtocol.Udp, IPAddress.Any, port) is { } holder && !MayShare(port) ? holder : null;

    /// <summary>Sockets in a state, from the lines of a table below /proc/net (proc(5)). Pure.</summary>
    public static IEnumerable<Listener> Parse(IEnumerable<string> lines, string state)
    {
        foreach (string line in lines)
        {
            string[] words = line.Split(' ', StringSplitOptions.RemoveEmptyEntries);
            if (words.Length > 9 && words[3] == state
                && words[1].Split(':') is [var address, var port]
                && AddressOf(address) is { } parsed
                && int.TryParse(port, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out int number)
                && ulong.TryParse(words[9], NumberStyles.None, CultureInfo.InvariantCulture, out ulong inode))
            {
                yield return new Listener(parsed, number, inode);
            }
        }
    }

    private static IEnumerable<string> Lines(string file)
    {
        try
        {
            return File.ReadAllLines(file);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // The file does not exist if the kernel has no IPv6.
            return [];
        }
    }

    /// <summary>Parses an address that is printed as 32-bit words in the host's byte order. Each word holds four bytes in network order.</summary>
    private static IPAddress? AddressOf(string hex)
    {
        if (hex.Length is not (8 or 32))
        {
            return null;
        }

        Span<byte> bytes = stackalloc byte[hex.Length / 2];
        for (int i = 0; i < bytes.Length; i += 4)
        {
            if (!uint.TryParse(hex.AsSpan(i * 2, 8), NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out uint word))
            {
                return null;
            }

            BinaryPrimitives.WriteUInt32LittleEndian(bytes[i..], word);
        }

        IPAddress address = new(bytes);
        return address.IsIPv4MappedToIPv6 ? address.MapToIPv4() : address;
    }

    private static bool IsTaken(TransportProtocol protocol, IPAddress address, int port)
    {
        bool udp = protocol == TransportProtocol.Udp;
        using Socket socket = new(address.AddressFamily, udp ? SocketType.Dgram : SocketType.Stream, udp ? ProtocolType.Udp : ProtocolType.Tcp);
        try
        {
            socket.Bind(new IPEndPoint(address, port));
            return false;
        }
        catch (SocketException e)
        {
            return e.SocketErrorCode == SocketError.AddressAlreadyInUse;
        }
    }

    /// <summary>Binds as DHCP servers do that serve one device. The device is the loopback, so that nobody's packets arrive here.</summary>
    private static bool MayShare(int port)
    {
        using Socket socket = new(AddressFamily.InterNetwork, SocketType.Dgram, ProtocolType.Udp);
        try
        {
            socket.SetRawSocketOption(SolSocket, SoReuseAddress, BitConverter.GetBytes(1));
            socket.SetRawSocketOption(SolSocket, SoReusePort, BitConverter.GetBytes(1));
            socket.SetRawSocketOption(SolSocket, SoBindToDevice, "lo\0"u8);
            socket.Bind(new IPEndPoint(IPAddress.Any, port));
            return true;
        }
        catch (SocketException e)
        {
            return e.SocketErrorCode != SocketError.AddressAlreadyInUse;
        }
    }

    private string Describe(ulong inode)
    {
        if (inode == 0)
        {
            return "the kernel";
        }

        if (!_holders.TryGetValue(inode, out string? holder))
        {
            // Limits the size of the cache. Nearly all queries are about the same few sockets.
            if (_holders.Count > 100)
            {
                _holders.Clear();
            }

            _holders[inode] = holder = Find(inode) ?? Unnamed;
        }

        return holder;
    }

    private static string? Find(ulong inode)
    {
        string socket = string.Create(CultureInfo.InvariantCulture, $"socket:[{inode}]");
        IEnumerable<string> processes = Directory.EnumerateDirectories("/proc").Where(d => char.IsAsciiDigit(Path.GetFileName(d)[0]));

        // This process comes first, because a child that it is just starting has its sockets too.
        foreach (string directory in processes.Prepend(string.Create(CultureInfo.InvariantCulture, $"/proc/{Environment.ProcessId}")))
        {
            try
            {
                if (Directory.EnumerateFileSystemEntries(Path.Combine(directory, "fd")).Any(f => new FileInfo(f).LinkTarget == socket))
                {
                    // A process that is ending has no command line, and still its sockets.
                    bool isEnding = File.ReadAllText(Path.Combine(directory, "cmdline")).Length == 0;
                    return isEnding ? null : $"{File.ReadAllText(Path.Combine(directory, "comm")).TrimEnd()} (process {Path.GetFileName(directory)})";
                }
            }
            catch (Exception e) when (e is IOException or UnauthorizedAccessException)
            {
                // The process has ended in the meantime.
            }
        }

        return null;
    }
}
