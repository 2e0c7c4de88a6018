using System.Collections.Immutable;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Transfers.Clones;
using Kcore.Transfers.Disks;
using Kcore.Transfers.Manifests;

namespace Kcore.Transfers.Restores;

/// <summary>Creates a VM from a backup, with the networks and groups that it needs.</summary>
internal sealed class VmReturn(TransferContext context, ReceiptWarnings notes, RestoreJob job)
{
    /// <summary>Returns the NICs of a restored VM. A NIC on another network needs another address, and a clone has addresses of its own.</summary>
    public static ImmutableArray<VmNicRequest> NicsOf(ImmutableArray<VmNicRequest> was, ImmutableArray<string> networks, bool isClone) =>
    [
        .. from nic in networks.IsEmpty ? was : networks.Select((network, i) => Moved(was.ElementAtOrDefault(i) ?? new VmNicRequest(), network))
           select isClone ? nic with { Ip = null, MacAddress = null } : nic,
    ];

    /// <summary>
    /// Leaves out a replica that is impossible now, because the VM must return all the same. After the loss of all hosts, the first new one has no other.
    /// The node that a user had chosen for the replica may be gone, or this one.
    /// </summary>
    /// <param name="check">Asks the node whether it would create a VM.</param>
    /// <returns>The request, and why it asks for less than before. Null if it is the same.</returns>
    public static (CreateVmRequest Request, Problem? Reason) Protectable(CreateVmRequest request, Action<CreateVmRequest> check)
    {
        Problem? reason = null;
        for (; request.Protect == true || request.CopyOn is not null; request = request with { Protect = request.CopyOn is null ? null : true, CopyOn = null })
        {
            try
            {
                check(request);
                break;
            }
            catch (ProblemException failure) when (failure.Problem.Code is ErrorCode.FailedPrecondition or ErrorCode.InvalidArgument or ErrorCode.NotFound)
            {
                reason ??= failure.Problem;
            }
        }

        return (request, reason);
    }

