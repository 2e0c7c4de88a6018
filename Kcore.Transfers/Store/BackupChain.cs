using System.Collections.Immutable;
using System.Runtime.ExceptionServices;
using Kcore.Transfers.Formats;

namespace Kcore.Transfers.Store;

/// <summary>The backups of one VM while a command changes them. Other writers wait meanwhile (<see cref="BackupFiles"/>).</summary>
internal sealed partial class BackupChain : IDisposable
{
    private readonly TransferContext _context;
    private readonly string _directory;
    private readonly string _vm;
    private readonly string _own;

    /// <param name="directory">The directory of all VMs. It gets one for this VM.</param>
    /// <param name="vm">As from <see cref="BackupDirectory.Claim"/>.</param>
    /// <exception cref="IOException">The directory cannot be written.</exception>
    /// <exception cref="OperationCanceledException">The job was cancelled.</exception>
    public BackupChain(TransferContext context, string directory, string vm)
    {
        (_context, _directory, _vm) = (context, directory, vm);
        _own = PrivateFiles.CreateDirectory(Path.Combine(directory, vm));

        // Older versions created the directory and its files for all users.
        if (!PrivateFiles.Restrict(_own))
        {
            context.Report.Warn($"other users may be able to read {_own}, because its mode cannot be changed");
        }

        Files = BackupFiles.ForWriting(context, _own);
        try
        {
            DeleteTemporaryFiles();
            _ = BackupFiles.Try(DeleteReplacedDisks);
        }
        catch
        {
            Files.Dispose();
            throw;
        }
    }

    public BackupFiles Files { get; }

    public ImmutableSortedDictionary<DateTimeOffset, string> All => BackupFolder.All(_directory, _vm);

    /// <summary>The directory of the VM.</summary>
    public string Folder => _own;

    public BackupDamage Damage { get; } = new(heedsNotes: true);

    /// <summary>The size of all disks together.</summary>
    public long Bytes => Folders.SelectMany(Disks).Sum(d => new FileInfo(d).Length);

    /// <summary>The files of all disks of all backups. Each follows its base.</summary>
    public string[] DisksOfBackups => [.. Folders.SelectMany(Disks).Where(BackupFolder.IsOfBackup).Order(StringComparer.Ordinal)];

    public int FileCount => Folders.Sum(folder => Disks(folder).Length);

    private string[] Folders => Files.Folders;

    /// <summary>Creates the directory of a data disk.</summary>
    /// <param name="path">The file of the disk in a new backup.</param>
    /// <returns>Its file in the latest backup that has a disk of this name. Null if there is none.</returns>
    public static string? Begin(string path) =>
        Disks(PrivateFiles.CreateDirectory(Path.GetDirectoryName(path)!)).Where(d => BackupFolder.TimeOf(d) is not null).Max(StringComparer.Ordinal);

    /// <summary>Deletes what a failed or killed command has left. A file that cannot be deleted now stays for the next command.</summary>
    public void DeleteTemporaryFiles() => _ = BackupFiles.Try(() =>
    {
        foreach (string file in Folders.SelectMany(Directory.GetFiles).Where(BackupFolder.IsTemporary))
        {
            _ = BackupFiles.Try(() => DeleteTemporary(file));
        }
    });

    /// <summary>Checks the bases of a new backup. Reads their data only if a file was written since Kcore has written or read it.</summary>
    /// <param name="last">The latest backup.</param>
    /// <returns>Null if the bases can be used.</returns>
    public string? DamageOfBases(string? last, string[] bases)
    {
        if (((last is null ? null : Damage.OfBackup(last)) ?? Damage.OfDisks(bases)) is { } damage)
        {
            return damage;
        }

        foreach (string disk in bases.Where(BackupDamage.WasTouched))
        {
            try
            {
                if (BackupContent.CheckDisk(_context, disk, Damage) is { } found)
                {
                    return found;
                }
            }
            catch (IOException e)
            {
                // QEMU refuses a file with a damaged header.
                return $"{disk} cannot be read: {e.Message}";
            }

            Array.ForEach([.. DiskLayer.ChainOf(disk)], file => BackupDamage.NoteWhole(file, BackupFolder.SumsOf(file)));
        }

        return null;
    }

