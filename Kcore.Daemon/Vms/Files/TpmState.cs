using System.Buffers.Binary;

namespace Kcore.Daemon.Vms.Files;

/// <summary>
/// The file of swtpm (swtpm_nvstore_linear.c in its sources): 12 bytes that begin with a signature, then offset, length and capacity of 15 sections. The first
/// section is the permanent state. Pure.
/// </summary>
internal static class TpmState
{
    public const int HeaderBytes = 192;

    private const int FirstEntry = 12;
    private const int EntryBytes = 12;

    /// <summary>Where a section repeats its length. Unlike the numbers in the header, it is big-endian.</summary>
    private const int OwnLength = 6;

    /// <summary>Returns where the last section ends. Imported files have megabytes of padding behind it. Null if this is not a file of swtpm.</summary>
    public static long? UsedBytes(ReadOnlySpan<byte> file)
    {
        if (file.Length < HeaderBytes || !file.StartsWith("nilmptws"u8))
        {
            return null;
        }

        long end = HeaderBytes;
        for (int entry = FirstEntry; entry < HeaderBytes; entry += EntryBytes)
        {
            end = Math.Max(end, NumberAt(file, entry) + NumberAt(file, entry + sizeof(uint)));
        }

        return end;
    }

    /// <summary>
    /// Whether swtpm is replacing the permanent state by one of another size. It removes the section meanwhile, and would start from such a file as a new TPM.
    /// </summary>
    public static bool IsTorn(ReadOnlySpan<byte> file)
    {
        if (UsedBytes(file) is not { } used)
        {
            return false;
        }

        long at = NumberAt(file, FirstEntry), length = NumberAt(file, FirstEntry + sizeof(uint));
        return at == 0 || used > file.Length || length < OwnLength + sizeof(uint)
            || BinaryPrimitives.ReadUInt32BigEndian(file[((int)at + OwnLength)..]) != length;
    }

    private static long NumberAt(ReadOnlySpan<byte> file, int at) => BinaryPrimitives.ReadUInt32LittleEndian(file[at..]);
}
