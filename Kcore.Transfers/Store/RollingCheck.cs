using Kcore.Contracts;
using Kcore.Transfers.Formats;

namespace Kcore.Transfers.Store;

/// <summary>Reads a <see cref="CheckShare"/> of the backups of a VM: the data that has gone unread for the longest time.</summary>
/// <param name="pace">Null is no limit.</param>
internal sealed class RollingCheck(TransferContext context, BackupChain chain, SendingPace? pace)
{
    private readonly ReadHistory _history = new(chain.Folder);
    private readonly DateTimeOffset _now = context.Time.GetUtcNow();

    /// <summary>The least that a run reads.</summary>
    public long BytesMin { get; init; } = ByteSize.GiB;

    /// <summary>What a small file counts for, because opening it takes as long as reading this much.</summary>
    public long FileBytesMin { get; init; } = 32 << 20;

    /// <summary>The files that are based on a damaged one count as damaged in <see cref="BackupChain.Damage"/> afterwards.</summary>
    /// <returns>The first damage that was found. Null if there is none.</returns>
    /// <exception cref="OperationCanceledException">The job was cancelled.</exception>
    public string? Run()
    {
        string[] disks = chain.DisksOfBackups;
        long budget = Math.Max(BytesMin, CheckShare.Of(disks.Sum(WeightOf), _history.LastRun, _now));
        string? first = null;
        foreach (string disk in disks.OrderBy(UnreadSince).TakeWhile(_ => budget > 0))
        {
            try
            {
                budget -= chain.Damage.OfDisks([disk]) is null ? Read(disk, budget) : 0;
            }
            catch (InvalidDataException e)
            {
                chain.Damage.Note(context, disk, e.Message);
                first ??= e.Message;
            }
            catch (Exception e) when (e is IOException or UnauthorizedAccessException)
            {
                // QEMU refuses a file with a damaged header. But the cause may also pass, so this leaves no note.
                string damage = $"{disk} cannot be read: {e.Message}";
                chain.Damage.Remember(disk, damage);
                first ??= damage;
            }
        }

        _history.LastRun = _now;
        _history.Save(chain.Files);
        return first;
    }

    private long WeightOf(string disk) => Math.Max(FileBytesMin, new FileInfo(disk).Length);

    /// <summary>A clock that was ahead must not keep a file from being read.</summary>
    private DateTimeOffset UnreadSince(string disk)
    {
        DateTimeOffset since = _history[disk].At ?? BackupFolder.TimeOf(disk)!.Value;
        return since <= _now ? since : DateTimeOffset.MinValue;
    }

    /// <summary>Continues the pass over the blocks that a file does not share with the backup before it.</summary>
    /// <returns>The part of the budget that this has used.</returns>
    private long Read(string file, long budget)
    {
        using var disk = new StoredDisk(context, file);
        BlockSet? own = BackupContent.Unshared(file, disk.Sums, basis => BackupFolder.IsOfBackup(basis) && IsWhole(basis));
        double blockWeight = (double)WeightOf(file) / Math.Max(1, disk.Blocks(own).Count());
        (BlockSet part, double used, long? next) = (new(), 0, null);
        foreach (long block in disk.Blocks(own).SkipWhile(block => block < _history[file].NextBlock))
        {
            if (used >= budget)
            {
                next = block;
                break;
            }

            part.Add(block);
            used += blockWeight;
        }

        try
        {
            _ = disk.ReadWatched(context, $"checking {Path.GetFileName(file)}", part, pace).Count();
        }
        catch (InvalidDataException) when (disk.DamagedBlock is { } block)
        {
            NoteLaterBackups(file, block);
            throw;
        }

        _history[file] = next is null ? new DiskReading(_now, 0) : _history[file] with { NextBlock = next.Value };
        return (long)Math.Ceiling(Math.Max(used, blockWeight));
    }

    private bool IsWhole(string disk) => chain.Damage.OfDisks([disk]) is null;

    /// <summary>Finds the later backups that need a damaged block, so that a list shows which ones can be restored.</summary>
    private void NoteLaterBackups(string damaged, long block)
    {
        BlockSet blocks = new();
        blocks.Add(block * BlockSum.BlockBytes, NbdClient.PieceMax);
        string[] later =
        [
            .. chain.DisksOfBackups.Where(file => Path.GetDirectoryName(file) == Path.GetDirectoryName(damaged))
                .Where(file => BackupFolder.TimeOf(file) > BackupFolder.TimeOf(damaged) && IsWhole(file)),
        ];
        foreach (string file in later)
        {
            try
            {
                using var disk = new StoredDisk(context, file);
                _ = disk.ReadWatched(context, $"checking {Path.GetFileName(file)}", blocks).Count();
            }
            catch (InvalidDataException e)
            {
                chain.Damage.Note(context, file, e.Message);
            }
            catch (IOException)
            {
                // The file counts as damaged anyway, if it is based on the damaged one.
            }
        }
    }
}
