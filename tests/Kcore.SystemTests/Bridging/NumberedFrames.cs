using System.Net;
using System.Net.Sockets;
using Kcore.TestKit;
using Kcore.TestKit.Lan;

namespace Kcore.SystemTests.Bridging;

/// <summary>Sends numbered datagrams to a guest that moves between namespaces. It never answers, so switches learn nothing.</summary>
internal sealed class NumberedFrames : IAsyncDisposable
{
    private const int Port = 5001;

    /// <summary>SOL_SOCKET and SO_RCVBUFFORCE of socket(7).</summary>
    private const int SocketLevel = 1, ForcedBuffer = 33;

    private readonly HashSet<int> _arrived = [];
    private readonly PeriodicTimer _pace = new(TimeSpan.FromMilliseconds(5));
    private readonly Dictionary<string, Socket> _receivers;
    private readonly Task _sending;
    private int _sent;

    public NumberedFrames(string from, IPAddress guest, IEnumerable<string> places)
    {
        _receivers = places.ToDictionary(place => place, Open, StringComparer.Ordinal);
        _sending = SendAsync(from, new IPEndPoint(guest, Port));
    }

    /// <summary>The number of the last frame. The first has the number 1.</summary>
    public int Sent => Volatile.Read(ref _sent);

    /// <summary>Waits until a frame that is sent from now on arrives in a namespace, and returns its number.</summary>
    public async Task<int> NextAtAsync(string place)
    {
        int before = Sent, number;
        byte[] datagram = new byte[sizeof(int)];
        do
        {
            await _receivers[place].ReceiveAsync(datagram).WaitAsync(Until.Timeout);
            number = BitConverter.ToInt32(datagram);
            _arrived.Add(number);
        }
        while (number <= before);

        return number;
    }

    /// <summary>Returns the frames from <paramref name="first"/> to <paramref name="last"/> that have arrived nowhere.</summary>
    public int[] Lost(int first, int last)
    {
        byte[] datagram = new byte[sizeof(int)];
        foreach (Socket receiver in _receivers.Values)
        {
            while (receiver.Available > 0)
            {
                receiver.Receive(datagram);
                _arrived.Add(BitConverter.ToInt32(datagram));
            }
        }

        return [.. Enumerable.Range(first, last - first + 1).Where(number => !_arrived.Contains(number))];
    }

    public async ValueTask DisposeAsync()
    {
        _pace.Dispose();
        await _sending;
        foreach (Socket receiver in _receivers.Values)
        {
            receiver.Dispose();
        }
    }

    /// <summary>The buffer holds the frames of several minutes, so a slow test loses none.</summary>
    private static Socket Open(string netns)
    {
        Socket socket = Netns.Run(netns, () => new Socket(AddressFamily.InterNetwork, SocketType.Dgram, ProtocolType.Udp));
        socket.SetRawSocketOption(SocketLevel, ForcedBuffer, BitConverter.GetBytes(32 << 20));
        socket.Bind(new IPEndPoint(IPAddress.Any, Port));
        return socket;
    }

    private async Task SendAsync(string from, IPEndPoint guest)
    {
        using Socket sender = Open(from);
        while (await _pace.WaitForNextTickAsync())
        {
            await sender.SendToAsync(BitConverter.GetBytes(Interlocked.Increment(ref _sent)), guest);
        }
    }
}
