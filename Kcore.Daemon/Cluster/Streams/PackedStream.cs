using System.Buffers;
using System.Buffers.Binary;
using System.IO.Compression;
using Kcore.Daemon.Platform;

namespace Kcore.Daemon.Cluster.Streams;

/// <summary>
/// Compresses a stream to another node while the line is the bottleneck. Each piece begins with four bytes in network order: its length,
/// and in the highest bit whether it is a frame of Zstandard (RFC 8878). One reader and one writer may use it at a time.
/// </summary>
/// <param name="line">Disposed with this object.</param>
internal sealed class PackedStream(Stream line, TimeProvider time) : Stream, IAbortable
{
    public const int PieceBytesMax = 256 * 1024;

    private const int HeaderBytes = 4;
    private const uint PackedBit = 1u << 31;

    /// <summary>Shorter pieces are requests and replies, for which the delay matters more than the size.</summary>
    private const int PackedBytesMin = 2048;

    private const int Quality = 1, WindowLog = 18;

    private readonly PackingCredit _credit = new();
    private readonly byte[] _header = new byte[HeaderBytes];
    private byte[]? _packed;
    private byte[]? _unpacked;

    /// <summary>The rest of the header or of the compressed piece that is being received. Empty between two pieces.</summary>
    private Memory<byte> _missing;

    /// <summary>The length of the compressed piece that is being received. Zero during a header.</summary>
    private int _packedBytes;

    private int _plainLeft;
    private ReadOnlyMemory<byte> _ready;

    public override bool CanRead => true;

    public override bool CanSeek => false;

    public override bool CanWrite => true;

    public override long Length => throw new NotSupportedException();

    public override long Position { get => throw new NotSupportedException(); set => throw new NotSupportedException(); }

    private bool IsBetweenPieces => _plainLeft == 0 && _ready.IsEmpty;

    private Memory<byte> Missing => _missing.IsEmpty ? _missing = _header : _missing;

    public void Abort() => ((IAbortable)line).Abort();

    /// <exception cref="IOException">The connection broke, or the other node has sent something else than pieces.</exception>
    public override int Read(Span<byte> buffer)
    {
        while (IsBetweenPieces)
        {
            if (!Take(line.Read(Missing.Span)))
            {
                return 0;
            }
        }

        return _plainLeft == 0 ? Hand(buffer) : CountPlain(line.Read(buffer[..Math.Min(buffer.Length, _plainLeft)]), buffer.Length);
    }

    /// <inheritdoc cref="Read(Span{byte})"/>
    public override async ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default)
    {
        while (IsBetweenPieces)
        {
            if (!Take(await line.ReadAsync(Missing, cancellationToken)))
            {
                return 0;
            }
        }

        return _plainLeft == 0
            ? Hand(buffer.Span)
            : CountPlain(await line.ReadAsync(buffer[..Math.Min(buffer.Length, _plainLeft)], cancellationToken), buffer.Length);
    }

    public override async ValueTask WriteAsync(ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken = default)
    {
        for (int at = 0; at < buffer.Length; at += PieceBytesMax)
        {
            ReadOnlyMemory<byte> data = buffer[at..Math.Min(buffer.Length, at + PieceBytesMax)];
            byte[] piece = ArrayPool<byte>.Shared.Rent(HeaderBytes + data.Length);
            int length = Frame(data.Span, piece);
            long begun = time.GetTimestamp();
            await line.WriteAsync(piece.AsMemory(0, length), cancellationToken);
            _credit.NoteSent(length, time.GetElapsedTime(begun));
            ArrayPool<byte>.Shared.Return(piece);
        }
    }

    public override int Read(byte[] buffer, int offset, int count) => Read(buffer.AsSpan(offset, count));

    public override Task<int> ReadAsync(byte[] buffer, int offset, int count, CancellationToken cancellationToken) =>
        ReadAsync(buffer.AsMemory(offset, count), cancellationToken).AsTask();

    public override Task WriteAsync(byte[] buffer, int offset, int count, CancellationToken cancellationToken) =>
        WriteAsync(buffer.AsMemory(offset, count), cancellationToken).AsTask();

    public override void Write(byte[] buffer, int offset, int count) => throw new NotSupportedException();

    public override Task FlushAsync(CancellationToken cancellationToken) => line.FlushAsync(cancellationToken);

    public override void Flush() => line.Flush();

    public override long Seek(long offset, SeekOrigin origin) => throw new NotSupportedException();

    public override void SetLength(long value) => throw new NotSupportedException();

    protected override void Dispose(bool disposing)
    {
        if (disposing)
        {
            line.Dispose();
        }

        base.Dispose(disposing);
    }

    private static IOException Cut() => new EndOfStreamException("the connection has ended within a piece");

    /// <returns>The length of the piece with its header.</returns>
    private int Frame(ReadOnlySpan<byte> data, Span<byte> piece)
    {
        Span<byte> content = piece.Slice(HeaderBytes, data.Length);
        int length = data.Length;
        bool isPacked = false;
        if (data.Length >= PackedBytesMin && _credit.ShouldPack)
        {
            // This fails for data that does not shrink.
            long begun = time.GetTimestamp();
            isPacked = ZstandardEncoder.TryCompress(data, content, out length, Quality, WindowLog);
            _credit.NotePacked(time.GetElapsedTime(begun));
        }

        if (!isPacked)
        {
            length = data.Length;
            data.CopyTo(content);
        }

        BinaryPrimitives.WriteUInt32BigEndian(piece, (uint)length | (isPacked ? PackedBit : 0));
        return HeaderBytes + length;
    }

    /// <summary>Counts bytes that were read into <see cref="Missing"/>. Returns false at the end of the stream.</summary>
    private bool Take(int read)
    {
        if (read == 0)
        {
            return _packedBytes == 0 && _missing.Length == HeaderBytes ? false : throw Cut();
        }

        _missing = _missing[read..];
        if (_missing.IsEmpty && _packedBytes == 0)
        {
            BeginPiece(BinaryPrimitives.ReadUInt32BigEndian(_header));
        }
        else if (_missing.IsEmpty)
        {
            Unpack();
        }

        return true;
    }

    private void BeginPiece(uint header)
    {
        uint length = header & ~PackedBit;
        if (length is 0 or > PieceBytesMax)
        {
            throw new IOException($"the other node has sent a piece of {length} bytes");
        }

        if (length == header)
        {
            _plainLeft = (int)length;
            return;
        }

        _packedBytes = (int)length;
        _missing = (_packed ??= new byte[PieceBytesMax]).AsMemory(0, _packedBytes);
    }

    private void Unpack()
    {
        _unpacked ??= new byte[PieceBytesMax];
        if (!ZstandardDecoder.TryDecompress(_packed.AsSpan(0, _packedBytes), _unpacked, out int length))
        {
            throw new IOException("the other node has sent a piece that cannot be decompressed");
        }

        _ready = _unpacked.AsMemory(0, length);
        _packedBytes = 0;
    }

    private int Hand(Span<byte> buffer)
    {
        int length = Math.Min(buffer.Length, _ready.Length);
        _ready.Span[..length].CopyTo(buffer);
        _ready = _ready[length..];
        return length;
    }

    private int CountPlain(int read, int wanted)
    {
        _plainLeft -= read;
        return read > 0 || wanted == 0 ? read : throw Cut();
    }
}
