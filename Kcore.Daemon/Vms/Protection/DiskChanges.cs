using System.Buffers;
using System.Globalization;
using System.Net.Sockets;
using Kcore.Contracts;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Vms.Backups;
using Kcore.Daemon.Vms.Monitors;
using Microsoft.Win32.SafeHandles;

namespace Kcore.Daemon.Vms.Protection;

/// <summary>
/// Copies a disk of a running guest in rounds. QEMU records which blocks the guest writes during a round, and the next one copies only these. A record is never reset, so an
/// interrupted round loses nothing.
/// </summary>
/// <param name="copy">Names the copy. Its records are part of no other copy.</param>
internal sealed class DiskChanges(QmpMonitor guest, VmFiles files, UInt128 copy, SourceDisk disk)
{
    /// <summary>The first record of a new copy. It is never the base of a copy, which lacks older data until its first flush.</summary>
    private const string Unfinished = DiskMarks.Mirrored + "unfinished";

    /// <summary>The size of the blocks in the records. Smaller ones mean less to copy after small writes, and more memory: now 8 MB for each TiB of disk.</summary>
    public const int BlockBytes = 16 * 1024;

    /// <summary>How long QEMU may take to read a part of the disk.</summary>
    private static readonly TimeSpan ReadPatience = TimeSpan.FromSeconds(30);

    private readonly string _name = NameOf(copy);

    /// <summary>The id of the export while the disk is copied.</summary>
    private readonly string _reading = disk.Own("mirror");
    private readonly DiskMarks _marks = new(guest, disk.Node);
    private readonly DiskExports _exports = new(guest, files);

    /// <summary>Names the mirror of a copy, and precedes the numbers of its records.</summary>
    public static string NameOf(UInt128 copy) => string.Create(CultureInfo.InvariantCulture, $"{DiskMarks.Mirrored}{copy:x32}");

    /// <summary>Copies the changes in a record, and flushes the copy, which then lacks only later changes.</summary>
    /// <returns>The record of what the copy lacks now, and the number of copied bytes.</returns>
    public async Task<(string Next, long Bytes)> CopyRoundAsync(string since, CopyClient to, Action<TransferProgress> report, CancellationToken token)
    {
        string next = await BeginAsync(token);
        long size = await CopyAsync(since, to, report, token);
        await EndReadingAsync(token);
        await to.MarkAsync(next, token);
        await KeepAsync(1, token);
        return (next, size);
    }

    /// <summary>Does what would take longer while the guest stands still. QEMU flushes the disk when it pauses the guest.</summary>
    public async Task PreparePauseAsync(CancellationToken token)
    {
        await BeginAsync(token);
        using SafeFileHandle file = File.OpenHandle(disk.Path, FileMode.Open, FileAccess.Read, FileShare.ReadWrite);
        FileSync.FlushData(file);
    }

    /// <summary>Returns the record of what must be copied next. If there is none, copies the whole disk first.</summary>
    /// <param name="stored">The name that the other node has stored after the last flush of the copy. Null if there is none.</param>
    public async Task<string> FirstAsync(string? stored, CopyClient to, Action<TransferProgress> report, CancellationToken token)
    {
        DiskMark[] all = await _marks.AllAsync(token);
        string? since = stored is not null && DiskStamp.Is(stored) ? DiskStamp.RecordOf(stored) : RecordsIn(all).FirstOrDefault(r => r == stored);
        if (since is not null && all.Any(m => m.Name == since))
        {
            return since;
        }

        foreach (DiskMark old in all.Where(m => m.Name.StartsWith(DiskMarks.Mirrored, StringComparison.Ordinal)))
        {
            await _marks.RemoveAsync(old.Name, token);
        }

        await _marks.AddAsync(Unfinished, BlockBytes, isRecording: true, token);
        await _exports.AddAsync(_reading, disk.Node, _reading, null, null, token);
        await SendAsync(null, to, report, token);
        await _exports.RemoveAsync(_reading, token);
        return Unfinished;
    }

    /// <summary>
    /// Copies what is in a record. The caller has begun a new one before, and keeps the old one until the copy is flushed. Call <see cref="EndReadingAsync"/> afterwards.
    /// </summary>
    /// <returns>The number of copied bytes.</returns>
    public async Task<long> CopyAsync(string since, CopyClient to, Action<TransferProgress> report, CancellationToken token)
    {
        await _marks.CopyAsync(since, BlockBytes, token);
        await _exports.AddAsync(_reading, disk.Node, _reading, null, DiskMarks.Frozen + since, token, disk.Node);
        return await SendAsync(since, to, report, token);
    }

