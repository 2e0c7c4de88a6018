using Kcore.Daemon.Persistence;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Vms.Commands;
using Kcore.Daemon.Vms.HighAvailability;
using Kcore.Daemon.Vms.Migration;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Running;
using Kcore.Daemon.Vms.Snapshots;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Vms;

/// <summary>
/// What happens to the VMs of this node from their creation to their deletion. The phase of a VM is stored, so after a crash the daemon continues where it was. For
/// each VM, one step runs at a time.
/// <code>
/// kctl create vm ──► Creating ──► Ready ◄──► Leaving ──► on another node
///                        │          │
///                        └──────────┴──► Deleting
///
/// from another node ──► Arriving ──► Ready ◄──► RollingBack, Renaming, Relocating
///
/// copy of a protected VM ──► Standby ◄──► Ready
/// </code>
/// </summary>
internal sealed class VmLoop(
    VmTable table, VmBuilder builder, Func<LocalVm, VmSupervision> supervise, VmDeparture departure, VmArrivals arrivals, VmRollback rollback,
    VmRename rename, VmRelocation relocation, VmStandby standby, VmOwnership ownership, LocalVms locals,
    VmJobs jobs, ProtectedVms protectedVms, TimeProvider time, ILogger logger)
    : Reconciler<LocalVm>("the virtual machines", time, logger)
{
    private static readonly TimeSpan Recheck = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan Soon = TimeSpan.FromMilliseconds(50);

    protected override int AtOnce => int.MaxValue;

    protected override IEnumerable<LocalVm> Plan(Watch read) => read.Read(table.Current).Records.Values.Select(locals.Of);

    /// <summary>Runs from the creation of the VM, or the start of the daemon, to its deletion.</summary>
    protected override async Task<StepFailure?> DoAsync(LocalVm step, CancellationToken token)
    {
        VmSupervision supervision = supervise(step);
        try
        {
            await step.RunAsync(TurnAsync, token);
            locals.Forget(step);
            return null;
        }
        finally
        {
            // A command that has paused the guest needs the control connection to continue it.
            await step.BetweenStepsAsync(async () => await supervision.DisposeAsync(), CancellationToken.None);
        }

        Task<TimeSpan> TurnAsync(VmRecord record) => record.Phase switch
        {
            // If the VM returns, its hypervisor is no successor of the one that this node has seen.
            VmPhase.Standby or VmPhase.Arriving when supervision.HasLooked => ForgetAsync(),

            // The hypervisor of a protected VM may be frozen or guarded, and only the phase Ready would look for it after a start of the daemon.
            VmPhase.Leaving or VmPhase.RollingBack when record.Protection is not null && !supervision.HasLooked => supervision.FindAsync(record, token),

            // The disk is about to change without its copy, so first the log must know that the copy does not count any more. Storing this ends the wait.
            VmPhase.Leaving or VmPhase.RollingBack or VmPhase.Deleting when record.Protection is { IsDegraded: false } => Task.FromResult(Recheck),

            // Pulls the image, creates the disk and attaches the NICs. If the VM is refused, it is deleted.
            VmPhase.Creating => builder.CreateAsync(record, step, token),

            // Starts, stops and observes the hypervisor, as VmRules decides. Prepares the next start, which may happen without the daemon.
            VmPhase.Ready => supervision.TurnAsync(record, token),

            // Copies the disk, and the memory if the guest runs, to another node. Then hands over the NICs and the VM. If this fails, the VM is ready again.
            VmPhase.Leaving => LeaveAsync(record),

            // Ends the hypervisor and replaces the disk by that of a snapshot.
            VmPhase.RollingBack => rollback.TurnAsync(record, step, token),

            // Gives NICs, directories and record the new name. Another step of this loop continues with that record.
            VmPhase.Renaming => rename.TurnAsync(record, step, token),

            // Removes the files in the storage that does not have the VM, after a command has copied them or was interrupted.
            VmPhase.Relocating => relocation.TurnAsync(record, step, token),

            // Receives the disk. The other node decides when the VM belongs to this one.
            VmPhase.Arriving => arrivals.TurnAsync(record, token),

            // Keeps a copy of the disk, and starts the VM if its node fails.
            VmPhase.Standby => standby.TurnAsync(record, step, token),

            // Tells the log if the VM has a row. Ends the hypervisor, releases the addresses, and deletes the files and then the record.
            VmPhase.Deleting => DeleteAsync(record),
            _ => throw new StorageException(
                "its record in the database cannot be read, so the VM can only be deleted. --keep-disk keeps its disk. Its NICs stay attached"),
        };

        async Task<TimeSpan> ForgetAsync()
        {
            await supervision.DisposeAsync();
            supervision = supervise(step);
            return TimeSpan.Zero;
        }

        async Task<TimeSpan> LeaveAsync(VmRecord record)
        {
            if (record.Move is { Stage: MoveStage.Copying, IsLive: true })
            {
                // The new phase cancels a backup and a copy, which must remove their filters and mirrors from QEMU before the disks are mirrored.
                await jobs.SettleAsync(record.Name, Job.Read, token);
                await jobs.SettleAsync(record.Name, Job.Replicate, token);

                // ProtectionLoop ends the mirror to a replica, and has some steps left when QEMU no longer shows it.
                if (record.Protection is not null && (await departure.MayHaveMirrorAsync(record, step, token) || protectedVms.Of(record).IsMirroring))
                {
                    return Soon;
                }
            }

            return await departure.TurnAsync(record, step, token);
        }

        async Task<TimeSpan> DeleteAsync(VmRecord record)
        {
            await ownership.RecordDeletionAsync(record, token);
            return await supervision.DeleteAsync(record, token);
        }
    }
}
