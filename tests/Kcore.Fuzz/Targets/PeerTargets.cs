using System.IO.Compression;
using System.Net;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Cluster.Discovery;
using Kcore.Daemon.Cluster.Founding;
using Kcore.Daemon.Cluster.Streams;
using Kcore.Daemon.Cluster.Trust;
using Kcore.Daemon.Consensus.Replication;
using Kcore.Daemon.Consensus.Requests;
using Kcore.Daemon.Dataplane.Hosts;
using Kcore.Daemon.Peers.Forwarding;
using Kcore.Fuzz.Mutators;
using Kcore.Gossip;
using Kcore.Gossip.Wire;
using Kcore.Gossip.Wire.Sealing;

namespace Kcore.Fuzz.Targets;

/// <summary>Messages between nodes on streams, and messages from any host on the LAN.</summary>
internal static class PeerTargets
{
    public static readonly Func<FuzzTarget>[] All =
        [Frame, Packed, Hello, Join, Joined, SeedList, AskKey, GiveKey, Propose, Proposed, Forward, Forwarded, Relay, Dns, Icmp];

    private static readonly ClusterRef Home = new(UInt128.Parse("00112233445566778899aabbccddeeff", System.Globalization.NumberStyles.AllowHexSpecifier, System.Globalization.CultureInfo.InvariantCulture), 3);

    private static readonly IPEndPoint Endpoint = new(new IPAddress([192, 0, 2, 10]), 7946);

    private static FuzzTarget Icmp()
    {
        byte[] request = new byte[EchoPacket.Bytes], cookie = new byte[EchoPacket.CookieBytes], header = [0x45, .. new byte[19]];
        EchoPacket.WriteRequest(request, 1, 1, cookie);
        return new FuzzTarget(
            "icmp",
            new ByteMutator(isBigEndian: true, lengthMax: 256),
            [[.. header, 0, .. request.AsSpan(1)], [.. header, 11, .. new byte[7], .. header, .. request]],
            bytes => EchoPacket.IsReply(bytes, hasIpHeader: true, cookie) || EchoPacket.IsDropReport(bytes, request));
    }

    private static FuzzTarget Frame() => new(
        "stream-frame",
        new ByteMutator(isBigEndian: true),
        [.. new[] { 0, 1, 200, 5000 }.Select(size => Framed(new StreamFrame(StreamKind.Gossip, size == 1, new byte[size])))],
        bytes =>
        {
            // A stream in memory completes synchronously.
            using var stream = new MemoryStream(bytes);
            return StreamFrame.ReadAsync(stream, CancellationToken.None).AsTask().GetAwaiter().GetResult();
        })
    {
        IsRefusal = exception => exception is InvalidDataException or EndOfStreamException,
        Write = value => Framed((StreamFrame)value),

        // The reader allocates the buffer for the body when it has read the length. Only authenticated peers get so far.
        AllocationBase = StreamFrame.MaxBody + (64 * 1024),
        Cost = 4,
    };

    private static byte[] Framed(StreamFrame frame)
    {
        using var stream = new MemoryStream();
        StreamFrame.WriteAsync(stream, frame, CancellationToken.None).AsTask().GetAwaiter().GetResult();
        return stream.ToArray();
    }

    private static FuzzTarget Packed()
    {
        byte[] frame = new byte[200];
        _ = ZstandardEncoder.TryCompress(new byte[5000], frame, out int length);
        byte[][] samples = [[0, 0, 0, 2, 7, 7], [0x80, 0, 0, (byte)length, .. frame[..length]]];
        return new FuzzTarget("packed-stream", new ByteMutator(isBigEndian: true), [.. samples], Read)
        {
            IsRefusal = exception => exception is IOException,
            AllocationBase = 3 * PackedStream.PieceBytesMax,
        };

        static object Read(byte[] bytes)
        {
            using var stream = new PackedStream(new MemoryStream(bytes), TimeProvider.System);
            stream.CopyTo(Stream.Null);
            return bytes;
        }
    }

    private static FuzzTarget Hello() => Message(
        "hello",
        [new HelloMessage("node-a", Home, true, Endpoint).Encode(), new HelloMessage("", null, false, new IPEndPoint(IPAddress.IPv6Loopback, 1)) { BootNonce = 7, Twin = Endpoint, Known = new KnownStart(2, 8) }.Encode()],
        bytes => HelloMessage.Decode(bytes),
        value => ((HelloMessage)value).Encode());

    private static FuzzTarget Join() => Message(
        "join-request",
        [
            new JoinRequest("node-a", Home.Id, new NodeSoftware(1, "0.1.0"))
            {
                Endpoint = Endpoint,
                LocalAddress = Endpoint.Address,
            }.Encode(),
        ],
        bytes => JoinRequest.Decode(bytes),
        value => ((JoinRequest)value).Encode());

