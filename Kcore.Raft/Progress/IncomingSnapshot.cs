namespace Kcore.Raft;

/// <summary>The parts of a snapshot that have been received so far. Memory grows with the received data, not with the announced size.</summary>
internal sealed class IncomingSnapshot(RaftMessage.SnapshotChunk first)
{
    private byte[] _data = [];

    /// <summary>The number of bytes received from the start without a gap.</summary>
    public uint Held { get; private set; }

    public bool IsComplete => Held == first.TotalBytes;

    /// <summary>True if <paramref name="chunk"/> belongs to the same snapshot.</summary>
    public bool IsOf(RaftMessage.SnapshotChunk chunk) =>
        chunk.Header.Index == first.Header.Index
        && chunk.Header.Term == first.Header.Term
        && chunk.Header.ConfigurationIndex == first.Header.ConfigurationIndex
        && chunk.Header.Configuration.Equals(first.Header.Configuration)
        && chunk.TotalBytes == first.TotalBytes
        && chunk.Checksum == first.Checksum;

    /// <summary>Appends the chunk if it follows the received bytes. All other chunks are ignored, because the leader sends them again.</summary>
    public void Add(RaftMessage.SnapshotChunk chunk)
    {
        if (chunk.Offset != Held)
        {
            return;
        }

        int length = (int)Held + chunk.Data.Length;
        if (length > _data.Length)
        {
            Array.Resize(ref _data, (int)Math.Min(Math.Max(length, _data.Length * 2L), first.TotalBytes));
        }

        chunk.Data.Span.CopyTo(_data.AsSpan((int)Held));
        Held = (uint)length;
    }

    /// <summary>Returns the complete snapshot, or null if its checksum is wrong.</summary>
    public RaftSnapshot? Finish() => Crc32C.Of(_data) == first.Checksum ? first.Header with { Data = _data } : null;
}
