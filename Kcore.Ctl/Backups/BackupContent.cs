using Kcore.Contracts;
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

    /// <summary>Reads all disks of a backup. Changes nothing, and takes no lock: hold a <see cref="BackupChain"/>, or a merge may look like damage.</summary>
    /// <param name="backup">The file of the disk from which the VM boots.</param>
    /// <param name="known">Pass one object for all backups of a VM, the oldest first. Data that they share is then read only once.</param>
    /// <returns>The damage, which includes a file that cannot be read. Null if the backup can be restored.</returns>
    /// <exception cref="OperationCanceledException">The user has interrupted the command.</exception>
    public static string? Check(Session session, string backup, BackupDamage? known = null)
    {
        try
        {
            if ((known ?? new BackupDamage()).OfBackup(backup) is { } damage)
            {
                return damage;
            }

            byte[] piece = new byte[NbdClient.PieceMax];
            IEnumerable<string> further = BackupFolder.FurtherIn(Path.GetDirectoryName(backup)!).Select(f => Path.Combine(f, Path.GetFileName(backup)));
            foreach (string file in further.Where(File.Exists).Prepend(backup))
            {
                using var disk = new LocalDisk(session, file, isWritable: false);
                foreach (DiskPart part in disk.Nbd.Parts(0, disk.Nbd.Size).Where(p => !p.IsZero))
                {
                    for (long at = part.At; at < part.At + part.Length; at += piece.Length)
                    {
                        session.Surroundings.Interrupted.ThrowIfCancellationRequested();
                        disk.Nbd.Read(at, piece.AsSpan(0, (int)Math.Min(piece.Length, part.At + part.Length - at)));
                    }
                }
            }

            return null;
        }
        catch (Exception e) when (e is IOException or InvalidDataException or UnauthorizedAccessException)
        {
            return $"{backup} cannot be read: {e.Message}";
        }
    }
}
