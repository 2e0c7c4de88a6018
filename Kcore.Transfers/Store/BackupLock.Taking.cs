using System.Security.Cryptography;
using Kcore.Transfers.Formats;

namespace Kcore.Transfers.Store;

/// <summary>
/// Takes a lock, and ends those of dead holders. A lock includes a kernel lock (flock(2)) on one of two permanent files, because
/// version 0.3.0 knows only these.
/// </summary>
internal sealed partial class BackupLock
{
    /// <summary>The files of the kernel locks.</summary>
    public const string WriterFile = "lock", ReadersFile = "readers";

    /// <summary>Says that the lock of a merge has expired on NFS 3 or SMB. The host of that merge may still write to the base.</summary>
    public const string ExpiredMergeFile = "expired-merge";

    /// <summary>Two commands that have withdrawn for each other must not try again at the same moment.</summary>
    private const int JitterMilliseconds = 100;

    private static readonly TimeSpan Poll = TimeSpan.FromSeconds(1);

    private readonly LockWatch _watch = new();

    /// <param name="waits">If false, waits only until it is known whether the holder is alive.</param>
    /// <exception cref="IOException">The folder cannot be written, or a live command has the lock and this one does not wait.</exception>
    /// <exception cref="OperationCanceledException">The job was cancelled.</exception>
    public static BackupLock Take(TransferContext context, string folder, LockKind kind, bool waits)
    {
        var taken = new BackupLock(context, folder, kind);
        try
        {
            taken.Acquire(waits);

            // Other hosts measure real time, whichever clock the job has.
            taken._renewals = TimeProvider.System.CreateTimer(_ => taken.RenewInBackground(), null, RenewalInterval, RenewalInterval);
            return taken;
        }
        catch
        {
            taken.Dispose();
            throw;
        }
    }

    private static bool IsLocal(LockEntry entry) => entry.Kernel == OwnKernel;

    private void Acquire(bool waits)
    {
        bool isOnNfs3 = Files.IsOnNfs3(_folder);
        while (true)
        {
            bool hasKernelLock = TryKernelLock();
            _watch.Observe(Listing());

            // A kernel lock proves that its holder is alive, even if it is stopped. Only NFS 3 keeps that of a dead host.
            bool MayBeDead(LockEntry rival) => hasKernelLock || (isOnNfs3 && !IsLocal(rival));
            foreach (LockEntry rival in _watch.Locks.Where(other => other.Excludes(_kind) && MayBeDead(other) && HasEnded(other)))
            {
                EndLocksOfHolder(rival, isOnNfs3);
            }

            LockEntry[] rivals = [.. _watch.Locks.Where(other => other.Excludes(_kind))];
            if (rivals.Length == 0 && TryHold())
            {
                return;
            }

            Dispose();
            string holder = rivals.Length == 0 ? "" : $" ({rivals[0].Holder})";
            string user = _kind == LockKind.Merge
                ? "an attached disk, a restore or an offsite copy reads"
                : "another command uses the backups in";
            string obstacle = $"{user} {_folder}{holder}";
            bool isAlive = rivals.Length == 0 ? !hasKernelLock : rivals.Any(rival => !MayBeDead(rival) || _watch.WasRenewed(rival));
            if (isAlive && !waits)
            {
                throw new IOException(obstacle);
            }

            TimeSpan jitter = TimeSpan.FromMilliseconds(RandomNumberGenerator.GetInt32(JitterMilliseconds));
            _context.WaitFor($"{obstacle}: waiting until it ends", Poll + jitter);
        }
    }

    /// <summary>Of two commands that announce themselves at the same time, at least one finds the other.</summary>
    private bool TryHold()
    {
        if (_kernelLock is null && !TryKernelLock())
        {
            return false;
        }

        Announce();
        return !Rivals().Any();
    }

    /// <returns>False if another command has it.</returns>
    private bool TryKernelLock()
    {
        string writer = Path.Combine(_folder, WriterFile), readers = Path.Combine(_folder, ReadersFile);
        try
        {
            _kernelLock = _kind switch
            {
                LockKind.Write => FileLock.Exclusive(writer),
                LockKind.Merge => FileLock.Exclusive(readers),

                // Older versions know only the lock of the writer.
                _ => FileLock.Shared(File.Exists(readers) ? readers : writer),
            };
            return true;
        }
        catch (IOException e) when (e.HResult == FileLock.WouldBlock)
        {
            return false;
        }
        catch (Exception e) when (_kind == LockKind.Read && e is IOException or UnauthorizedAccessException)
        {
            // The folder has no file that this user can lock, for example because it is a partial copy.
            return true;
        }
    }

    private bool HasEnded(LockEntry entry) => _watch.HasExpired(entry) || (IsLocal(entry) && !Directory.Exists($"/proc/{entry.Process}"));

    /// <summary>Ends all expired locks of a process, so that the next command does not wait for it again.</summary>
    private void EndLocksOfHolder(LockEntry ended, bool isOnNfs3)
    {
        foreach (LockEntry entry in _watch.Locks.Where(other => other.HasHolderOf(ended) && HasEnded(other)))
        {
            _watch.Dismiss(entry);
            try
            {
                End(entry, isOnNfs3);
            }
            catch (Exception e) when (_kind == LockKind.Read && e is IOException or UnauthorizedAccessException)
            {
                // The share is read-only. The next writer ends the lock.
            }
        }
    }

    private void End(LockEntry entry, bool isOnNfs3)
    {
        // NFS 3 takes nothing from a host that has stopped answering: neither its open files nor its kernel locks.
        bool keepsFiles = isOnNfs3 && !IsLocal(entry);

        // An SMB client opens its files again by their names when it reconnects.
        bool mayWriteLate = keepsFiles || (Files.IsOnSmb(_folder) && !IsLocal(entry));
        string expiredMerge = Path.Combine(_folder, ExpiredMergeFile);
        if (mayWriteLate && entry.Kind == LockKind.Merge && !File.Exists(expiredMerge))
        {
            Files.Create(expiredMerge);
        }

        Files.Delete(PathOf(entry));
        if (Listing().Any(other => other.Anchor == entry.Anchor && other.Beat > entry.Beat))
        {
            // The holder has renewed the lock at the last moment.
            return;
        }

        if (keepsFiles)
        {
            // The kernel lock stays with the deleted file.
            string locked = Path.Combine(_folder, entry.Kind == LockKind.Write ? WriterFile : ReadersFile);
            ReleaseKernelLock();
            Files.Delete(locked);

            // Another command may end the same lock, and be faster.
            _ = BackupFiles.Try(() => Files.Create(locked));
        }

        Files.Delete(PathOf(entry.Anchor));
    }
}
