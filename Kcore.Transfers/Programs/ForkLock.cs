using System.Diagnostics;
using System.Globalization;

namespace Kcore.Transfers.Programs;

/// <summary>
/// Between its fork and its exec, a child has a copy of every descriptor of this process. A port, a TAP device or an nftables table
/// that is closed in this moment stays busy. Close such a descriptor under this lock, so that its next user finds it free.
/// </summary>
public static class ForkLock
{
    private static readonly ReaderWriterLockSlim Gate = new();

    /// <summary>After this time the action runs without the lock, because an exec can hang on a dead drive.</summary>
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(2);

    /// <summary>Runs a short action while no child has descriptors of this process. The action must not start a program.</summary>
    public static void Hold(Action action) => Hold(() =>
    {
        action();
        return true;
    });

    /// <inheritdoc cref="Hold(Action)"/>
    public static T Hold<T>(Func<T> action)
    {
        bool isHeld = Gate.TryEnterWriteLock(Timeout);
        try
        {
            return action();
        }
        finally
        {
            if (isHeld)
            {
                Gate.ExitWriteLock();
            }
        }
    }

    /// <summary>Runs the start of a process. Several starts can run at the same time.</summary>
    internal static bool Share(Process process, Func<bool> start)
    {
        Gate.EnterReadLock();
        try
        {
            bool isStarted = start();
            AwaitExec(process.Id);
            return isStarted;
        }
        finally
        {
            Gate.ExitReadLock();
        }
    }

    /// <summary>A start can return while the child still closes its copies. This read waits for that (exec_update_lock).</summary>
    private static void AwaitExec(int pid)
    {
        try
        {
            File.ReadAllBytes(string.Create(CultureInfo.InvariantCulture, $"/proc/{pid}/stat"));
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // The child has ended, or already runs as another user.
        }
    }
}
