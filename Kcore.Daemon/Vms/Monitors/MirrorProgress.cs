using Kcore.Daemon.Platform;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Files;

namespace Kcore.Daemon.Vms.Monitors;

/// <summary>Removes the holes from the progress of a job that copies a whole disk. QEMU counts them, but they take no time.</summary>
internal sealed class MirrorProgress(Disk disk)
{
    private readonly DataMap? _data = TryMap(disk);

    public (long DoneBytes, long TotalBytes) Of(MirrorJob job)
    {
        // A smaller total means that the job has not begun, or that this QEMU leaves the holes out itself.
        if (_data is not { Bytes: > 0 } || job.TotalBytes < _data.Length)
        {
            return (job.DoneBytes, job.TotalBytes);
        }

        // The job copies in ascending order. Writes of the guest increase both amounts, so their difference gives the position.
        long position = _data.Length - (job.TotalBytes - job.DoneBytes);
        return (_data.BytesBefore(position), _data.Bytes);
    }

    /// <summary>Returns null if the file cannot be opened. QEMU may still have it open, and the copy is then the way to save it.</summary>
    private static DataMap? TryMap(Disk disk)
    {
        try
        {
            using HostFile file = Host.Files.Open(disk.Path, OpenMode.Read, followsLinks: true);
            return new DataMap(file);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return null;
        }
    }
}
