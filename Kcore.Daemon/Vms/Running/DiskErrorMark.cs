using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Monitors;
using Kcore.Daemon.Vms.Records;

namespace Kcore.Daemon.Vms.Running;

/// <summary>What real requests have shown about the disks of a VM on this node.</summary>
internal sealed record DiskEvidence
{
    public static DiskEvidence None { get; } = new();

    /// <summary>The first request that has failed, as a clause such as "its disk has failed a read". Null without a mark.</summary>
    public string? Error { get; init; }

    /// <summary>Whether a backup or a migration has ended in a way that an unreadable block can cause.</summary>
    public bool IsSuspect { get; init; }

    /// <summary>When the last error or suspicion was noted (<see cref="Host.Uptime"/>).</summary>
    public TimeSpan At { get; init; }

    /// <summary>The <see cref="DiskLabel.Error"/> on the drive.</summary>
    public string? Stored { get; init; }

    /// <summary>Whether the label can tell nothing new, because it was read, or because a later error or scrub overrides it.</summary>
    public bool IsKnown { get; init; }
}

/// <summary>
/// Marks the disks of a VM when a request to one of them fails. Marked disks never update a replica, and their protected VM fails over.
/// The mark holds in memory at once. <see cref="DiskErrorLoop"/> stores it in the label, and ends it. Thread-safe.
/// </summary>
/// <param name="marked">Receives the error that begins a mark.</param>
internal sealed class DiskErrorMark(Action<string> marked)
{
    private readonly Lock _turn = new();

    public Published<DiskEvidence> Evidence { get; } = new(DiskEvidence.None);

    /// <inheritdoc cref="DiskEvidence.Error"/>
    public string? Error => Evidence.Current.Error;

    /// <summary>Returns the disks whose errors count. A failover would not repair a read-only disk, because it has no replica.</summary>
    public static VmRecord Watched(VmRecord vm) => vm.Protection is null ? vm : vm.Replicated();

    /// <summary>Notes a failed request of the guest. Ignores CD drives, disks of the host, and backups.</summary>
    public void Note(VmRecord vm, FailedRequest request)
    {
        VmDisk? disk = Watched(vm).AllDisks.FirstOrDefault(d => d.Id == request.Node && d.BackupFile is null);
        if (disk is not null)
        {
            Note($"its disk {disk.Name} has failed a {(request.IsRead ? "read" : "write")} of its guest ({request.Reason})");
        }
    }

    /// <summary>Notes the failure of work that reads the disks, if a drive has caused it.</summary>
    /// <param name="work">Such as <c>an update of its replica</c>.</param>
    public void Note(Exception failure, string work)
    {
        string? fault = DriveErrors.FaultIn(failure);
        if (fault is not null)
        {
            Note($"its disk has failed a request during {work} ({fault})");
        }
    }

    /// <param name="error">As <see cref="DiskEvidence.Error"/>.</param>
    public void Note(string error)
    {
        DiskEvidence before = Change(e => e with { Error = e.Error ?? error, At = Host.Uptime, IsKnown = true });
        if (before.Error is null)
        {
            marked(error);
        }
    }

    /// <summary>Asks for a scrub, which marks the disks if a block is unreadable.</summary>
    public void Suspect() => Change(e => e with { IsSuspect = true, At = Host.Uptime });

    /// <summary>Takes the mark from the label, which an earlier daemon may have written. Only the first success counts.</summary>
    /// <returns>As <see cref="Error"/>.</returns>
    public string? Recall(VmRecord vm, DiskLabels labels)
    {
        try
        {
            DiskLabel? label = Evidence.Current.IsKnown ? null : labels.Of(vm);
            if (label?.Role == DiskRole.Disk)
            {
                string? stored = FactText.Shortened(label.Error);
                Change(e => e.IsKnown ? e : e with { Error = stored, Stored = stored, IsKnown = true });
            }
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // Disks without a readable label count as lost (VmDisks.FaultOf).
        }

        return Error;
    }

    public void NoteStored(string? error) => Change(e => e with { Stored = error });

    /// <summary>Ends the mark after a scrub has read all blocks, unless something was noted since the scrub began.</summary>
    /// <returns>Whether a mark has ended.</returns>
    public bool Clear(DiskEvidence scrubbed)
    {
        DiskEvidence before = Change(e => IsSame(e) ? e with { Error = null, IsSuspect = false } : e);
        return before.Error is not null && IsSame(before);

        bool IsSame(DiskEvidence e) => (e.At, e.Error) == (scrubbed.At, scrubbed.Error);
    }

    /// <summary>Call this when the VM has left the node. Its files become a replica, whose update overwrites unreadable blocks.</summary>
    public void Forget() => Change(_ => DiskEvidence.None);

    /// <summary>Refuses a command that would give up the replica of marked disks.</summary>
    /// <exception cref="RefusedException">FailedPrecondition.</exception>
    public void CheckNeedsNoReplica(VmRecord vm)
    {
        string? error = Error;
        if (error is not null && vm.Protection is { IsDegraded: false })
        {
            throw Errors.Precondition(
                $"VM '{vm.Name}' must keep its replica, because {error}",
                Remedy.FailOver(vm.Name), "the replica may have the only intact data; the command can be repeated after the failover");
        }
    }

    /// <returns>The evidence before the change.</returns>
    private DiskEvidence Change(Func<DiskEvidence, DiskEvidence> change)
    {
        lock (_turn)
        {
            DiskEvidence before = Evidence.Current, after = change(before);
            if (after != before)
            {
                Evidence.Replace(after);
            }

            return before;
        }
    }
}
