using Kcore.Contracts;
using Kcore.Daemon.Vms.Files;

namespace Kcore.Daemon.Vms.Disks;

/// <summary>Reports the progress of <see cref="DiskPairs"/>, and keeps them from the last free space, which guests may need.</summary>
internal sealed class CopyProgress(DiskPairs pairs, Action<TransferProgress> report)
{
    private readonly long _total = pairs.Sum(pair => pair.DataBytes);
    private long _done;

    private string Subject => pairs.Count == 1 ? "a copy of the disk" : "copies of the disks";

    /// <exception cref="Catalog.RefusedException">The copies that cannot share their blocks do not fit.</exception>
    public static CopyProgress Begin(DiskPairs pairs, Action<TransferProgress> report)
    {
        var progress = new CopyProgress(pairs, report);
        DiskSpace.Check(pairs.Where(p => !p.CanShare).Select(p => (p.Folder, p.DataBytes)), progress.Subject, isForGuests: true);
        return progress;
    }

    public void Shared(long bytes)
    {
        _done = Math.Min(_done + bytes, _total);
        report(new TransferProgress("disk", _done, _total));
    }

    /// <exception cref="Catalog.RefusedException">A file system is nearly full.</exception>
    public void Copied(long bytes)
    {
        DiskSpace.Check(pairs.Select(p => (p.Folder, 0L)), Subject, isForGuests: true);
        Shared(bytes);
    }
}
