using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Running;
using Kcore.Gossip;

namespace Kcore.Daemon.Vms.HighAvailability;

/// <summary>Carries out the steps of <see cref="OwnerRules"/>.</summary>
internal sealed class OwnerSteps(
    LocalNode self, VmTable table, LocalVms locals, VmJobs jobs, ProtectedVms vms, VmOwnership ownership, ReplicaSource source,
    ReplicaChecks checks, Fencing fencing, DriveFailover failover, RecoveryCheck recovery, OwnerView view)
{
    /// <param name="row">The row from which the step follows. The Raft log refuses the step if the row has changed since.</param>
    public Task RunAsync(VmRecord vm, OwnerDecision decision, ProtectionFact? row, CancellationToken token)
    {
        fencing.Review(vm);
        switch (decision.Step)
        {
            case OwnerStep.Pause:
                return fencing.PauseAsync(vm, token);
            case OwnerStep.Continue:
                fencing.Continue(vm);
                return Task.CompletedTask;
            case OwnerStep.ReleaseClaim:
                fencing.Release(vm, row!);
                return Task.CompletedTask;
            case OwnerStep.AskForNewerDisk:
                return recovery.AskAsync(vm, row!, token);
            case OwnerStep.GiveUp:
                return ownership.GiveUpAsync(vm, locals.Of(vm), token);
            case OwnerStep.Degrade:
                return DegradeAsync(vm, decision.Cause!, token);
            case OwnerStep.CountReplica:
                return CountReplicaAsync(vm, row!, stamps: null, token);
            case OwnerStep.Synchronize:
                return SynchronizeAsync(vm, token);
            default:
                return Task.CompletedTask;
        }
    }

    /// <summary>Updates the replica, unless a command changes the disks. The update begins again after the command.</summary>
    private async Task SynchronizeAsync(VmRecord vm, CancellationToken token)
    {
        using RunningJob? job = jobs.TryBegin(vm.Name, Job.Replicate, token);
        if (job is null)
        {
            return;
        }

        try
        {
            await UpdateReplicaAsync(vm, job.Token);
        }
        catch (OperationCanceledException) when (job.Token.IsCancellationRequested && !token.IsCancellationRequested)
        {
            // The command waits for this.
        }
    }

    private async Task UpdateReplicaAsync(VmRecord vm, CancellationToken token)
    {
        SortedDictionary<string, string>? stamps = await source.SynchronizeAsync(vm, token);
        ProtectedVm known = vms.Of(vm);
        if (stamps is not null)
        {
            // A VM that is off has no mirror from which the rules could see that its replica is complete.
            ProtectionFact? row = (await ownership.ReadAsync(token)).View.Protections.GetValueOrDefault(vm.Id);
            if (row is { Ending: ReplicationEnd.None } && row.Owner == self.Id)
            {
                await CountReplicaAsync(vm, row, stamps, token);
            }
        }
        else if (known.IsMirrorInSync && known.LeaseEnd <= Host.Uptime)
        {
            // The row is new. Without a lease, the next step would end the mirror, and the guest would be paused for another one.
            await fencing.RenewAsync(token);
        }
    }

    /// <param name="row">The row from which this step follows, so that it never undoes a later decision.</param>
    /// <param name="stamps">Those of the disks that were sent while the VM was off. Null if it runs, or if its replica counts.</param>
    private async Task CountReplicaAsync(
        VmRecord vm, ProtectionFact row, SortedDictionary<string, string>? stamps, CancellationToken token)
    {
        // From now on, the guest needs a lease.
        VmRecord? stored = table.Change(vm, v => IsStillDue(v) ? v with { Protection = v.Protection! with { IsDegraded = false } } : v);
        if (stored?.Protection is not { IsDegraded: false })
        {
            if (stored is not null && !HasAllDisks(stored))
            {
                await source.ReleaseAsync(stored, token);
            }

            return;
        }

        // No command has waited for a replica that did not count, so it may lack a setting that was changed during its update.
        if (!row.IsComplete && ReplicaSource.NeedsAnnouncement(stored, vms.Of(stored)))
        {
            await source.TendAsync(stored, token);
            if (!vms.Of(stored).IsAnnounced(stored))
            {
                return;
            }
        }

        if (stamps is not null && !await source.IsUnchangedAsync(stored, stamps, token))
        {
            return;
        }

        // Nothing would end the watchdog of a paused guest. It gets a new one before it continues.
        bool isPaused = locals.Of(stored).Status.Current.Process is { IsStopped: true };
        if (isPaused || fencing.FeedWatchdog(stored))
        {
            await ownership.ProposeAsync(ProtectionRules.Command(OwnerStep.CountReplica, row), token);
            await ownership.ReadAsync(token);
        }

        // A command may have begun to change the disks or the protection since this step was chosen.
        bool IsStillDue(VmRecord v) => v is { Phase: VmPhase.Ready, Protection: not null } && v.Protection.Copy == vm.Protection!.Copy
            && !jobs.Has(vm.Name, Job.Change) && !vms.DaemonStop.IsCompleted && HasAllDisks(v);

        bool HasAllDisks(VmRecord v) => stamps is null ? vms.Of(vm).HasAll(v) : v.Disks.SequenceEqual(vm.Disks);
    }

    /// <summary>Tells the Raft log that the replica does not count, and removes a claim. Then lets the guest go on without it.</summary>
    /// <exception cref="RefusedException">The Raft log has not agreed.</exception>
    private async Task DegradeAsync(VmRecord vm, HaCause cause, CancellationToken token)
    {
        ProtectedVm known = vms.Of(vm);
        if (!vm.Protection!.IsDegraded)
        {
            known.NoteDegrading(cause);
        }

        await checks.ReportEndAsync(vm, token);
        await failover.CheckReleaseAsync(vm, token);
        CatalogSnapshot now = await ownership.ReadAsync(token);

        // A node that could claim the VM had a quorum, so it was this node that was cut off.
        bool wasCutOff = now.View.Protections.GetValueOrDefault(vm.Id) is { IsClaimed: true };
        switch (now.View.Protections.GetValueOrDefault(vm.Id))
        {
            // The read may have waited for a quorum, and may show a claim that the rules have not seen.
            case { } row when row.Owner != self.Id || row.IsDeleted || view.FailoverOf(vm, row, now) is not null:
            case not null when RecoveryCheck.WhyWait(vm, known, now) is not null:
                return;
            case { } row:
                await ownership.ProposeAsync(ProtectionRules.Command(OwnerStep.Degrade, row), token);
                break;
            case null when now.View.Vms.FirstOrDefault(v => v.Fact.Id == vm.Id && v.Node != self.Id)?.Node is NodeId other:
                // An older version has removed the row.
                ownership.GiveUp(vm, locals.Of(vm), other, $"is on node {now.NameOf(other)} by now");
                return;
            case null when vm.Phase != VmPhase.Deleting && !known.IsUnprotecting:
                return;
        }

        // A command that changes the disks explains their differences from the replica.
        bool isUntouched = vm is { Phase: VmPhase.Ready, Protection.IsDegraded: false } && !jobs.Has(vm.Name, Job.Change);
        bool hasStopped = isUntouched && !known.IsMirroring;
        source.Diverge(vm, hasStopped);
        known.MayPeerBoot |= hasStopped && known.Confirmation.PeerEpoch is null;

        // The Raft log has the decision, so the guest need not wait for free space. After a crash, the rules degrade the VM again.
        VmRecord? degraded = table.ChangeEvenIfFull(vm, Degraded);
        if (degraded is { Protection.IsDegraded: true })
        {
            known.NoteDegraded();
            recovery.Settle(vm, now);
            if (!vm.Protection.IsDegraded && cause.IsFaultOfReplica && !wasCutOff && vm.Protection.Peer is { } peer)
            {
                known.ChangeReview(review => review.AfterLoss(peer, Host.Uptime));
            }

            await source.ReleaseAsync(vm, token);
        }

        VmRecord Degraded(VmRecord v) => v is { IsHere: true, Protection: not null } && !jobs.Has(vm.Name, Job.Failover)
            ? v with { Protection = v.Protection.Degraded() }
            : v;
    }
}
