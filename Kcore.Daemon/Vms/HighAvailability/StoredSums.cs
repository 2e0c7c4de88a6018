using System.Buffers.Binary;
using System.Text;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Replication;
using Kcore.Daemon.Vms.Running;
using Kcore.Transfers.Formats;

namespace Kcore.Daemon.Vms.HighAvailability;

/// <summary>
/// The checksums of the blocks that a comparison has found equal on both nodes. If the next comparison finds a difference in a block that
/// the guest has not written since, they show which side has changed. One object reads the last checksums, and writes the next ones.
/// </summary>
/// <remarks>
/// The file has the key, the name of the state of the disk, and from <see cref="HeaderBytes"/> on one <see cref="BlockSum"/> for each
/// block. Zero means unknown. The state is a dirty bitmap, or a <see cref="DiskStamp"/> if the VM is off. A damaged checksum matches
/// neither side, so it decides nothing.
/// </remarks>
internal sealed class StoredSums : IDisposable
{
    private const int HeaderBytes = 4096;

    private readonly string _path;

    /// <summary>Null if the VM is off.</summary>
    private readonly DiskChanges? _changes;

    /// <summary>Null if there are no checksums, or if nobody knows what was written since.</summary>
    private HostFile? _last;

    private string _lastState = "";

    /// <summary>Null if the file system has no space for it.</summary>
    private HostFile? _next;

    private StoredSums(string path, DiskChanges? changes) => (_path, _changes) = (path, changes);

    /// <summary>The comparison must use this key.</summary>
    public UInt128 Key { get; private set; } = Uid.NewRandom();

    private string NextPath => _path + ".new";

    /// <summary>Call this before the comparison reads the disk.</summary>
    /// <param name="changes">Has the purpose <see cref="DiskChanges.ForSums"/>. Null if the VM is off.</param>
    public static async Task<StoredSums> BeginAsync(string path, Disk disk, DiskChanges? changes, CancellationToken token)
    {
        var sums = new StoredSums(path, changes);
        try
        {
            await sums.OpenAsync(disk, token);
            return sums;
        }
        catch
        {
            sums.Dispose();
            throw;
        }
    }

    /// <summary>Returns the checksum that a block had at the last comparison. Null if it is unknown.</summary>
    public UInt128? LastOf(long at)
    {
        Span<byte> bytes = stackalloc byte[BlockSum.Bytes];
        bool isKnown = _last?.ReadAt(bytes, PlaceOf(at)) == bytes.Length && bytes.ContainsAnyExcept((byte)0);
        return isKnown ? BinaryPrimitives.ReadUInt128BigEndian(bytes) : null;
    }

    /// <summary>Returns what the guest has written since the last comparison began. Call this only if a checksum is known.</summary>
    public async Task<RangeSet> WrittenAsync(long diskBytes, CancellationToken token) =>
        _changes is null ? new RangeSet([]) : await _changes.ListAloneAsync(_lastState, diskBytes, token);

    /// <param name="sums">Those of the blocks from <paramref name="at"/> on. Zero for each block that differs.</param>
    public void Add(long at, byte[] sums)
    {
        if (sums.AsSpan().ContainsAnyExcept((byte)0))
        {
            Store(() => _next?.WriteAt(sums, PlaceOf(at)));
        }
    }

    /// <summary>Replaces the last checksums. Without this call, they stay.</summary>
    public void Complete() => Store(() =>
    {
        if (_next is not null)
        {
            _next.Sync();
            Host.Files.Move(NextPath, _path, overwrite: true);
        }
    });

    public void Dispose()
    {
        _last?.Dispose();
        _next?.Dispose();
    }

    private static long PlaceOf(long at) => HeaderBytes + (at / BlockSum.BlockBytes * BlockSum.Bytes);

    private async Task OpenAsync(Disk disk, CancellationToken token)
    {
        byte[] header = new byte[HeaderBytes];
        _last = Host.Files.Exists(_path) ? Host.Files.Open(_path, OpenMode.Read) : null;
        _last?.ReadAt(header, 0);
        _lastState = Encoding.UTF8.GetString(header.AsSpan(BlockSum.Bytes).TrimEnd((byte)0));
        if (_changes is null ? _lastState == DiskStamp.Of(disk.Path) : await _changes.HasAsync(_lastState, token))
        {
            Key = BinaryPrimitives.ReadUInt128BigEndian(header);
        }
        else
        {
            await (_last?.DisposeAsync() ?? ValueTask.CompletedTask);
            _last = null;
        }

        await (_changes?.KeepAsync([_lastState], token) ?? Task.CompletedTask);
        string state = _changes is null ? DiskStamp.Of(disk.Path) : await _changes.BeginAsync(token);
        OwnFiles.Delete(NextPath);
        string folder = Path.GetDirectoryName(_path)!;
        if (Host.Files.SpaceOf(folder).Free >= DiskSpace.ForGuests(folder))
        {
            Store(() =>
            {
                _next = Host.Files.Open(NextPath, OpenMode.New);
                _next.WriteAt([.. BlockSum.BytesOf(Key), .. Encoding.UTF8.GetBytes(state)], 0);
            });
        }
    }

    /// <summary>A full file system must not prevent the comparison.</summary>
    private void Store(Action write)
    {
        try
        {
            write();
        }
        catch (IOException e) when (DiskSpace.IsFull(e))
        {
            _next?.Dispose();
            _next = null;
            OwnFiles.Delete(NextPath);
        }
    }
}
