using System.Globalization;
using Kcore.Contracts;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Monitors;
using Kcore.Daemon.Vms.Running;
using Kcore.Transfers.Formats;

namespace Kcore.Daemon.Vms.Copies;

/// <summary>
/// Copies a disk of a running guest in rounds. QEMU tracks which blocks the guest writes during a round, and the next one copies only these. A bitmap is never reset, so an
/// interrupted round loses nothing.
/// </summary>
/// <param name="copy">Names the copy. Its bitmaps are part of no other copy.</param>
internal sealed class DiskChanges(QmpMonitor guest, VmFiles files, UInt128 copy, Disk disk)
{
    /// <summary>The first bitmap of a new copy. It is never the base of a copy, which lacks older data until its first flush.</summary>
    public const string Unfinished = DirtyBitmaps.Mirrored + "unfinished";

    /// <summary>How long QEMU may take to read a part of the disk.</summary>
    private static readonly TimeSpan ReadTimeout = TimeSpan.FromSeconds(30);

    private readonly string _name = NameOf(copy);

    /// <summary>The id of the export while the disk is copied.</summary>
    private readonly string _reading = disk.Own("mirror");
    private readonly DirtyBitmaps _bitmaps = new(guest, disk.Node);
    private readonly DiskExports _exports = new(guest, files);

    public Disk Disk => disk;

    /// <summary>Names the mirror of a copy, and precedes the numbers of its bitmaps.</summary>
    public static string NameOf(UInt128 copy) => string.Create(CultureInfo.InvariantCulture, $"{DirtyBitmaps.Mirrored}{copy:x32}");

    /// <summary>Names the bitmap that begins when a running guest arrives by a move. The disks that it leaves behind are a copy with this base.</summary>
    public static string AfterMove(UInt128 copy) => NameOf(copy) + ".0";

    /// <summary>Copies the changes in a bitmap, and flushes the copy, which then lacks only later changes.</summary>
    /// <returns>The bitmap of what the copy lacks now, and the number of copied bytes.</returns>
    public async Task<(string Next, long Bytes)> CopyRoundAsync(
        string since, CopyClient to, SendingPace? pace, Action<TransferProgress> report, CancellationToken token)
    {
        string next = await BeginAsync(token);
        await ExportAsync(since, token);
        long size = await SendAsync(since, to, pace, report, token);
        await EndReadingAsync(token);
        await to.CheckpointAsync(next, token);
        await KeepAsync(1, token);
        return (next, size);
    }

    /// <summary>Does what would take longer while the guest stands still. QEMU flushes the disk when it pauses the guest.</summary>
    public async Task PreparePauseAsync(CancellationToken token)
    {
        await BeginAsync(token);
        using HostFile file = Host.Files.Open(disk.Path, OpenMode.Read, followsLinks: true);
        file.Sync(isDataOnly: true);
    }

    /// <summary>Returns the bitmap of what must be copied next. If there is none, compares the whole disk with the copy first.</summary>
    /// <param name="stored">The name that the other node has stored after the last flush of the copy. Null if there is none.</param>
    public async Task<string> FirstAsync(string? stored, CopyClient to, SendingPace? pace, Action<TransferProgress> report, CancellationToken token)
    {
        DirtyBitmap[] all = await _bitmaps.AllAsync(token);
        string? since = stored is not null && DiskStamp.Is(stored) ? DiskStamp.BitmapOf(stored) : BitmapsIn(all).FirstOrDefault(r => r == stored);
        if (since is not null && all.Any(m => m.Name == since))
        {
            return since;
        }

        foreach (DirtyBitmap old in all.Where(m => m.Name.StartsWith(DirtyBitmaps.Mirrored, StringComparison.Ordinal)))
        {
            await _bitmaps.RemoveAsync(old.Name, token);
        }

        await _bitmaps.AddAsync(Unfinished, DirtyBitmaps.MirrorBlockBytes, isRecording: true, token);
        await _exports.AddAsync(_reading, disk.Node, _reading, null, null, token);
        await SendAsync(null, to, pace, report, token);
        await _exports.RemoveAsync(_reading, token);
        return Unfinished;
    }

    /// <summary>Returns the ranges in a bitmap. The caller keeps the bitmap until the copy has them and is flushed.</summary>
    public async Task<RangeSet> ListAsync(string since, long bytes, CancellationToken token)
    {
        await ExportAsync(since, token);
        RangeSet changes;
        await using (Stream stream = await Host.Current.ConnectAsync(files.Reading, token))
        {
            changes = new RangeSet(Open(stream, since, bytes).Changes().Select(c => new DiskRange(c.At, c.At + c.Length)));
        }

        await EndReadingAsync(token);
        return changes;
    }

