using Kcore.Client;
using Kcore.Contracts;
using Kcore.Transfers.Shares;

namespace Kcore.Transfers.Store;

/// <summary>
/// Checks a directory that the user has mounted with NFS 3. .NET and QEMU lock each file that they read. If the server has no lock
/// manager, such a request never returns, also on a <c>soft</c> mount, unless the mount has the option <c>nolock</c>.
/// </summary>
internal static class NfsLockProbe
{
    /// <summary>A server that has restarted grants no locks for 90 s.</summary>
    private const int SecondsMax = 100;

    /// <param name="path">A directory of backups, or a path in it.</param>
    /// <exception cref="ProblemException">The server does not answer.</exception>
    /// <exception cref="OperationCanceledException">The job was cancelled.</exception>
    public static void Check(TransferContext context, string path)
    {
        string? mark = ShareMount.IsOnShare(path) ? null : BackupDirectory.MarkAbove(path);
        if (mark is null || !LinuxFileOperations.Of(context).IsOnNfs3(mark))
        {
            return;
        }

        // A thread that hangs ends with the process.
        var request = new Thread(() => BackupFiles.Try(() => File.OpenRead(mark).Dispose())) { IsBackground = true };
        request.Start();
        string fault = $"the NFS server of {path} does not answer a lock request";
        for (int seconds = 0; !request.Join(TimeSpan.FromSeconds(1)); seconds++)
        {
            if (seconds == SecondsMax)
            {
                throw new ProblemException(new Problem(
                    ErrorCode.Unavailable,
                    fault,
                    ["mount the share with the option nolock, or name it by its URL (nfs://)"],
                    Remedy.Run($"findmnt --target {ShellWord.Of(path)}")));
            }

            context.WaitFor($"{fault}: waiting up to {SecondsMax} s", TimeSpan.Zero);
        }
    }
}
