using System.Collections.Immutable;
using System.Net;
using Kcore.Contracts;
using Kcore.Daemon.Attachments;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Nics;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Requests;
using Kcore.Daemon.Vms.Running;

namespace Kcore.Daemon.Vms.Commands;

/// <summary>Changes the addresses in the record of a VM, after it has reserved them. <see cref="GuestAddresses"/> does the rest.</summary>
internal sealed class VmAddresses(LocalVms locals, VmAdmission admission, VmJobs jobs, NicAddresses addresses, TimeProvider time)
{
    private static readonly TimeSpan SwitchTimeout = TimeSpan.FromSeconds(10);

    /// <param name="wanted">The record with the new addresses.</param>
    /// <exception cref="RefusedException">A NIC cannot get its address. The record is unchanged.</exception>
    public async Task ChangeAsync(VmRecord vm, VmRecord wanted, bool dryRun, CancellationToken token)
    {
        ImmutableArray<VmNic> changed = [.. wanted.Nics.Where((nic, i) => !Equals(nic.Address, vm.Nics[i].Address))];
        await admission.AwaitElectionAsync(token);
        using RunningJob? job = dryRun ? null : await jobs.BeginAsync(locals.CheckReady(vm).Name, Job.Readdress, token);
        (AttachmentRecord Nic, IPAddress? Next)[] steps = [.. changed.Select(nic => StepFor(vm, nic)).Where(IsNeeded)];
        foreach ((AttachmentRecord nic, IPAddress? next) in steps)
        {
            addresses.Check(nic, next);
        }

        if (dryRun)
        {
            return;
        }

        foreach ((AttachmentRecord nic, IPAddress? next) in steps)
        {
            await addresses.ReserveAsync(nic, next, token);
        }

        locals.Edit(vm, present => new VmComparison(present).AndAddresses(changed).Apply(present));

        static bool IsNeeded((AttachmentRecord Nic, IPAddress? Next) step) => step.Next is not null || step.Nic.NextAddress is not null;
    }

    /// <summary>Waits for a short time until a VM that is off has its addresses, and the seed for them.</summary>
    public Task SettleAsync(VmRecord vm, CancellationToken token) => locals.Of(vm).Status.WhenAsync(
        status => status.Process is not null || (status.Prepared is not null && PendingOf(vm).IsEmpty), SwitchTimeout, time, token);

    /// <summary>Returns null if the NIC has the address of its record.</summary>
    public IPAddress? NextOf(VmRecord vm, VmNic nic) =>
        addresses.Find(nic.Network, nic.NameIn(vm.Name)) is { } attached ? nic.NextAddress(attached.Address) : null;

    /// <summary>Returns why the VM has not got a new address. Null if nothing has failed.</summary>
    public string? ProblemOf(VmRecord vm) => locals.Of(vm).Status.Current.AddressProblem is { } problem && !PendingOf(vm).IsEmpty
        ? $"VM '{vm.Name}' keeps its present address: {problem}"
        : null;

    /// <summary>Returns what the user has to do after a change of the addresses.</summary>
    public IEnumerable<string> WarningsOf(VmRecord vm)
    {
        foreach (IPAddress address in PendingOf(vm))
        {
            yield return $"VM '{vm.Name}' gets the address {address} at its next start: {Remedy.Restart(vm.Name)}";
        }

        if (vm.Os is not null || vm.Hardware is not null)
        {
            yield return $"if the guest of VM '{vm.Name}' has a static address, change it there too";
        }
    }

    private ImmutableArray<IPAddress> PendingOf(VmRecord vm) => [.. vm.Nics.Select(nic => NextOf(vm, nic)).OfType<IPAddress>()];

    private (AttachmentRecord Nic, IPAddress? Next) StepFor(VmRecord vm, VmNic nic)
    {
        AttachmentRecord? attached = nic.Stage == VmNicStage.Attached ? addresses.Find(nic.Network, nic.NameIn(vm.Name)) : null;
        if (attached is null)
        {
            throw Errors.Precondition(
                $"the address of VM '{vm.Name}' on network '{nic.Network}' cannot change while its NIC is being attached or detached",
                Remedy.ShowVm(vm.Name));
        }

        return (attached, nic.NextAddress(attached.Address));
    }
}
