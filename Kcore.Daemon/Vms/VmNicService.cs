using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Requests;
using Kcore.Daemon.Vms.Running;

namespace Kcore.Daemon.Vms;

/// <summary>Attaches and detaches NICs of this node's VMs at the request of users. <see cref="GuestNics"/> does the work, which continues after a crash of the daemon.</summary>
internal sealed class VmNicService(ICatalog catalog, VmTable table, LocalVms locals, VmAdmission admission, VmReports reports, TimeProvider time)
{
    /// <summary>How long a command waits for the guest.</summary>
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(12);

    /// <summary>Attaches a NIC. Idempotent: a repeated call returns the existing one.</summary>
    /// <returns>The NIC. Its state is <c>Waiting</c> if the guest does not have it yet.</returns>
    public async Task<NicInfo> AttachAsync(string name, VmNicRequest request, CancellationToken token)
    {
        VmRecord vm = locals.FindReady(name);
        VmNic asked = VmRequest.CheckNic(request, isImported: vm.Hardware is not null);
        LocalVm local = locals.Of(vm);
        Problem? Refusal(VmStatus s) => s.Nics?.Refused.GetValueOrDefault(asked.Network);
        Problem? before = Refusal(local.Status.Current);
        if (vm.Nics.All(n => n.Network != asked.Network))
        {
            admission.CheckNic(vm, asked.Network);
        }

        admission.CheckPermissions(name, [asked], vm.Nics);
        locals.Edit(vm, v => v.Nics.FirstOrDefault(n => n.Network == asked.Network) is not { } present ? VmNicRules.Add(v, asked)
            : VmNicRules.IsSame(present, asked) && (request.AllowSpoofing ?? present.AllowSpoofing) == present.AllowSpoofing
                && (request.Vlans is null || asked.Vlans == present.Vlans) ? v
            : throw new RefusedException(
                ErrorCode.AlreadyExists,
                $"VM '{name}' has a NIC on network '{asked.Network}' already{(present.Stage == VmNicStage.Leaving ? ", which is being detached" : "")}",
                ["a VM has one NIC on each network", .. request.AllowSpoofing is null ? [] : (string[])["kctl set vm changes --allow-spoofing"]],
                request.Vlans is null || asked.Vlans == present.Vlans
                    ? $"kctl describe vm {name}"
                    : $"kctl set vm {name} --vlans {asked.Vlans} --network {asked.Network}"));
        bool IsDone(VmStatus s) => !ReferenceEquals(Refusal(s), before) || s.Nics?.Wanted.Any(n => n.Network == asked.Network && n.Stage == VmNicStage.Attached) == true;
        await TimeLimit.TryAsync(t => local.Status.WhenAsync(IsDone, t), Timeout, time, token);
        if (Refusal(local.Status.Current) is { } refusal && !ReferenceEquals(refusal, before))
        {
            throw new RefusedException(refusal.Code, refusal.Message, refusal.Details, refusal.Next);
        }

        NicInfo made = Find(locals.Find(name), asked.Network) ?? throw new RefusedException(
            ErrorCode.Unavailable, $"VM '{name}' has no address on network '{asked.Network}' yet; it gets the NIC by itself", next: $"kctl describe vm {name}");
        return made with { Warnings = AddressWarnings.Of(vm, [asked], catalog.Current.Current.View) is [_, ..] warnings ? warnings : null };
    }

    /// <summary>Detaches a NIC. Its address is released as soon as the guest has released the device.</summary>
    /// <param name="nic">A network, MAC address, IP address or device.</param>
    /// <returns>The NIC with the state <c>Detached</c>, or <c>Detaching</c> if the guest still has it.</returns>
    public async Task<NicInfo> DetachAsync(string name, string nic, CancellationToken token)
    {
        VmRecord vm = locals.FindReady(name);
        NicInfo found = Find(vm, nic.Trim()) ?? Unattached(vm, nic.Trim())
            ?? throw new RefusedException(ErrorCode.NotFound, $"VM '{name}' has no NIC '{nic.Trim()}'", next: $"kctl describe vm {name}");
        string? instanceId = InstanceOf(vm);
        locals.Edit(vm, v => VmNicRules.Remove(v, found.Network, instanceId));
        await TimeLimit.TryAsync(t => table.Current.WhenAsync(s => s.Find(name)?.Nics.Any(n => n.Network == found.Network) != true, t), Timeout, time, token);
        return Find(locals.Find(name), found.Network) ?? found with { State = "Detached", Reason = null };
    }

    /// <summary>Gives a VM the NICs of a manifest, and detaches the others. Without a list in the manifest, nothing changes.</summary>
    /// <param name="receipt">The result of all other changes.</param>
    public async Task<VmReceipt> ApplyAsync(CreateVmRequest asked, VmRequest request, VmReceipt receipt, bool dryRun, CancellationToken token)
    {
        VmRecord vm = locals.Find(request.Name);
        ImmutableArray<VmNic> wanted = request.Nics, present = [.. vm.Nics.Where(n => n.Stage != VmNicStage.Leaving)];
        VmNic[] missing = [.. wanted.ExceptBy(present.Select(n => n.Network), n => n.Network)], surplus = [.. present.ExceptBy(wanted.Select(n => n.Network), n => n.Network)];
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
                changed.Add(await AttachAsync(vm.Name, VmRequest.RequestFor(nic), token));
            }

            foreach (VmNic nic in surplus)
            {
                changed.Add(await DetachAsync(vm.Name, nic.Network, token));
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

    private NicInfo? Find(VmRecord vm, string nic)
    {
        NicInfo[] nics = [.. reports.NicsOf(vm).OfType<NicInfo>()];
        return Array.Find(nics, n => n.Network == nic)
            ?? Array.Find(nics, n => n.Device == nic || n.Address?.Split('/')[0] == nic || string.Equals(n.Mac, nic, StringComparison.OrdinalIgnoreCase));
    }

    /// <summary>Returns a NIC that has no address and no device, so that a user can give it up. Null if the VM has none on this network.</summary>
    private NicInfo? Unattached(VmRecord vm, string network) =>
        vm.Nics.Any(n => n.Network == network) ? new NicInfo(vm.Name, network, reports.Summarise(vm).Node, "", null, "", 0, "", "", "", "Detached", null, null, null) : null;

    /// <summary>Returns the id by which cloud-init recognises the VM, and which must not change with its NICs.</summary>
    private string? InstanceOf(VmRecord vm) => vm.InstanceId ?? reports.NicsOf(vm).FirstOrDefault()?.AttachmentId;
}
