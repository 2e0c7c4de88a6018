using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Vms.HighAvailability;
using Kcore.Daemon.Vms.Monitors;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Running;

namespace Kcore.Daemon.Vms.Commands;

/// <summary>Starts and stops the VMs of this node at the request of users.</summary>
internal sealed class VmPower(
    VmTable table, LocalVms locals, VmReports reports, IRunPermit permit, NextStart nextStart, ProtectionService protection)
{
    /// <summary>Time to wait in addition to the limit of a stop, so that the caller receives the result.</summary>
    private static readonly TimeSpan Grace = TimeSpan.FromSeconds(15);

    public async Task<VmReceipt> StartAsync(string name, CancellationToken token)
    {
        VmRecord vm = locals.FindReady(name);
        LocalVm local = locals.Of(vm);
        if (vm.IsWanted && local.Status.Current.State is VmState.Running or VmState.Paused)
        {
            return reports.Receipt(await TryWakeAsync(local, token) ? "started" : "unchanged", vm, []);
        }

        CheckStartable(vm);
        VmStatus before = local.Status.Current;
        locals.Edit(vm, v => v.Started());
        return await StartedAsync(vm, local, before, "started", token);
    }

    public async Task<VmReceipt> StopAsync(string name, StopVmRequest request, CancellationToken token)
    {
        VmRecord vm = locals.CheckReady(locals.Find(name));
        LocalVm local = locals.Of(vm);

        // A guest that waits is paused, and cannot shut down.
        TimeSpan timeout = TimeoutOf(vm, local.RecoveryWait is null ? request : request with { Force = true });
        bool isOff = !vm.IsWanted && local.Status.Current.State == VmState.Stopped;
        if (isOff)
        {
            return reports.Receipt("unchanged", vm, []) with { Warnings = await protection.UntilReplicaKnowsAsync(vm, token) };
        }

        locals.Edit(vm, v => v with { IsWanted = false, IsRestarting = false, StopSeconds = (int)timeout.TotalSeconds });
        await local.WithinAsync(t => local.Status.WhenAsync(s => s.State == VmState.Stopped, t), timeout + Grace, token);
        ImmutableArray<string> warnings = await protection.UntilReplicaKnowsAsync(vm, token);
        return reports.Receipt("stopped", locals.Find(name), []) with { Warnings = warnings };
    }

    /// <summary>Restarts a VM, and starts one that is off. The restart continues if the caller disconnects or the daemon restarts.</summary>
    public async Task<VmReceipt> RestartAsync(string name, StopVmRequest request, CancellationToken token, bool dryRun = false)
    {
        VmRecord vm = locals.FindReady(name);
        TimeSpan timeout = TimeoutOf(vm, request);
        LocalVm local = locals.Of(vm);
        CheckStartable(vm);
        await nextStart.CheckAsync(vm, getsOtherDisks: false, token);
        if (dryRun)
        {
            return reports.Receipt("restarted", vm, []);
        }

        VmStatus before = local.Status.Current;
        locals.Edit(vm, v => v with { IsWanted = true, IsRestarting = true, StopSeconds = (int)timeout.TotalSeconds });
        await local.WithinAsync(t => table.Current.WhenAsync(s => s.Find(name) is not { IsRestarting: true }, t), timeout + Grace, token);
        return await StartedAsync(vm, local, before, "restarted", token);
    }

    /// <summary>Waits for the end of a roll back, and for the start of the VM if it is supposed to run.</summary>
    public async Task<VmReceipt> RolledBackAsync(VmRecord vm, CancellationToken token)
    {
        await locals.Of(vm).WithinAsync(
            t => table.Current.WhenAsync(s => s.Find(vm.Name) is not { Phase: VmPhase.RollingBack }, t),
            vm.Spec.ShutdownTimeout() + Grace,
            token);
        return vm.IsWanted ? await StartAsync(vm.Name, token) : reports.Receipt("stopped", locals.Find(vm.Name), []);
    }

    private void CheckStartable(VmRecord vm)
    {
        if (permit.WhyGivenUp(vm) is { } reason)
        {
            throw Errors.Precondition($"VM '{vm.Name}' cannot start: {reason}", Remedy.ShowStatus);
        }
    }

    /// <summary>Wakes a guest that has suspended itself, and waits until its status says so.</summary>
    /// <returns>False if the guest is not suspended.</returns>
    private static async Task<bool> TryWakeAsync(LocalVm local, CancellationToken token)
    {
        try
        {
            if (local.Status.Current.State != VmState.Paused || local.Status.Current.Process is { IsStopped: true }
                || local.Monitor is not QmpMonitor guest || !await guest.TryWakeAsync(token))
            {
                return false;
            }
        }
        catch (IOException e)
        {
            string name = local.First.Name;
            throw Errors.Unavailable($"the hypervisor of VM '{name}' does not answer", Remedy.ShowVm(name), e.Message);
        }

        await local.WithinAsync(t => local.Status.WhenAsync(s => s.State != VmState.Paused, t), Grace, token);
        return true;
    }

    private async Task<VmReceipt> StartedAsync(VmRecord vm, LocalVm local, VmStatus before, string verb, CancellationToken token)
    {
        VmStatus status = await local.WithinAsync(
            t => local.Status.WhenAsync(s => s.IsDelayed || s.State is VmState.Running or VmState.Paused
                || (s.State == VmState.Failed && !ReferenceEquals(s, before)) || IsOffAgain(s), t),
            Grace * 4,
            token);
        return status.State switch
        {
            VmState.Starting => reports.Receipt(verb, locals.Find(vm.Name), []) with { Warnings = [$"VM '{vm.Name}' does not run yet: {status.Reason}"] },
            VmState.Failed => throw Failed(vm, status),
            VmState.Stopped => throw Errors.Precondition(
                $"VM '{vm.Name}' was stopped again, by another command or by its guest", Remedy.Start(vm.Name)),
            _ => reports.Receipt(verb, locals.Find(vm.Name), []),
        };

        bool IsOffAgain(VmStatus s) => s.State == VmState.Stopped && table.Current.Current.Find(vm.Name) is { IsWanted: false };
    }

    private static TimeSpan TimeoutOf(VmRecord vm, StopVmRequest request) => request.TimeoutSeconds switch
    {
        _ when request.Force == true => TimeSpan.Zero,
        null => vm.Spec.ShutdownTimeout(),
        >= 0 and <= 3600 and { } seconds => TimeSpan.FromSeconds(seconds),
        _ => throw Errors.Invalid("the time-out must be 0 to 3600 seconds"),
    };

    private static RefusedException Failed(VmRecord vm, VmStatus status) => Errors.Precondition(
        $"VM '{vm.Name}' does not start: {status.Reason}",
        Remedy.ShowVm(vm.Name), $"kctl logs {vm.Name} shows what the guest has written");
}
