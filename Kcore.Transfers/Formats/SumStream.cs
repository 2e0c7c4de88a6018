using System.Buffers.Binary;
using Kcore.Contracts;

namespace Kcore.Transfers.Formats;

/// <summary>
/// The checksums of all blocks of a disk that have data. If a client asks with the parameter <c>sums</c>, a node sends them on <see cref="Routes.Disk"/>
/// before NBD begins. Older nodes ignore the parameter, so the client looks at the first byte. <see cref="Greeting"/> is followed by frames, and then by
/// <see cref="End"/>. A frame has the number of blocks (1 byte, 1 to 16), the number of the first block (4 bytes), and a <see cref="BlockSum"/> for each.
/// The parameter <c>sumKey</c> has their key as a hexadecimal number.
/// </summary>
public static class SumStream
{
    /// <summary>A value of the parameter.</summary>
    public const string Always = "always";

    /// <summary>A value of the parameter: only if the node does not know what has changed since the moment <c>since</c>.</summary>
    public const string Untracked = "untracked";

    public const byte End = 0;

    private const int HeaderBytes = 5;
    private const int BlocksMax = NbdClient.PieceMax / BlockSum.BlockBytes;

    /// <summary>Its first byte differs from that of NBD.</summary>
    public static ReadOnlySpan<byte> Greeting => "KCORESUM"u8;

    /// <summary>Returns the frame for a piece of <see cref="NbdClient.ReadBlocks"/>.</summary>
    public static byte[] FrameOf(BlockSum sum, long at, ReadOnlySpan<byte> data)
    {
        int count = (data.Length + BlockSum.BlockBytes - 1) / BlockSum.BlockBytes;
        byte[] frame = new byte[HeaderBytes + (count * BlockSum.Bytes)];
        frame[0] = (byte)count;
        BinaryPrimitives.WriteUInt32BigEndian(frame.AsSpan(1), checked((uint)(at / BlockSum.BlockBytes)));
        for (int i = 0; i < count; i++)
        {
            ReadOnlySpan<byte> block = data[(i * BlockSum.BlockBytes)..Math.Min((i + 1) * BlockSum.BlockBytes, data.Length)];
            BinaryPrimitives.WriteUInt128BigEndian(frame.AsSpan(HeaderBytes + (i * BlockSum.Bytes)), sum.Of(block));
        }

        return frame;
    }

    /// <summary>Returns the checksums in ascending order of their blocks. Reads nothing behind <see cref="End"/>.</summary>
    /// <exception cref="InvalidDataException">The stream has another form.</exception>
    /// <exception cref="IOException">The connection has ended.</exception>
    public static IEnumerable<(long Block, UInt128 Sum)> Read(Stream stream)
    {
        byte[] frame = new byte[HeaderBytes + (BlocksMax * BlockSum.Bytes)];
        stream.ReadExactly(frame, 0, Greeting.Length);
        Require(frame.AsSpan().StartsWith(Greeting));
        for (long next = 0; ;)
        {
            stream.ReadExactly(frame, 0, 1);
            int count = frame[0];
            if (count == End)
            {
                yield break;
            }

            Require(count <= BlocksMax);
            stream.ReadExactly(frame, 1, HeaderBytes - 1 + (count * BlockSum.Bytes));
            long first = BinaryPrimitives.ReadUInt32BigEndian(frame.AsSpan(1));
            Require(first >= next);
            for (int i = 0; i < count; i++)
            {
                yield return (first + i, BinaryPrimitives.ReadUInt128BigEndian(frame.AsSpan(HeaderBytes + (i * BlockSum.Bytes))));
            }

            next = first + count;
        }
    }

    private static void Require(bool isValid)
    {
        if (!isValid)
        {
            throw new InvalidDataException("the node sent checksums in an unknown form");
        }
    }
}
