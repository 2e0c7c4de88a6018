using System.Globalization;
using Kcore.Contracts;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Monitors;
using Kcore.Daemon.Vms.Running;
using Kcore.Transfers.Formats;

namespace Kcore.Daemon.Vms.Replication;

/// <summary>
/// Copies a disk of a running guest in rounds. QEMU tracks which blocks the guest writes during a round, and the next one copies only these. A bitmap is never reset, so an
/// interrupted round loses nothing.
/// </summary>
/// <param name="copy">Names the copy. Its bitmaps are part of no other copy.</param>
/// <param name="purpose">Precedes the names of bitmaps and of the export, so that other work can run beside the mirror.</param>
internal sealed class DiskChanges(QmpMonitor guest, VmFiles files, UInt128 copy, Disk disk, string purpose = "")
{
    /// <summary>The purpose of the bitmaps of a <see cref="HighAvailability.ReplicaSuccession"/>.</summary>
    public const string ForSuccessor = "next.";

    /// <summary>The purpose of the bitmaps of <see cref="HighAvailability.StoredSums"/>.</summary>
    public const string ForSums = "sums.";

    /// <summary>The first bitmap of a new copy. It is never the base of a copy, which lacks older data until its first flush.</summary>
    public const string Unfinished = DirtyBitmaps.Mirrored + "unfinished";

    /// <summary>How long QEMU may take to read a part of the disk.</summary>
    private static readonly TimeSpan ReadTimeout = TimeSpan.FromSeconds(30);

    private readonly string _name = purpose + NameOf(copy);

    /// <summary>The id of the export while the disk is copied.</summary>
    private readonly string _reading = disk.Own(purpose + "mirror");
    private readonly DirtyBitmaps _bitmaps = new(guest, disk.Node);
    private readonly DiskExports _exports = new(guest, files);

    public Disk Disk => disk;

    /// <summary>Names the mirror of a copy, and precedes the numbers of its bitmaps.</summary>
    public static string NameOf(UInt128 copy) => string.Create(CultureInfo.InvariantCulture, $"{DirtyBitmaps.Mirrored}{copy:x32}");

    /// <summary>Names the bitmap that begins when a running guest arrives by a move. Former disks that stay have this base.</summary>
    public static string AfterMove(UInt128 copy) => NameOf(copy) + ".0";

