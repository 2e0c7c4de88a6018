using System.Collections.Immutable;
using System.Globalization;
using Kcore.Contracts;
using Kcore.Ctl.Backups;
using Kcore.Ctl.Client;
using Kcore.Ctl.Commands;

namespace Kcore.Ctl.Restores;

/// <summary>Sends disks of a backup to the node of a VM that exists. The VM does not change, and a failed transfer leaves nothing.</summary>
internal sealed class DiskTransfer(Session session, StoredVm stored, string vm, SendingPace? pace)
{
    /// <summary>The node flushes the disks before it answers.</summary>
    private static readonly TimeSpan Patience = TimeSpan.FromMinutes(15);

    /// <summary>Whether the snapshot lacks the TPM of the backup, because the node has an older version.</summary>
    public bool LacksTpm { get; private set; }

    /// <returns>The name of a new snapshot with all disks of the backup.</returns>
    public string ToSnapshot() => Send(stored.Disks, keepAs: null);

    /// <param name="name">The name that the disk will have in the VM.</param>
    /// <returns>The name of a new kept disk.</returns>
    public string ToKeptDisk(string disk, string name) => Send([disk], name);

    private static string Text(long number) => number.ToString(CultureInfo.InvariantCulture);

    private string Send(ImmutableArray<string> disks, string? keepAs)
    {
        string path = $"{Paths.Vm(vm)}{Routes.Transfers}/{Guid.NewGuid():n}", plan = Paths.With(path, "keepAs", keepAs), made = "";
        byte[] uefiVariables = keepAs is null ? stored.Bytes(BackupFolder.UefiVariables) : [];
        byte[] tpm = keepAs is null ? stored.Bytes(BackupDescription.Tpm) : [];
        foreach (string disk in disks)
        {
            Use(disk, content =>
                plan = Paths.With(Paths.With(Paths.With(plan, "disk", disk), "bytes", Text(content.Size)), "data", Text(content.DataBytes())));
        }

        // The node deletes the disks if this connection ends before the last request.
        RemoteDisk.Open(session, plan, _ =>
        {
            foreach (string disk in disks)
            {
                Use(disk, content => RemoteDisk.Use(
                    session, $"{path}/{Uri.EscapeDataString(disk)}", empty => content.CopyTo(session, $"disk {disk} of {stored.Request.Name}", empty, pace)));
            }

            LacksTpm = tpm.Length > 0 && !TryPost(path + Routes.Tpm, tpm);
            made = Replies.Read(session.Client.Within(Patience).Post(path, uefiVariables), Replies.Json.ChangeReceipt).Name;
        });
        return made;
    }

    private bool TryPost(string path, byte[] content)
    {
        try
        {
            session.Client.Post(path, content);
            return true;
        }
        catch (CommandFailure failure) when (failure.Problem.Code == ErrorCode.NotFound)
        {
            return false;
        }
    }

    private void Use(string disk, Action<IDiskContent> use)
    {
        try
        {
            stored.Use(session, disk, use);
        }
        catch (Exception e) when (e is IOException or InvalidDataException && !session.Surroundings.Interrupted.IsCancellationRequested)
        {
            throw new CommandFailure(new Problem(
                ErrorCode.Unavailable, $"disk '{disk}' was not restored: {e.Message}", [$"VM '{vm}' is unchanged"], stored.CheckCommand()));
        }
    }
}
