using System.Security.Cryptography;
using Kcore.Transfers.Formats;

namespace Kcore.Transfers.Store;

/// <summary>
/// The locked folder of a VM. Only this class locks, renames and deletes there, and it assumes no POSIX file system
/// (docs/decisions/backup-locks.md). Each change first confirms the locks, so a command that has stalled and lost them changes nothing.
/// All methods can throw an <see cref="IOException"/> or an <see cref="UnauthorizedAccessException"/>.
/// </summary>
internal sealed class BackupFiles : IDisposable
{
    private const int QuotaExceeded = 122; // EDQUOT

    private readonly TransferContext _context;
    private readonly BackupLock _lock;
    private BackupLock? _mergeLock;

    private BackupFiles(TransferContext context, string folder, LockKind kind, bool waits)
    {
        (_context, Folder) = (context, folder);
        _lock = BackupLock.Take(context, folder, kind, waits);
    }

    /// <summary>The directory of the VM.</summary>
    public string Folder { get; }

    /// <summary>The directory of the VM, and those of its data disks.</summary>
    public string[] Folders => [Folder, .. BackupFolder.FurtherIn(Folder)];

    /// <inheritdoc cref="BackupLock.ExpiredMergeFile"/>
    public string ExpiredMergeFile => Path.Combine(Folder, BackupLock.ExpiredMergeFile);

    /// <summary>The disks that an interrupted <see cref="Replace"/> has left under <see cref="BackupFolder.AsideOf"/>.</summary>
    public string[] DisksSetAside => DisksSetAsideIn(Folder);

    private IFileOperations Files => LinuxFileOperations.Of(_context);

    /// <summary>Waits until no other command writes to the folder of a VM.</summary>
    /// <exception cref="OperationCanceledException">The job was cancelled.</exception>
    public static BackupFiles ForWriting(TransferContext context, string folder)
    {
        var files = new BackupFiles(context, folder, LockKind.Write, waits: true);
        files.PutDisksBack();
        return files;
    }

    /// <summary>Waits for a running merge, and keeps further ones away. Also works in a folder that is read-only.</summary>
    /// <returns>Null if the folder cannot be listed.</returns>
    /// <exception cref="OperationCanceledException">The job was cancelled.</exception>
    public static BackupFiles? ForReading(TransferContext context, string folder)
    {
        BackupFiles? files = null;
        _ = Try(() => files = new BackupFiles(context, folder, LockKind.Read, waits: true));
        files?.PutDisksBack();
        return files;
    }

    /// <summary>For commands that read no data. Undoes an interrupted <see cref="Replace"/>, but waits for no live merge.</summary>
    public static void Repair(TransferContext context, string folder) => _ = Try(() =>
    {
        if (DisksSetAsideIn(folder).Any(disk => !File.Exists(disk)))
        {
            using var files = new BackupFiles(context, folder, LockKind.Read, waits: false);
            files.PutDisksBack();
        }
    });

    /// <summary>Renames the folder of a VM.</summary>
    /// <returns>False if a command uses the folder, or if the rename has failed.</returns>
    public static bool TryRenameFolder(TransferContext context, string folder, string newFolder) => Try(() =>
    {
        using BackupLock writer = BackupLock.Take(context, folder, LockKind.Write, waits: false);
        using BackupLock merge = BackupLock.Take(context, folder, LockKind.Merge, waits: false);
        if (FileLock.IsOnSmb(folder))
        {
            // SMB renames no folder in which a file is open.
            writer.ReleaseKernelLock();
            merge.ReleaseKernelLock();
        }

        Rename(LinuxFileOperations.Of(context), folder, newFolder);
        writer.MoveTo(newFolder);
        merge.MoveTo(newFolder);
    });

    /// <summary>Deletes the <see cref="BackupFolder.NoteOf"/> of a disk. It needs no lock, because no restore needs a note.</summary>
    public static void DeleteNote(TransferContext context, string disk)
    {
        if (File.Exists(BackupFolder.NoteOf(disk)))
        {
            LinuxFileOperations.Of(context).Delete(BackupFolder.NoteOf(disk));
        }
    }

    /// <summary>Gives a file or a directory a name that is free.</summary>
    public static void Rename(IFileOperations files, string path, string newPath)
    {
        try
        {
            files.Rename(path, newPath);
        }
        catch (IOException) when (!Path.Exists(path) && Path.Exists(newPath))
        {
            // The reply of the server was lost, and the repeated request has failed (rename(2), BUGS).
        }
    }

    /// <summary>Makes a change that may fail without harm.</summary>
    /// <returns>Whether it has succeeded.</returns>
    public static bool Try(Action change)
    {
        try
        {
            change();
            return true;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return false;
        }
    }

