using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Ledger.State;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Running;
using Kcore.Gossip;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Vms.Protection;

/// <summary>
/// Lets a protected VM of this node run only while no other node can have started it, and has its copy made. <see cref="OwnerRules"/> decides. Nodes
/// without VMs that are or were protected do nothing here.
/// </summary>
internal sealed class ProtectionLoop(
    LocalNode self, VmTable table, LocalVms locals, VmJobs jobs,
    ProtectedVms vms, ICatalog catalog, VmOwnership ownership, ReplicaSource source, ReplicaChecks checks, StoppingNodes stopping,
    ReplicaMoves moves, VmGuard guard, DriveFailover failover, TimeProvider time, ILogger logger)
    : Upkeep<ProtectionStep>("the copies of protected VMs", time, logger, longestPause: TimeSpan.FromSeconds(15))
{
    private static readonly TimeSpan Look = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan Signalling = TimeSpan.FromMilliseconds(50);

    /// <summary>How long a guest that writes nothing keeps a copy whose node does not confirm it. A write would notice this much earlier.</summary>
    private static readonly TimeSpan IdleTimeout = TimeSpan.FromMinutes(1);

    /// <summary>
    /// How long the node with the copy of a stopped VM may be silent before another one gets a copy. A restart of its daemon or its host is shorter.
    /// </summary>
    private static readonly TimeSpan PeerTimeout = TimeSpan.FromMinutes(5);

    /// <summary>From the end of the lease until the guard kills the VM. It may be some tenths of a second late.</summary>
    private static readonly TimeSpan GuardDelay = ProtectionRules.Kill - TimeSpan.FromMilliseconds(500);

    private readonly TaskCompletionSource _ending = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>Held while a guard is armed or a guest is continued, so that neither happens after <see cref="FreezeBound"/>.</summary>
    private readonly Lock _guarding = new();

    private TimeSpan? _renewedAt;
    private volatile bool _hasEnded;

    /// <summary>The stops that the last turn has seen.</summary>
    private (object? Others, bool Own) _stops;

    /// <summary>Whether the daemon is about to end, so that no copy may begin to count.</summary>
    private bool IsEnding => _ending.Task.IsCompleted;

    /// <summary>Makes the loop release all running guests from their copies.</summary>
    public void BeginEnd() => _ending.TrySetResult();

    /// <summary>Freezes the guests that the log has not released, and ends their guards. They continue when the daemon is back.</summary>
    public void FreezeBound()
    {
        lock (_guarding)
        {
            _hasEnded = true;
        }

        foreach (VmRecord vm in table.Current.Current.Records.Values.Where(v => v is { IsHere: true, Protection.IsAlone: false }))
        {
            Freeze(vm, locals.Of(vm));
        }
    }

    protected override int AtOnce => int.MaxValue;

    /// <summary>The finding of the unprotected VM names the problem.</summary>
    protected override bool IsFoundElsewhere(string cause) => table.Current.Current.Records.Values
        .Any(vm => vm is { IsHere: true, Protection.IsAlone: true } && vms.Of(vm).Synchronization.Problem is { } problem
            && cause.Contains(problem, StringComparison.Ordinal));

    protected override object KeyOf(ProtectionStep step) => step.Key;

    protected override IEnumerable<ProtectionStep> Due(Watch read)
    {
        VmSet all = read.Read(table.Current);
        CatalogSnapshot now = read.Read(catalog.Current, s => s.View.Protections);
        vms.ForgetExcept(all);
        bool hasProtected = false;
        if (!IsEnding)
        {
            read.Until(_ending.Task);
        }

        if ((read.Read(stopping.Notes), IsEnding) is var stops && stops != _stops)
        {
            // A daemon that stops cannot wait for the next attempt.
            _stops = stops;
            RetryFailed();
        }

        foreach (VmRecord vm in all.Records.Values.Where(v => v is { IsHere: true, Phase: not VmPhase.Unreadable }))
        {
            ProtectionFact? row = now.View.Protections.GetValueOrDefault(vm.Id);
            hasProtected |= vm.Protection is not null;
            if (vm.Predecessor is not null)
            {
                yield return new ProtectionStep.Succeed(vm);
            }
            else if (vm.Protection is not null)
            {
                foreach (ProtectionStep step in DueOf(vm, row, now, read))
                {
                    yield return step;
                }
            }
            else if (row is not null && vm.Phase == VmPhase.Ready && (row.Owner != self.Id || row.IsDeleted))
            {
                yield return new ProtectionStep.Act(vm, OwnerStep.GiveUp, row);
            }
            else if (row is { Ending: CopyEnding.None } && vm.Phase == VmPhase.Ready)
            {
                // An upgrade of the last node sends no notification here.
                read.Within(ProtectionVerdict.Interval);
                if (VmOwnership.CanEnd(now))
                {
                    yield return new ProtectionStep.End(row);
                }
            }
        }

        if (hasProtected)
        {
            read.Within(Look);
            if (_renewedAt is not { } last || Host.Uptime - last >= ProtectionRules.Renewal)
            {
                yield return new ProtectionStep.Renew();
            }

            ILookup<NodeId?, VmRecord> byPeer = all.Records.Values.Where(IsChecked).ToLookup(v => v.Protection!.Peer);
            foreach (IGrouping<NodeId?, VmRecord> together in byPeer.Where(g => g.Any(IsCheckDue)))
            {
                yield return new ProtectionStep.Check(together.Key, [.. together]);
            }
        }
    }

    protected override async Task<StepFailure?> DoAsync(ProtectionStep step, CancellationToken token)
    {
        // These steps use files. A slow disk must not delay the loop, which freezes guests.
        if (step is ProtectionStep.Check or ProtectionStep.Tend or ProtectionStep.Act { What: OwnerStep.Synchronize })
        {
            await Task.Yield();
        }

        await (step switch
        {
            ProtectionStep.Renew => RenewAsync(token),
            ProtectionStep.Succeed succeed => ownership.SucceedAsync(succeed.Vm, token),
            ProtectionStep.End end => ownership.ProposeAsync(new LedgerCommand.EndCopy(end.Row.Vm, end.Row.ChangedIndex, CopyEnding.Unprotected), token),
            ProtectionStep.Act act => ActAsync(act, token),
            ProtectionStep.Tend tend => source.TendAsync(tend.Vm, token),
            ProtectionStep.Check check => checks.RunAsync(check.Peer, check.Vms, token),
            _ => throw new InvalidOperationException($"unknown step {step}"),
        });
        return null;
    }

    private bool IsChecked(VmRecord vm) => vm is { Phase: VmPhase.Ready, Predecessor: null, Protection: not null } && !jobs.Has(vm.Name, Job.Failover);

    private bool IsCheckDue(VmRecord vm) => vms.Of(vm) is var known && (Host.Uptime - known.CheckedAt >= ProtectionVerdict.Interval
        || (known is { WasOff: false, DiskFault: null } && !vm.Protection!.IsAlone && locals.Of(vm).Status.Current is { Process: null } status
            && ReplicaSource.PresenceOf(status) == GuestPresence.Off));

    private IEnumerable<ProtectionStep> DueOf(VmRecord vm, ProtectionFact? row, CatalogSnapshot now, Watch read)
    {
        VmStatus status = read.Read(locals.Of(vm).Status);
        ProtectedVm known = vms.Of(vm);
        if (known.LeaseEnd - Host.Uptime is var left && left > TimeSpan.Zero)
        {
            read.Within(left);
        }

        // Reading the state of each process in each turn would keep a full host busy. The status follows it soon, so it is enough while no step is due.
        (GuestPresence guest, bool isFrozen) = (GuestPresence.Present, false);
        OwnerStep step = OwnerStep.Rest;
        if (status is not { State: VmState.Running, Process: not null } || Next() != OwnerStep.Rest)
        {
            (guest, isFrozen) = (ReplicaSource.PresenceOf(status), status.Process is { IsStopped: true });
            step = Next();
        }

        // What an interrupted mirror has left must not wait for a synchronization, which needs the log.
        bool isTended =
            ReplicaSource.NeedsAnnouncement(vm, known) || (guest == GuestPresence.Present && !isFrozen && source.NeedsTending(vm, read));
        if (step != OwnerStep.Rest && !(isTended && step == OwnerStep.Synchronize))
        {
            yield return new ProtectionStep.Act(vm, step, row);
        }

        // A hypervisor that is being frozen would not answer, and the step that releases its guest would wait for the timeout.
        if (isTended && step != OwnerStep.Freeze)
        {
            yield return new ProtectionStep.Tend(vm);
        }

        OwnerStep Next()
        {
            MirrorState mirror = known.MirrorOf(status.Process);
            mirror = mirror == MirrorState.Whole && known.Disk is { IsSilent: true } ? MirrorState.Silent : mirror;
            TimeSpan leaseEnd = _hasEnded ? TimeSpan.Zero : known.LeaseEnd;
            return OwnerRules.Next(new OwnerSituation(self.Id, row, vm.Protection!.IsAlone, Host.Uptime, leaseEnd, mirror, isFrozen), WorkOf(vm, guest, now));
        }
    }

    private OwnerWork WorkOf(VmRecord vm, GuestPresence guest, CatalogSnapshot now)
    {
        ProtectedVm known = vms.Of(vm);
        VmProtection protection = vm.Protection!;
        TimeSpan unconfirmed = Host.Uptime - known.Confirmation.At;
        bool isPeerGone = protection.Peer is { } peer && (now.View.Removals.ContainsKey(peer) || unconfirmed > PeerTimeout);
        bool isEndangered = guest == GuestPresence.Present && stopping.Endanger(protection.Peer);
        bool isReplicaOver =
            (guest == GuestPresence.Off && isPeerGone) || (guest == GuestPresence.Present && (IsEnding || unconfirmed > IdleTimeout))
            || isEndangered || ReplicaPlacement.IsLeaving(vm, self.Id, now) || moves.IsDue(vm, now);

        // If a disk of this node is lost, the copy stays as it is in any case.
        bool isDiskLost = known.DiskFault is not null;
        return new OwnerWork(guest)
        {
            IsBusy = vm.Phase != VmPhase.Ready,
            IsReleasing = jobs.Has(vm.Name, Job.Change)
                || (protection.IsAlone ? IsEnding || isEndangered : known.Loss is not null || (isReplicaOver && !isDiskLost)),
            IsYielding = jobs.Has(vm.Name, Job.Failover)
                || (failover.IsSought(vm) && now.View.Protections.GetValueOrDefault(vm.Id) is { IsClaimed: true }),
            IsDiskLost = isDiskLost,
        };
    }

    private async Task RenewAsync(CancellationToken token)
    {
        TimeSpan asked = Host.Uptime;
        CatalogSnapshot answer = await ownership.ReadAsync(token);
        _renewedAt = asked;
        foreach (VmRecord vm in table.Current.Current.Records.Values.Where(v => v is { IsHere: true, Protection: not null }))
        {
            ProtectedVm known = vms.Of(vm);
            ProtectionFact? row = answer.View.Protections.GetValueOrDefault(vm.Id) is { IsDeleted: false } living ? living : null;
            known.Renew(asked, row, self.Id);
            if ((answer.View.Protections.GetValueOrDefault(vm.Id) is null || ProtectionRules.IsRenewed(row, self.Id)) && known.EndDoubt())
            {
                locals.Of(vm).Wake();
            }

            if (ProtectionRules.IsRenewed(row, self.Id) && !vm.Protection!.IsAlone && locals.Of(vm).Status.Current.Process is { IsStopped: false })
            {
                FeedGuard(vm);
            }
        }
    }

    private async Task ActAsync(ProtectionStep.Act act, CancellationToken token)
    {
        VmRecord vm = act.Vm;
        LocalVm local = locals.Of(vm);
        guard.Review(vm.Name);
        switch (act.What)
        {
            case OwnerStep.Freeze:
                Freeze(vm, local);

                // The signal takes a moment. The loop of the VM must not ask a hypervisor that is about to stop.
                await Task.Delay(Signalling, Time, token);
                local.Wake();
                break;
            case OwnerStep.Continue:
                lock (_guarding)
                {
                    if ((!_hasEnded || vm.Protection!.IsAlone) && FeedGuard(vm))
                    {
                        local.Status.Current.Process?.Continue();
                    }
                }

                local.Wake();
                break;
            case OwnerStep.GiveUp:
                await ownership.GiveUpAsync(vm, local, token);
                break;
            case OwnerStep.DeclareIncomplete:
                await checks.ReportEndAsync(vm, token);
                await failover.CheckReleaseAsync(vm, token);
                await DeclareIncompleteAsync(vm, token);
                break;
            case OwnerStep.DeclareComplete:
                await DeclareCompleteAsync(vm, act.Row!, stamps: null, token);
                break;
            case OwnerStep.Synchronize:
                await ReplicateAsync(vm, token);
                break;
        }
    }

    private void Freeze(VmRecord vm, LocalVm local)
    {
        if (local.Status.Current.Process is not { } process)
        {
            return;
        }

        bool wasRunning = local.Status.Current.State == VmState.Running && process is { IsAlive: true, IsStopped: false };
        process.Freeze();

        // A guest that stands still needs no guard, which would kill it.
        guard.End(vm.Name, process);
        if (wasRunning)
        {
            local.Event("VmFrozen", " is paused until the Raft log confirms that no other node runs it");
        }
    }

    /// <summary>Makes the copy, unless a command changes the disks. It begins again after the command.</summary>
    private async Task ReplicateAsync(VmRecord vm, CancellationToken token)
    {
        using RunningJob? job = jobs.TryBegin(vm.Name, Job.Replicate, token);
        try
        {
            await (job is null ? Task.CompletedTask : SynchronizeAsync(vm, job.Token));
        }
        catch (OperationCanceledException) when (job!.Token.IsCancellationRequested && !token.IsCancellationRequested)
        {
            // The command waits for this.
        }
    }

    private async Task SynchronizeAsync(VmRecord vm, CancellationToken token)
    {
        // A VM that is off has no mirror from which the rules could see that its copy is complete.
        if (await source.SynchronizeAsync(vm, token) is { } stamps
            && (await ownership.ReadAsync(token)).View.Protections.GetValueOrDefault(vm.Id) is { Ending: CopyEnding.None } row && row.Owner == self.Id)
        {
            await DeclareCompleteAsync(vm, row, stamps, token);
        }
        else if (vms.Of(vm) is { IsMirrorWhole: true } known && known.LeaseEnd <= Host.Uptime)
        {
            // The row is new. Without a lease, the next step would end the mirror, and the guest would be paused for another one.
            await RenewAsync(token);
        }
    }

    /// <param name="row">The row from which this step follows, so that it never undoes a later decision.</param>
    /// <param name="stamps">Those of the disks that were copied while the VM was off. Null if it runs, or if its copy counts already.</param>
    private async Task DeclareCompleteAsync(VmRecord vm, ProtectionFact row, SortedDictionary<string, string>? stamps, CancellationToken token)
    {
        // From now on, the VM may run only with the consent of the log. Not if a command has begun to change its disks or its protection since this step
        // was chosen.
        ProtectedVm known = vms.Of(vm);
        bool HasAll(VmRecord v) => stamps is null ? known.HasAll(v) : v.Disks.SequenceEqual(vm.Disks);
        VmRecord? bound = table.Change(vm, v =>
            v is { Phase: VmPhase.Ready, Protection: { } p } && p.Copy == vm.Protection!.Copy && !jobs.Has(vm.Name, Job.Change) && !IsEnding && HasAll(v)
                ? v with { Protection = p with { IsAlone = false } }
                : v);
        if (bound?.Protection is not { IsAlone: false })
        {
            await (bound is null || HasAll(bound) ? Task.CompletedTask : source.ReleaseAsync(bound, token));
        }
        else if ((stamps is null || await source.IsUnchangedAsync(bound, stamps, token)) && (IsFrozen(bound) || FeedGuard(bound)))
        {
            await ownership.ProposeAsync(ProtectionRules.Command(OwnerStep.DeclareComplete, row), token);
            await ownership.ReadAsync(token);
        }

        // Nothing would end the guard of a frozen guest. It gets a new one before it continues.
        bool IsFrozen(VmRecord v) => locals.Of(v).Status.Current.Process is { IsStopped: true };
    }

    /// <summary>Tells the log that the copy does not count, and removes a claim of the other node. Then lets the guest go on alone.</summary>
    /// <exception cref="RefusedException">The log has not agreed.</exception>
    private async Task DeclareIncompleteAsync(VmRecord vm, CancellationToken token)
    {
        ProtectedVm known = vms.Of(vm);
        CatalogSnapshot now = await ownership.ReadAsync(token);
        switch (now.View.Protections.GetValueOrDefault(vm.Id))
        {
            case { } row when row.Owner != self.Id || row.IsDeleted || jobs.Has(vm.Name, Job.Failover):
                return;
            case { } row:
                await ownership.ProposeAsync(ProtectionRules.Command(OwnerStep.DeclareIncomplete, row), token);
                break;
            case null when now.View.Vms.FirstOrDefault(v => v.Fact.Id == vm.Id && v.Node != self.Id)?.Node is NodeId other:
                // An older version has removed the row.
                ownership.GiveUp(vm, locals.Of(vm), other, $"is on node {now.NameOf(other)} by now");
                return;
            case null when vm.Phase != VmPhase.Deleting && !known.IsUnprotecting:
                return;
        }

        source.Diverge(vm);
        VmRecord? alone = table.Change(
            vm, v => v is { IsHere: true, Protection: { } p } && !jobs.Has(vm.Name, Job.Failover) ? v with { Protection = p with { IsAlone = true } } : v);
        if (alone is { Protection.IsAlone: true })
        {
            known.GoAlone();
            await source.ReleaseAsync(vm, token);
        }
    }

    /// <summary>
    /// Lets the guard kill the VM if this daemon does not work any more when the lease ends. A daemon that works freezes the VM before that.
    /// </summary>
    /// <returns>False if the VM needs a guard and has none. Its copy then stops counting.</returns>
    private bool FeedGuard(VmRecord vm)
    {
        using Lock.Scope turn = _guarding.EnterScope();
        ProtectedVm known = vms.Of(vm);
        if (IsBound() && !_hasEnded && locals.Of(vm).Status.Current.Process is { } process && known.LeaseEnd + GuardDelay - Host.Uptime is var limit
            && limit > TimeSpan.Zero)
        {
            if (!guard.Feed(vm.Name, process, limit))
            {
                known.NoteGuard(process, isArmed: false);
                return false;
            }

            known.NoteGuard(process, isArmed: true);
            if (!IsBound())
            {
                // Another step has just released the VM, and nobody would feed the guard any more.
                guard.End(vm.Name, process);
            }
        }

        return true;

        bool IsBound() => table.Current.Current.Find(vm.Name) is { Protection.IsAlone: false } present && present.Id == vm.Id;
    }
}
