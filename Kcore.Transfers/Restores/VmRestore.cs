using System.Collections.Immutable;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Transfers.Store;

namespace Kcore.Transfers.Restores;

/// <summary>Restores one VM: finds its backup, and decides whether a VM is created, changed or left alone.</summary>
internal sealed class VmRestore(TransferContext context, ReceiptWarnings notes, RestoreJob job, BackupPlace place)
{
    /// <summary>Returns the VM that has the name or the identity of a machine.</summary>
    public static VmSummary? Occupant(ImmutableArray<VmSummary> vms, VmIdentity machine) =>
        Named(vms, machine.Name) ?? vms.FirstOrDefault(vm => vm.InstanceId is not null && vm.InstanceId == machine.Instance);

    /// <summary>Returns whether the node of a VM does not answer.</summary>
    public static bool IsLost(VmSummary vm) => vm.State == "Unknown";

    /// <param name="plan">Null unless the whole cluster is restored.</param>
    public Reply<VmReceipt> Run(string typed, VmPlan? plan)
    {
        ImmutableArray<VmSummary> vms = context.Client.ListVms().Value;
        VmSummary? named = Named(vms, typed);
        string folder = plan?.Vm.Backup.Folder ?? place.Find(new VmIdentity(typed, named?.InstanceId), job.As);

        // All checks come before the download of the disks.
        string chosen = place.Choose(folder, job.Backup);
        string? instance = place.Readable(() => BackupRecord.Of(chosen)).Instance;
        string name = plan?.Vm.Name ?? (instance is not null && instance == named?.InstanceId ? named.Name : place.NameOf(chosen) ?? typed);
        var machine = new VmIdentity(name, instance);
        Remedy Again(RestoreJob other) =>
            Remedy.Declare($"kctl restore vm {typed} {(job.Backup is null ? place.Source : place.SourceOf(chosen))}{other.Options()}");
        VmSummary? present = job.As is { } clone ? Named(vms, clone) : Occupant(vms, machine);
        var replacement = new DiskReplacement(context, job, Again);
        bool replaces = job.Replaces && present is not null && !IsLost(present) && (plan is not null || job.As is not null || present == named);
        if (replaces)
        {
            replacement.Check(present!, machine);
        }
        else if (present is not null && IsLost(present) && job.OwnerIsOff)
        {
            context.Client.AbandonVm(present.Name, dryRun: true);
        }
        else if (present is not null)
        {
            return plan is null ? throw Occupied(present, machine, Again) : Unchanged(present, machine, Again);
        }

        using IDisposable? held = place.Hold(folder);
        var stored = StoredVm.Open(
            place, folder, place.Choose(folder, job.Backup), from => Remedy.Declare($"kctl restore vm {typed} {from}{job.Options()}"));
        if (plan is null && (BackupFolder.TimeOf(stored.Record.Clock ?? "") ?? BackupFolder.TimeOf(stored.Backup)) is { } made)
        {
            notes.Note($"restoring VM '{machine.Name}' from its backup of {ClusterRestore.TextOf(made)}");
        }

        stored = (plan?.Newest is { } newest ? stored.In(newest) : stored) with { Request = stored.Request with { Name = machine.Name } };
        return replaces
            ? notes.AddTo(replacement.Run(stored, present!.Name), verb: "restored")
            : notes.AddTo(new VmReturn(context, notes, job).Create(stored, plan, lost: present?.Name));
    }

    private static VmSummary? Named(ImmutableArray<VmSummary> vms, string name) =>
        vms.Where(vm => vm.Name.Equals(name, StringComparison.OrdinalIgnoreCase)).MaxBy(vm => vm.Name == name);

    private Reply<VmReceipt> Unchanged(VmSummary present, VmIdentity machine, Func<RestoreJob, Remedy> again)
    {
        if (IsLost(present))
        {
            notes.Warn($"VM '{present.Name}' is on node {present.Node}, which does not answer; "
                + $"if that host is switched off: {again(job with { OwnerIsOff = true, Replaces = false, Forces = false })}");
        }
        else if (job.As is null && !machine.IsSameAs(new VmIdentity(present.Name, present.InstanceId)))
        {
            notes.Warn($"VM '{machine.Name}' is not restored, because another machine has its name; --as restores it under another one");
        }

        return notes.AddTo(Reply.From(new VmReceipt("unchanged", present, [], []), Replies.Json.VmReceipt));
    }

    private ProblemException Occupied(VmSummary present, VmIdentity machine, Func<RestoreJob, Remedy> again)
    {
        bool isRenamed = job.As is null && !present.Name.Equals(machine.Name, StringComparison.OrdinalIgnoreCase);
        string subject = isRenamed ? $"VM '{machine.Name}' is called '{present.Name}' now, and" : $"VM '{present.Name}'";
        return new ProblemException(IsLost(present) && job.As is null
            ? new Problem(
                ErrorCode.AlreadyExists,
                $"{subject} is on node {present.Node}, which does not answer",
                [
                    $"--owner-is-off confirms that the host {present.Node} is switched off; otherwise the VM would run twice",
                    "if that host returns, it does not start its VM, and keeps the disk",
                ],
                again(job with { OwnerIsOff = true, Replaces = false, Forces = false, AcceptsOtherMachine = false }))
            : new Problem(
                ErrorCode.AlreadyExists,
                $"{subject} exists on node {present.Node}",
                [
                    "--as restores a clone beside it",
                    $"--replace{(isRenamed ? " with its present name" : "")} gives it the disks of the backup, and keeps its present disks as a snapshot",
                ],
                again(job with { As = $"{present.Name}-2", OwnerIsOff = false, Replaces = false, Forces = false, AcceptsOtherMachine = false })));
    }
}
