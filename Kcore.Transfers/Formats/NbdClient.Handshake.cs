using System.Buffers.Binary;
using System.Text;

namespace Kcore.Transfers.Formats;

public sealed partial class NbdClient
{
    private const string Allocation = "base:allocation";

    /// <summary>Precedes the name of a moment. The blocks that have changed since then have the flag 1 (docs/interop/nbd.txt of QEMU).</summary>
    private const string ChangesSince = "qemu:dirty-bitmap:since.";
    private const ulong Greeting = 0x4e42444d41474943; // NBDMAGIC
    private const ulong OptionMagic = 0x49484156454f5054; // IHAVEOPT
    private const ulong OptionReplyMagic = 0x3e889045565a9;

    /// <summary>NBD_FLAG_C_FIXED_NEWSTYLE and NBD_FLAG_C_NO_ZEROES.</summary>
    private const uint ClientFlags = 3;
    private const uint Go = 7;
    private const uint Structured = 8;
    private const uint SetContext = 10;
    private const uint Acknowledged = 1;
    private const uint InfoReply = 3;
    private const uint ContextReply = 4;

    /// <param name="stream">Not closed by this object.</param>
    /// <param name="export">The name of the disk.</param>
    /// <param name="since">The moment for <see cref="Changes"/>. Null if everything is to be read.</param>
    /// <exception cref="InvalidDataException">The server does not speak the protocol, or lacks the disk or a feature.</exception>
    /// <exception cref="IOException">The connection has ended.</exception>
    public NbdClient(Stream stream, string export, string? since = null)
    {
        _stream = stream;
        if (BinaryPrimitives.ReadUInt64BigEndian(Take(18)) != Greeting)
        {
            throw new InvalidDataException("the answer is not that of an NBD server");
        }

        Send(Number(ClientFlags));
        Option(Structured, []);
        byte[] name = Encoding.UTF8.GetBytes(export);
        string[] contexts = since is null ? [Allocation] : [Allocation, ChangesSince + since];
        IEnumerable<byte> queries = contexts.SelectMany(c => (byte[])[.. Number((uint)c.Length), .. Encoding.UTF8.GetBytes(c)]);
        Dictionary<string, uint> known = Option(SetContext, [.. Number((uint)name.Length), .. name, .. Number((uint)contexts.Length), .. queries])
            .Where(r => r is { Type: ContextReply, Data.Length: > sizeof(uint) })
            .Select(r => (Name: Encoding.UTF8.GetString(r.Data.AsSpan(sizeof(uint))), Id: BinaryPrimitives.ReadUInt32BigEndian(r.Data)))
            .DistinctBy(c => c.Name, StringComparer.Ordinal)
            .ToDictionary(c => c.Name, c => c.Id, StringComparer.Ordinal);
        _allocation = known.TryGetValue(Allocation, out uint allocation)
            ? allocation
            : throw new InvalidDataException("the NBD server does not report which parts of the disk are empty");
        _changes = since is not null && known.TryGetValue(ChangesSince + since, out uint changes) ? changes : null;

        // The information about the size has the type 0, the size and flags. The description has the type 2.
        List<(uint Type, byte[] Data)> information = Option(Go, [.. Number((uint)name.Length), .. name, 0, 0]);
        byte[] size = information.Find(r => r is { Type: InfoReply, Data: [0, 0, _, _, _, _, _, _, _, _, ..] }).Data
            ?? throw new InvalidDataException("the NBD server reports no size");
        Size = BinaryPrimitives.ReadInt64BigEndian(size.AsSpan(2));
        Description = information.Find(r => r is { Type: InfoReply, Data: [0, 2, ..] }).Data is [_, _, .. var text] ? Encoding.UTF8.GetString(text) : null;
    }

    private List<(uint Type, byte[] Data)> Option(uint option, byte[] data)
    {
        byte[] magic = new byte[8];
        BinaryPrimitives.WriteUInt64BigEndian(magic, OptionMagic);
        Send([.. magic, .. Number(option), .. Number((uint)data.Length), .. data]);
        List<(uint Type, byte[] Data)> replies = [];
        while (true)
        {
            byte[] header = Take(20);
            (uint type, uint length) = (BinaryPrimitives.ReadUInt32BigEndian(header.AsSpan(12)), BinaryPrimitives.ReadUInt32BigEndian(header.AsSpan(16)));
            if (BinaryPrimitives.ReadUInt64BigEndian(header) != OptionReplyMagic || length > PieceMax || replies.Count > 100)
            {
                throw new InvalidDataException("the NBD server sent an unknown message");
            }

            byte[] body = Take((int)length);
            if (type >> 31 != 0)
            {
                throw new InvalidDataException($"the NBD server refuses the disk: {Encoding.UTF8.GetString(body)}");
            }

            replies.Add((type, body));
            if (type == Acknowledged)
            {
                return replies;
            }
        }
    }

    private void Send(byte[] bytes)
    {
        _stream.Write(bytes);
        _stream.Flush();
    }

    private byte[] Take(int length)
    {
        byte[] bytes = new byte[length];
        _stream.ReadExactly(bytes);
        return bytes;
    }

    private static byte[] Number(uint value)
    {
        byte[] bytes = new byte[sizeof(uint)];
        BinaryPrimitives.WriteUInt32BigEndian(bytes, value);
        return bytes;
    }
}
