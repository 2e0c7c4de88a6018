namespace Kcore.Daemon.Persistence.RaftLog;

/// <summary>
/// A file that reserves disk space. If the disk is full, the file is deleted. The member can then still write what it needs to step down, take a
/// snapshot, and delete the log that the snapshot replaces.
/// </summary>
internal sealed class Ballast(IFileLayer files, long bytes)
{
    public const string Name = "ballast";

    /// <summary>False after the file was deleted and until there is space to create it again.</summary>
    public bool IsHeld { get; private set; }

    /// <summary>Creates the file if it is missing or incomplete.</summary>
    public void Restore()
    {
        if (IsHeld)
        {
            return;
        }

        try
        {
            using IStoreFile file = files.List().Contains(Name) ? files.Open(Name) : files.Create(Name);
            if (file.Length < bytes)
            {
                file.Reserve(bytes);
                file.Sync();
                files.SyncDirectory();
            }

            IsHeld = true;
        }
        catch (DiskFullException)
        {
            // Delete the incomplete file, because it only takes up space.
            files.Delete(Name);
        }
    }

    /// <summary>Runs <paramref name="write"/>. If the disk is full, deletes the reserved file and runs it once more.</summary>
    public void Spend(Action write)
    {
        try
        {
            write();
        }
        catch (DiskFullException) when (IsHeld)
        {
            IsHeld = false;
            files.Delete(Name);

            // File systems reuse freed space only after the deletion is durable.
            files.SyncDirectory();
            write();
        }
    }
}