    private static FuzzTarget Joined() => Message(
        "join-reply",
        [
            new JoinReply(Home, ["192.0.2.1:7946", "192.0.2.2:7946"], null).Encode(),
            JoinReply.Refused(JoinRefusal.Other("no")).Encode(),
            JoinReply.Refused(JoinRefusal.BehindNat("node-b", IPAddress.Loopback, Endpoint.Address)).Encode(),
        ],
        bytes => JoinReply.Decode(bytes),
        value => ((JoinReply)value).Encode());

    private static FuzzTarget SeedList() => new(
        "seeds",
        new ByteMutator(isBigEndian: true),
        ["192.0.2.1, node-b.example:7946"u8.ToArray()],
        bytes => Contracts.Seeds.Normalize(System.Text.Encoding.UTF8.GetString(bytes)))
    {
        IsRefusal = exception => exception is FormatException,
    };

    private static FuzzTarget AskKey() => Message(
        "key-request",
        [new KeyRequest(Home.Id, 0x12345678).Encode()],
        bytes => KeyRequest.Decode(bytes),
        value => ((KeyRequest)value).Encode());

    private static FuzzTarget GiveKey() => Message(
        "key-reply",
        [new KeyReply(new RingKey(3, new ClusterSecret(new byte[32]), RingKey.DefaultOverlap, null), null).Encode(), new KeyReply(null, "no").Encode()],
        bytes => KeyReply.Decode(bytes),
        value => ((KeyReply)value).Encode());

    private static FuzzTarget Propose() => Message(
        "propose-request",
        [new ConsensusRequest(Home, new byte[40]).Encode()],
        bytes => ConsensusRequest.Decode(bytes),
        value => ((ConsensusRequest)value).Encode());

    private static FuzzTarget Proposed() => Message(
        "propose-reply",
        [new ConsensusReply(null, new byte[40], null).Encode(), new ConsensusReply(ProposeFailure.NotLeader, default, "ask another", new NodeId(5)).Encode()],
        bytes => ConsensusReply.Decode(bytes),
        value => ((ConsensusReply)value).Encode());

    private static FuzzTarget Forward() => Message(
        "forward-request",
        [new ForwardRequest(0, 0).Encode(), new ForwardRequest(1000, uint.MaxValue, "root", "admin", "kctl").Encode()],
        bytes => ForwardRequest.Decode(bytes),
        value => ((ForwardRequest)value).Encode());

    private static FuzzTarget Forwarded() => Message(
        "forward-reply",
        [new ForwardReply(null, MayStay: true, IsPacked: true).Encode(), new ForwardReply("its daemon is stopping").Encode()],
        bytes => ForwardReply.Decode(bytes),
        value => ((ForwardReply)value).Encode());

    private static FuzzTarget Relay() => Message(
        "relay-request",
        [new RelayRequest(new NodeId(7), TimeSpan.FromSeconds(16)).Encode()],
        bytes => RelayRequest.Decode(bytes),
        value => ((RelayRequest)value).Encode());

    public static FuzzTarget Message(
        string name, ReadOnlyMemory<byte>[] samples, Func<byte[], object> read, Func<object, ReadOnlyMemory<byte>> write) =>
        new(name, new MessagePackMutator(), [.. samples.Select(sample => sample.ToArray())], read)
        {
            IsRefusal = exception => exception is WireFormatException,
            Write = value => write(value).ToArray(),
        };

    // Any host on the LAN can send these.
    private static FuzzTarget Dns()
    {
        var node = new Announcement(0xab, "0123456789abcdef", 0x10, 3, true, 7946, 7947);
        IPAddress[] addresses = [new IPAddress([192, 0, 2, 10]), new IPAddress([192, 0, 2, 11])];
        var question = new DnsMessage(7, false, [new DnsQuestion(KcoreService.ServiceName, DnsType.Ptr, true)], [], []);
        DnsMessage[] messages =
        [
            KcoreService.Describe(node, addresses, KcoreService.TimeToLive),
            KcoreService.Describe(node with { ClusterId = null, HasNeverAllocated = false }, addresses, TimeSpan.Zero),
            question,
        ];
        return new FuzzTarget("dns-message", new ByteMutator(isBigEndian: true, lengthMax: DnsMessage.MaxSize + 1), [.. messages.Select(DnsWriter.Write)], bytes =>
        {
            if (!DnsReader.TryRead(bytes, out DnsMessage message))
            {
                return null;
            }

            foreach (DiscoveredPeer peer in KcoreService.ReadPeers(message, addresses[0], "eth0"))
            {
                if (peer.Addresses.Length is < 1 or > 8)
                {
                    throw new FuzzFailureException($"A sighting with {peer.Addresses.Length} addresses.", bytes);
                }
            }

            return message;
        });
    }
}
