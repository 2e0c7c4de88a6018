using System.Buffers.Binary;
using System.Collections.Immutable;
using System.Diagnostics.CodeAnalysis;
using System.Security.Cryptography;
using System.Text;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Transfers.Formats;

namespace Kcore.Transfers.Imports;

/// <param name="Name">Such as <c>drive-scsi0</c>.</param>
internal sealed record VmaDevice(string Name, long Bytes);

/// <summary>
/// Reads a backup of Proxmox VE as a stream (vma_spec.txt in its package pve-qemu). The archive has no end marker, so it is complete only if each cluster of
/// each disk came exactly once. Only its headers have checksums.
/// </summary>
internal sealed class VmaReader
{
    private const int HeaderMax = 1 << 20, NameMax = 256;
    private const long DeviceMax = 64L << 40;
    private const int BlockBytes = 4096, BlocksInCluster = 16, ClusterBytes = BlocksInCluster * BlockBytes;

    // Offsets in the header. Each of the three tables has 256 entries. Numbers are big-endian.
    private const int VersionAt = 4, UuidAt = 8, SumAt = 32, BlobsAt = 48, LengthAt = 56, NamesAt = 2044, ContentsAt = 3068, DevicesAt = 4096;
    private const int FixedBytes = 12288, Entries = 256, DeviceBytes = 32, UuidBytes = 16;

    // Offsets in the header of an extent, which lists up to 59 clusters.
    private const int BlockCountAt = 6, ExtentSumAt = 24, ClustersAt = 40, EntryBytes = 8, ExtentBytes = 512;

    /// <summary>The memory of the guest. Its size in the header is an estimate.</summary>
    private const string Memory = "vmstate";

    private readonly ImportInput _input;
    private readonly byte[] _header = new byte[FixedBytes];
    private readonly Dictionary<int, Arrival> _arrivals = [];
    private long _position;

    /// <summary>Reads the header.</summary>
    /// <exception cref="ProblemException">It is damaged or incomplete.</exception>
    public VmaReader(ImportInput input)
    {
        _input = input;
        Take(_header);
        if (!IsArchive(_header) || Number(VersionAt) != 1 || Number(LengthAt) is < FixedBytes or > HeaderMax)
        {
            throw Damaged("its header has an unknown version or length");
        }

        Array.Resize(ref _header, (int)Number(LengthAt));
        Take(_header.AsSpan(FixedBytes));
        CheckSum(_header, SumAt);
        for (int i = 0; i < Entries; i++)
        {
            if (Number(NamesAt + (4 * i)) != 0)
            {
                Files[NameAt(NamesAt + (4 * i))] = BlobAt(ContentsAt + (4 * i));
            }

            int device = DevicesAt + (DeviceBytes * i);
            if (i > 0 && Number(device) != 0)
            {
                long bytes = BinaryPrimitives.ReadInt64BigEndian(_header.AsSpan(device + 8));
                _arrivals[i] = new(new VmaDevice(NameAt(device), bytes is >= 0 and <= DeviceMax ? bytes : throw Damaged($"a disk has {bytes} bytes")));
            }
        }

        Devices = [.. _arrivals.Values.Select(a => a.Device)];
        if (Devices.CountBy(d => d.Name, StringComparer.Ordinal).Any(count => count.Value > 1))
        {
            throw Damaged("two disks have the same name");
        }
    }

    /// <summary>The configuration files by their names.</summary>
    public Dictionary<string, ReadOnlyMemory<byte>> Files { get; } = new(StringComparer.Ordinal);

    public ImmutableArray<VmaDevice> Devices { get; }

    /// <summary>How much of all devices was read, including zeros.</summary>
    public long BytesDone { get; private set; }

    public static bool IsArchive(ReadOnlySpan<byte> head) => head.StartsWith("VMA\0"u8);

    /// <summary>Reads the rest of the archive. Pieces come in any order and never overlap. A device is zero between them.</summary>
    /// <returns>Pieces of at most <see cref="NbdClient.PieceMax"/> bytes. The data of a piece is valid until the next one is requested.</returns>
    /// <exception cref="ProblemException">The archive is damaged or incomplete.</exception>
    public IEnumerable<(VmaDevice Device, long At, ReadOnlyMemory<byte> Data)> Pieces()
    {
        byte[] piece = new byte[NbdClient.PieceMax];
        (VmaDevice? owner, long begin, int length) = (null, 0, 0);
        foreach ((VmaDevice device, long at, int bytes) in Runs())
        {
            if (length > 0 && (device != owner || at != begin + length || length + bytes > piece.Length))
            {
                yield return (owner!, begin, piece.AsMemory(0, length));
                length = 0;
            }

            // The last cluster may reach beyond the end of the disk.
            Take(piece.AsSpan(length, bytes));
            (owner, begin) = (device, at - length);
            length += (int)Math.Clamp(device.Bytes - at, 0, bytes);
        }

        if (length > 0)
        {
            yield return (owner!, begin, piece.AsMemory(0, length));
        }
    }

