using System.Buffers;
using System.Buffers.Binary;
using Kcore.Contracts;

namespace Kcore.Transfers.Formats;

/// <summary>A part of a disk.</summary>
/// <param name="IsZero">Whether it contains only zeros, so that it need not be read.</param>
public readonly record struct DiskPart(long At, long Length, bool IsZero);

/// <summary>
/// Reads and writes a disk by the protocol NBD (https://github.com/NetworkBlockDevice/nbd/blob/master/doc/proto.md). Only one thread may use an object.
/// <see cref="ReadBlocks"/> and <see cref="WriteAhead"/> keep several requests in flight. Do not use both at once, because neither side would read.
/// </summary>
public sealed partial class NbdClient
{
    /// <summary>The longest request in bytes.</summary>
    public const int PieceMax = 1024 * 1024;

    /// <summary>The name of the disk from which a VM boots.</summary>
    public const string BootDisk = "disk0";

    /// <summary>ENOSPC. It is the HResult of the exception if the disk of the server is full.</summary>
    public const int NoSpace = 28;

    /// <summary>QEMU works on this many requests of a connection at a time (MAX_NBD_REQUESTS in nbd/server.c).</summary>
    private const int InFlightMax = 16;

    private const int ZeroesMax = 32 * PieceMax;
    private const uint RequestMagic = 0x25609513;
    private const uint SimpleReplyMagic = 0x67446698;
    private const uint ChunkMagic = 0x668e33ef;
    private const ushort DataChunk = 1, HoleChunk = 2, StatusChunk = 5, ErrorChunk = 0x8000;

    private readonly Stream _stream;
    private readonly Dictionary<ulong, Request> _unanswered = [];
    private readonly Queue<Request> _writes = [];

    /// <summary>The numbers of the two kinds of status that the server reports. It has no changes if it does not know the moment.</summary>
    private readonly uint _allocation;
    private readonly uint? _changes;
    private ulong _cookie;

    private enum Command : ushort
    {
        Read = 0,
        Write = 1,
        Flush = 3,
        WriteZeroes = 6,
        BlockStatus = 7,
    }

    /// <summary>Variables for qemu-nbd. Without them, glibc returns the buffer of each request to the kernel, and the next one has page faults.</summary>
    public static IReadOnlyDictionary<string, string> ServerEnvironment { get; } = new Dictionary<string, string>(StringComparer.Ordinal)
    {
        ["MALLOC_MMAP_THRESHOLD_"] = "4194304",
        ["MALLOC_TRIM_THRESHOLD_"] = "67108864",
    };

    /// <summary>Returns the name by which a node exports a disk of a VM.</summary>
    /// <param name="disk">Name of the disk in commands.</param>
    public static string ExportOf(string disk) => disk == BootDisk ? "disk" : $"disk-{disk}";

    /// <summary>Size of the disk in bytes.</summary>
    public long Size { get; }

    /// <summary>What the server says about the disk (<see cref="DiskConsistency"/>). Null if it says nothing.</summary>
    public string? Description { get; }

    /// <summary>Whether the server knows what has changed since the given moment.</summary>
    public bool HasChanges => _changes is not null;

    public long BytesRead { get; private set; }

    public void Read(long at, Span<byte> into)
    {
        BytesRead += into.Length;
        Wait(Begin(Command.Read, at, into.Length, []), into);
    }

    /// <summary>Reads blocks of <see cref="BlockSum.BlockBytes"/>. Neighbours share a request, and the next requests are sent in advance.</summary>
    /// <param name="blocks">The numbers of the blocks, in ascending order. All must be inside the disk.</param>
    /// <returns>Pieces of at most <see cref="PieceMax"/> bytes, in the same order. The data of a piece is valid until the next one is requested.</returns>
    public IEnumerable<(long At, ReadOnlyMemory<byte> Data)> ReadBlocks(IEnumerable<long> blocks)
    {
        Queue<(Request Request, byte[] Buffer)> ahead = [];
        using IEnumerator<(long At, int Length)> pieces = PiecesOf(blocks).GetEnumerator();
        while (true)
        {
            while (ahead.Count < InFlightMax && pieces.MoveNext())
            {
                byte[] buffer = ArrayPool<byte>.Shared.Rent(PieceMax);
                Request request = Begin(Command.Read, pieces.Current.At, pieces.Current.Length, []);
                request.Into = buffer.AsMemory(0, request.Length);

                // A server that sends overlapping chunks leaves gaps, which must not have the data of another disk.
                request.Into.Span.Clear();
                BytesRead += request.Length;
                ahead.Enqueue((request, buffer));
            }

            if (!ahead.TryDequeue(out (Request Request, byte[] Buffer) oldest))
            {
                yield break;
            }

            Wait(oldest.Request, oldest.Request.Into.Span);
            yield return (oldest.Request.At, oldest.Request.Into);
            ArrayPool<byte>.Shared.Return(oldest.Buffer);
        }
    }

