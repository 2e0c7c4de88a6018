using System.Buffers;
using Microsoft.AspNetCore.Connections;

namespace Kcore.Daemon.Requests;

/// <summary>The memory of connections to the API. Disks pass through them, and Kestrel's own blocks would cost one system call for every 4 KiB.</summary>
internal sealed class LargeBlocks : MemoryPool<byte>, IMemoryPoolFactory<byte>
{
    /// <summary>The largest power of two below the large object heap.</summary>
    public const int BlockBytes = 64 * 1024;

    public static LargeBlocks Pool { get; } = new();

    public override int MaxBufferSize => Shared.MaxBufferSize;

    public override IMemoryOwner<byte> Rent(int minBufferSize = -1) => Shared.Rent(Math.Max(minBufferSize, BlockBytes));

    public MemoryPool<byte> Create(MemoryPoolOptions? options = null) => this;

    protected override void Dispose(bool disposing)
    {
        // The shared pool owns the blocks.
    }
}