    /// <param name="plan">Null unless the whole cluster is restored.</param>
    /// <param name="lost">The name of the VM on a dead node that is given up when the disks have arrived.</param>
    public Reply<VmReceipt> Create(StoredVm stored, VmPlan? plan, string? lost)
    {
        // The inherited groups are added last, because an older node would refuse each check that has them.
        CreateVmRequest was = stored.Request.InStorage(job.Storage) with { InheritedGroups = null };
        bool isClone = job.As is not null;
        StatusReport status = context.Client.GetStatus().Value;
        ImmutableArray<NodeSummary> nodes = context.Client.ListNodes().Value;
        ImmutableArray<VmNicRequest> nics = NicsOf(was.Nics ?? [], job.Networks, isClone);
        string? target = job.TargetNode ?? plan?.Node
            ?? VmFromDisk.NodeApart(context, was with { Name = job.As ?? was.Name, Nics = nics, Protect = null, CopyOn = null })
            ?? InsteadOfWitness(status.Node, nodes);
        string node = target is null ? status.Node : context.Client.GetNode(target).Value.Summary.Name;

        // Leave the CD drives empty. The operating system is installed already, and its ISO files may no longer exist.
        CreateVmRequest request = was with { Name = job.As ?? was.Name, TargetNode = target, Isos = null, Nics = nics };
        RefuseInvalid(request, lost);
        RefuseTakenMacs(request, lost);
        bool isElsewhere = stored.Record.Cluster != status.ClusterId;
        string[] names = [.. nodes.Select(n => n.Name)];
        new NetworkReturn(context, notes, node, names).Create(stored, request, isElsewhere);

        var groups = new GroupReturn(context, notes);
        GroupChoice choice = isClone ? groups.ForCopy(stored, request.Name) : groups.ForOriginal(stored);
        bool isNewMember = isClone && groups.WarnOfMemberships(request.Name);
        string? obstacle = isNewMember || !choice.Lost.IsEmpty ? "because of its firewall groups"
            : plan is { Vm.MayBeDeleted: true }
                ? "because its backup is much older than others or has a wrong date, so it may have been deleted"
            : null;
        bool wouldRun = !job.IsStopped && request.DesiredState != "stopped";
        request = wouldRun && obstacle is null ? request : request with { DesiredState = "stopped" };
        (request, Problem? unprotected) = Protectable(request, wanted => Check(wanted.WithoutStorages(), lost));
        (request, string[] precautions) = isClone
            ? CloneLinks.ForNew(stored.AsOriginal(was.Name), request, CloneLinks.LansOf(context.Client), wanted => Check(wanted, lost))
            : (request, []);
        (request, string[] unlimited) =
            new GroupLimits(context, choice.Inherited).ForNew(request, wanted => Check(wanted.WithoutStorages(), lost));
        VmFromDisk source = stored.Source(context, isClone) with { Limit = job.Limit, MakeWay = job.OwnerIsOff ? () => Abandon(lost, was.Name) : null };
        source = source with { NeedsStorage = job.Storage is not null, Origin = source.Origin with { Layout = stored.Record.Layout } };
        Reply<VmReceipt> receipt = source.Create(context, request);
        Array.ForEach([.. precautions, .. unlimited], notes.Warn);
        if (unprotected is not null)
        {
            notes.Warn($"VM '{request.Name}' is not protected as before: {unprotected.Message}");
        }

        NameLostReferences(stored, request);
        NameLosses(stored, request, lacksGroups: isElsewhere && !(plan?.Newest ?? stored).Record.HasGroupsAndSchedules);
        if (wouldRun && obstacle is not null)
        {
            notes.Warn($"VM '{request.Name}' stays off {obstacle}; to start it: kctl start vm {request.Name}");
        }
        else if (lost is not null && !wouldRun && !job.IsStopped)
        {
            notes.Warn($"VM '{request.Name}' stays off, as it was at its backup; to start it: kctl start vm {request.Name}");
        }
        else if (isClone && request.DesiredState != "stopped"
            && request.Nics!.Value.FirstOrDefault(n => n.Link != "down" && (was.Nics ?? []).Any(w => w.Network == n.Network))
                is { } shared)
        {
            notes.Warn($"the clone runs its services and jobs on network '{shared.Network}', as VM '{was.Name}' does; --stopped or --network prevents this");
        }

        if (isElsewhere && !isClone && plan is null)
        {
            new ScheduleReturn(context, notes, status.Node, names, job.Origin).Create(stored, isWanted: false);
        }

        return receipt;
    }

    private static VmNicRequest Moved(VmNicRequest nic, string network) =>
        nic.Network == network ? nic : nic with { Network = network, Ip = null, Vlans = null };

    /// <summary>A witness can have the backups, but runs no VM.</summary>
    private string? InsteadOfWitness(string serving, ImmutableArray<NodeSummary> nodes) =>
        nodes.Any(node => node.Name == serving && node.Witness == true)
        && Placement.FreeOf(nodes, context.Client.GetUsage(all: true).Value) is { Count: > 0 } free ? free.MaxBy(node => node.Value).Key : null;

    private void Check(CreateVmRequest request, string? lost) => VmFromDisk.Check(context, lost is null ? request : VmFromDisk.StandIn(request));

    /// <summary>Asks before networks and groups are created. Other refusals may disappear with these.</summary>
    private void RefuseInvalid(CreateVmRequest request, string? lost)
    {
        try
        {
            Check(request with { Protect = null, CopyOn = null }, lost);
        }
        catch (ProblemException failure) when (failure.IsRefusal && failure.Problem.Code != ErrorCode.InvalidArgument)
        {
            // The creation asks again.
        }
    }