    public void Write(long at, ReadOnlySpan<byte> data) => Wait(Begin(Command.Write, at, data.Length, data), []);

    /// <summary>Sends a write without waiting for its result. A later write or <see cref="Flush"/> throws its error.</summary>
    /// <remarks>The server may reorder writes, so they must not overlap until the next flush.</remarks>
    public void WriteAhead(long at, ReadOnlySpan<byte> data)
    {
        WaitForWrites(InFlightMax - 1);
        _writes.Enqueue(Begin(Command.Write, at, data.Length, data));
    }

    /// <inheritdoc cref="WriteAhead"/>
    public void WriteZeroesAhead(long at, long length)
    {
        for (; length > 0; at += ZeroesMax, length -= ZeroesMax)
        {
            WaitForWrites(InFlightMax - 1);
            _writes.Enqueue(Begin(Command.WriteZeroes, at, (int)Math.Min(length, ZeroesMax), []));
        }
    }

    /// <summary>Returns when everything that was written survives a power failure.</summary>
    public void Flush()
    {
        WaitForWrites(0);
        Wait(Begin(Command.Flush, 0, 0, []), []);
    }

    /// <summary>Returns the parts of a range in ascending order.</summary>
    public IEnumerable<DiskPart> Parts(long at, long length) => Status(_allocation, at, length).Select(s => new DiskPart(s.At, s.Length, (s.Flags & 2) != 0));

    /// <summary>Returns the numbers of the blocks that may have data in a range, in ascending order.</summary>
    public IEnumerable<long> DataBlocks(long at, long length) =>
        BlocksIn(Parts(at, length).Where(p => !p.IsZero).Select(p => (p.At, p.Length)));

    /// <summary>Returns the numbers of the blocks that <see cref="Changes"/> touch, in ascending order.</summary>
    public IEnumerable<long> ChangedBlocks() => BlocksIn(Changes());

    /// <summary>Returns everything that may have changed since the given moment, in ascending order. This is the whole disk if the server does not know.</summary>
    public IEnumerable<(long At, long Length)> Changes() =>
        _changes is { } changes ? Status(changes, 0, Size).Where(s => (s.Flags & 1) != 0).Select(s => (s.At, s.Length)) : [(0, Size)];

    /// <param name="error">A number of errno.h.</param>
    private static InvalidDataException Failed(uint error) =>
        error == NoSpace ? new("no space is left on the disk") { HResult = NoSpace } : new($"the disk reports error {error}");

    private static InvalidDataException Unrequested() => new("the NBD server sent other data than was requested");

    private static IEnumerable<long> BlocksIn(IEnumerable<(long At, long Length)> ranges)
    {
        long next = 0;
        foreach ((long at, long length) in ranges.Where(range => range.Length > 0))
        {
            for (next = Math.Max(next, at / BlockSum.BlockBytes); next * BlockSum.BlockBytes < at + length; next++)
            {
                yield return next;
            }
        }
    }

    private IEnumerable<(long At, int Length)> PiecesOf(IEnumerable<long> blocks)
    {
        (long from, long to) = (0, 0);
        foreach (long at in blocks.Select(block => block * BlockSum.BlockBytes))
        {
            if (at != to || to - from == PieceMax)
            {
                if (to > from)
                {
                    yield return (from, (int)(to - from));
                }

                from = at;
            }

            to = Math.Min(at + BlockSum.BlockBytes, Size);
        }

        if (to > from)
        {
            yield return (from, (int)(to - from));
        }
    }

    private IEnumerable<(long At, long Length, uint Flags)> Status(uint context, long at, long length)
    {
        // Requests are limited to 4 GiB. An answer may cover less than was requested.
        for (long end = at + length; at < end;)
        {
            Request request = Begin(Command.BlockStatus, at, (int)Math.Min(end - at, 1L << 30), []);
            request.Context = context;
            Wait(request, []);
            long asked = at;
            for (int i = sizeof(uint); i + 8 <= request.Status.Length; i += 8)
            {
                long size = Math.Min(BinaryPrimitives.ReadUInt32BigEndian(request.Status.AsSpan(i)), end - at);
                yield return (at, size, BinaryPrimitives.ReadUInt32BigEndian(request.Status.AsSpan(i + 4)));
                at += size;
            }

            if (at == asked)
            {
                throw new InvalidDataException("the NBD server does not report the status of the disk");
            }
        }
    }

