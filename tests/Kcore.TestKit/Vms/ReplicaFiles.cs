using Microsoft.Win32.SafeHandles;

namespace Kcore.TestKit.Vms;

/// <summary>Compares the disks of a tiny guest with their replicas, byte for byte. <c>tests/guests/tiny/probe.c</c> is their only writer.</summary>
public static class ReplicaFiles
{
    /// <summary>The probe has two threads that write, each one block at a time.</summary>
    public const int WritesInFlight = 2;

    private const int Block = 4096;
    private const int Chunk = 1 << 20;
    private const long Load = 192 << 20;
    private const string BootDisk = "disk0.raw";

    /// <param name="disks">The directory of the VM on its node. The guest must not make progress any more.</param>
    /// <param name="replicas">The directory of the VM on the node of the replica.</param>
    /// <param name="flushed">The last record that the guest has reported as flushed.</param>
    /// <returns>The number of blocks of 4 KiB that differ. All of them were written after that flush had begun.</returns>
    /// <exception cref="InvalidOperationException">A file lacks a flushed write, or differs for another reason.</exception>
    public static int Compare(string disks, string replicas, long flushed)
    {
        int differing = 0;
        foreach (string name in Directory.GetFiles(disks, "attached-*.raw").Select(path => Path.GetFileName(path)).Prepend(BootDisk))
        {
            using SafeFileHandle disk = Open(Path.Combine(disks, name), flushed, "disk"), replica = Open(Path.Combine(replicas, name), flushed, "replica");
            if (RandomAccess.GetLength(disk) != RandomAccess.GetLength(replica))
            {
                throw new InvalidOperationException($"{name} has {RandomAccess.GetLength(disk)} bytes, and its replica {RandomAccess.GetLength(replica)}");
            }

            long flushedLoad = NumberAt(disk, DiskRecords.OffsetOf(flushed) + (2 * sizeof(long)));
            foreach (long offset in Differences(disk, replica))
            {
                // Each block of the probe begins with a number that grows with every write.
                long newest = Math.Max(NumberAt(disk, offset), NumberAt(replica, offset));
                if (offset >= Load ? newest <= flushedLoad : newest <= flushed || offset != DiskRecords.OffsetOf(newest))
                {
                    throw new InvalidOperationException($"{name} differs from its replica at byte {offset}, which was not written after record {flushed}");
                }

                differing++;
            }
        }

        return differing;
    }

    /// <summary>Opens a file that must have all records up to <paramref name="flushed"/>.</summary>
    private static SafeFileHandle Open(string path, long flushed, string role)
    {
        DiskRecords records = File.Exists(path) ? DiskRecords.ReadRaw(path) : throw new InvalidOperationException($"the {role} {path} is missing");
        return records.IsWhole && records.Last >= flushed
            ? File.OpenHandle(path, share: FileShare.ReadWrite)
            : throw new InvalidOperationException(
                $"the guest had flushed record {flushed}, and the {role} {Path.GetFileName(path)} has {records.Last}{(records.IsWhole ? "" : " with gaps")}");
    }

    private static List<long> Differences(SafeFileHandle disk, SafeFileHandle replica)
    {
        byte[] left = new byte[Chunk], right = new byte[Chunk];
        List<long> found = [];
        for (long offset = 0; offset < RandomAccess.GetLength(disk); offset += Chunk)
        {
            int length = RandomAccess.Read(disk, left, offset);
            RandomAccess.Read(replica, right, offset);
            for (int at = 0; at < length; at += Block)
            {
                if (!left.AsSpan(at, Block).SequenceEqual(right.AsSpan(at, Block)))
                {
                    found.Add(offset + at);
                }
            }
        }

        return found;
    }

    private static long NumberAt(SafeFileHandle file, long offset)
    {
        Span<byte> number = stackalloc byte[sizeof(long)];
        RandomAccess.Read(file, number, offset);
        return BitConverter.ToInt64(number);
    }
}
