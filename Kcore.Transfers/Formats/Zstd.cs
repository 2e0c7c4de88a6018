using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;

namespace Kcore.Transfers.Formats;

/// <summary>A compressor of the system's libzstd (zstd.h). Only one thread may use an object at a time.</summary>
internal sealed class Zstd : SafeHandleZeroOrMinusOneIsInvalid
{
    private const string Library = "libzstd.so.1";

    /// <summary>docs/decisions/backup-writer.md compares the levels.</summary>
    private const int Level = 1;

    public Zstd()
        : base(ownsHandle: true) => SetHandle(Create() is not 0 and var context ? context : throw new IOException("zstd has no memory"));

    /// <summary>Compresses data into one frame.</summary>
    /// <returns>The length of the frame. Null if it does not fit.</returns>
    public int? Compress(ReadOnlySpan<byte> data, Span<byte> into)
    {
        // An error is a small negative number.
        nuint length = Compress(
            this, ref MemoryMarshal.GetReference(into), (nuint)into.Length, in MemoryMarshal.GetReference(data), (nuint)data.Length, Level);
        return length <= (nuint)into.Length ? (int)length : null;
    }

    protected override bool ReleaseHandle() => Free(handle) == 0;

    [DllImport(Library, EntryPoint = "ZSTD_createCCtx")]
    private static extern nint Create();

    [DllImport(Library, EntryPoint = "ZSTD_freeCCtx")]
    private static extern nuint Free(nint context);

    [DllImport(Library, EntryPoint = "ZSTD_compressCCtx")]
    private static extern nuint Compress(Zstd context, ref byte into, nuint capacity, in byte data, nuint length, int level);
}
