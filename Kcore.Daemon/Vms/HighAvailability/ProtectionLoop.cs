using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Consensus.State;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Running;
using Kcore.Gossip;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Vms.HighAvailability;

/// <summary>
/// Runs the steps that <see cref="OwnerRules"/> chooses for the protected VMs of this node, renews their leases, and checks their
/// replicas. It does nothing on a node without VMs that are or were protected.
/// </summary>
internal sealed partial class ProtectionLoop(
    LocalNode self, VmTable table, LocalVms locals, VmJobs jobs, ProtectedVms vms, ICatalog catalog, StoppingNodes stopping,
    OwnerView view, OwnerSteps steps, Fencing fencing, VmOwnership ownership, ReplicaSource source, ReplicaChecks checks, HaEvents events,
    ReplicaMoves moves, TimeProvider time, ILogger logger)
    : Reconciler<ProtectionStep>("the copies of protected VMs", time, logger, longestPause: TimeSpan.FromSeconds(15))
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromSeconds(1);

    /// <summary>The announced stops of daemons that the last turn has seen.</summary>
    private (object? Others, bool Own) _stops;

    private int _aliveNodes;

    protected override int AtOnce => int.MaxValue;

    /// <summary>The finding of the unprotected VM names the problem.</summary>
    protected override bool IsFoundElsewhere(string cause) => table.Current.Current.Records.Values
        .Any(vm => vm is { IsHere: true, Protection.IsDegraded: true } && vms.Of(vm).Synchronization.Problem is { } problem
            && cause.Contains(problem, StringComparison.Ordinal));

    protected override object KeyOf(ProtectionStep step) => step.Key;

    protected override IEnumerable<ProtectionStep> Plan(Watch read)
    {
        VmSet all = read.Read(table.Current);
        CatalogSnapshot now = read.Read(catalog.Current, s => s.View.Protections);
        vms.ForgetExcept(all);
        WatchStops(read);
        WatchReturns(now);
        VmRecord[] here = [.. all.Records.Values.Where(v => v is { IsHere: true, Phase: not VmPhase.Unreadable })];
        foreach (ProtectionStep step in here.SelectMany(vm => DueOf(vm, now, read)))
        {
            yield return step;
        }

        if (!read.Read(table.Postponed).IsEmpty)
        {
            yield return new ProtectionStep.Store();
        }

        if (Array.TrueForAll(here, vm => vm.Protection is null))
        {
            yield break;
        }

        read.Within(PollInterval);
        if (fencing.IsRenewalDue)
        {
            yield return new ProtectionStep.Renew();
        }

        ILookup<NodeId?, VmRecord> byPeer = all.Records.Values.Where(IsChecked).ToLookup(v => v.Protection!.Peer);
        foreach (IGrouping<NodeId?, VmRecord> together in byPeer.Where(g => g.Any(IsCheckDue)))
        {
            yield return new ProtectionStep.Check(together.Key, [.. together]);
        }
    }

    protected override async Task<StepFailure?> DoAsync(ProtectionStep step, CancellationToken token)
    {
        // These steps use files. A slow disk must not delay the loop, which pauses guests.
        if (step is ProtectionStep.Check or ProtectionStep.Tend or ProtectionStep.Act { Decision.Step: OwnerStep.Synchronize }
            or ProtectionStep.Act { Decision.Step: OwnerStep.AskForNewerDisk })
        {
            await Task.Yield();
        }

        await (step switch
        {
            ProtectionStep.Renew => fencing.RenewAsync(token),
            ProtectionStep.Store => StoreAsync(),
            ProtectionStep.Succeed succeed => ownership.SucceedAsync(succeed.Vm, token),
            ProtectionStep.End end => EndAsync(end.Row, token),
            ProtectionStep.Act act => ActAsync(act, token),
            ProtectionStep.Tend tend => source.TendAsync(tend.Vm, token),
            ProtectionStep.Check check => CheckAsync(check, token),
            ProtectionStep.Record record => events.RecordAsync(record.Vm, record.Status),
            _ => throw new InvalidOperationException($"unknown step {step}"),
        });
        return null;
    }

    /// <summary>Retries failed steps at once when a daemon announces its stop, because that daemon cannot wait for them.</summary>
    private void WatchStops(Watch read)
    {
        (object? Others, bool Own) stops = (read.Read(stopping.Notes), vms.DaemonStop.IsCompleted);
        if (!stops.Own)
        {
            read.Until(vms.DaemonStop);
        }

        if (stops != _stops)
        {
            _stops = stops;
            RetryFailed();
        }
    }

    /// <summary>Retries failed steps at once when a node returns, because VMs may wait for their replicas there.</summary>
    private void WatchReturns(CatalogSnapshot now)
    {
        int alive = now.Gossip.Members.Members.Count(member => member.Status == MemberStatus.Alive);
        if (alive > _aliveNodes)
        {
            RetryFailed();
        }

        _aliveNodes = alive;
    }

    private IEnumerable<ProtectionStep> DueOf(VmRecord vm, CatalogSnapshot now, Watch read)
    {
        if (vm.Predecessor is not null)
        {
            return [new ProtectionStep.Succeed(vm)];
        }

        if (vm.Protection is not null)
        {
            return DueOfProtected(vm, now, read);
        }

        // A VM keeps its row when high availability is turned off.
        ProtectionFact? row = now.View.Protections.GetValueOrDefault(vm.Id);
        if (row is null || vm.Phase != VmPhase.Ready)
        {
            return [];
        }

        if (row.Owner != self.Id || row.IsDeleted)
        {
            return [new ProtectionStep.Act(vm, new OwnerDecision(OwnerStep.GiveUp, HaCause.Replaced), row)];
        }

        return row.Ending == ReplicationEnd.None ? [new ProtectionStep.End(row)] : [];
    }

    private IEnumerable<ProtectionStep> DueOfProtected(VmRecord vm, CatalogSnapshot now, Watch read)
    {
        ProtectedVm known = vms.Of(vm);
        read.Read(locals.Of(vm).Status);
        read.Read(known.Synchronization.Begun);
        TimeSpan leaseLeft = known.LeaseEnd - Host.Uptime;
        if (leaseLeft > TimeSpan.Zero)
        {
            read.Within(leaseLeft);
        }

        OwnerInputs inputs = view.InputsOf(vm, now);
        OwnerDecision decision = OwnerRules.Next(inputs);
        HaStatus status = view.StatusOf(vm, inputs, now);
        if (!status.IsLike(known.Recorded.Current))
        {
            yield return new ProtectionStep.Record(vm, status);
        }

        // What an interrupted mirror has left must not wait for a synchronization, which needs the Raft log.
        bool isTended = ReplicaSource.NeedsAnnouncement(vm, known) || (inputs.IsRunning && source.NeedsTending(vm, read));
        if (decision.Step != OwnerStep.Rest && !(isTended && decision.Step == OwnerStep.Synchronize))
        {
            yield return new ProtectionStep.Act(vm, decision, inputs.Row);
        }

        // A hypervisor that is being paused would not answer, and the step that releases its guest would wait for the timeout.
        if (isTended && decision.Step != OwnerStep.Pause)
        {
            yield return new ProtectionStep.Tend(vm);
        }
    }

    private bool IsChecked(VmRecord vm) =>
        vm is { Phase: VmPhase.Ready, Predecessor: null, Protection: not null } && !jobs.Has(vm.Name, Job.Failover);

    private bool IsCheckDue(VmRecord vm)
    {
        ProtectedVm known = vms.Of(vm);
        VmStatus status = locals.Of(vm).Status.Current;
        bool isOff = status.Process is null && ReplicaSource.PresenceOf(status) == GuestPresence.Off;
        bool hasJustStopped = isOff && known is { WasOff: false, DiskFault: null } && !vm.Protection!.IsDegraded;
        return hasJustStopped || Host.Uptime - known.CheckedAt >= ProtectionVerdict.Interval;
    }

    private async Task StoreAsync()
    {
        await Task.Yield();
        table.StorePostponed();
    }

    private Task CheckAsync(ProtectionStep.Check check, CancellationToken token)
    {
        moves.Review(check.Vms);
        return checks.RunAsync(check.Peer, check.Vms, token);
    }

    private Task EndAsync(ProtectionFact row, CancellationToken token) =>
        ownership.ProposeAsync(new ConsensusCommand.EndReplication(row.Vm, row.ChangedIndex, ReplicationEnd.Unprotected), token);

    private async Task ActAsync(ProtectionStep.Act act, CancellationToken token)
    {
        await steps.RunAsync(act.Vm, act.Decision, act.Row, token);
        Log.StepTaken(Logger, act.Vm.Name, act.Decision.Step, act.Decision.Cause?.Text);
    }

    private static partial class Log
    {
        [LoggerMessage(7302, LogLevel.Debug, "VM {Vm}: step {Step}, because {Cause}")]
        public static partial void StepTaken(ILogger logger, string vm, OwnerStep step, string? cause);
    }
}
