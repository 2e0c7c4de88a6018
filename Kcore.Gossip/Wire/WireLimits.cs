namespace Kcore.Gossip.Wire;

/// <summary>Limits for everything that a peer can send. They are checked before memory is allocated.</summary>
public static class WireLimits
{
    /// <summary>The largest payload that this node sends in one datagram. With encryption and all headers, a packet has about 1,300 bytes and fits common MTUs.</summary>
    public const int PayloadBytes = 1200;

    /// <summary>The largest payload that is accepted. Peers may use a path with a larger MTU.</summary>
    public const int DatagramBytes = 9000;

    public const int FramesPerDatagram = 64;

    public const int NameBytes = 63;

    /// <summary>Enough for a prefix and the name of a network or VM with 63 bytes.</summary>
    public const int KeyBytes = 128;

    public const int ValueBytes = 4096;

    public const int FieldsPerRecord = 32;

    /// <summary>The largest total size of unknown fields in one record, in bytes. Newer versions may add such fields.</summary>
    public const int UnknownBytes = 1024;

    /// <summary>Tombstones count too, but are removed when a live entry needs their place.</summary>
    public const int EntriesPerOrigin = 65_536;

    public const int Origins = 16_384;

    public const int Members = 16_384;

    /// <summary>The largest version or epoch. It fits into a signed 64-bit database column.</summary>
    public const ulong MaxVersion = 1UL << 62;

    /// <summary>One message may increase a version by at most this much. A larger step means that the sender is faulty or malicious.</summary>
    public const ulong VersionJump = 1UL << 32;

    /// <summary>The number of entries per origin that are kept although an earlier version is missing.</summary>
    public const int FloatingPerOrigin = 64;

    /// <summary>The total size of all incomplete snapshots, in bytes.</summary>
    public const long StagedBytes = 256L << 20;

    public const int StreamBodyBytes = 4 << 20;

    /// <summary>The size of one part of a streamed answer, in bytes.</summary>
    public const int StreamChunkBytes = 64 << 10;
}
