using System.Buffers;
using System.Buffers.Binary;
using System.Text;

namespace Kcore.Transfers.Formats;

/// <summary>A kind of request (NBD_CMD_*).</summary>
public enum CopyCommand : ushort
{
    Read = 0,
    Write = 1,
    Disconnect = 2,
    Flush = 3,
    Trim = 4,
    WriteZeroes = 6,

    /// <summary>Not part of NBD. Flushes the copy, and then stores the data of the request in its label, as the name of the flushed state.</summary>
    Checkpoint = 0x4b43,

    /// <summary>
    /// Not part of NBD. The request has a key. The reply has the <see cref="BlockSum"/> of each block, counted from the start of the range.
    /// </summary>
    Sums = 0x4b53,

    /// <summary>Not part of NBD. Saves one block for a comparison, or the data in a range for an update, before it is overwritten.</summary>
    Keep = 0x4b4b,
}

/// <summary>The header of a request. The data of a write follows it.</summary>
/// <param name="Cookie">Repeated in the reply.</param>
public readonly record struct CopyRequest(CopyCommand Command, ushort Flags, ulong Cookie, ulong At, uint Length)
{
    public const int HeaderBytes = 28;

    /// <summary>NBD_CMD_FLAG_FUA, for <see cref="CopyCommand.Keep"/>.</summary>
    public const ushort Flushes = 1;

    /// <summary>Not part of NBD. With this flag, <see cref="CopyCommand.Keep"/> also succeeds if the blocks do not fit.</summary>
    public const ushort Optional = 0x8000;

    private const uint Magic = 0x25609513;

    /// <summary>The number of bytes that follow the header.</summary>
    public uint DataLength =>
        Command is CopyCommand.Write or CopyCommand.Checkpoint ? Length : Command == CopyCommand.Sums ? BlockSum.Bytes : 0u;

    /// <exception cref="InvalidDataException">The header is not one of a request, or the data is longer than <see cref="CopyProtocol.DataMax"/>.</exception>
    public static CopyRequest Read(ReadOnlySpan<byte> header)
    {
        CopyRequest request = new(
            (CopyCommand)BinaryPrimitives.ReadUInt16BigEndian(header[6..]),
            BinaryPrimitives.ReadUInt16BigEndian(header[4..]),
            BinaryPrimitives.ReadUInt64BigEndian(header[8..]),
            BinaryPrimitives.ReadUInt64BigEndian(header[16..]),
            BinaryPrimitives.ReadUInt32BigEndian(header[24..]));
        bool mayBeLong = request.Command is CopyCommand.Trim or CopyCommand.WriteZeroes or CopyCommand.Keep;
        return BinaryPrimitives.ReadUInt32BigEndian(header) == Magic && (request.Length <= CopyProtocol.DataMax || mayBeLong)
            ? request
            : throw new InvalidDataException("unknown or too long request");
    }

    public void Write(Span<byte> header)
    {
        BinaryPrimitives.WriteUInt32BigEndian(header, Magic);
        BinaryPrimitives.WriteUInt16BigEndian(header[4..], Flags);
        BinaryPrimitives.WriteUInt16BigEndian(header[6..], (ushort)Command);
        BinaryPrimitives.WriteUInt64BigEndian(header[8..], Cookie);
        BinaryPrimitives.WriteUInt64BigEndian(header[16..], At);
        BinaryPrimitives.WriteUInt32BigEndian(header[24..], Length);
    }
}

/// <summary>The header of a simple reply. The data of a read follows it if there is no error.</summary>
/// <param name="Error">A number of errno.h. 0 for success.</param>
public readonly record struct CopyReply(uint Error, ulong Cookie)
{
    public const int HeaderBytes = 16;

    private const uint Magic = 0x67446698;

    /// <exception cref="InvalidDataException">The header is not one of a simple reply.</exception>
    public static CopyReply Read(ReadOnlySpan<byte> header) => BinaryPrimitives.ReadUInt32BigEndian(header) == Magic
        ? new CopyReply(BinaryPrimitives.ReadUInt32BigEndian(header[4..]), BinaryPrimitives.ReadUInt64BigEndian(header[8..]))
        : throw new InvalidDataException("unknown reply");

    public void Write(IBufferWriter<byte> replies)
    {
        Span<byte> header = replies.GetSpan(HeaderBytes);
        BinaryPrimitives.WriteUInt32BigEndian(header, Magic);
        BinaryPrimitives.WriteUInt32BigEndian(header[4..], Error);
        BinaryPrimitives.WriteUInt64BigEndian(header[8..], Cookie);
        replies.Advance(HeaderBytes);
    }
}

