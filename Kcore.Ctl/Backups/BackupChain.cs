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
        _own = Directory.CreateDirectory(Path.Combine(directory, vm)).FullName;
        _lock = Lock(Path.Combine(_own, "lock"));
        foreach (string left in Folders.SelectMany(f => Directory.GetFiles(f, "*" + BackupFolder.Unfinished)).Where(f => BackupFolder.TimeOf(f) is not null))
        {
            File.Delete(left);
        }
    }

    public ImmutableSortedDictionary<DateTimeOffset, string> All => BackupFolder.All(_directory, _vm);

    /// <summary>The size of all disks together.</summary>
    public long Bytes => Folders.SelectMany(Disks).Sum(d => new FileInfo(d).Length);

    /// <summary>The directory of the VM, and those of its further disks.</summary>
    private string[] Folders => [_own, .. BackupFolder.FurtherIn(_own)];

    /// <summary>Returns the path of a new backup without its ending.</summary>
    public string New() => BackupFolder.New(_directory, _vm, _session.Surroundings.Time.GetUtcNow());

    /// <summary>Creates the directory of a further disk.</summary>
    /// <param name="path">The file of the disk in a new backup.</param>
    /// <returns>Its file in the latest backup that has a disk of this name. Null if there is none.</returns>
    public static string? Begin(string path) =>
        Disks(Directory.CreateDirectory(Path.GetDirectoryName(path)!).FullName).Where(d => BackupFolder.TimeOf(d) is not null).Max(StringComparer.Ordinal);

    /// <summary>
    /// Merges the backups that are not kept into their successors. If it is killed at any point, all remaining backups have the same content, and the next call
    /// continues.
    /// </summary>
    /// <exception cref="IOException">A program has failed, for example because the disk is full.</exception>
    /// <exception cref="InvalidDataException">A file is damaged.</exception>
    public void Merge(Retention keep)
    {
        ImmutableSortedDictionary<DateTimeOffset, string> all = All;
        foreach (string disk in all.RemoveRange(keep.Kept(all.Keys, _session.Surroundings.Time.LocalTimeZone)).Values)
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

            if (layer.Bytes != successor.Bytes)
            {
                LocalDisk.Run(_session, "qemu-img", ["resize", "-q", "-f", "qcow2", "--shrink", layer.Path, successor.Bytes.ToString(CultureInfo.InvariantCulture)]);
            }

            // The successor reads the same all the time, because it still has everything that is written to its base.
            LocalDisk.Run(_session, "qemu-img", ["commit", "-q", "-d", "-f", "qcow2", successor.Path]);
            File.Delete(BackupFolder.ManifestOf(layer.Path));
            File.Move(layer.Path, successor.Path, overwrite: true);
        }
    }

    /// <summary>
    /// Returns a disk whose backup has no manifest, and the only one that is based on it. There may be none on which a further disk is based, because the VM has lost this disk.
    /// </summary>
    private (DiskLayer Layer, DiskLayer? Successor)? Mergeable(string folder)
    {
        DiskLayer[] disks = [.. Disks(folder).Order(StringComparer.Ordinal).Select(DiskLayer.Read)];
        foreach (DiskLayer layer in disks.Where(d => BackupFolder.TimeOf(d.Path) is not null && !BackupFolder.IsBackup(Path.Combine(_own, Path.GetFileName(d.Path)))))
        {
            switch (disks.Where(d => d.Base is { } name && Path.GetFileName(name) == Path.GetFileName(layer.Path)).ToArray())
            {
                case [var only] when BackupFolder.TimeOf(only.Path) is not null:
                    return (layer, only);
                case [] when folder != _own:
                    return (layer, null);
            }
        }

        return null;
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