    /// <summary>Says which backups have no known damage, for an error.</summary>
    public string Summary()
    {
        // Read the files again, because the failure may have changed them.
        var damage = new BackupDamage(heedsNotes: true);
        bool IsGood(string backup) => (damage.OfBackup(backup) ?? Damage.OfBackup(backup)) is null;
        string[] all = [.. All.Values], whole = [.. all.Where(IsGood).Select(backup => Path.GetFileName(backup))];
        string good = whole switch
        {
            [] => $"{_own} has no good backup",
            [var only] => $"the backup {only} is still good",
            _ => $"{whole.Length} backups are still good, from {whole[0]} to {whole[^1]}",
        };
        return whole.Length == all.Length ? good : $"{good}; damaged: {string.Join(", ", all.Select(Path.GetFileName).Except(whole, StringComparer.Ordinal))}";
    }

    /// <summary>
    /// Merges the backups of a series that are not kept into their successors. Damaged backups stay, and take the place of no other one. If this method is
    /// killed at any point, all remaining backups have the same content, and the next call continues. A backup is given up only for a later one that was
    /// read and found intact, and never during a restore.
    /// </summary>
    /// <param name="upcoming">The time of a backup that has no room yet. It counts as if it existed, but the latest real one stays.</param>
    /// <param name="appends">As for <see cref="LayerMerge.Run"/>.</param>
    /// <exception cref="IOException">A restore reads the backups, or a program has failed, for example because the disk is full.</exception>
    /// <exception cref="InvalidDataException">A file is damaged.</exception>
    public void Merge(BackupSeries series, Retention keep, DateTimeOffset? upcoming = null, bool appends = false)
    {
        // Damage changes which backups count, so choose again after each finding.
        List<string> found = [];
        (string Backup, string Heir)[] expired;
        do
        {
            expired = Expired(series, keep, upcoming);
        }
        while (!expired.All(e => IsIntact(e.Heir, found)));

        GiveUp([.. expired.Select(e => e.Backup)]);
        MergeGivenUp(found, appends, deleted: null);
    }

    public void Dispose() => Files.Dispose();

    private void DeleteTemporary(string file)
    {
        // A disk that has not got its name may have a manifest and checksums already.
        string disk = Path.ChangeExtension(file, ".qcow2");
        if (Path.GetExtension(file).StartsWith(BackupFolder.Unfinished, StringComparison.Ordinal) && !BackupFolder.Exists(disk))
        {
            Files.Delete(BackupFolder.ManifestOf(disk));
            Files.Delete(BackupFolder.SumsOf(disk));
        }

        Files.Delete(file);
    }

    /// <summary>Completes each interrupted <see cref="BackupFiles.Replace"/> whose new file has its name and is intact.</summary>
    private void DeleteReplacedDisks()
    {
        foreach (string disk in Files.DisksSetAside)
        {
            if ((Damage.OfDisks([disk]) ?? BackupContent.CheckDisk(_context, disk, Damage)) is null)
            {
                Files.Delete(BackupFolder.AsideOf(disk));
            }
        }
    }

    private void GiveUp(string[] backups)
    {
        if (backups.Length > 0)
        {
            // The disks are about to change, so they must not count as backups again after a power failure.
            Files.WithoutReaders(() => Array.ForEach(backups, disk => Files.Truncate(BackupFolder.ManifestOf(disk))));
        }
    }

