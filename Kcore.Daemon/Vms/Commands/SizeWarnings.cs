using Kcore.Daemon.Catalog;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Records;

namespace Kcore.Daemon.Vms.Commands;

/// <summary>Warns of sizes that this host lacks or that cannot be undone. Clients get them from a dry run, and can ask first.</summary>
internal sealed class SizeWarnings(LocalNode self, NextStart start, VmDirectories directories)
{
    /// <param name="present">Null for a new VM.</param>
    public IEnumerable<string> Of(VmRecord wanted, VmRecord? present)
    {
        if (wanted.Spec.MemoryBytes != present?.Spec.MemoryBytes
            && start.LackOfMemory(present is null ? [] : [present], wanted.Spec.MemoryBytes) is { } lack)
        {
            yield return $"VM '{wanted.Name}' cannot start with this size: {lack}";
        }

        foreach (VmDisk disk in wanted.AllDisks)
        {
            long before = present?.AllDisks.FirstOrDefault(d => d.Name == disk.Name)?.Bytes ?? 0;
            if (disk.Bytes <= before)
            {
                continue;
            }

            string subject = $"disk '{disk.Name}' of VM '{wanted.Name}'";
            if (before > 0)
            {
                yield return $"{subject} grows from {DiskSpace.Text(before)} to {DiskSpace.Text(disk.Bytes)}, and cannot shrink again";
            }

            if (CapacityOf(disk.Storage) is { } capacity && disk.Bytes > capacity)
            {
                yield return $"{subject} has {DiskSpace.Text(disk.Bytes)}, but its file system on node {self.Name} has only "
                    + $"{DiskSpace.Text(capacity)}; VMs pause when it is full";
            }
        }
    }

    /// <returns>Null if the file system cannot be read. The change itself reports this.</returns>
    private long? CapacityOf(string? storage)
    {
        try
        {
            // The directory does not exist before the first VM.
            string? directory = new DiskStore(directories).RootOf(storage);
            while (directory is not null && !Host.Files.DirectoryExists(directory))
            {
                directory = Path.GetDirectoryName(directory);
            }

            return directory is null ? null : Host.Files.SpaceOf(directory).Total;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return null;
        }
    }
}
