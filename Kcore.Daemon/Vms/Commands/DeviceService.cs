using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Events;
using Kcore.Daemon.Findings;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Vms.Devices;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Running;

namespace Kcore.Daemon.Vms.Commands;

/// <summary>Lists the devices of this host, and assigns them to its VMs. <see cref="GuestHostDevices"/> and the units of the VMs do the work.</summary>
internal sealed class DeviceService(LocalNode self, VmTable table, LocalVms locals, HostDevices host, TimeProvider time) : IFindingSource
{
    /// <summary>How long a command waits for the guest, and for the files of the next start.</summary>
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(12);

    public IEnumerable<Finding> Findings =>
        from vm in table.Current.Current.Records.Values
        where !vm.Devices.IsEmpty && locals.Of(vm).Status.Current.State == VmState.Running
        let lacks = vm.Devices.Where(d => !d.IsLeaving && WaitingOf(vm, d) is not null).Select(d => $"{d.Title}: {WaitingOf(vm, d)}").ToArray()
        where lacks.Length > 0
        select FindingKinds.DeviceMissing.For(
            vm.Name, $"VM {vm.Name} runs without the device {string.Join("; and without ", lacks)}", Remedy.ShowVm(vm.Name));

    public ImmutableArray<DeviceInfo> List()
    {
        DeviceInventory inventory = Inventory();
        return
        [
            .. inventory.Unassigned.Select(device => inventory.Describe(device, self.Name)),
            .. table.Current.Current.Records.Values.SelectMany(vm => vm.Devices.Select(device => Describe(inventory, vm, device))),
        ];
    }

    /// <inheritdoc cref="VmDetail.Devices"/>
    public ImmutableArray<DeviceInfo>? Of(VmRecord vm) =>
        vm.Devices.IsEmpty ? null : Inventory() is var inventory ? [.. vm.Devices.Select(device => Describe(inventory, vm, device))] : null;

    /// <summary>Returns a change that gives a VM the devices of a request. It checks the other VMs, so it must run while the table is locked.</summary>
    /// <param name="wanted">Null changes nothing.</param>
    public Func<VmRecord, VmRecord> Assignment(ImmutableArray<VmDeviceRequest>? wanted)
    {
        if (wanted is not { IsDefault: false } requests)
        {
            return vm => vm;
        }

        ImmutableArray<HostDevice> present = host.Read();
        return vm => Check(vm, ChoiceFor(vm, present).Apply(vm, requests));
    }

    /// <summary>Idempotent: a repeated call returns the device.</summary>
    public async Task<DeviceInfo> AttachAsync(string name, VmDeviceRequest request, CancellationToken token)
    {
        ImmutableArray<HostDevice> present = host.Read();
        VmDevice? device = null;
        VmRecord stored = await ChangeAsync(locals.FindReady(name), vm =>
        {
            (VmRecord changed, device) = ChoiceFor(vm, present).Attach(vm, request);
            return Check(vm, changed);
        }, token);
        return Describe(Inventory(), stored, device!);
    }

    /// <returns>The device with the state <c>Detached</c>, or <c>Detaching</c> if the guest still has it.</returns>
    public async Task<DeviceInfo> DetachAsync(string name, string? id, CancellationToken token)
    {
        ImmutableArray<HostDevice> present = host.Read();
        VmDevice? device = null;
        VmRecord stored = await ChangeAsync(locals.FindReady(name), vm =>
        {
            (VmRecord changed, device) = ChoiceFor(vm, present).Detach(vm, id);
            return changed;
        }, token);
        DeviceInfo info = Describe(Inventory(), stored, device! with { IsLeaving = true });
        return stored.Devices.Any(d => d.Id == device.Id) ? info : info with { State = DeviceInfo.Detached, Reason = null };
    }

    /// <summary>Gives a VM the devices of a manifest, and detaches the others. Without a list in the manifest, nothing changes.</summary>
    /// <param name="receipt">The result of all other changes.</param>
    public async Task<VmReceipt> ApplyAsync(CreateVmRequest request, VmReceipt receipt, bool dryRun, CancellationToken token)
    {
        VmRecord vm = locals.Find(receipt.Vm.Name);
        Func<VmRecord, VmRecord> assign = Assignment(request.Devices);

        // The real run has changed the protection by now.
        if (assign(dryRun && request.Protect == false ? vm with { Protection = null } : vm).Devices.SequenceEqual(vm.Devices))
        {
            return receipt;
        }

        ImmutableArray<DeviceInfo> devices = dryRun ? [] : Of(await ChangeAsync(vm, assign, token)) ?? [];
        VmStatus status = locals.Of(vm).Status.Current;
        return receipt with
        {
            Verb = "updated",
            Vm = receipt.Vm with { State = status.State.ToString(), Reason = status.Reason },
            Fields = [.. receipt.Fields, "devices"],
            Warnings = [.. receipt.Warnings, .. devices.Where(d => d.Reason is not null).Select(d => $"device {d.Id} is {d.State}: {d.Reason}")],
        };
    }

    /// <returns>The record after the guest has reacted.</returns>
    private async Task<VmRecord> ChangeAsync(VmRecord vm, Func<VmRecord, VmRecord> change, CancellationToken token)
    {
        VmRecord stored = locals.Edit(vm, change);
        LocalVm local = locals.Of(vm);
        foreach (VmDevice added in stored.Devices.Where(d => !d.IsLeaving).Except(vm.Devices))
        {
            local.Event(EventTypes.VmDeviceAttached, $" has got the device {added.Title} of its host");
        }

        // A booting host starts the VM from files, so wait until the change is in them.
        bool IsDone(VmStatus status) => table.Current.Current.Find(vm.Id) is not { } now
            || ((status.Devices?.Wanted ?? []).SequenceEqual(now.Devices) && (now.Equals(status.Prepared) || status.NextStartProblem is not null));
        await TimeLimit.TryAsync(t => local.Status.WhenAsync(IsDone, t), Timeout, time, token);
        return locals.Find(vm.Name);
    }

    private VmRecord Check(VmRecord before, VmRecord after)
    {
        foreach (VmDevice card in after.Devices.Where(d => d.HasOptions).Except(before.Devices))
        {
            string refusal = $"VM '{after.Name}' cannot get device {card.Title}";
            if (host.RomObstacle(card) is { } obstacle)
            {
                throw Errors.Precondition($"{refusal}: {obstacle}", $"the file must be on node {self.Name}");
            }
        }

        return after;
    }

    private DeviceChoice ChoiceFor(VmRecord vm, ImmutableArray<HostDevice> present) =>
        new(present, [.. table.Current.Current.Records.Values.Where(other => other.Id != vm.Id)], self.Name);

    private DeviceInventory Inventory() => DeviceInventory.Of(host.Read(), table.Current.Current.Records.Values);

    private DeviceInfo Describe(DeviceInventory inventory, VmRecord vm, VmDevice device) =>
        inventory.Describe(vm.Name, device, self.Name, WaitingOf(vm, device));

    private string? WaitingOf(VmRecord vm, VmDevice device) => locals.Of(vm).Status.Current.Devices?.Waiting.GetValueOrDefault(device.Id);
}
