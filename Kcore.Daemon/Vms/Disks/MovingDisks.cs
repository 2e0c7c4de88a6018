using Kcore.Daemon.Platform;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Records;

namespace Kcore.Daemon.Vms.Disks;

/// <summary>
/// The files of a data disk that moves to another storage. While the record changes, both files are equal and flushed, and have a name
/// with which no hypervisor starts. The record decides which one becomes the disk, also after a crash.
/// </summary>
internal sealed class MovingDisks(VmDirectories directories)
{
    private readonly DiskStore _store = new(directories);

    /// <summary>Returns the name of a file until <see cref="Settle"/>.</summary>
    public static string PathOf(Disk disk) => disk.Path + ".moving";

    /// <summary>Gives the old file, or the complete new one, the name that it has until <see cref="Settle"/>.</summary>
    public static void Withdraw(Disk disk, string file)
    {
        Host.Files.Move(file, PathOf(disk), overwrite: true);
        Host.Files.FlushDirectory(disk.Folder);
    }

    /// <summary>Makes the file in the storage of the record the disk, and then deletes the other one. Idempotent.</summary>
    /// <returns>False while a disk is missing. Its file system may be mounted later.</returns>
    /// <exception cref="IOException">The storage of a disk has failed.</exception>
    public bool Settle(VmRecord vm)
    {
        Disk[] disks = [.. _store.Of(vm).Reachable.Data.Where(d => !directories.Sharing.IsForeign(vm.Name, d.Spec.Storage))];
        foreach (Disk disk in disks.Where(d => !d.Exists && Host.Files.Exists(PathOf(d))))
        {
            Host.Files.Move(PathOf(disk), disk.Path);
            Host.Files.FlushDirectory(disk.Folder);
        }

        foreach (Disk disk in disks.Where(d => d.Exists && _store.IsClaimed(vm, d.Spec)))
        {
            foreach (string? storage in _store.Storages.Where(s => s != disk.Spec.Storage))
            {
                DeleteOther(vm.Name, _store.Of(vm.Name, disk.Spec with { Storage = storage }));
            }
        }

        return Array.TrueForAll(disks, d => d.Exists);
    }

    private void DeleteOther(string vm, Disk other)
    {
        try
        {
            if (Host.Files.Exists(PathOf(other)) && !directories.Sharing.IsForeign(vm, other.Spec.Storage))
            {
                OwnFiles.Delete(new DiskFile(other.Name, other.Spec.Storage, PathOf(other)), new DiskWarrant.Moved(History: null));
                Host.Files.FlushDirectory(other.Folder);
            }
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // The VM does not need this storage. The next start of the daemon tries again.
        }
    }
}