    /// <param name="since">A record whose frozen copy is exported. Null for the whole disk.</param>
    /// <returns>The number of copied bytes.</returns>
    private async Task<long> SendAsync(string? since, CopyClient to, Action<TransferProgress> report, CancellationToken token)
    {
        await using NetworkStream stream = await VmMonitors.OpenAsync(files.Reading, token);
        stream.ReadTimeout = stream.WriteTimeout = (int)ReadPatience.TotalMilliseconds;
        var from = new NbdClient(stream, _reading, since);
        if (from.Size != to.Bytes || (since is not null && !from.HasChanges))
        {
            throw new IOException($"the disk has {from.Size} bytes, and its copy {to.Bytes}");
        }

        long copied = 0;
        byte[] piece = ArrayPool<byte>.Shared.Rent(NbdClient.PieceMax);
        foreach (DiskPart part in from.Changes().SelectMany(c => from.Parts(c.At, c.Length)))
        {
            if (part.IsZero)
            {
                await to.WriteZeroesAsync(part.At, part.Length, token);
            }

            for (long at = part.At; !part.IsZero && at < part.At + part.Length; at += NbdClient.PieceMax)
            {
                Memory<byte> data = piece.AsMemory(0, (int)Math.Min(NbdClient.PieceMax, part.At + part.Length - at));
                from.Read(at, data.Span);
                await (data.Span.ContainsAnyExcept((byte)0) ? to.WriteAsync(at, data, token) : to.WriteZeroesAsync(at, data.Length, token));
                copied += data.Length;
                report(new TransferProgress(disk.IsBoot ? "disk" : $"disk {disk.Name}", at + data.Length, from.Size));
            }
        }

        ArrayPool<byte>.Shared.Return(piece);
        return copied;
    }

    /// <summary>Ends what <see cref="CopyAsync"/> has begun. Idempotent.</summary>
    public async Task EndReadingAsync(CancellationToken token)
    {
        await _exports.RemoveAsync(_reading, token);
        foreach (DiskMark frozen in (await _marks.AllAsync(token)).Where(m => m.Name.StartsWith(DiskMarks.Frozen + DiskMarks.Mirrored, StringComparison.Ordinal)))
        {
            await _marks.RemoveAsync(frozen.Name, token);
        }
    }

    /// <summary>Begins a new record beside the present ones.</summary>
    public async Task<string> BeginAsync(CancellationToken token)
    {
        // The first number is random, because a copy that has gone back in time may name a record of an earlier hypervisor.
        long last = RecordsIn(await _marks.AllAsync(token)).Select(NumberOf).LastOrDefault((long)(Uid.NewRandom() & (long.MaxValue >> 1)));
        string mark = string.Create(CultureInfo.InvariantCulture, $"{_name}.{last + 1}");
        await _marks.AddAsync(mark, BlockBytes, isRecording: true, token);
        return mark;
    }

    /// <summary>Returns the record before the newest one.</summary>
    public async Task<string> PreviousAsync(CancellationToken token) => RecordsIn(await _marks.AllAsync(token)).TakeLast(2).First();

    /// <summary>Removes all records except the newest ones. The copy must be flushed.</summary>
    public async Task KeepAsync(int newest, CancellationToken token)
    {
        DiskMark[] all = await _marks.AllAsync(token);
        string[] kept = [.. RecordsIn(all).TakeLast(newest)];
        foreach (DiskMark old in all.Where(m => m.Name.StartsWith(DiskMarks.Mirrored, StringComparison.Ordinal) && !kept.Contains(m.Name, StringComparer.Ordinal)))
        {
            await _marks.RemoveAsync(old.Name, token);
        }
    }

    /// <summary>Returns the records of this copy, beginning with the oldest. Each has all changes since it began.</summary>
    private IEnumerable<string> RecordsIn(IEnumerable<DiskMark> all) => all.Select(m => m.Name).Where(n => n.StartsWith(_name + ".", StringComparison.Ordinal)).OrderBy(NumberOf);

    private static long NumberOf(string record) => long.Parse(record.AsSpan(record.LastIndexOf('.') + 1), CultureInfo.InvariantCulture);
}
