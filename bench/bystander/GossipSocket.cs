using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using System.Security.Cryptography;
using Kcore.Gossip;
using Kcore.Gossip.Wire.Sealing;

namespace Kcore.Bench.Bystander;

/// <summary>The gossip socket of one simulated node, with the product's encryption. Only the real node is at its other end.</summary>
internal sealed class GossipSocket : IDisposable
{
    private readonly Lock _lock = new();
    private readonly Stopwatch _clock = Stopwatch.StartNew();
    private readonly Socket _socket = new(AddressFamily.InterNetwork, SocketType.Dgram, ProtocolType.Udp);
    private readonly byte[] _outgoing = new byte[DatagramHeader.MaxDatagram];
    private readonly SealedChannel _channel;
    private readonly KeyRing _ring;
    private readonly IPEndPoint _real;
    private long _sent;

    /// <summary>Opens the socket in the network namespace of the calling thread.</summary>
    public GossipSocket(SimulatedHost host, IPEndPoint real, KeyRing ring, ClusterRef cluster)
    {
        _ring = ring;
        _real = real;
        _channel = new SealedChannel(host.Id.Value, new BootId(1, 1), ring, cluster, RandomNumberGenerator.GetBytes(32));
        _socket.Bind(host.Endpoint);
    }

    public long Sent => Volatile.Read(ref _sent);

    public void Send(NodeId to, ReadOnlyMemory<byte> payload)
    {
        lock (_lock)
        {
            Transmit(_channel.Seal(payload, to.Value, _real, _ring.Active.KeyId, _clock.Elapsed, _outgoing));
        }
    }

    public async Task ReceiveAsync(Action<GossipInput.Datagram> take, CancellationToken token)
    {
        byte[] datagram = new byte[DatagramHeader.MaxDatagram];
        byte[] plaintext = new byte[DatagramHeader.MaxPlaintext];
        while (true)
        {
            int length = await _socket.ReceiveAsync(datagram, token);
            Received received;
            lock (_lock)
            {
                received = _channel.Receive(datagram.AsSpan(0, length), _real, plaintext, _clock.Elapsed, _outgoing);
                Transmit(received.ReplyLength);
            }

            if (received.Reason == DropReason.None)
            {
                byte[] payload = plaintext.AsSpan(received.Start, received.Length).ToArray();
                take(new GossipInput.Datagram(new NodeId(received.Opened.Sender), _real, payload));
            }
        }
    }

    public void Dispose()
    {
        _socket.Dispose();
        _channel.Dispose();
    }

    private void Transmit(int length)
    {
        if (length > 0)
        {
            _socket.SendTo(_outgoing.AsSpan(0, length), _real);
            _sent++;
        }
    }
}
