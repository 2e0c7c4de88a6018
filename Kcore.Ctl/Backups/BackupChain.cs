using System.Collections.Immutable;
using System.Globalization;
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
        foreach (string left in Folders.SelectMany(f => Directory.GetFiles(f, "*" + BackupFolder.Unfinished)).Where(f => BackupFolder.TimeOf(f) is not null))
        {
            File.Delete(left);
        }
    }

    public ImmutableSortedDictionary<DateTimeOffset, string> All => BackupFolder.All(_directory, _vm);

    public BackupDamage Damage { get; } = new();

    /// <summary>The size of all disks together.</summary>
    public long Bytes => Folders.SelectMany(Disks).Sum(d => new FileInfo(d).Length);

    /// <summary>The directory of the VM, and those of its data disks.</summary>
    private string[] Folders => [_own, .. BackupFolder.FurtherIn(_own)];

    /// <summary>Creates the directory of a data disk.</summary>
    /// <param name="path">The file of the disk in a new backup.</param>
    /// <returns>Its file in the latest backup that has a disk of this name. Null if there is none.</returns>
    public static string? Begin(string path) =>
        Disks(PrivateFiles.CreateDirectory(Path.GetDirectoryName(path)!)).Where(d => BackupFolder.TimeOf(d) is not null).Max(StringComparer.Ordinal);

    /// <summary>
    /// Merges the backups of a series that are not kept into their successors. Damaged backups stay, and take the place of no other one. If this method is
    /// killed at any point, all remaining backups have the same content, and the next call continues.
    /// </summary>
    /// <exception cref="IOException">A program has failed, for example because the disk is full.</exception>
    /// <exception cref="InvalidDataException">A file is damaged.</exception>
    public void Merge(BackupSeries series, Retention keep)
    {
        string[] own = [.. All.Values.Where(backup => BackupSeries.Of(backup) == series && Damage.OfBackup(backup) is null)];
        ImmutableHashSet<int> kept = keep.Kept([.. own.Select(BackupFolder.MadeAt)], _session.Surroundings.Time.LocalTimeZone);
        foreach (string disk in own.Where((_, i) => !kept.Contains(i)))
        {
            // The disk is about to change, so it must not count as a backup again after a power failure.
            using FileStream manifest = File.Create(BackupFolder.ManifestOf(disk));
            FileSync.Flush(manifest);
        }

        Array.ForEach(Folders, Merge);
    }

    public void Dispose() => _lock.Dispose();

    private void Merge(string folder)
    {
        while (Mergeable(folder) is (var layer, var successor))
        {
            _session.Surroundings.Interrupted.ThrowIfCancellationRequested();
            if (successor is null)
            {
                File.Delete(layer.Path);
                continue;
            }

            // The file gets the data of its successor, and an older version may have created it for all users.
            _ = PrivateFiles.Restrict(layer.Path);
            if (layer.Bytes != successor.Bytes)
            {
                LocalDisk.Run(_session, "qemu-img", ["resize", "-q", "-f", "qcow2", "--shrink", layer.Path, successor.Bytes.ToString(CultureInfo.InvariantCulture)]);
            }

            // The successor reads the same all the time, because it still has everything that is written to its base.
            LocalDisk.Run(_session, "qemu-img", ["commit", "-q", "-d", "-f", "qcow2", successor.Path]);

            // The successor is the only other place of this data, and the rename deletes it.
            LocalDisk.Flush(layer.Path);
            File.Delete(BackupFolder.ManifestOf(layer.Path));
            File.Move(layer.Path, successor.Path, overwrite: true);
        }
    }

    /// <summary>
    /// Returns a disk whose backup has no manifest, and the only one that is based on it. There may be none on which another disk is based, because the VM has lost this disk.
    /// </summary>
    private (DiskLayer Layer, DiskLayer? Successor)? Mergeable(string folder)
    {
        DiskLayer[] disks = [.. Disks(folder).Order(StringComparer.Ordinal).Select(LayerOf)];
        foreach (DiskLayer layer in disks.Where(d => BackupFolder.TimeOf(d.Path) is not null && !BackupFolder.IsBackup(Path.Combine(_own, Path.GetFileName(d.Path)))))
        {
            switch (disks.Where(d => d.Base is { } name && Path.GetFileName(name) == Path.GetFileName(layer.Path)).ToArray())
            {
                // A write to a truncated file would extend it with zeros, and hide the damage.
                case [var only] when BackupFolder.TimeOf(only.Path) is not null && Damage.OfDisks([only.Path]) is null:
                    return (layer, only);
                case [] when folder != _own:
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
        catch (InvalidDataException) when (BackupFolder.TimeOf(disk) is { } time)
        {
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
