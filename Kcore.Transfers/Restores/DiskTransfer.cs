using System.Collections.Immutable;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Transfers.Disks;
using Kcore.Transfers.Formats;

namespace Kcore.Transfers.Restores;

/// <summary>Sends disks of a backup to the node of a VM that exists. The VM does not change, and a failed transfer leaves nothing.</summary>
internal sealed class DiskTransfer(TransferContext context, StoredVm stored, string vm, long? limit)
{
    /// <summary>The node flushes the disks before it answers.</summary>
    private static readonly TimeSpan Timeout = TimeSpan.FromMinutes(15);

    /// <returns>The name of a new snapshot with all disks of the backup.</returns>
    public string ToSnapshot() => Send(stored.Disks, keepAs: null);

    /// <param name="name">The name that the disk will have in the VM.</param>
    /// <returns>The name of a new kept disk.</returns>
    public string ToKeptDisk(string disk, string name) => Send([disk], name);

    private string Send(ImmutableArray<string> disks, string? keepAs)
    {
        var transfer = new Transfer(vm, Guid.NewGuid().ToString("n"));
        (byte[] uefiVariables, byte[] tpm) = keepAs is null ? (stored.UefiVariables(), stored.Tpm()) : ([], []);
        (KcoreClient client, SendingPace? pace, string made) = (RemoteDisk.ForDisks(context), context.PaceOf(limit), "");
        List<PlannedDisk> plan = [];
        foreach (string disk in disks)
        {
            Use(disk, content => plan.Add(new PlannedDisk(disk, content.Size, content.DataBytes())));
        }

        // The node deletes the disks if this connection ends before the last request.
        client.BeginTransfer(transfer, plan, keepAs, _ =>
        {
            foreach (string disk in disks)
            {
                Use(disk, content => client.TransferDisk(transfer, disk, stream =>
                    RemoteDisk.Use(context, stream, empty => content.CopyTo(context, $"disk {disk} of {stored.Request.Name}", empty, pace))));
            }

            if (tpm.Length > 0)
            {
                context.Client.TransferTpm(transfer, tpm);
            }

            made = context.Client.Within(Timeout).CompleteTransfer(transfer, uefiVariables).Value.Name;
        });
        return made;
    }

    private void Use(string disk, Action<IDiskContent> use)
    {
        try
        {
            stored.Use(context, disk, use);
        }
        catch (Exception e) when (e is IOException or InvalidDataException && !context.Token.IsCancellationRequested)
        {
            throw new ProblemException(new Problem(
                ErrorCode.Unavailable, $"disk '{disk}' was not restored: {e.Message}", [$"VM '{vm}' is unchanged"], stored.CheckCommand));
        }
    }
}
