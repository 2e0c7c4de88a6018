using System.Buffers;
using System.Buffers.Binary;

namespace Kcore.Daemon.Cluster.Streams;

/// <summary>The purpose of a stream.</summary>
internal enum StreamKind : byte
{
    Gossip = 1,
    Hello = 2,
    Join = 3,

    /// <summary>Commands for the leader. The stream stays open and carries many numbered commands with their answers.</summary>
    Propose = 4,

    /// <summary>Raft messages. The stream stays open, and only one side sends.</summary>
    Raft = 5,

    /// <summary>Asks the leader for the state of the log.</summary>
    LogReport = 6,

    /// <summary>Asks the leader to transfer its leadership.</summary>
    Transfer = 7,

    /// <summary>Asks the leader for the index up to which a quorum confirms the log. Uses the same stream as <see cref="Propose"/>.</summary>
    Read = 8,

    /// <summary>A request to the HTTP API of the node. After one frame in each direction, the stream carries HTTP/1.1.</summary>
    Api = 9,

    /// <summary>The replica of a disk. After one frame in each direction, the stream carries NBD. These streams have a limit of their own.</summary>
    Replica = 10,

    /// <summary>See <see cref="PeerRelay"/>. After one frame each way, the connection carries the TLS of another stream.</summary>
    Relay = 11,

    Keys = 32,

    /// <summary>One datagram of <see cref="Trust.KeyEnvelope"/> in each direction. An empty frame means that there is no answer.</summary>
    SealedKeys = 33,
}

/// <summary>
/// A frame on a TLS stream. Format: length of the rest (u32, big-endian), kind (u8), flags (u8, bit 0 marks the last frame of an answer), body. One
/// request is followed by the frames of its answer.
/// </summary>
internal readonly record struct StreamFrame(StreamKind Kind, bool Last, ReadOnlyMemory<byte> Body)
{
    /// <summary>Largest body that is accepted, in bytes. Longer answers consist of several frames.</summary>
    public const int MaxBody = 4 << 20;

    private const int HeaderBytes = 6;
    private const byte LastFlag = 1;

    public static async ValueTask WriteAsync(Stream stream, StreamFrame frame, CancellationToken token)
    {
        byte[] bytes = new byte[HeaderBytes + frame.Body.Length];
        BinaryPrimitives.WriteUInt32BigEndian(bytes, (uint)(frame.Body.Length + 2));
        bytes[4] = (byte)frame.Kind;
        bytes[5] = frame.Last ? LastFlag : (byte)0;
        frame.Body.CopyTo(bytes.AsMemory(HeaderBytes));
        await stream.WriteAsync(bytes, token);
        await stream.FlushAsync(token);
    }

    /// <summary>Appends a frame to a buffer, for senders that combine several frames into one write.</summary>
    public static void Append(IBufferWriter<byte> buffer, StreamKind kind, ReadOnlySpan<byte> body)
    {
        Span<byte> room = buffer.GetSpan(HeaderBytes + body.Length);
        BinaryPrimitives.WriteUInt32BigEndian(room, (uint)(body.Length + 2));
        room[4] = (byte)kind;
        room[5] = 0;
        body.CopyTo(room[HeaderBytes..]);
        buffer.Advance(HeaderBytes + body.Length);
    }

    /// <summary>Reads one frame. Returns null if the peer closed the stream.</summary>
    /// <exception cref="InvalidDataException">The peer does not use this protocol, or the frame is too large.</exception>
    public static async ValueTask<StreamFrame?> ReadAsync(Stream stream, CancellationToken token)
    {
        byte[] header = new byte[HeaderBytes];
        int read = await stream.ReadAtLeastAsync(header, HeaderBytes, throwOnEndOfStream: false, token);
        if (read == 0)
        {
            return null;
        }

        byte[] body = RoomFor(header, read);
        await stream.ReadExactlyAsync(body, token);
        return Of(header, body);
    }

    /// <summary>Like <see cref="ReadAsync"/>, but blocks the calling thread.</summary>
    /// <exception cref="InvalidDataException">The peer does not use this protocol, or the frame is too large.</exception>
    public static StreamFrame? Read(Stream stream)
    {
        byte[] header = new byte[HeaderBytes];
        int read = stream.ReadAtLeast(header, HeaderBytes, throwOnEndOfStream: false);
        if (read == 0)
        {
            return null;
        }

        byte[] body = RoomFor(header, read);
        stream.ReadExactly(body);
        return Of(header, body);
    }

    private static byte[] RoomFor(ReadOnlySpan<byte> header, int read)
    {
        uint length = BinaryPrimitives.ReadUInt32BigEndian(header);
        return read < HeaderBytes || length is < 2 or > MaxBody + 2
            ? throw new InvalidDataException("stream frame out of bounds")
            : new byte[length - 2];
    }

    private static StreamFrame Of(ReadOnlySpan<byte> header, byte[] body) => new((StreamKind)header[4], (header[5] & LastFlag) != 0, body);
}
