using System.Collections.Immutable;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Transfers.Store;

namespace Kcore.Transfers.Restores;

/// <summary>Restores one VM: finds its backup, and decides whether a VM is created, changed or left alone.</summary>
internal sealed class VmRestore(TransferContext context, ReceiptWarnings notes, RestoreJob job, BackupPlace place)
{
    /// <summary>Returns the VM that has the name or the identity of a machine.</summary>
    public static VmSummary? Occupant(ImmutableArray<VmSummary> vms, VmIdentity machine, bool prefersName = true) =>
        (prefersName ? Named(vms, machine.Name) : null)
        ?? vms.Where(vm => vm.InstanceId is not null && vm.InstanceId == machine.Instance).MaxBy(vm => vm.Name == machine.Name)
        ?? Named(vms, machine.Name);

    /// <summary>Returns whether a job abandons a VM for the backup of a machine.</summary>
    public static bool GivesWay(VmSummary vm, VmIdentity machine, RestoreJob job) =>
        IsLost(vm) && job.OwnerIsOff && !IsUnwanted(vm, machine, job);

    public static VmIdentity IdentityOf(VmSummary vm) => new(vm.Name, vm.InstanceId);

    /// <summary>Returns whether the node of a VM does not answer.</summary>
    public static bool IsLost(VmSummary vm) => vm.State == "Unknown";

    /// <param name="plan">Null unless the whole cluster is restored.</param>
    public Reply<VmReceipt> Run(string typed, VmPlan? plan)
    {
        ImmutableArray<VmSummary> vms = context.Client.ListVms().Value;
        VmSummary? named = Named(vms, typed);
        var others = OtherBackups.For(context, job, typed);
        string folder = plan?.Vm.Backup.Folder ?? others.Reach(() => place.Find(new VmIdentity(typed, named?.InstanceId), job.As));

        // All checks come before the download of the disks.
        string chosen = place.Choose(folder, job.Backup);
        string? instance = place.Readable(() => BackupRecord.Of(chosen)).Instance;
        string name = plan?.Vm.Name ?? (instance is not null && instance == named?.InstanceId ? named.Name : place.NameOf(chosen) ?? typed);
        var machine = new VmIdentity(name, instance);
        Remedy Again(RestoreJob other) =>
            Remedy.Declare($"kctl restore vm {typed} {(job.Backup is null ? place.Source : place.SourceOf(chosen))}{other.Options()}");
        VmSummary? present = job.As is { } clone ? Named(vms, clone) : Occupant(vms, machine, prefersName: job.Replaces);
        var replacement = new DiskReplacement(context, notes, job, Again);
        bool replaces = job.Replaces && present is not null && !IsLost(present) && (plan is not null || job.As is not null || present == named);
        if (replaces)
        {
            replacement.Check(present!, machine);
        }
        else if (present is not null && GivesWay(present, machine, job))
        {
            context.Client.AbandonVm(present.Name, dryRun: true);
            machine = machine with { Name = present.Name };
            if (AnsweringAddress(present) is not null)
            {
                notes.Warn($"the host {present.Node} answers pings, so VM '{present.Name}' probably runs twice; switch that host off");
            }
        }
        else if (present is not null)
        {
            return plan is null ? throw Occupied(present, machine, Again) : Unchanged(present, machine, Again);
        }

        using IDisposable? held = place.Hold(folder);
        var stored = StoredVm.Open(place, folder, place.Choose(folder, job.Backup), others);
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

    /// <summary>Returns whether a backup is known to be that of another machine, and the user has not accepted this.</summary>
    private static bool IsUnwanted(VmSummary vm, VmIdentity machine, RestoreJob job) =>
        !job.AcceptsOtherMachine && !(machine with { Name = vm.Name }).IsSameAs(IdentityOf(vm));

    /// <summary>Returns the address of the node of a lost VM if its host answers pings. Otherwise null.</summary>
    private string? AnsweringAddress(VmSummary vm) =>
        context.Client.GetNode(vm.Node).Value is { Host: "answers" } node ? node.Summary.Address : null;

    private Reply<VmReceipt> Unchanged(VmSummary present, VmIdentity machine, Func<RestoreJob, Remedy> again)
    {
        if (IsLost(present) && !IsUnwanted(present, machine, job))
        {
            notes.Warn($"VM '{present.Name}' is on node {present.Node}, which does not answer; " + (AnsweringAddress(present) is null
                ? $"if that host is switched off: {again(job with { OwnerIsOff = true, Replaces = false, Forces = false })}"
                : "its host answers pings, so the VM probably runs there"));
        }
        else if (job.As is null && !machine.IsSameAs(IdentityOf(present)))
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
            ? OnSilentNode(present, machine, subject, again)
            : new Problem(
                ErrorCode.AlreadyExists,
                $"{subject} exists on node {present.Node}",
                [
                    "--as restores a clone beside it",
                    $"--replace{(isRenamed ? " with its present name" : "")} gives it the disks of the backup, and keeps its present disks as a snapshot",
                ],
                again(job with { As = $"{present.Name}-2", OwnerIsOff = false, Replaces = false, Forces = false, AcceptsOtherMachine = false })));
    }

    private Problem OnSilentNode(VmSummary present, VmIdentity machine, string subject, Func<RestoreJob, Remedy> again)
    {
        RestoreJob plain = job with { OwnerIsOff = false, Replaces = false, Forces = false };
        if (IsUnwanted(present, machine, job))
        {
            return new Problem(
                ErrorCode.FailedPrecondition,
                $"this backup belongs to another machine that had the name '{machine.Name}', not to the VM on node {present.Node}",
                ["--other-machine with --owner-is-off abandons that VM for it", "the suggested command restores it beside the VM"],
                again(plain with { As = $"{present.Name}-2", IsStopped = true }));
        }

        string? address = AnsweringAddress(present);
        return new Problem(
            ErrorCode.AlreadyExists,
            $"{subject} is on node {present.Node}, which does not answer",
            [
                $"--owner-is-off confirms that the host {present.Node} is switched off; otherwise the VM would run twice",
                address is null
                    ? "if that host returns, it does not start its VM, and keeps the disk"
                    : $"the host {present.Node} answers pings, so the VM probably runs there; start its kcored, or switch it off",
            ],
            address is null ? again(plain with { OwnerIsOff = true }) : Remedy.Run($"ssh root@{address} systemctl start kcored"));
    }
}