/// <summary>
/// The part of the protocol NBD that a mirror and a backup in place need: the fixed newstyle handshake with one disk, and simple replies
/// (https://github.com/NetworkBlockDevice/nbd/blob/master/doc/proto.md).
/// </summary>
public static class CopyProtocol
{
    /// <summary>The longest read or write in bytes. QEMU has the same limit (NBD_MAX_BUFFER_SIZE).</summary>
    public const int DataMax = 32 * 1024 * 1024;

    /// <summary>The name of the copy for a client that makes it equal to the disk.</summary>
    public const string Synchronized = "copy";

    /// <summary>
    /// The name of the copy for a client that goes on after an interruption, and expects that the copy still has everything that was answered. A server does not have it if
    /// the copy may have lost something meanwhile, for example because its host lost its power.
    /// </summary>
    public const string Continued = "continued";

    private const ulong Greeting = 0x4e42444d41474943; // NBDMAGIC
    private const ulong OptionMagic = 0x49484156454f5054; // IHAVEOPT
    private const ulong OptionReplyMagic = 0x3e889045565a9;

    /// <summary>NBD_FLAG_FIXED_NEWSTYLE and NBD_FLAG_NO_ZEROES, which server and client set.</summary>
    private const byte Newstyle = 3;

    /// <summary>NBD_FLAG_HAS_FLAGS, SEND_FLUSH, SEND_TRIM and SEND_WRITE_ZEROES.</summary>
    private const ushort Abilities = 1 | 4 | 32 | 64;

    /// <summary>NBD_FLAG_HAS_FLAGS and READ_ONLY.</summary>
    private const ushort ReadOnly = 1 | 2;

    /// <summary>Not part of NBD. A node of 0.4.0 sends <see cref="CopyCommand.Sums"/> only if the export has this flag.</summary>
    private const ushort SendsSums = 0x8000;

    /// <summary>A client needs fewer options than this, and shorter ones.</summary>
    private const int OptionsMax = 100;
    private const int OptionBytesMax = 8 * 1024;

    private const uint ExportName = 1, Abort = 2, Information = 6, Go = 7;
    private const uint Acknowledged = 1, Described = 3, Unsupported = 0x80000001, Unknown = 0x80000006;

    /// <summary>Offers a copy to a client, and refuses all options except NBD_OPT_GO, NBD_OPT_INFO and NBD_OPT_ABORT.</summary>
    /// <param name="isSound">Whether to offer it as <see cref="Continued"/> also.</param>
    /// <returns>The name under which the client has chosen the copy. Null if it does not want the copy.</returns>
    /// <exception cref="InvalidDataException">The client does not speak the protocol.</exception>
    /// <exception cref="IOException">The connection has ended.</exception>
    public static Task<string?> OfferAsync(Stream client, long bytes, bool isSound, CancellationToken token) => OfferAsync(
        client, bytes, name => name == Synchronized ? Abilities | SendsSums : isSound && name == Continued ? Abilities : null, token);

    /// <summary>Offers a disk that can only be read, under any name.</summary>
    /// <returns>False if the client does not want the disk.</returns>
    /// <inheritdoc cref="OfferAsync(Stream, long, bool, CancellationToken)" path="/exception"/>
    public static async Task<bool> OfferReadOnlyAsync(Stream client, long bytes, CancellationToken token) =>
        await OfferAsync(client, bytes, _ => ReadOnly, token) is not null;

    /// <param name="flagsOf">Returns the flags of the disk with a name. Null if there is no such disk.</param>
    private static async Task<string?> OfferAsync(Stream client, long bytes, Func<string, int?> flagsOf, CancellationToken token)
    {
        byte[] greeting = new byte[18];
        BinaryPrimitives.WriteUInt64BigEndian(greeting, Greeting);
        BinaryPrimitives.WriteUInt64BigEndian(greeting.AsSpan(8), OptionMagic);
        greeting[^1] = Newstyle;
        await SendAsync(client, greeting, token);
        await TakeAsync(client, sizeof(uint), token);
        byte[] disk = new byte[12];
        BinaryPrimitives.WriteInt64BigEndian(disk.AsSpan(2), bytes);
        for (int i = 0; i < OptionsMax; i++)
        {
            byte[] header = await TakeAsync(client, 16, token);
            (uint option, uint length) = (BinaryPrimitives.ReadUInt32BigEndian(header.AsSpan(8)), BinaryPrimitives.ReadUInt32BigEndian(header.AsSpan(12)));
            if (BinaryPrimitives.ReadUInt64BigEndian(header) != OptionMagic || length > OptionBytesMax)
            {
                break;
            }

            byte[] data = await TakeAsync(client, (int)length, token);
            int? flags = option is Go or Information && NameIn(data) is { } name ? flagsOf(name) : null;
            bool isDisk = flags is not null;
            if (isDisk)
            {
                BinaryPrimitives.WriteUInt16BigEndian(disk.AsSpan(10), (ushort)flags!.Value);
                await SendAsync(client, Reply(option, Described, disk), token);
            }

            if (option == ExportName)
            {
                // This option has no reply for errors.
                return null;
            }

            uint answer = isDisk || option == Abort ? Acknowledged : option is Go or Information ? Unknown : Unsupported;
            await SendAsync(client, Reply(option, answer, []), token);
            if (option == Abort || (isDisk && option == Go))
            {
                return option == Go ? NameIn(data) : null;
            }
        }

        throw new InvalidDataException("the client does not speak the protocol NBD");
    }

