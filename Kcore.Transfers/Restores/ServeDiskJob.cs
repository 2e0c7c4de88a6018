using Kcore.Client;
using Kcore.Contracts;
using Kcore.Transfers.Store;

namespace Kcore.Transfers.Restores;

/// <summary>Serves one disk of a backup by NBD until the job is cancelled. No backup of the VM can be pruned meanwhile.</summary>
/// <param name="File">As <see cref="AttachDiskRequest.BackupFile"/>.</param>
/// <param name="Socket">Appears as soon as the disk can be read.</param>
public sealed record ServeDiskJob(string File, string Socket)
{
    private static readonly TimeSpan Heartbeat = TimeSpan.FromSeconds(30);

    /// <exception cref="ProblemException">The backup cannot be read.</exception>
    /// <exception cref="OperationCanceledException">The job was cancelled.</exception>
    public void Run(TransferContext context)
    {
        using var backup = OpenBackup.Of(context, new BackupOrigin(File), vm: null, backup: null, [], (_, _) => Remedy.ListSchedules);
        using StoredDiskServer server = backup.Serve(context, backup.FindDisk(wanted: null), Socket);
        while (true)
        {
            context.WaitFor($"serving {File}", Heartbeat);
        }
    }
}