    /// <param name="found">The damage that was found so far.</param>
    /// <param name="deleted">The time of a backup that a user has named. It needs no successor, and neither do its given-up bases.</param>
    private void MergeGivenUp(List<string> found, bool appends, DateTimeOffset? deleted)
    {
        // A file that cannot be merged must not keep the others from freeing their space.
        Dictionary<string, Exception> failed = new(StringComparer.Ordinal);
        foreach (string folder in Folders)
        {
            while (Mergeable(folder, failed.ContainsKey, deleted) is (var layer, var successor))
            {
                _context.Token.ThrowIfCancellationRequested();
                try
                {
                    // The user or an earlier command may have given this backup up.
                    if (HeirOf(layer.Path) is not { } heir || IsIntact(heir, found))
                    {
                        Files.WithoutReaders(() => Merge(layer, successor, appends));
                    }
                }
                catch (Exception e) when (e is IOException or InvalidDataException or UnauthorizedAccessException)
                {
                    failed.Add(layer.Path, e);
                }
            }
        }

        if (File.Exists(Files.ExpiredMergeFile) && !Folders.SelectMany(Disks).Any(IsGivenUp))
        {
            Files.Delete(Files.ExpiredMergeFile);
        }

        if (found is [var damage, ..])
        {
            throw new InvalidDataException(damage);
        }

        if (failed.Values.FirstOrDefault() is { } first)
        {
            ExceptionDispatchInfo.Throw(first);
        }
    }

    /// <summary>Returns the backups of a series that are not kept, each with the next one that is.</summary>
    private (string Backup, string Heir)[] Expired(BackupSeries series, Retention keep, DateTimeOffset? upcoming)
    {
        string[] own = [.. All.Values.Where(backup => BackupSeries.Of(backup) == series && Damage.OfBackup(backup) is null)];
        DateTimeOffset[] times = [.. own.Select(BackupFolder.MadeAt)];
        TimeZoneInfo zone = keep.Zone is { } name && TimeZoneInfo.TryFindSystemTimeZoneById(name, out TimeZoneInfo? found)
            ? found
            : _context.Time.LocalTimeZone;
        ImmutableHashSet<int> kept = keep.Kept(upcoming is { } next ? [.. times, next] : times, zone).Add(own.Length - 1);
        return [.. own.Index().Where(b => !kept.Contains(b.Index)).Select(b => (b.Item, own[kept.Where(i => i > b.Index).Min()]))];
    }

    /// <summary>Returns the first backup after a disk that has no known damage.</summary>
    private string? HeirOf(string disk) => After(disk).FirstOrDefault(backup => Damage.OfBackup(backup) is null);

    private IEnumerable<string> After(string disk) => All.Where(backup => backup.Key > BackupFolder.TimeOf(disk)).Select(backup => backup.Value);

    /// <summary>Reads all data of a backup, unless this command has done so already. <see cref="Damage"/> has the result afterwards.</summary>
    /// <param name="found">Receives the damage.</param>
    /// <exception cref="IOException">A file cannot be read.</exception>
    private bool IsIntact(string backup, List<string> found)
    {
        foreach (string disk in BackupFolder.DisksOf(backup).Where(disk => !Damage.Verified.Contains(disk)))
        {
            if (BackupContent.CheckDisk(_context, disk, Damage) is { } damage)
            {
                found.Add(damage);
                return false;
            }
        }

        return true;
    }

    private void Merge(DiskLayer layer, DiskLayer? successor, bool appends)
    {
        // A base has no checksums once a merge into it has begun.
        bool isContested = File.Exists(Files.ExpiredMergeFile) && !File.Exists(BackupFolder.SumsOf(layer.Path));

        // The checksums no longer describe the file once it changes. Their space may be needed.
        Files.Delete(BackupFolder.SumsOf(layer.Path));
        Files.Delete(BackupFolder.NoteOf(layer.Path));
        if (Path.GetDirectoryName(layer.Path) == _own)
        {
            PrunedBackups.Add(layer.Path);
        }

        if (successor is null)
        {
            Files.Delete(layer.Path);
            Files.Delete(BackupFolder.ManifestOf(layer.Path));
            return;
        }

        // The file gets the data of its successor, and an older version may have created it for all users.
        _ = PrivateFiles.Restrict(layer.Path);
        if (isContested)
        {
            LayerMerge.RunOnCopy(_context, Files, layer, successor, appends);
            Files.Delete(BackupFolder.ManifestOf(layer.Path));
            Files.Delete(layer.Path);
        }
        else
        {
            LayerMerge.Run(_context, Files, layer, successor, appends);
            Files.Delete(BackupFolder.ManifestOf(layer.Path));
            Files.Replace(successor.Path, layer.Path);
        }

        BackupDamage.NoteWhole(successor.Path, BackupFolder.SumsOf(successor.Path));
        if (BackupFolder.IsBackup(BackupFolder.BackupOf(successor.Path)))
        {
            LayerMerge.Compact(_context, Files, successor.Path);
        }
    }

