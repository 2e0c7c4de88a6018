using System.Collections.Immutable;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Transfers.Backups;
using Kcore.Transfers.Clones;
using Kcore.Transfers.Store;

namespace Kcore.Transfers.Restores;

/// <summary>
/// Gives an existing VM the disks of a backup. The backup becomes a snapshot, to which the VM is rolled back. The roll back survives a crash, and takes care
/// of the replica.
/// </summary>
/// <param name="again">Returns the command that repeats the restore with other options.</param>
internal sealed class DiskReplacement(TransferContext context, ReceiptWarnings notes, RestoreJob job, Func<RestoreJob, Remedy> again)
{
    /// <summary>Makes the checks that need no disk.</summary>
    /// <param name="backup">The machine in the backup.</param>
    /// <exception cref="ProblemException">The VM cannot get these disks.</exception>
    public void Check(VmSummary vm, VmIdentity backup)
    {
        if (job.TargetNode is not null || !job.Networks.IsEmpty)
        {
            throw ProblemException.Invalid(
                $"VM '{vm.Name}' exists, and --replace changes only its disks", Remedy.ShowVm(vm.Name),
                "leave out --target-node and --network");
        }

        // With --as, the user has named both machines.
        if (job is { AcceptsOtherMachine: false, As: null } && backup.Instance is not null
            && (vm.InstanceId ?? context.Client.GetVm(vm.Name).Value.InstanceId) is { } instance && instance != backup.Instance)
        {
            throw new ProblemException(new Problem(
                ErrorCode.FailedPrecondition,
                $"this backup belongs to another machine that had the name '{backup.Name}', not to the present VM '{vm.Name}'",
                ["--other-machine gives the present VM its disks nevertheless", "the suggested command restores it beside the VM"],
                again(job with { Replaces = false, Forces = false, As = $"{vm.Name}-2", IsStopped = true })));
        }

        bool isOff = vm.State is "Stopped" or "Failed";
        ImmutableArray<string> disks = isOff || job.IsStopped
            ? []
            : [.. context.Client.GetVm(vm.Name).Value.Disks.OrEmpty().Select(d => d.Name).OfType<string>()];
        if (BackupDescription.Borrowed(context.Client, vm.Name, disks) is [var disk, ..])
        {
            throw new ProblemException(new Problem(
                ErrorCode.FailedPrecondition,
                $"VM '{vm.Name}' has disk '{disk}' from a backup",
                ["the guest could boot from it by mistake, because its file systems have the UUIDs of the original"],
                Remedy.DetachDisk(vm.Name, disk)));
        }

        if (!job.Forces && !isOff)
        {
            throw new ProblemException(new Problem(
                ErrorCode.FailedPrecondition,
                $"VM '{vm.Name}' is {vm.State}",
                ["--force shuts it down when the disks have arrived, and starts it again afterwards"],
                again(job with { Forces = true })));
        }
    }

    public Reply<VmReceipt> Run(StoredVm stored, string vm)
    {
        var transfer = new DiskTransfer(context, stored, vm, job.Limit);
        string snapshot = transfer.ToSnapshot();
        Reply<VmReceipt> receipt = RollBack(stored, vm, snapshot);
        try
        {
            context.Client.DeleteSnapshot(vm, snapshot);
        }
        catch (ProblemException failure)
        {
            context.Report.Warn($"snapshot {vm}/{snapshot} is no longer needed, but was not deleted: {failure.Problem.Message}");
        }

        foreach (string disk in stored.OmittedDisks)
        {
            context.Report.Warn($"disk '{disk}' was not restored, because it was left out of the backup");
        }

        return receipt;
    }

    /// <summary>With the disks of another VM, this one becomes its clone. Either may have been renamed since the backup.</summary>
    /// <returns>False if the VM must stay off.</returns>
    private bool TrySeparate(StoredVm stored, string vm)
    {
        string? living = context.Client.ListVms().Value
            .Where(present => stored.Identity.IsSameAs(new VmIdentity(present.Name, present.InstanceId)))
            .MaxBy(present => present.Name == vm)?.Name;
        string original = living ?? stored.Request.Name;
        bool hasOwnAddresses = original.Equals(vm, StringComparison.OrdinalIgnoreCase)
            || CloneLinks.TryDisconnect(context, stored.AsOriginal(original), vm);
        bool isLimited = living == vm || TryLimit(stored, vm);
        return hasOwnAddresses && isLimited;
    }

    /// <inheritdoc cref="TrySeparate" path="/returns"/>
    private bool TryLimit(StoredVm stored, string vm)
    {
        GroupChoice choice = new GroupReturn(context, notes).ForCopy(stored, vm);
        if (!choice.Lost.IsEmpty)
        {
            notes.Warn($"VM '{vm}' stays off because of its firewall groups; to start it: kctl start vm {vm}");
        }

        return new GroupLimits(context, choice.Inherited).TryAdd(vm) && choice.Lost.IsEmpty;
    }

    private Reply<VmReceipt> RollBack(StoredVm stored, string vm, string snapshot)
    {
        try
        {
            if (!TrySeparate(stored, vm) || (job.IsStopped && job.Forces))
            {
                context.Client.StopVm(vm, new StopVmRequest());
            }

            var request = new RollbackRequest { Force = job.Forces ? true : null };
            return context.Client.RollBackVm(vm, snapshot, request, step => context.Report.Relay($"VM '{vm}'", step));
        }
        catch (Exception e) when (e is ProblemException or OperationCanceledException)
        {
            ProblemException failure = e as ProblemException
                ?? ProblemException.Interrupted($"VM '{vm}' may be restored all the same", next: Remedy.ListSnapshots(vm));
            throw failure.With(failure.Problem with { Details = [.. failure.Problem.Details.OrEmpty(), $"the backup is the snapshot {vm}/{snapshot}"] });
        }
    }
}