    /// <summary>Returns whether a full disk or a quota has caused a failure.</summary>
    public static bool IsFull(Exception? e) =>
        e is not null && (e.HResult is NbdClient.NoSpace or QuotaExceeded || IsFull(e.InnerException));

    /// <summary>Creates the file that readers lock. Only a backup does this, because the file must belong to the user who merges.</summary>
    public void AdmitReaders()
    {
        string readers = Path.Combine(Folder, BackupLock.ReadersFile);
        if (!File.Exists(readers))
        {
            Files.Create(readers);
        }
    }

    /// <summary>Runs a change while no command reads. Waits for no live reader, because that would delay all other backups.</summary>
    /// <exception cref="IOException">A command reads the backups.</exception>
    public void WithoutReaders(Action change)
    {
        using BackupLock merge = BackupLock.Take(_context, Folder, LockKind.Merge, waits: false);
        _mergeLock = merge;
        try
        {
            change();
        }
        finally
        {
            _mergeLock = null;
        }
    }

    /// <summary>Checks that this command still has its locks. Call it before a program writes to a file.</summary>
    public void Confirm()
    {
        _lock.Confirm();
        _mergeLock?.Confirm();
    }

    /// <summary>For each piece of a long write. Relies on the renewals in the background, so it usually asks no server.</summary>
    public void ThrowIfLocksAreLost()
    {
        if (_lock.IsLost || _mergeLock?.IsLost == true)
        {
            Confirm();
        }
    }

    /// <summary>Makes a file empty, also for the time after a power failure.</summary>
    public void Truncate(string path)
    {
        Confirm();
        Files.Truncate(path);
    }

    /// <summary>Gives a file a name that is free.</summary>
    public void Rename(string path, string newPath)
    {
        Confirm();
        Rename(Files, path, newPath);
    }

    /// <summary>
    /// Gives a file the name of a disk. The disk is moved aside first: if SMB refuses a rename over an open file, Linux deletes that file.
    /// After an interruption, the next command puts the disk back.
    /// </summary>
    /// <param name="replacement">The caller has read it, and found the content of the disk.</param>
    public void Replace(string disk, string replacement)
    {
        string aside = BackupFolder.AsideOf(disk);
        try
        {
            Rename(disk, aside);
            Rename(replacement, disk);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            PutDisksBack();
            throw;
        }

        // Only opening the file proves that the server has it under its new name.
        _ = DiskLayer.Read(disk);
        Delete(aside);
    }

    /// <summary>Deletes a file, if it exists.</summary>
    public void Delete(string path)
    {
        if (!File.Exists(path))
        {
            return;
        }

        // While another SMB client has a deleted file open, the name is listed, but can neither be opened nor be used again.
        Confirm();
        string time = Path.GetFileName(path).Split('.')[0], random = RandomNumberGenerator.GetHexString(8, lowercase: true);
        string discarded = Path.Combine(Path.GetDirectoryName(path)!, $"{time}{BackupFolder.Discarded}{random}");
        bool needsName = Path.GetExtension(path) is ".qcow2";
        bool isRenamed = needsName && Try(() => Rename(Files, path, discarded));
        Files.Delete(isRenamed ? discarded : path);
    }

    /// <summary>Deletes the locks and the directories, and ends this lock. A directory that has other files stays.</summary>
    public void DeleteFolder() => _ = Try(() =>
    {
        Delete(ExpiredMergeFile);
        Delete(Path.Combine(Folder, BackupLock.ReadersFile));
        Delete(Path.Combine(Folder, BackupLock.WriterFile));

        // A share cannot remove a folder while a file of it is open.
        _lock.Dispose();
        Array.ForEach([.. BackupFolder.FurtherIn(Folder), Folder], Files.DeleteDirectory);
    });

    public void Dispose() => _lock.Dispose();

    private static string[] DisksSetAsideIn(string folder) =>
    [
        .. BackupFolder.FurtherIn(folder).Prepend(folder)
            .SelectMany(directory => Directory.GetFiles(directory, $"*{BackupFolder.Aside}"))
            .Select(BackupFolder.DiskOfAside)
            .Where(disk => BackupFolder.TimeOf(disk) is not null),
    ];

    /// <summary>
    /// Undoes each <see cref="Replace"/> that has left a disk without its name. A reader may do this too, because no merge runs beside it.
    /// If it fails, <see cref="BackupDamage"/> names the file.
    /// </summary>
    private void PutDisksBack() => _ = Try(() =>
    {
        foreach (string disk in DisksSetAside.Where(disk => !File.Exists(disk)))
        {
            _ = Try(() => Rename(BackupFolder.AsideOf(disk), disk));
        }
    });
}