    /// <summary>Returns the places of neighbouring blocks. The caller reads the data of each run before it requests the next one.</summary>
    private IEnumerable<(VmaDevice Device, long At, int Bytes)> Runs()
    {
        byte[] extent = new byte[ExtentBytes];
        while (TakeExtent(extent))
        {
            long end = _position + (BinaryPrimitives.ReadUInt16BigEndian(extent.AsSpan(BlockCountAt)) * BlockBytes);
            for (int entry = ClustersAt; entry < ExtentBytes; entry += EntryBytes)
            {
                // Each bit of the mask stands for a block that is stored. Device 0 marks an unused entry.
                int mask = BinaryPrimitives.ReadUInt16BigEndian(extent.AsSpan(entry));
                long cluster = BinaryPrimitives.ReadUInt32BigEndian(extent.AsSpan(entry + 4));
                VmaDevice? device = extent[entry + 3] == 0 ? null : Arrive(extent[entry + 3], cluster);
                while (device is not null && mask != 0)
                {
                    int first = int.TrailingZeroCount(mask), count = int.TrailingZeroCount(~(mask >> first));
                    yield return (device, (cluster * ClusterBytes) + (first * BlockBytes), count * BlockBytes);
                    mask &= -1 << (first + count);
                }
            }

            if (_position != end)
            {
                throw Damaged("an extent has a wrong number of blocks");
            }
        }

        if (_arrivals.Values.FirstOrDefault(a => a.Bytes < a.Device.Bytes && a.Device.Name != Memory) is { } partial)
        {
            throw Incomplete($"with {ByteSize.Text(partial.Bytes)} of the {ByteSize.Text(partial.Device.Bytes)} of {partial.Device.Name}");
        }
    }

    /// <returns>False at the end of the archive.</returns>
    private bool TakeExtent(Span<byte> extent)
    {
        if (_input.Fill(extent[..1]) == 0)
        {
            return false;
        }

        _position++;
        Take(extent[1..]);
        if (!extent.StartsWith("VMAE"u8) || !extent.Slice(UuidAt, UuidBytes).SequenceEqual(_header.AsSpan(UuidAt, UuidBytes)))
        {
            throw Damaged("the data does not belong to this archive");
        }

        CheckSum(extent, ExtentSumAt);
        return true;
    }

    private VmaDevice Arrive(int id, long cluster)
    {
        Arrival arrival = _arrivals.GetValueOrDefault(id) ?? throw Damaged($"it has data for the unknown device {id}");
        long bytes = Math.Clamp(arrival.Device.Bytes - (cluster * ClusterBytes), 0, ClusterBytes);
        if (arrival.Clusters.Contains(cluster) || (bytes == 0 && arrival.Device.Name != Memory))
        {
            throw Damaged($"cluster {cluster} of {arrival.Device.Name} {(bytes == 0 ? "is outside of the disk" : "comes twice")}");
        }

        arrival.Clusters.Add(cluster);
        arrival.Bytes += bytes;
        BytesDone += bytes;
        return arrival.Device;
    }

    private void Take(Span<byte> into)
    {
        int count = _input.Fill(into);
        _position += count;
        if (count < into.Length)
        {
            throw Incomplete("in the middle of a record");
        }
    }

    [SuppressMessage("Security", "CA5351", Justification = "The format prescribes MD5, which only detects damage here.")]
    private void CheckSum(Span<byte> header, int at)
    {
        Span<byte> stored = stackalloc byte[MD5.HashSizeInBytes], actual = stackalloc byte[MD5.HashSizeInBytes];
        header.Slice(at, stored.Length).CopyTo(stored);
        header.Slice(at, stored.Length).Clear();
        MD5.HashData(header, actual);
        if (!stored.SequenceEqual(actual))
        {
            throw Damaged("a header has a wrong checksum");
        }
    }

    private long Number(int at) => BinaryPrimitives.ReadUInt32BigEndian(_header.AsSpan(at));

    /// <summary>Returns the bytes to which a field points. Their length comes first, and is the only little-endian number of the format.</summary>
    private ReadOnlyMemory<byte> BlobAt(int field)
    {
        ReadOnlyMemory<byte> rest = _header.AsMemory((int)Math.Min(Number(BlobsAt) + Number(field), _header.Length));
        return BinaryPrimitives.TryReadUInt16LittleEndian(rest.Span, out ushort length) && length <= rest.Length - sizeof(ushort)
            ? rest.Slice(sizeof(ushort), length)
            : throw Damaged("a text is outside of the header");
    }

    private string NameAt(int field) =>
        BlobAt(field) is { Length: <= NameMax } name ? Encoding.UTF8.GetString(name.Span).TrimEnd('\0') : throw Damaged("a name is too long");

    private ProblemException Damaged(string cause) => ProblemException.Invalid($"the backup is damaged before byte {_position}: {cause}");

    private ProblemException Incomplete(string where) =>
        ProblemException.Invalid($"the backup is incomplete: it ends after {_position} bytes, {where}", null, "copy it again, or make a new one");

    private sealed class Arrival(VmaDevice device)
    {
        public VmaDevice Device => device;

        public BlockSet Clusters { get; } = new();

        public long Bytes { get; set; }
    }
}