    private Request Begin(Command command, long at, int length, ReadOnlySpan<byte> data)
    {
        Span<byte> header = stackalloc byte[28];
        BinaryPrimitives.WriteUInt32BigEndian(header, RequestMagic);
        BinaryPrimitives.WriteUInt32BigEndian(header[4..], (ushort)command);
        BinaryPrimitives.WriteUInt64BigEndian(header[8..], ++_cookie);
        BinaryPrimitives.WriteInt64BigEndian(header[16..], at);
        BinaryPrimitives.WriteInt32BigEndian(header[24..], length);
        _stream.Write(header);
        _stream.Write(data);
        _stream.Flush();
        return _unanswered[_cookie] = new Request(at, length, command == Command.Read);
    }

    private void WaitForWrites(int remaining)
    {
        while (_writes.Count > remaining)
        {
            Wait(_writes.Dequeue(), []);
        }
    }

    /// <summary>Receives replies until a request is answered. The server may answer other requests first.</summary>
    /// <param name="into">Receives the data of this request.</param>
    /// <exception cref="InvalidDataException">The server reports an error for this request, or breaks the protocol.</exception>
    private void Wait(Request wanted, Span<byte> into)
    {
        Span<byte> header = stackalloc byte[20];
        while (!wanted.IsDone)
        {
            // Both kinds of reply have the cookie at the same place. The header of a chunk also has a length.
            _stream.ReadExactly(header[..16]);
            (uint magic, ulong cookie) = (BinaryPrimitives.ReadUInt32BigEndian(header), BinaryPrimitives.ReadUInt64BigEndian(header[8..]));
            if (magic is not (SimpleReplyMagic or ChunkMagic) || !_unanswered.TryGetValue(cookie, out Request? request))
            {
                throw new InvalidDataException("the NBD server sent an unknown message");
            }

            if (magic == SimpleReplyMagic)
            {
                request.Error = Math.Max(request.Error, BinaryPrimitives.ReadUInt32BigEndian(header[4..]));
            }
            else
            {
                _stream.ReadExactly(header[16..]);
                Span<byte> target = request == wanted ? into : request.Into.Span;
                ReceiveChunk(request, BinaryPrimitives.ReadUInt16BigEndian(header[6..]), BinaryPrimitives.ReadUInt32BigEndian(header[16..]), target);
            }

            request.IsDone = (magic == SimpleReplyMagic || (header[5] & 1) != 0) && _unanswered.Remove(cookie);
        }

        if (wanted.Error != 0 || wanted.Missing != 0)
        {
            throw wanted.Error != 0 ? Failed(wanted.Error) : Unrequested();
        }
    }

    private void ReceiveChunk(Request request, ushort type, uint length, Span<byte> into)
    {
        if (type is DataChunk or HoleChunk)
        {
            // Both begin with a position. A hole has its length instead of the data.
            Span<byte> head = stackalloc byte[type == DataChunk ? 8 : 12];
            _stream.ReadExactly(length == head.Length || (length > head.Length && type == DataChunk) ? head : throw Unrequested());
            long from = BinaryPrimitives.ReadInt64BigEndian(head) - request.At;
            long bytes = type == DataChunk ? length - head.Length : BinaryPrimitives.ReadUInt32BigEndian(head[8..]);
            Span<byte> part = from >= 0 && from <= into.Length - bytes ? into.Slice((int)from, (int)bytes) : throw Unrequested();
            request.Missing -= bytes;
            if (type == DataChunk)
            {
                _stream.ReadExactly(part);
            }
            else
            {
                part.Clear();
            }

            return;
        }

        byte[] data = length <= 2 * PieceMax ? Take((int)length) : throw new InvalidDataException($"the NBD server sent a message of {length} bytes");
        uint? first = data.Length >= sizeof(uint) ? BinaryPrimitives.ReadUInt32BigEndian(data) : null;
        if ((type & ErrorChunk) != 0)
        {
            request.Error = first > 0 ? first.Value : type;
        }
        else if (type == StatusChunk && first == request.Context)
        {
            request.Status = data;
        }
    }

    private sealed class Request(long at, int length, bool isRead)
    {
        public long At => at;

        public int Length { get; } = length;

        /// <summary>The number of bytes that a read has not received yet.</summary>
        public long Missing { get; set; } = isRead ? length : 0;

        public Memory<byte> Into { get; set; }

        /// <summary>The kind of status that is wanted. The server reports all kinds.</summary>
        public uint Context { get; set; }

        public byte[] Status { get; set; } = [];

        public uint Error { get; set; }

        public bool IsDone { get; set; }
    }
}
