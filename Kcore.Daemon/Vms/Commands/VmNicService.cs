using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Vms.Drivers;
using Kcore.Daemon.Vms.HighAvailability;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Requests;
using Kcore.Daemon.Vms.Running;

namespace Kcore.Daemon.Vms.Commands;

/// <summary>Attaches and detaches NICs of this node's VMs at the request of users. <see cref="GuestNics"/> does the work, which continues after a crash of the daemon.</summary>
internal sealed class VmNicService(
    ICatalog catalog, VmTable table, LocalVms locals, VmAdmission admission, VmReports reports, ProtectionService protection,
    TimeProvider time)
{
    /// <summary>How long a command waits for the guest.</summary>
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(12);

    /// <summary>Attaches a NIC. Idempotent: a repeated call returns the existing one.</summary>
    /// <returns>The NIC. Its state is <c>Waiting</c> if the guest does not have it yet.</returns>
    public async Task<NicInfo> AttachAsync(string name, VmNicRequest request, CancellationToken token)
    {
        await admission.AwaitElectionAsync(token);
        VmRecord vm = locals.FindReady(name);
        VmNic asked = VmRequest.CheckNic(request, isImported: vm.Hardware is not null);
        return await AttachAsync(vm, ChoiceFor(vm).ForAttaching(asked), request, token);
    }

    /// <summary>Detaches a NIC. Its address is released as soon as the guest has released the device.</summary>
    /// <param name="nic">A network, MAC address, IP address or device.</param>
    /// <returns>The NIC with the state <c>Detached</c>, or <c>Detaching</c> if the guest still has it.</returns>
    public async Task<NicInfo> DetachAsync(string name, string nic, CancellationToken token)
    {
        VmRecord vm = locals.FindReady(name);
        VmNic found = ChoiceFor(vm).Find(nic.Trim())
            ?? throw Errors.NotFound($"VM '{name}' has no NIC '{nic.Trim()}'", Remedy.ShowVm(name));

        // A user can also give up a NIC that has no address and no device.
        NicInfo before = InfoOf(vm, found)
            ?? new NicInfo(found.NameIn(name), found.Network, reports.Summarise(vm).Node, "", null, "", 0, "", "", "", "Detached", null, null, null);
        string? instanceId = InstanceOf(vm);
        locals.Edit(vm, v => VmNicRules.Remove(v, found.Key, instanceId));
        await TimeLimit.TryAsync(t => table.Current.WhenAsync(s => s.Find(name)?.Nics.Any(n => n.Key == found.Key) != true, t), Timeout, time, token);
        NicInfo after = InfoOf(locals.Find(name), found) ?? before with { State = "Detached", Reason = null };
        ImmutableArray<string> unknown = await protection.UntilReplicaKnowsAsync(vm, token);
        ImmutableArray<string> warnings = [.. DetachedNic.Warnings(name, found, before.Mac) ?? [], .. unknown];
        return after with { Warnings = warnings.IsEmpty ? null : warnings };
    }

    /// <summary>Returns the request of a manifest with the numbers of the NICs that the VM has. Without such a VM, it is the same one.</summary>
    public VmRequest Numbered(VmRequest request) =>
        table.Current.Current.Find(request.Name) is { } vm ? request with { Nics = ChoiceFor(vm).ForManifest(request.Nics) } : request;

    /// <summary>Gives a VM the NICs of a manifest, and detaches the others. Without a list in the manifest, nothing changes.</summary>
    /// <param name="request">As from <see cref="Numbered"/>.</param>
    /// <param name="receipt">The result of all other changes.</param>
    public async Task<VmReceipt> ApplyAsync(CreateVmRequest asked, VmRequest request, VmReceipt receipt, bool dryRun, CancellationToken token)
    {
        VmRecord vm = locals.Find(request.Name);
        ImmutableArray<VmNic> wanted = request.Nics, present = [.. vm.Nics.Where(n => n.Stage != VmNicStage.Leaving)];
        VmNic[] missing = [.. wanted.ExceptBy(present.Select(n => n.Key), n => n.Key)], surplus = [.. present.ExceptBy(wanted.Select(n => n.Key), n => n.Key)];
        string? instanceId = InstanceOf(vm);
        if (asked.Nics is not { IsDefaultOrEmpty: false } || (missing.Length + surplus.Length == 0 && VmNicRules.Order(vm, wanted, instanceId) == vm))
        {
            return receipt;
        }

        var changed = ImmutableArray.CreateBuilder<NicInfo>();
        if (!dryRun)
        {
            // A VM needs a NIC at any time, so attach the new ones first.
            foreach (VmNic nic in missing)
            {
                await admission.AwaitElectionAsync(token);
                changed.Add(await AttachAsync(locals.FindReady(vm.Name), nic, VmRequest.RequestFor(nic), token));
            }

            foreach (VmNic nic in surplus)
            {
                changed.Add(await DetachAsync(vm.Name, nic.Numbered, token));
            }

            locals.Edit(vm, v => VmNicRules.Order(v, wanted, instanceId));
        }

        return receipt with
        {
            Verb = "updated",
            Vm = dryRun ? receipt.Vm : reports.Summarise(locals.Find(vm.Name)),
            Fields = [.. receipt.Fields, "nics"],
            Warnings =
            [
                .. receipt.Warnings,
                .. changed.Where(n => n.Reason is not null).Select(n => $"the NIC on network {n.Network} is {n.State}: {n.Reason}"),
                .. AddressWarnings.Of(vm, missing, catalog.Current.Current.View),
            ],
        };
    }

    /// <param name="asked">The checked <paramref name="request"/> with its number.</param>
    private async Task<NicInfo> AttachAsync(VmRecord vm, VmNic asked, VmNicRequest request, CancellationToken token)
    {
        string name = vm.Name;
        LocalVm local = locals.Of(vm);
        Problem? Refusal(VmStatus s) => s.Nics?.Refused.GetValueOrDefault(asked.Key);
        Problem? before = Refusal(local.Status.Current);
        if (vm.Nics.All(n => n.Key != asked.Key))
        {
            admission.CheckNic(vm, asked);
        }

        admission.CheckVlans(name, [asked], vm.Nics);
        locals.Edit(vm, v => v.Nics.FirstOrDefault(n => n.Key == asked.Key) is not { } present ? VmNicRules.Add(v, asked)
            : VmNicRules.IsSame(present with { Model = present.Model ?? GuestHardware.Nic(v.Os) }, asked)
                && (request.AllowSpoofing ?? present.AllowSpoofing) == present.AllowSpoofing
                && (request.Vlans is null || asked.Vlans == present.Vlans)
                && (request.Link is null || (asked.IsLinkDown == true) == (present.IsLinkDown == true)) ? v
            : throw Errors.Exists(
                $"VM '{name}' has a NIC on network '{asked.Network}' already{(present.Stage == VmNicStage.Leaving ? ", which is being detached" : "")}",
                request.Vlans is null || asked.Vlans == present.Vlans
                    ? Remedy.ShowVm(name)
                    : Remedy.Run($"kctl set vm {name} --vlans {asked.Vlans} --network {NicChoice.LabelOf(v, present)}"),
                [
                    "with a new --mac, it gets a further one",
                    .. request.AllowSpoofing is null ? [] : (string[])["kctl set vm changes --allow-spoofing"],
                ]));
        bool IsDone(VmStatus s) =>
            !ReferenceEquals(Refusal(s), before) || s.Nics?.Wanted.Any(n => n.Key == asked.Key && n.Stage == VmNicStage.Attached) == true;
        await TimeLimit.TryAsync(t => local.Status.WhenAsync(IsDone, t), Timeout, time, token);
        if (Refusal(local.Status.Current) is { } refusal && !ReferenceEquals(refusal, before))
        {
            throw new RefusedException(refusal);
        }

        NicInfo made = InfoOf(locals.Find(name), asked) ?? throw Errors.Unavailable(
            $"VM '{name}' has no address on network '{asked.Network}' yet; it gets the NIC by itself", Remedy.ShowVm(name));
        ImmutableArray<string> warnings =
            [.. AddressWarnings.Of(vm, [asked], catalog.Current.Current.View), .. await protection.UntilReplicaKnowsAsync(vm, token)];
        return made with { Warnings = warnings.IsEmpty ? null : warnings };
    }

    private NicChoice ChoiceFor(VmRecord vm) => new(vm, reports.NicsOf(vm));

    /// <summary>Returns null if the VM does not have the NIC, or if it is not attached.</summary>
    private NicInfo? InfoOf(VmRecord vm, VmNic nic) => vm.Nics.Zip(reports.NicsOf(vm)).FirstOrDefault(n => n.First.Key == nic.Key).Second;

    /// <summary>Returns the id by which cloud-init recognises the VM, and which must not change with its NICs.</summary>
    private string? InstanceOf(VmRecord vm) => vm.InstanceId ?? reports.NicsOf(vm).FirstOrDefault()?.AttachmentId;
}
