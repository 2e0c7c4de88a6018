using Kcore.Ctl.Commands;

namespace Kcore.Ctl.Backups;

/// <summary>Reads the disks of backups.</summary>
internal static class BackupContent
{
    /// <summary>Passes the content of a disk to <paramref name="use"/>.</summary>
    /// <param name="file">As from <see cref="BackupFolder.DiskOf"/>.</param>
    public static void Use(Session session, string file, Action<IDiskContent> use)
    {
        using var backup = new LocalDisk(session, file, isWritable: false);
        use(new ServedContent(backup.Nbd));
    }
}