    /// <summary>Chooses the copy of a server.</summary>
    /// <param name="export"><see cref="Synchronized"/> or <see cref="Continued"/>.</param>
    /// <returns>The size of the copy.</returns>
    /// <exception cref="InvalidDataException">The server does not speak the protocol, or does not have this export.</exception>
    /// <exception cref="IOException">The connection has ended.</exception>
    public static async Task<long> ChooseAsync(Stream server, string export, CancellationToken token)
    {
        if (BinaryPrimitives.ReadUInt64BigEndian(await TakeAsync(server, 18, token)) != Greeting)
        {
            throw new InvalidDataException("the answer is not that of an NBD server");
        }

        byte[] name = Encoding.UTF8.GetBytes(export);
        byte[] choice = new byte[4 + 16 + 4 + name.Length + 2];
        choice[3] = Newstyle;
        BinaryPrimitives.WriteUInt64BigEndian(choice.AsSpan(4), OptionMagic);
        BinaryPrimitives.WriteUInt32BigEndian(choice.AsSpan(12), Go);
        BinaryPrimitives.WriteInt32BigEndian(choice.AsSpan(16), 4 + name.Length + 2);
        BinaryPrimitives.WriteInt32BigEndian(choice.AsSpan(20), name.Length);
        name.CopyTo(choice, 24);
        await SendAsync(server, choice, token);
        long? size = null;
        for (int i = 0; i < OptionsMax; i++)
        {
            byte[] header = await TakeAsync(server, 20, token);
            (uint type, uint length) = (BinaryPrimitives.ReadUInt32BigEndian(header.AsSpan(12)), BinaryPrimitives.ReadUInt32BigEndian(header.AsSpan(16)));
            if (BinaryPrimitives.ReadUInt64BigEndian(header) != OptionReplyMagic || length > OptionBytesMax)
            {
                break;
            }

            byte[] data = await TakeAsync(server, (int)length, token);
            if (type == Acknowledged && size is { } chosen)
            {
                return chosen;
            }

            if (type != Described)
            {
                break;
            }

            // The information about the size has the type 0.
            size = data is [0, 0, _, _, _, _, _, _, _, _, _, _] ? BinaryPrimitives.ReadInt64BigEndian(data.AsSpan(2)) : size;
        }

        throw new InvalidDataException("the NBD server does not offer the disk");
    }

    private static string? NameIn(ReadOnlySpan<byte> option) =>
        option.Length >= sizeof(uint) && BinaryPrimitives.ReadUInt32BigEndian(option) is var length && length <= option.Length - sizeof(uint)
            ? Encoding.UTF8.GetString(option.Slice(sizeof(uint), (int)length))
            : null;

    private static byte[] Reply(uint option, uint type, byte[] data)
    {
        byte[] reply = new byte[20 + data.Length];
        BinaryPrimitives.WriteUInt64BigEndian(reply, OptionReplyMagic);
        BinaryPrimitives.WriteUInt32BigEndian(reply.AsSpan(8), option);
        BinaryPrimitives.WriteUInt32BigEndian(reply.AsSpan(12), type);
        BinaryPrimitives.WriteInt32BigEndian(reply.AsSpan(16), data.Length);
        data.CopyTo(reply, 20);
        return reply;
    }

    private static async Task SendAsync(Stream stream, byte[] bytes, CancellationToken token)
    {
        await stream.WriteAsync(bytes, token);
        await stream.FlushAsync(token);
    }

    private static async Task<byte[]> TakeAsync(Stream stream, int length, CancellationToken token)
    {
        byte[] bytes = new byte[length];
        await stream.ReadExactlyAsync(bytes, token);
        return bytes;
    }
}
