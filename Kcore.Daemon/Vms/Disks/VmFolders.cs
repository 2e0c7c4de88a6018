using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Records;

namespace Kcore.Daemon.Vms.Disks;

/// <summary>Renames the directories that a VM has in all storages. No file is deleted or replaced.</summary>
internal sealed class VmFolders(VmDirectories directories)
{
    private readonly DiskStore _store = new(directories);
    private readonly SnapshotDisks _snapshots = new(directories);

    /// <exception cref="RefusedException">FailedPrecondition: a disk is missing, or an earlier VM with the new name has left files.</exception>
    public void CheckRename(VmRecord vm, string name)
    {
        CheckComplete(vm);
        if (_store.FoldersOf(name).FirstOrDefault(f => Host.Files.FilesIn(f) is [_, ..] || Host.Files.DirectoriesIn(f) is [_, ..]) is { } used)
        {
            throw Errors.Precondition(
                $"{used} has files of an earlier VM '{name}'", Remedy.Run($"ls -l {used}"), "another name is possible");
        }
    }

    /// <summary>Idempotent, so a call after a crash renames the rest.</summary>
    /// <exception cref="RefusedException">FailedPrecondition: a file system is not mounted, so the call must be repeated.</exception>
    public void Rename(VmRecord vm, string name)
    {
        VmRecord renamed = vm with { Name = name };
        HashSet<string?> needed = [vm.Storage, .. DisksOf(vm).Concat(DisksOf(renamed)).Select(disk => disk.Spec.Storage)];
        foreach (string? storage in _store.Storages)
        {
            try
            {
                RenameIn(storage, vm, name);
            }
            catch (IOException) when (!needed.Contains(storage))
            {
                // A VM has a directory in each storage. A failed storage without its disks must not keep it from starting.
            }
        }

        CheckComplete(renamed);
    }

    private void RenameIn(string? storage, VmRecord vm, string name)
    {
        (string from, string to) = (_store.FolderOf(vm.Name, storage), _store.FolderOf(name, storage));
        if (Host.Files.DirectoryExists(from) && !directories.Sharing.IsForeign(vm.Name, storage))
        {
            OwnFiles.DeleteEmpty(to);
            Host.Files.MoveDirectory(from, to);
        }

        if (Host.Files.DirectoryExists(to))
        {
            Host.Files.FlushDirectory(Path.GetDirectoryName(to)!);
        }
    }

    private IEnumerable<Disk> DisksOf(VmRecord vm) =>
        _store.AttachedOf(vm).Concat(SnapshotFiles.Of(directories.Of(vm)).SelectMany(_snapshots.SetOf));

    private void CheckComplete(VmRecord vm)
    {
        if (DisksOf(vm).FirstOrDefault(disk => !disk.Exists) is { } missing)
        {
            throw Errors.Precondition(
                $"{missing.Path} is missing, so its file system is probably not mounted",
                Remedy.Run($"df {_store.RootOf(missing.Spec.Storage)}"));
        }
    }
}
