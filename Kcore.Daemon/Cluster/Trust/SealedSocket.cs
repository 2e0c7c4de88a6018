using System.Net;
using System.Net.Sockets;
using System.Security.Cryptography;
using Kcore.Gossip;
using Kcore.Gossip.Wire.Sealing;
using Kcore.Transfers.Programs;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Cluster.Trust;

/// <summary>
/// The UDP socket of gossip. It encrypts each message with a key that the receiver has, and accepts only authenticated messages that are not replays.
/// Only the gossip loop uses it. It has no queue of its own: unread datagrams wait in the kernel's buffer, which holds some thousand of them.
/// </summary>
internal sealed partial class SealedSocket : IDisposable
{
    private const int CookieKeySize = 32;
    private const int MaxPeers = 4096;

    /// <summary>
    /// Number of consecutive errors after which the loop no longer waits for the socket. A permanent error would otherwise occupy a whole processor.
    /// </summary>
    private const int MaxErrors = 16;

    private readonly Socket _socket;
    private readonly SealedChannel _channel;
    private readonly KeyRing _ring;
    private readonly PeerKeys _peers;
    private readonly TimeProvider _time;
    private readonly long _started;
    private readonly ILogger _logger;
    private readonly byte[] _outgoing = GC.AllocateUninitializedArray<byte>(DatagramHeader.MaxDatagram, pinned: true);
    private readonly byte[] _incoming = GC.AllocateUninitializedArray<byte>(DatagramHeader.MaxDatagram + 1, pinned: true);
    private readonly byte[] _plaintext = new byte[DatagramHeader.MaxPlaintext];
    private readonly byte[] _reply = new byte[DatagramHeader.MaxDatagram];
    private readonly SocketAddress _from = new(AddressFamily.InterNetwork);
    private readonly IPEndPoint _any = new(IPAddress.Any, 0);

    // Cache both representations of each address, so that they are not created for every datagram.
    private readonly Dictionary<SocketAddress, IPEndPoint> _sources = [];
    private readonly Dictionary<IPEndPoint, SocketAddress> _targets = [];
    private int _errors;
    private long _dropped;
    private long _notSealed;

    /// <param name="port">The UDP port.</param>
    /// <param name="self">This node.</param>
    /// <param name="bootEpoch">The number of this start.</param>
    /// <param name="ring">The key ring.</param>
    /// <param name="scope">The cluster and epoch.</param>
    /// <param name="peers">The keys that other nodes have.</param>
    /// <param name="time">The clock.</param>
    /// <param name="started">The timestamp at which the time of the replay protection is zero.</param>
    /// <param name="logger">The log.</param>
    public SealedSocket(
        int port, NodeId self, uint bootEpoch, KeyRing ring, ClusterRef scope, PeerKeys peers, TimeProvider time, long started, ILogger logger)
    {
        _ring = ring;
        _peers = peers;
        _time = time;
        _started = started;
        _logger = logger;
        Span<byte> cookieKey = stackalloc byte[CookieKeySize];
        RandomNumberGenerator.Fill(cookieKey);
        _channel = new SealedChannel(self.Value, NewBoot(bootEpoch), ring, scope, cookieKey);
        CryptographicOperations.ZeroMemory(cookieKey);
        _socket = new Socket(AddressFamily.InterNetwork, SocketType.Dgram, ProtocolType.Udp) { Blocking = false };
        _socket.SetReceiveBuffer(4 << 20);
        _socket.Bind(new IPEndPoint(IPAddress.Any, port));
    }

    public SideChannel Side { get; init; } = new();

    private TimeSpan Now => _time.GetElapsedTime(_started);

    /// <summary>Changes the number of this start. Needed if peers remember a later start of this node, because they ignore earlier ones.</summary>
    public void ChangeBoot(uint epoch) => _channel.ChangeBoot(NewBoot(epoch));

    /// <summary>Sends a message. Errors are only logged, because gossip treats the message as lost.</summary>
    public void Send(NodeId? to, IPEndPoint endpoint, ReadOnlyMemory<byte> payload)
    {
        // If nothing is known about the receiver, its keys are unknown too. During a rotation, send the message once with each key.
        uint heard = to is { } known ? _channel.LatestKeyOf(known.Value) : 0;
        foreach (uint keyId in _ring.SendKeys(id => to is { } node && (_peers.Holds(node, id) || heard == id)))
        {
            int length = _channel.Seal(payload, to?.Value, endpoint, keyId, Now, _outgoing);
            if (length == 0)
            {
                if (long.IsPow2(++_notSealed))
                {
                    Log.NotSealed(_logger);
                }

                return;
            }

            Send(_outgoing.AsSpan(0, length), endpoint);
        }
    }

