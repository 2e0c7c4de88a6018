using Kcore.Daemon.Platform;
using Kcore.Daemon.Vms.Files;

namespace Kcore.Daemon.Vms.Disks;

/// <summary>The files of disks while they are written. They get their final names by <see cref="Commit"/>, so a crash leaves no partial disk.</summary>
internal sealed class NewDisks : IDisposable
{
    private readonly List<(SparseFile File, long Bytes)> _files = [];

    /// <summary>The files in the order of their creation, with the sizes of their disks.</summary>
    public IReadOnlyList<(SparseFile File, long Bytes)> Files => _files;

    /// <summary>Creates and flushes the pending file of a disk that has only zeros.</summary>
    /// <inheritdoc cref="Add"/>
    public static void CreateEmpty(Disk disk)
    {
        using var fresh = new NewDisks();
        fresh.Add(disk).Skip(disk.Spec.Bytes);
        fresh.Flush();
    }

    /// <summary>Gives flushed files their final names, and makes each name durable before the next one.</summary>
    /// <param name="disks">In the order of <see cref="DiskSet.BootLast"/>.</param>
    /// <exception cref="IOException">Another file has one of the names.</exception>
    public static void Commit(params IEnumerable<Disk> disks)
    {
        foreach (Disk disk in disks)
        {
            if (disk.Pending != disk.Path)
            {
                Host.Files.Move(disk.Pending, disk.Path);
            }

            Host.Files.FlushDirectory(disk.Folder);
        }
    }

    /// <summary>Creates the empty pending file of a disk, in place of that of an earlier attempt. Never follows a link.</summary>
    /// <exception cref="Catalog.RefusedException">The file system does not support the size.</exception>
    public SparseFile Add(Disk disk)
    {
        VmDisks.MakeDirectory(disk.Folder);
        if (disk.Pending != disk.Path)
        {
            OwnFiles.Delete(disk.Pending);
        }

        var file = new SparseFile(Host.Files.Open(disk.Pending, OpenMode.New)) { IsCached = false };
        _files.Add((file, disk.Spec.Bytes));
        HypervisorUser.Give(disk.Pending);
        SparseFile.SetLength(file.Handle, disk.Spec.Bytes);
        file.Clear();
        return file;
    }

    /// <summary>Makes an existing file the pending file of a disk. The file keeps its other name.</summary>
    /// <exception cref="IOException">The file system has no hard links.</exception>
    public void Link(Disk disk, string file)
    {
        VmDisks.MakeDirectory(disk.Folder);
        OwnFiles.Delete(disk.Pending);
        _files.Add(Host.Files.TryLink(file, disk.Pending)
            ? (new SparseFile(Host.Files.Open(disk.Pending, OpenMode.Write)), disk.Spec.Bytes)
            : throw new IOException($"{file} cannot be linked to {disk.Pending}"));
        HypervisorUser.Give(disk.Pending);
    }

    /// <inheritdoc cref="Add"/>
    public void AddRange(IEnumerable<Disk> disks)
    {
        foreach (Disk disk in disks)
        {
            Add(disk);
        }
    }

    public void Flush() => _files.ForEach(f => f.File.Flush());

    public void Dispose() => _files.ForEach(f => f.File.Dispose());
}
