namespace Kcore.Raft;

/// <summary>A snapshot that is being sent to members, with its checksum.</summary>
internal sealed class OutgoingSnapshot(RaftSnapshot snapshot)
{
    private readonly RaftSnapshot _header = snapshot with { Data = ReadOnlyMemory<byte>.Empty };

    public RaftSnapshot Snapshot { get; } = snapshot;

    public uint Checksum { get; } = Crc32C.Of(snapshot.Data.Span);

    /// <summary>Returns the part that starts at <paramref name="offset"/>, as fields for a message.</summary>
    public (RaftSnapshot Header, uint TotalBytes, ReadOnlyMemory<byte> Data) PieceAt(uint offset, int bytesMax) => (
        _header,
        (uint)Snapshot.Data.Length,
        Snapshot.Data.Slice((int)offset, (int)Math.Min((uint)bytesMax, (uint)Snapshot.Data.Length - offset)));
}
