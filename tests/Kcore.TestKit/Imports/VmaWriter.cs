using System.Buffers.Binary;
using System.Diagnostics.CodeAnalysis;
using System.Security.Cryptography;
using System.Text;

namespace Kcore.TestKit.Imports;

/// <summary>Writes backups of Proxmox VE, with the offsets of vma_spec.txt.</summary>
public static class VmaWriter
{
    public const int ClusterBytes = 65536;

    /// <summary>Returns an archive that has the clusters of all devices in a random order.</summary>
    public static byte[] Of(string config, int seed, params (string Name, byte[] Content)[] devices)
    {
        (int, int, byte[])[] clusters = [.. devices.SelectMany((d, device) => d.Content.Chunk(ClusterBytes).Select((data, i) => (device, i, data)))];
        new Random(seed).Shuffle(clusters);
        using var archive = new MemoryStream();
        Write(archive, config, [.. devices.Select(d => (d.Name, d.Content.LongLength))], clusters);
        return archive.ToArray();
    }

    /// <param name="clusters">Each has the index of its device, and its number there.</param>
    public static void Write(Stream archive, string config, (string Name, long Bytes)[] devices, IEnumerable<(int Device, int Number, byte[] Data)> clusters)
    {
        archive.Write(Header(config, devices));
        foreach ((int Device, int Number, byte[] Data)[] listed in clusters.Chunk(59))
        {
            byte[] extent = [.. "VMAE"u8, .. new byte[508]];
            List<ReadOnlyMemory<byte>> blocks = [];
            foreach ((int i, (int device, int number, byte[] data)) in listed.Index())
            {
                byte[] whole = data.Length == ClusterBytes ? data : [.. data, .. new byte[ClusterBytes - data.Length]];
                int[] stored = [.. Enumerable.Range(0, 16).Where(b => whole.AsSpan(b * 4096, 4096).ContainsAnyExcept((byte)0))];
                blocks.AddRange(stored.Select(b => new ReadOnlyMemory<byte>(whole, b * 4096, 4096)));
                BinaryPrimitives.WriteInt64BigEndian(extent.AsSpan(40 + (8 * i)), (stored.Sum(b => 1L << b) << 48) + ((device + 1L) << 32) + number);
            }

            BinaryPrimitives.WriteUInt16BigEndian(extent.AsSpan(6), (ushort)blocks.Count);
            Seal(extent, 24);
            archive.Write(extent);
            blocks.ForEach(block => archive.Write(block.Span));
        }
    }

    /// <summary>Writes the checksum of a header to an offset in it.</summary>
    [SuppressMessage("Security", "CA5351", Justification = "The format prescribes MD5.")]
    public static void Seal(Span<byte> header, int at)
    {
        header.Slice(at, MD5.HashSizeInBytes).Clear();
        MD5.HashData(header).CopyTo(header[at..]);
    }

    private static byte[] Header(string config, (string Name, long Bytes)[] devices)
    {
        byte[] tables = [.. "VMA\0\0\0\0\u0001"u8, .. new byte[12280]];
        List<byte> blobs = [0];
        void Put(int at, int number) => BinaryPrimitives.WriteInt32BigEndian(tables.AsSpan(at), number);
        void PutText(int at, string text)
        {
            byte[] bytes = Encoding.UTF8.GetBytes(text);
            Put(at, blobs.Count);
            blobs.AddRange([(byte)bytes.Length, (byte)(bytes.Length >> 8), .. bytes]);
        }

        PutText(2044, "qemu-server.conf\0");
        PutText(3068, config);
        foreach ((int i, (string name, long bytes)) in devices.Index())
        {
            PutText(4128 + (32 * i), name + "\0");
            BinaryPrimitives.WriteInt64BigEndian(tables.AsSpan(4136 + (32 * i)), bytes);
        }

        int padding = -blobs.Count & 511;
        Put(48, tables.Length);
        Put(52, blobs.Count);
        Put(56, tables.Length + blobs.Count + padding);
        byte[] header = [.. tables, .. blobs, .. new byte[padding]];
        Seal(header, 32);
        return header;
    }
}