    /// <summary>
    /// Returns a disk whose backup has no manifest, and the only one that is based on it. There may be none, because the VM has lost this
    /// disk, or because a complete backup has begun a new chain.
    /// </summary>
    private (DiskLayer Layer, DiskLayer? Successor)? Mergeable(string folder, Func<string, bool> isSkipped, DateTimeOffset? deleted)
    {
        DiskLayer[] disks = [.. Disks(folder).Order(StringComparer.Ordinal).Select(LayerOf)];
        foreach (DiskLayer layer in disks.Where(d => IsGivenUp(d.Path) && !isSkipped(d.Path)))
        {
            switch (disks.Where(d => d.Base is { } name && Path.GetFileName(name) == Path.GetFileName(layer.Path)).ToArray())
            {
                // A write to a truncated file would extend it with zeros, and hide the damage.
                case [var only] when BackupFolder.TimeOf(only.Path) is not null && Damage.OfLayers(only.Path) is null && HeirOf(layer.Path) is not null:
                    return (layer, only);

                case [] when BackupFolder.TimeOf(layer.Path) <= deleted:
                    return (layer, null);

                // The file may be the only one that has the data of its successor.
                case [] when HasLostSuccessor(layer.Path):
                    break;

                // A command that was killed may have left data disks that are later than all backups.
                case [] when HeirOf(layer.Path) is not null || (folder != _own && !After(layer.Path).Any()):
                    return (layer, null);
            }
        }

        return null;
    }

    private bool IsGivenUp(string disk)
    {
        // A backup that has lost only its boot disk keeps its data disks, because a user can repair it.
        string backup = Path.Combine(_own, Path.GetFileName(disk));
        bool wasCompleted = BackupFolder.Exists(backup) || File.Exists(BackupFolder.SumsOf(backup));
        return BackupFolder.TimeOf(disk) is not null && !(wasCompleted && BackupFolder.HasManifest(backup));
    }

    /// <summary>Returns whether a merge into a disk has begun, and the next backup has its checksums but lacks its file.</summary>
    private static bool HasLostSuccessor(string disk)
    {
        string? next = Directory.GetFiles(Path.GetDirectoryName(disk)!)
            .Where(file => BackupFolder.TimeOf(file) > BackupFolder.TimeOf(disk) && Path.GetExtension(file) is ".qcow2" or ".sums")
            .Select(file => Path.ChangeExtension(file, ".qcow2"))
            .Min(StringComparer.Ordinal);
        return next is not null && !File.Exists(next) && !File.Exists(BackupFolder.SumsOf(disk));
    }

    /// <summary>Reads the header of a disk. If a backup has lost its header, assumes the usual base, so that this base stays as it is.</summary>
    private static DiskLayer LayerOf(string disk)
    {
        try
        {
            return DiskLayer.Read(disk);
        }
        catch (InvalidDataException)
        {
            // A file with another name is no disk at all, for example a ._NAME.qcow2 of macOS. No file is earlier than it.
            DateTimeOffset? time = BackupFolder.TimeOf(disk);
            return new DiskLayer(disk, Disks(Path.GetDirectoryName(disk)!).Where(d => BackupFolder.TimeOf(d) < time).Max(StringComparer.Ordinal), 0);
        }
    }

    private static string[] Disks(string folder) => Directory.GetFiles(folder, "*.qcow2");
}
