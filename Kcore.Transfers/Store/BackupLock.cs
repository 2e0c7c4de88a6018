using System.Security.Cryptography;
using System.Text;

namespace Kcore.Transfers.Store;

/// <summary>
/// A lock on the folder of a VM that needs no lock service of the file server (docs/decisions/backup-locks.md). The holder creates a
/// <see cref="LockEntry"/>, and renews it by a rename. Another command ends an expired lock by deleting the name that it has watched.
/// Either the rename or the deletion finds that name, so a holder whose renewal succeeds still has the lock.
/// </summary>
internal sealed partial class BackupLock : IDisposable
{
    private const int HostLengthMax = 63;

    private static readonly TimeSpan RenewalInterval = TimeSpan.FromSeconds(5);
    private static readonly string OwnKernel = KernelOfThisProcess();

    private readonly TransferContext _context;
    private readonly LockKind _kind;
    private readonly Lock _gate = new();
    private string _folder;

    /// <summary>Null if the folder takes no new file, because it is full, or read-only for a reader.</summary>
    private LockEntry? _entry;
    private ITimer? _renewals;
    private FileStream? _kernelLock;
    private volatile bool _isLost;

    private BackupLock(TransferContext context, string folder, LockKind kind) => (_context, _folder, _kind) = (context, folder, kind);

    /// <summary>Whether the last renewal has found that another command has ended the lock.</summary>
    public bool IsLost => _isLost;

    private IFileOperations Files => LinuxFileOperations.Of(_context);

    /// <summary>Renews the lock now. No other command can end it for <see cref="LockWatch.SilentPollsMax"/> seconds afterwards.</summary>
    /// <exception cref="IOException">The lock has ended, or the folder cannot be reached.</exception>
    public void Confirm()
    {
        lock (_gate)
        {
            if (_entry is not null)
            {
                Renew(_entry);
                return;
            }

            LockEntry? rival = Rivals().FirstOrDefault();
            if (rival is not null)
            {
                throw new IOException($"{rival.Holder} has locked {_folder}");
            }
        }
    }

    /// <summary>Follows a rename of the folder, which has taken the entries with it.</summary>
    public void MoveTo(string folder)
    {
        lock (_gate)
        {
            _folder = folder;
        }
    }

    public void ReleaseKernelLock()
    {
        _kernelLock?.Dispose();
        _kernelLock = null;
    }

    public void Dispose()
    {
        _renewals?.Dispose();
        lock (_gate)
        {
            if (_entry is not null)
            {
                Withdraw(_entry);
                _entry = null;
            }
        }

        ReleaseKernelLock();
    }

    private static string KernelOfThisProcess()
    {
        string identity = File.ReadAllText("/proc/sys/kernel/random/boot_id") + new FileInfo("/proc/self/ns/pid").LinkTarget;
        return Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(identity)), 0, 8);
    }

    /// <summary>Creates the entries of this lock.</summary>
    private void Announce()
    {
        string host = string.Concat(Environment.MachineName.Where(LockEntry.IsAllowed).Take(HostLengthMax));
        string token = RandomNumberGenerator.GetHexString(8, lowercase: true);
        var entry = new LockEntry(_kind, host, Environment.ProcessId, OwnKernel, token, Beat: 1);
        try
        {
            Files.Create(PathOf(entry));
            Files.Create(PathOf(entry.Anchor));
            _entry = entry;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            Withdraw(entry);

            // A restore must work on a read-only share, and only a merge or a deletion frees a full one.
            if (_kind != LockKind.Read && !BackupFiles.IsFull(e))
            {
                throw;
            }

            // Elsewhere, the kernel lock keeps other hosts away.
            if (_kind == LockKind.Merge && Files.IsOnNfs3(_folder))
            {
                throw new IOException($"{_folder} has no space for the empty file of a lock; delete any other file of this share first", e);
            }
        }
    }

    /// <summary>An entry that cannot be deleted expires.</summary>
    private void Withdraw(LockEntry entry)
    {
        _ = BackupFiles.Try(() => Files.Delete(PathOf(entry)));
        _ = BackupFiles.Try(() => Files.Delete(PathOf(entry.Anchor)));
    }

    private void Renew(LockEntry entry)
    {
        LockEntry next = entry with { Beat = entry.Beat + 1 };
        try
        {
            BackupFiles.Rename(Files, PathOf(entry), PathOf(next));
            _entry = next;
            _isLost = false;
        }
        catch (IOException e) when (!File.Exists(PathOf(entry)))
        {
            _isLost = true;
            throw new IOException($"this command has lost its lock on {_folder}, because it could not renew the lock in time", e);
        }
        catch (IOException e) when (BackupFiles.IsFull(e))
        {
            // Some file systems need space for a rename. The entry still exists.
        }
    }

    /// <summary>A failure needs no report, because <see cref="Confirm"/> precedes each change.</summary>
    private void RenewInBackground()
    {
        // If the server hangs, the ticks of the timer must not each block a thread.
        if (!_gate.TryEnter())
        {
            return;
        }

        try
        {
            if (_entry is not null)
            {
                _ = BackupFiles.Try(() => Renew(_entry));
            }
        }
        finally
        {
            _gate.Exit();
        }
    }

    private string PathOf(LockEntry entry) => Path.Combine(_folder, entry.Name);

    private LockEntry[] Listing() =>
    [
        .. Directory.GetFiles(_folder, $"*{LockEntry.Ending}").Select(file => LockEntry.Parse(Path.GetFileName(file))).OfType<LockEntry>(),
    ];

    /// <summary>Returns the entries in the folder that exclude this lock, and have not ended.</summary>
    private IEnumerable<LockEntry> Rivals() => Listing()
        .Where(other => other.Excludes(_kind) && other.Anchor != _entry?.Anchor)
        .GroupBy(other => other.Anchor, (_, entries) => entries.MaxBy(entry => entry.Beat)!)
        .Where(other => !_watch.IsDismissed(other));
}
