using System.Collections.Immutable;
using System.Runtime.ExceptionServices;
using Kcore.Contracts;
using Kcore.Ctl.Commands;
using Kcore.Ctl.Output;

namespace Kcore.Ctl.Backups;

/// <summary>
/// The backups of one VM while a command changes them. Other commands wait meanwhile. The kernel ends the lock with the process (flock(2)), and an NFS server ends
/// it when the host is gone.
/// </summary>
internal sealed class BackupChain : IDisposable
{
    private const int WouldBlock = 11; // EWOULDBLOCK
    private static readonly TimeSpan Poll = TimeSpan.FromSeconds(1);

    private readonly Session _session;
    private readonly string _directory;
    private readonly string _vm;
    private readonly string _own;
    private readonly FileStream _lock;

    /// <param name="directory">The directory of all VMs. It gets one for this VM.</param>
    /// <exception cref="IOException">The directory cannot be written.</exception>
    /// <exception cref="OperationCanceledException">The user has interrupted the command.</exception>
    public BackupChain(Session session, string directory, string vm)
    {
        (_session, _directory, _vm) = (session, directory, vm);
        _own = PrivateFiles.CreateDirectory(Path.Combine(directory, vm));

        // Older versions created the directory and its files for all users.
        if (!PrivateFiles.Restrict(_own))
        {
            session.Surroundings.Error.WriteLine(Printable.Of($"Warning: other users may be able to read {_own}, because its mode cannot be changed"));
        }

        _lock = Lock(Path.Combine(_own, "lock"));
        foreach (string left in Folders.SelectMany(f => Directory.GetFiles(f, $"*{BackupFolder.Unfinished}*")).Where(f => BackupFolder.TimeOf(f) is not null))
        {
            DeleteIncomplete(Path.ChangeExtension(left, ".qcow2"));
            File.Delete(left);
        }
    }

    public ImmutableSortedDictionary<DateTimeOffset, string> All => BackupFolder.All(_directory, _vm);

    public BackupDamage Damage { get; } = new(heedsNotes: true);

    /// <summary>The size of all disks together.</summary>
    public long Bytes => Folders.SelectMany(Disks).Sum(d => new FileInfo(d).Length);

    public int FileCount => Folders.Sum(folder => Disks(folder).Length);

    /// <summary>The directory of the VM, and those of its data disks.</summary>
    private string[] Folders => [_own, .. BackupFolder.FurtherIn(_own)];

    /// <summary>Creates the directory of a data disk.</summary>
    /// <param name="path">The file of the disk in a new backup.</param>
    /// <returns>Its file in the latest backup that has a disk of this name. Null if there is none.</returns>
    public static string? Begin(string path) =>
        Disks(PrivateFiles.CreateDirectory(Path.GetDirectoryName(path)!)).Where(d => BackupFolder.TimeOf(d) is not null).Max(StringComparer.Ordinal);

    /// <summary>Deletes the manifest and the checksums of a disk that has not got its name.</summary>
    public static void DeleteIncomplete(string disk)
    {
        if (!File.Exists(disk))
        {
            File.Delete(BackupFolder.ManifestOf(disk));
            File.Delete(BackupFolder.SumsOf(disk));
        }
    }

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
                if (BackupContent.CheckDisk(_session, disk, Damage) is { } found)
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
        string[] all = [.. All.Values], whole = [.. all.Where(backup => Damage.OfBackup(backup) is null).Select(backup => Path.GetFileName(backup))];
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
    /// killed at any point, all remaining backups have the same content, and the next call continues.
    /// </summary>
    /// <param name="upcoming">The time of a backup that has no room yet. It counts as if it existed, but the latest real one stays.</param>
    /// <exception cref="IOException">A program has failed, for example because the disk is full.</exception>
    /// <exception cref="InvalidDataException">A file is damaged.</exception>
    public void Merge(BackupSeries series, Retention keep, DateTimeOffset? upcoming = null)
    {
        string[] own = [.. All.Values.Where(backup => BackupSeries.Of(backup) == series && Damage.OfBackup(backup) is null)];
        DateTimeOffset[] times = [.. own.Select(BackupFolder.MadeAt)];
        ImmutableHashSet<int> kept = keep.Kept(upcoming is { } next ? [.. times, next] : times, _session.Surroundings.Time.LocalTimeZone).Add(own.Length - 1);
        foreach (string disk in own.Where((_, i) => !kept.Contains(i)))
        {
            // The disk is about to change, so it must not count as a backup again after a power failure.
            using FileStream manifest = File.Create(BackupFolder.ManifestOf(disk));
            FileSync.Flush(manifest);
        }

        // A file that cannot be merged must not keep the others from freeing their space.
        Dictionary<string, Exception> failed = new(StringComparer.Ordinal);
        foreach (string folder in Folders)
        {
            while (Mergeable(folder, failed.ContainsKey) is (var layer, var successor))
            {
                _session.Surroundings.Interrupted.ThrowIfCancellationRequested();
                try
                {
                    Merge(layer, successor);
                }
                catch (Exception e) when (e is IOException or InvalidDataException or UnauthorizedAccessException)
                {
                    failed.Add(layer.Path, e);
                }
            }
        }

        if (failed.Values.FirstOrDefault() is { } first)
        {
            ExceptionDispatchInfo.Throw(first);
        }
    }

