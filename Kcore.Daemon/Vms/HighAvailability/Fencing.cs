using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Events;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Programs;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Running;

namespace Kcore.Daemon.Vms.HighAvailability;

/// <summary>
/// Renews the leases of this node's protected VMs, and keeps a guest without a lease from running. A daemon that works pauses the guest.
/// Otherwise its watchdog kills it.
/// </summary>
internal sealed class Fencing(
    LocalNode self, VmTable table, LocalVms locals, ProtectedVms vms, VmOwnership ownership, VmWatchdog watchdog,
    RecoveryCheck recovery, TimeProvider time)
{
    private static readonly TimeSpan SignalDelay = TimeSpan.FromMilliseconds(50);

    /// <summary>From the end of the lease until the watchdog kills the guest. It may be some tenths of a second late.</summary>
    private static readonly TimeSpan WatchdogDelay = ProtectionRules.Kill - TimeSpan.FromMilliseconds(500);

    /// <summary>
    /// Held while a lease changes, a watchdog is armed or a guest is continued. None of these may overtake the end of a lease.
    /// </summary>
    private readonly Lock _arming = new();
    private TimeSpan? _renewedAt;

    public bool IsRenewalDue => _renewedAt is null || Host.Uptime - _renewedAt >= ProtectionRules.Renewal;

    /// <summary>Asks the Raft log which VMs still belong to this node.</summary>
    /// <exception cref="RefusedException">Unavailable: the Raft log does not answer.</exception>
    public async Task RenewAsync(CancellationToken token)
    {
        TimeSpan asked = Host.Uptime;
        CatalogSnapshot answer = await ownership.ReadAsync(token);
        _renewedAt = asked;
        foreach (VmRecord vm in table.Current.Current.Records.Values.Where(v => v is { IsHere: true, Protection: not null }))
        {
            ProtectedVm known = vms.Of(vm);
            ProtectionFact? row = answer.View.Protections.GetValueOrDefault(vm.Id);
            ProtectionFact? living = row is { IsDeleted: false } ? row : null;
            bool isRenewed = ProtectionRules.IsRenewed(living, self.Id);
            lock (_arming)
            {
                known.Renew(asked, living, self.Id);
            }

            if (!RecoveryCheck.IsInDoubt(vm, row))
            {
                recovery.Settle(vm, answer);
            }

            if ((row is null || isRenewed) && known.EndDoubt())
            {
                locals.Of(vm).Wake();
            }

            if (isRenewed && !vm.Protection!.IsDegraded && locals.Of(vm).Status.Current.Process is { IsStopped: false })
            {
                FeedWatchdog(vm);
            }
        }
    }

    /// <summary>Pauses the guests whose replicas still count, and ends their watchdogs. They continue when the daemon is back.</summary>
    public void RevokeLeases()
    {
        lock (_arming)
        {
            vms.AreLeasesRevoked = true;
        }

        foreach (VmRecord vm in table.Current.Current.Records.Values.Where(v => v is { IsHere: true, Protection.IsDegraded: false }))
        {
            Pause(vm);
        }
    }

    /// <inheritdoc cref="VmWatchdog.Review"/>
    public void Review(VmRecord vm) => watchdog.Review(vm.Name);

    public async Task PauseAsync(VmRecord vm, CancellationToken token)
    {
        Pause(vm);

        // The signal takes a moment. The loop of the VM must not ask a hypervisor that is about to stop.
        await Task.Delay(SignalDelay, time, token);
        locals.Of(vm).Wake();
    }

    public void Continue(VmRecord vm)
    {
        LocalVm local = locals.Of(vm);
        lock (_arming)
        {
            if ((!vms.AreLeasesRevoked || vm.Protection!.IsDegraded) && FeedWatchdog(vm))
            {
                local.Status.Current.Process?.Continue();
            }
        }

        local.Wake();
    }

    /// <summary>Ends the lease for a claim, unless the guest has been continued since the step was chosen.</summary>
    public void Release(VmRecord vm, ProtectionFact claimed)
    {
        lock (_arming)
        {
            if (NeedsLease(vm) && locals.Of(vm).Status.Current.Process is not { IsAlive: true, IsStopped: false })
            {
                vms.Of(vm).Release(claimed);
            }
        }
    }

    /// <summary>Lets the watchdog kill the guest if this daemon does not work any more when the lease ends.</summary>
    /// <returns>False if the guest needs a watchdog and has none. Its replica then stops counting.</returns>
    public bool FeedWatchdog(VmRecord vm)
    {
        using Lock.Scope turn = _arming.EnterScope();
        ProtectedVm known = vms.Of(vm);
        RunningProcess? hypervisor = locals.Of(vm).Status.Current.Process;
        TimeSpan limit = known.LeaseEnd + WatchdogDelay - Host.Uptime;
        if (!NeedsLease(vm) || vms.AreLeasesRevoked || hypervisor is null || limit <= TimeSpan.Zero)
        {
            return true;
        }

        bool isArmed = watchdog.Feed(vm.Name, hypervisor, limit);
        known.NoteWatchdog(hypervisor, isArmed);
        if (isArmed && !NeedsLease(vm))
        {
            // Another step has just degraded the VM, and nothing would feed the watchdog any more.
            watchdog.End(vm.Name, hypervisor);
        }

        return isArmed;
    }

    private bool NeedsLease(VmRecord vm)
    {
        VmRecord? present = table.Current.Current.Find(vm.Name);
        return present is { Protection.IsDegraded: false } && present.Id == vm.Id;
    }

    private void Pause(VmRecord vm)
    {
        LocalVm local = locals.Of(vm);
        VmStatus status = local.Status.Current;
        if (status.Process is null)
        {
            return;
        }

        bool wasRunning = status is { State: VmState.Running, Process: { IsAlive: true, IsStopped: false } };
        status.Process.Freeze();

        // A paused guest needs no watchdog, which would kill it.
        watchdog.End(vm.Name, status.Process);
        if (wasRunning)
        {
            local.Event(EventTypes.VmFrozen, " is paused until the Raft log confirms that no other node runs it");
        }
    }
}