    /// <summary>The creation would find this only after the lost VM was abandoned.</summary>
    private void RefuseTakenMacs(CreateVmRequest request, string? lost)
    {
        bool IsWanted(NicInfo other) => (request.Nics ?? [])
            .Any(nic => nic.Network == other.Network && other.Mac.Equals(nic.MacAddress, StringComparison.OrdinalIgnoreCase));
        if (lost is not null
            && context.Client.ListNics().Value.FirstOrDefault(nic => IsWanted(nic) && !GuestPattern.IsNicOf(nic.Name, lost)) is { } taken)
        {
            throw new ProblemException(new Problem(
                ErrorCode.AlreadyExists,
                $"the backup of VM '{lost}' has the MAC {taken.Mac}, which NIC '{taken.Name}' has on network '{taken.Network}'",
                ["nothing was changed", "--as restores a clone with other addresses"],
                Remedy.ShowNic(taken.Name, taken.Network)));
        }
    }

    /// <param name="lost">Null if the cluster no longer lists the VM. An interrupted restore may have left its addresses behind.</param>
    private void Abandon(string? lost, string name)
    {
        try
        {
            ChangeReceipt receipt = context.Client.AbandonVm(lost ?? name).Value;
            notes.Note($"abandoned VM '{receipt.Name}' on node {receipt.Node}; if that host returns, it keeps the disks");
            Array.ForEach([.. receipt.Warnings ?? []], notes.Warn);
        }
        catch (ProblemException failure) when (lost is null && failure.Problem.Code == ErrorCode.NotFound)
        {
            // No dead node has the VM.
        }
    }

    private void NameLostReferences(StoredVm stored, CreateVmRequest request)
    {
        CreateBackupRequest[] was = [.. stored.Manifests.OfType<Manifest.Backup>().Select(schedule => schedule.Request)];
        IEnumerable<CreateBackupRequest> present = was.Length == 0 ? [] : context.Client.ListSchedules().Value.Select(s => s.Spec);
        foreach (string loss in CloneLosses.OfSchedules(was, stored.NameInGroups, present, request.Name))
        {
            notes.Warn(loss);
        }

        if (job.As is not null && CloneLosses.NoteOfAddresses(stored.Request, request) is { } note)
        {
            notes.Note(note);
        }
    }

    private void NameLosses(StoredVm stored, CreateVmRequest request, bool lacksGroups)
    {
        CreateVmRequest was = stored.Request;
        foreach (VmNicRequest nic in (was.Nics ?? []).Skip(request.Nics!.Value.Length))
        {
            notes.Warn($"VM '{request.Name}' has no NIC in place of that on network '{nic.Network}'; --network can be repeated");
        }

        foreach ((VmNicRequest old, VmNicRequest nic) in (was.Nics ?? []).Zip(request.Nics.Value).Where(n => n.First.Vlans != n.Second.Vlans))
        {
            notes.Warn($"VM '{request.Name}' had the VLANs {old.Vlans} on network '{old.Network}', and has none on network '{nic.Network}'");
        }

        foreach (string disk in stored.OmittedDisks)
        {
            notes.Warn($"disk '{disk}' of VM '{request.Name}' is empty, because it was left out of the backup");
        }

        foreach (VmDiskRequest iso in was.Isos ?? [])
        {
            notes.Warn(
                $"the CD drives of VM '{request.Name}' are empty, because a backup does not have the file {ShownUrl.Of(iso.Image)}");
        }

        foreach (VmDeviceRequest device in stored.Devices)
        {
            notes.Warn(
                $"VM '{request.Name}' lacks the device {device.Id}, and the backup has none of its data; "
                    + $"if the node has the device: kctl attach device {request.Name} {ShellWord.Of(device.Id)}");
        }

        if (lacksGroups)
        {
            notes.Warn(
                $"an older version made the backup of VM '{was.Name}', so it has no firewall groups and no schedules; "
                    + "the rules of a lost group no longer apply");
        }

        if (stored.Record.Tpm is null && was is { Os: "windows", Hardware: null })
        {
            notes.Warn($"the backup of VM '{was.Name}' has no TPM, so an encrypted disk needs its recovery key");
        }
    }
}