    private async Task ExportAsync(string since, CancellationToken token)
    {
        await _bitmaps.CopyAsync(since, DirtyBitmaps.MirrorBlockBytes, token);
        await _exports.AddAsync(_reading, disk.Node, _reading, null, DirtyBitmaps.Frozen + since, token, disk.Node);
    }

    /// <param name="bytes">The size of the copy.</param>
    private NbdClient Open(Stream stream, string? since, long bytes)
    {
        stream.ReadTimeout = stream.WriteTimeout = (int)ReadTimeout.TotalMilliseconds;
        var from = new NbdClient(stream, _reading, since);
        return from.Size == bytes && (since is null || from.HasChanges) ? from
            : throw new IOException($"the disk has {from.Size} bytes, and its copy {bytes}");
    }

    /// <param name="since">A bitmap whose frozen copy is exported. Null for the whole disk.</param>
    /// <returns>The number of copied bytes.</returns>
    private async Task<long> SendAsync(string? since, CopyClient to, SendingPace? pace, Action<TransferProgress> report, CancellationToken token)
    {
        await using Stream stream = await Host.Current.ConnectAsync(files.Reading, token);
        NbdClient from = Open(stream, since, to.Bytes);
        return await new DiskSender(disk, ReadAsync, to, pace, report)
            .SendAsync(from.Changes().SelectMany(c => from.Parts(c.At, c.Length)), compares: since is null, token);

        async ValueTask ReadAsync(long at, Memory<byte> data)
        {
            try
            {
                from.Read(at, data.Span);
            }
            catch (Exception e) when (e is IOException or InvalidDataException)
            {
                // After a failed read, QEMU only ends the connection. If the drive is the cause, this throws its error instead.
                await DiskScrub.ReadAsync(disk, at, data, token);
                throw;
            }
        }
    }

    /// <summary>Ends the export of a round. Idempotent.</summary>
    public async Task EndReadingAsync(CancellationToken token)
    {
        await _exports.RemoveAsync(_reading, token);
        foreach (DirtyBitmap frozen in (await _bitmaps.AllAsync(token)).Where(m => m.Name.StartsWith(DirtyBitmaps.Frozen + DirtyBitmaps.Mirrored, StringComparison.Ordinal)))
        {
            await _bitmaps.RemoveAsync(frozen.Name, token);
        }
    }

    /// <summary>Begins a new bitmap beside the present ones.</summary>
    public async Task<string> BeginAsync(CancellationToken token)
    {
        // The first number is random, because a copy that has gone back in time may name a bitmap of an earlier hypervisor.
        long last = BitmapsIn(await _bitmaps.AllAsync(token)).Select(NumberOf).LastOrDefault((long)(Uid.NewRandom() & (long.MaxValue >> 1)));
        string bitmap = string.Create(CultureInfo.InvariantCulture, $"{_name}.{last + 1}");
        await _bitmaps.AddAsync(bitmap, DirtyBitmaps.MirrorBlockBytes, isRecording: true, token);
        return bitmap;
    }

    /// <summary>Returns the bitmap before the newest one.</summary>
    public async Task<string> PreviousAsync(CancellationToken token) => BitmapsIn(await _bitmaps.AllAsync(token)).TakeLast(2).First();

    /// <summary>Removes all bitmaps except the newest ones. The copy must be flushed.</summary>
    public async Task KeepAsync(int newest, CancellationToken token)
    {
        DirtyBitmap[] all = await _bitmaps.AllAsync(token);
        string[] kept = [.. BitmapsIn(all).TakeLast(newest)];
        foreach (DirtyBitmap old in all.Where(m => m.Name.StartsWith(DirtyBitmaps.Mirrored, StringComparison.Ordinal) && !kept.Contains(m.Name, StringComparer.Ordinal)))
        {
            await _bitmaps.RemoveAsync(old.Name, token);
        }
    }

    /// <summary>Returns the bitmaps of this copy, beginning with the oldest. Each has all changes since it began.</summary>
    private IEnumerable<string> BitmapsIn(IEnumerable<DirtyBitmap> all) => all.Select(m => m.Name).Where(n => n.StartsWith(_name + ".", StringComparison.Ordinal)).OrderBy(NumberOf);

    private static long NumberOf(string bitmap) => long.Parse(bitmap.AsSpan(bitmap.LastIndexOf('.') + 1), CultureInfo.InvariantCulture);
}