    public void Dispose() => _lock.Dispose();

    private void Merge(DiskLayer layer, DiskLayer? successor)
    {
        // The checksums no longer describe the file once it changes. Their space may be needed.
        File.Delete(BackupFolder.SumsOf(layer.Path));
        File.Delete(BackupFolder.NoteOf(layer.Path));
        if (successor is null)
        {
            File.Delete(layer.Path);
            File.Delete(BackupFolder.ManifestOf(layer.Path));
            return;
        }

        // The file gets the data of its successor, and an older version may have created it for all users.
        _ = PrivateFiles.Restrict(layer.Path);
        LayerMerge.Run(_session, layer, successor);
        File.Delete(BackupFolder.ManifestOf(layer.Path));
        File.Move(layer.Path, successor.Path, overwrite: true);
        BackupDamage.NoteWhole(successor.Path, BackupFolder.SumsOf(successor.Path));
    }

    /// <summary>
    /// Returns a disk whose backup has no manifest, and the only one that is based on it. There may be none, because the VM has lost this
    /// disk, or because a complete backup has begun a new chain.
    /// </summary>
    private (DiskLayer Layer, DiskLayer? Successor)? Mergeable(string folder, Func<string, bool> isSkipped)
    {
        DiskLayer[] disks = [.. Disks(folder).Order(StringComparer.Ordinal).Select(LayerOf)];
        bool IsGivenUp(string disk) => BackupFolder.TimeOf(disk) is not null && !BackupFolder.IsBackup(Path.Combine(_own, Path.GetFileName(disk)));
        foreach (DiskLayer layer in disks.Where(d => IsGivenUp(d.Path) && !isSkipped(d.Path)))
        {
            switch (disks.Where(d => d.Base is { } name && Path.GetFileName(name) == Path.GetFileName(layer.Path)).ToArray())
            {
                // A write to a truncated file would extend it with zeros, and hide the damage.
                case [var only] when BackupFolder.TimeOf(only.Path) is not null && Damage.OfLayers(only.Path) is null:
                    return (layer, only);
                case [] when folder != _own || All.Any(later => later.Key > BackupFolder.TimeOf(layer.Path) && Damage.OfBackup(later.Value) is null):
                    return (layer, null);
            }
        }

        return null;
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

    private FileStream Lock(string path)
    {
        for (bool isFirst = true; ; isFirst = false)
        {
            try
            {
                return new FileStream(path, FileMode.OpenOrCreate, FileAccess.ReadWrite, FileShare.None);
            }
            catch (IOException e) when (e.HResult == WouldBlock)
            {
                if (isFirst)
                {
                    _session.Surroundings.Error.WriteLine(Printable.Of($"another command backs up VM '{_vm}' to {_directory}: waiting until it ends"));
                }

                _session.Surroundings.Pause(Poll);
                _session.Surroundings.Interrupted.ThrowIfCancellationRequested();
            }
        }
    }
}
