namespace Kcore.Daemon.Platform;

/// <summary>An open regular file without a buffer. Its content survives a power cut only after <see cref="Sync"/>.</summary>
internal abstract class HostFile : Stream
{
    private const long CachedBytesMax = 8 << 20;

    private long _cached;

    public override bool CanRead => true;

    public override bool CanSeek => true;

    public override bool CanWrite => true;

    public override long Position { get; set; }

    /// <returns>The number of bytes, which is 0 at the end of the file.</returns>
    public abstract int ReadAt(Span<byte> buffer, long at);

    /// <inheritdoc cref="ReadAt"/>
    public abstract ValueTask<int> ReadAtAsync(Memory<byte> buffer, long at, CancellationToken token);

    public abstract void WriteAt(ReadOnlySpan<byte> buffer, long at);

    /// <summary>Replaces a part of the file by zeros that occupy no space. Returns false if the file system cannot do this.</summary>
    public abstract bool TryClear(long at, long bytes);

    /// <summary>Makes this file share a range of another one, as it is at one moment. Writes to both files wait meanwhile.</summary>
    /// <param name="bytes">Whole blocks of the file system, unless the range ends with the source.</param>
    /// <returns>False if the file system cannot do this.</returns>
    public abstract bool TryShare(HostFile source, long at, long bytes);

    /// <summary>Returns the ranges that are not holes.</summary>
    public abstract List<(long From, long To)> DataRanges();

    /// <summary>Whether a range is known to be a hole within the file. Reading it would give the same zeros, only slower.</summary>
    public virtual bool IsHole(long at, long bytes) => false;

    public abstract void SetLastWrite(DateTime utc);

    /// <param name="isDataOnly">Whether the time of the last write may be lost.</param>
    /// <exception cref="IOException">Writes may be lost. A retry proves nothing, because Linux reports the error once.</exception>
    public abstract void Sync(bool isDataOnly = false);

    /// <summary>Begins to write what is not on the disk yet, and removes the rest of the file from the page cache.</summary>
    public abstract void Uncache();

    /// <summary>Call this after each read or write of a large copy, which would otherwise push other data out of the host's memory.</summary>
    public void NoteCopied(long bytes)
    {
        if ((_cached += bytes) >= CachedBytesMax)
        {
            _cached = 0;
            Uncache();
        }
    }

    public override int Read(byte[] buffer, int offset, int count) => Read(buffer.AsSpan(offset, count));

    public override int Read(Span<byte> buffer) => Advance(ReadAt(buffer, Position));

    public override async ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default) =>
        Advance(await ReadAtAsync(buffer, Position, cancellationToken));

    public override void Write(byte[] buffer, int offset, int count) => Write(buffer.AsSpan(offset, count));

    public override void Write(ReadOnlySpan<byte> buffer)
    {
        WriteAt(buffer, Position);
        Advance(buffer.Length);
    }

    public override long Seek(long offset, SeekOrigin origin) =>
        Position = offset + (origin == SeekOrigin.Begin ? 0 : origin == SeekOrigin.Current ? Position : Length);

    public override void Flush()
    {
    }

    private int Advance(int bytes)
    {
        Position += bytes;
        return bytes;
    }
}
