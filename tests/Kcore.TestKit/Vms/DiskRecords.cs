using System.Buffers.Binary;
using System.Globalization;
using Kcore.TestKit.Processes;
using Microsoft.Win32.SafeHandles;

namespace Kcore.TestKit.Vms;

/// <summary>The records that a tiny guest has written to its disk (<c>tests/guests/tiny/probe.c</c>).</summary>
/// <param name="Last">The number of the last record.</param>
/// <param name="IsWhole">Whether the disk has all records before it, as far as they were not overwritten.</param>
public sealed record DiskRecords(long Last, bool IsWhole)
{
    private const int Slots = 256;
    private const int Stride = 256 * 1024;
    private const int RingMib = 48;

    /// <summary>Returns the place of a record on the disk, in bytes.</summary>
    public static long OffsetOf(long record) => (RingMib << 20) + (record % Slots * Stride);

    /// <summary>Reads the records in a raw disk.</summary>
    public static DiskRecords ReadRaw(string disk) => Read(disk, OffsetOf(0));

    /// <summary>Reads the records in a backup.</summary>
    /// <param name="backup">Path of a qcow2 file. A temporary file is created beside it.</param>
    public static async Task<DiskRecords> ReadAsync(string backup)
    {
        string ring = backup + ".ring";

        // qemu-img counts from the beginning of the disk.
        string end = (RingMib + (Slots * (Stride / 1024) / 1024)).ToString(CultureInfo.InvariantCulture);
        (await Command.RunAsync("qemu-img", ["dd", "-f", "qcow2", "-O", "raw", "bs=1M", $"skip={RingMib}", $"count={end}", $"if={backup}", $"of={ring}"])).OrThrow();
        DiskRecords records = Read(ring, 0);
        File.Delete(ring);
        return records;
    }

    private static DiskRecords Read(string path, long ring)
    {
        using SafeFileHandle file = File.OpenHandle(path, share: FileShare.ReadWrite);
        long[] found = new long[Slots];
        for (int i = 0; i < Slots; i++)
        {
            // The second number shows that this is a record.
            Span<byte> block = new byte[2 * sizeof(long)];
            RandomAccess.Read(file, block, ring + (i * Stride));
            long number = BinaryPrimitives.ReadInt64LittleEndian(block);
            found[i] = number == ~BinaryPrimitives.ReadInt64LittleEndian(block[sizeof(long)..]) ? number : 0;
        }

        long last = found.Max();
        return new DiskRecords(last, Enumerable.Range(0, (int)Math.Min(Slots, last)).All(i => found[(last - i) % Slots] == last - i));
    }
}