    /// <summary>The handle to wait on until a datagram arrives. Null while the socket returns only errors.</summary>
    public SafeSocketHandle? Readable => _errors < MaxErrors ? _socket.SafeHandle : null;

    /// <summary>Reads one datagram from the socket. Returns false if there is none.</summary>
    /// <param name="message">The message, whose payload is valid until the next call. Null if the datagram was not a valid message of a peer.</param>
    public bool TryTake(out GossipInput.Datagram? message)
    {
        message = null;
        try
        {
            if (!_socket.Poll(0, SelectMode.SelectRead))
            {
                _errors = 0;
                return false;
            }

            int length = _socket.ReceiveFrom(_incoming, SocketFlags.None, _from);
            _errors = 0;
            message = Open(_incoming.AsSpan(0, length));
            return true;
        }
        catch (SocketException e)
        {
            // The error belongs to an earlier send, or the checksum of a datagram was wrong. The socket still works.
            Log.NotReceived(_logger, e.SocketErrorCode);
            return ++_errors < MaxErrors;
        }
    }

    public void Dispose()
    {
        ForkLock.Hold(_socket.Dispose);
        _channel.Dispose();
    }

    private GossipInput.Datagram? Open(ReadOnlySpan<byte> datagram)
    {
        if (datagram is [not DatagramHeader.Magic, ..] && Side.Receiver?.Invoke(datagram) == true)
        {
            return null;
        }

        if (KeyEnvelope.IsQuestion(datagram))
        {
            Side.Mail?.Deliver(datagram, ReplyTo((IPEndPoint)_any.Create(_from)));
            return null;
        }

        bool isKnown = _sources.TryGetValue(_from, out IPEndPoint? source);
        source ??= (IPEndPoint)_any.Create(_from);
        Received received = _channel.Receive(datagram, source, _plaintext, Now, _reply);
        if (received.ReplyLength > 0)
        {
            Send(_reply.AsSpan(0, received.ReplyLength), received.ReplyTo!);
        }

        switch (received.Reason)
        {
            case DropReason.None:
                if (!isKnown)
                {
                    // Cache only authenticated senders, so that other hosts cannot fill the cache.
                    Remember(_sources, source.Serialize(), source);
                }

                return new GossipInput.Datagram(
                    new NodeId(received.Opened.Sender), source, _plaintext.AsMemory(received.Start, received.Length));
            case DropReason.Handshake or DropReason.Unproven:
                return null;
            default:
                // Log only the counts that are powers of two. A flood is then visible but does not fill the log.
                if (long.IsPow2(++_dropped))
                {
                    Log.Dropped(_logger, _dropped, received.Reason);
                }

                return null;
        }
    }

    /// <summary>The result may be called on any thread, also after this object was disposed.</summary>
    private Action<byte[]> ReplyTo(IPEndPoint source) => datagram =>
    {
        try
        {
            _socket.SendTo(datagram, source);
        }
        catch (Exception e) when (e is SocketException or ObjectDisposedException)
        {
            // The sender asks again.
        }
    };

    private static void Remember<TKey, TValue>(Dictionary<TKey, TValue> cache, TKey key, TValue value)
        where TKey : notnull
    {
        if (cache.Count >= MaxPeers)
        {
            cache.Clear();
        }

        cache[key] = value;
    }

    private static BootId NewBoot(uint epoch) => new(epoch, (uint)RandomNumberGenerator.GetInt32(int.MaxValue));

    private void Send(ReadOnlySpan<byte> datagram, IPEndPoint endpoint)
    {
        if (!_targets.TryGetValue(endpoint, out SocketAddress? target))
        {
            Remember(_targets, endpoint, target = endpoint.Serialize());
        }

        try
        {
            _socket.SendTo(datagram, SocketFlags.None, target);
        }
        catch (SocketException e)
        {
            // The host is unreachable, there is no route, or the buffer is full. Gossip treats the datagram as lost.
            Log.NotSent(_logger, endpoint, e.SocketErrorCode);
        }
    }

    private static partial class Log
    {
        [LoggerMessage(1120, LogLevel.Debug, "Datagram to {Endpoint} not sent: {Error}")]
        public static partial void NotSent(ILogger logger, IPEndPoint endpoint, SocketError error);

        [LoggerMessage(1121, LogLevel.Error, "A datagram could not be encrypted, because the message counter of this start is exhausted: restart kcored")]
        public static partial void NotSealed(ILogger logger);

        [LoggerMessage(1124, LogLevel.Debug, "No datagram received: {Error}")]
        public static partial void NotReceived(ILogger logger, SocketError error);

        [LoggerMessage(1123, LogLevel.Warning, "{Count} datagrams dropped so far; the latest: {Reason}")]
        public static partial void Dropped(ILogger logger, long count, DropReason reason);
    }
}
