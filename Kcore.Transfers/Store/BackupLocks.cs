using Kcore.Transfers.Formats;

namespace Kcore.Transfers.Store;

/// <summary>
/// The two locks in the directory of a VM. One admits a single writer. The other is shared by restores and copies. It keeps merges away, and lets new
/// backups pass. The kernel ends a lock with the process (flock(2)), and an NFS server ends it when the host is gone.
/// </summary>
internal static class BackupLocks
{
    private const string Writer = "lock", Readers = "readers";

    /// <summary>Waits until no other command writes to the directory of a VM.</summary>
    /// <exception cref="IOException">The directory cannot be written.</exception>
    /// <exception cref="OperationCanceledException">The job was cancelled.</exception>
    public static FileStream ForWriting(TransferContext context, string folder) => Wait(context, folder, () => ForWritingAtOnce(folder));

    /// <exception cref="IOException">Another command writes to the directory, or it cannot be written.</exception>
    public static FileStream ForWritingAtOnce(string folder) => FileLock.Exclusive(Path.Combine(folder, Writer));

    /// <summary>Creates the lock of the readers. Only a backup does this, because the file must belong to the user who merges.</summary>
    public static void AdmitReaders(string folder)
    {
        if (!File.Exists(Path.Combine(folder, Readers)))
        {
            PrivateFiles.Create(Path.Combine(folder, Readers)).Dispose();
        }
    }

    /// <summary>Waits for a running merge, and keeps further ones away. Also works in a directory that is read-only.</summary>
    /// <returns>Null if the directory has no lock that this user can open, for example because it is a partial copy.</returns>
    /// <exception cref="OperationCanceledException">The job was cancelled.</exception>
    public static FileStream? ForReading(TransferContext context, string folder)
    {
        // Older versions know only the lock of the writer.
        string path = Path.Combine(folder, File.Exists(Path.Combine(folder, Readers)) ? Readers : Writer);
        try
        {
            return Wait(context, folder, () => FileLock.Shared(path));
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return null;
        }
    }

    /// <summary>Keeps readers away. Does not wait for them, because a long restore would delay the backups of all other VMs.</summary>
    /// <exception cref="IOException">A command reads the backups.</exception>
    public static FileStream ForMerging(string folder)
    {
        try
        {
            return FileLock.Exclusive(Path.Combine(folder, Readers));
        }
        catch (IOException e) when (e.HResult == FileLock.WouldBlock)
        {
            throw new IOException($"a restore or an offsite copy reads {folder}, so the next backup prunes them", e);
        }
    }

    private static FileStream Wait(TransferContext context, string folder, Func<FileStream> open) =>
        FileLock.Wait(context, $"another command uses the backups in {folder}", open);
}