    /// <summary>Copies the changes in a bitmap, and flushes the copy, which then lacks only later changes.</summary>
    /// <returns>The bitmap of what the copy lacks now, and the number of copied bytes.</returns>
    public async Task<(string Next, long Bytes)> CopyRoundAsync(
        string since, ReplicationClient to, SendingPace? pace, Action<TransferProgress> report, CancellationToken token)
    {
        string next = await BeginAsync(token);
        await ExportAsync(since, token);
        long size = await SendAsync(since, to, pace, report, (sender, parts) => sender.SendAsync(parts, compares: false, token), token);
        await EndReadingAsync(token);
        await to.CheckpointAsync(next, token);
        await KeepAsync(1, token);
        await (since.StartsWith(ForSuccessor, StringComparison.Ordinal) ? _bitmaps.RemoveAsync(since, token) : Task.CompletedTask);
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
    public async Task<string> FirstAsync(
        string? stored, BlockSaving saving, ReplicationClient to, SendingPace? pace, Action<TransferProgress> report, CancellationToken token)
    {
        string[] all = [.. (await _bitmaps.AllAsync(token)).Select(m => m.Name)];
        string? since = BitmapAfter(stored);
        if (since is not null && all.Contains(since, StringComparer.Ordinal))
        {
            return since;
        }

        // The other bitmaps stay until the new copy is flushed, because the former replica may return first.
        await (all.Contains(Unfinished, StringComparer.Ordinal) ? _bitmaps.RemoveAsync(Unfinished, token) : Task.CompletedTask);
        await _bitmaps.AddAsync(Unfinished, DirtyBitmaps.MirrorBlockBytes, isRecording: true, token);
        await _exports.AddAsync(_reading, disk.Node, _reading, null, null, token);
        await SendAsync(null, to, pace, report, (sender, parts) => sender.UpdateAsync(parts, saving, ListWrittenAsync, token), token);
        await _exports.RemoveAsync(_reading, token);
        return Unfinished;

        Task<RangeSet> ListWrittenAsync() => new DiskChanges(guest, files, copy, disk, "written.")
            .ListAloneAsync(Array.Find(all, DiskStamp.IsSinceStart) ?? Array.Find(all, IsAfterMove) ?? Unfinished, to.Bytes, token);
    }

    /// <summary>As <see cref="ListAsync"/>, for work whose remains the end of a mirror does not remove.</summary>
    public async Task<RangeSet> ListAloneAsync(string since, long bytes, CancellationToken token)
    {
        await RemoveRemainsAsync(token);
        try
        {
            await ExportAsync(since, token);
            return await ReadChangesAsync(since, bytes, token);
        }
        finally
        {
            await RemoveRemainsAsync(CancellationToken.None);
        }

        async Task RemoveRemainsAsync(CancellationToken ended)
        {
            await _exports.RemoveAsync(_reading, ended);
            await RemoveAsync(name => name == DirtyBitmaps.Frozen + since, ended);
        }
    }

    /// <summary>Returns the ranges in a bitmap. The caller keeps the bitmap until the copy has them and is flushed.</summary>
    public async Task<RangeSet> ListAsync(string since, long bytes, CancellationToken token)
    {
        await ExportAsync(since, token);
        RangeSet changes = await ReadChangesAsync(since, bytes, token);
        await EndReadingAsync(token);
        return changes;
    }

    /// <summary>Returns the bitmap that has all changes since the base of a copy. Null if the base is not of this copy.</summary>
    private string? BitmapAfter(string? stored) => stored switch
    {
        null => null,
        _ when DiskStamp.Is(stored) => DiskStamp.BitmapOf(stored),
        _ when IsOwn(stored) || stored.StartsWith($"{ForSuccessor}{_name}.", StringComparison.Ordinal) => stored,
        _ => null,
    };

    private async Task<RangeSet> ReadChangesAsync(string since, long bytes, CancellationToken token)
    {
        await using Stream stream = await Host.Current.ConnectAsync(files.Reading, token);
        return new RangeSet(Open(stream, since, bytes).Changes().Select(c => new DiskRange(c.At, c.At + c.Length)));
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
    private async Task<long> SendAsync(
        string? since, ReplicationClient to, SendingPace? pace, Action<TransferProgress> report,
        Func<DiskSender, IEnumerable<DiskPart>, Task<long>> send, CancellationToken token)
    {
        await using Stream stream = await Host.Current.ConnectAsync(files.Reading, token);
        NbdClient from = Open(stream, since, to.Bytes);
        return await send(new DiskSender(disk, ReadAsync, to, pace, report), from.Changes().SelectMany(c => from.Parts(c.At, c.Length)));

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
        await RemoveAsync(name => name.StartsWith(DirtyBitmaps.Frozen + purpose + DirtyBitmaps.Mirrored, StringComparison.Ordinal)
            || (purpose is "" && name.StartsWith(DirtyBitmaps.Frozen + ForSuccessor, StringComparison.Ordinal)), token);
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
    public async Task KeepAsync(int newest, CancellationToken token) =>
        await KeepAsync([.. BitmapsIn(await _bitmaps.AllAsync(token)).TakeLast(newest)], token);

    /// <summary>Removes all bitmaps of this purpose except some.</summary>
    public Task KeepAsync(string?[] kept, CancellationToken token) => RemoveAsync(
        name => name.StartsWith(purpose + DirtyBitmaps.Mirrored, StringComparison.Ordinal) && !kept.Contains(name, StringComparer.Ordinal),
        token);

    public async Task<bool> HasAsync(string bitmap, CancellationToken token) => (await _bitmaps.AllAsync(token)).Any(m => m.Name == bitmap);

    private async Task RemoveAsync(Func<string, bool> isMeant, CancellationToken token)
    {
        foreach (DirtyBitmap old in (await _bitmaps.AllAsync(token)).Where(m => isMeant(m.Name)))
        {
            await _bitmaps.RemoveAsync(old.Name, token);
        }
    }

    private static bool IsAfterMove(string bitmap) =>
        bitmap.StartsWith(DirtyBitmaps.Mirrored, StringComparison.Ordinal) && bitmap.EndsWith(".0", StringComparison.Ordinal);

    private bool IsOwn(string bitmap) => bitmap.StartsWith(_name + ".", StringComparison.Ordinal);

    /// <summary>Returns the bitmaps of this copy, beginning with the oldest. Each has all changes since it began.</summary>
    private IEnumerable<string> BitmapsIn(IEnumerable<DirtyBitmap> all) => all.Select(m => m.Name).Where(IsOwn).OrderBy(NumberOf);

    private static long NumberOf(string bitmap) => long.Parse(bitmap.AsSpan(bitmap.LastIndexOf('.') + 1), CultureInfo.InvariantCulture);
}
