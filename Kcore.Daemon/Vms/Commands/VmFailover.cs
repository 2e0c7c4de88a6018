using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Consensus.State;
using Kcore.Daemon.Events;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Health;
using Kcore.Daemon.Vms.HighAvailability;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Running;
using Kcore.Gossip;

namespace Kcore.Daemon.Vms.Commands;

/// <summary>
/// Makes the copy of a protected VM the VM at the request of a user, or because this node has lost its LAN. This node claims the VM in the
/// name of the other one, which then takes it over as after a failure. If the owner is silent, <see cref="ReplicaFailover"/> serves the request.
/// </summary>
internal sealed class VmFailover(
    LocalNode self, ICatalog catalog, VmTable table, LocalVms locals, VmJobs jobs, ProtectedVms vms, VmOwnership ownership, VmReports reports,
    VmDisks disks, ReplicaFailover replicas, IReplicaHost peers, TimeProvider time)
{
    public static readonly TimeSpan Timeout = TimeSpan.FromSeconds(90);

    /// <summary>Finds the node that serves the failover of a VM: its owner, or the node with its replica if the owner does not answer.</summary>
    /// <inheritdoc cref="VmReports.Locate"/>
    public (string Name, NodeId Node) Locate(string text)
    {
        CatalogSnapshot now = catalog.Current.Current;
        bool IsSilent(NodeId node) => node != self.Id && now.Gossip.Members.Find(node) is not { Status: MemberStatus.Alive };
        ProtectionFact[] rows = [.. now.View.Protections.Values.Where(r => r.Name == text.Split('@')[0] && r.Ending == ReplicationEnd.None && IsSilent(r.Owner))];

        // The survivors may never have received the facts of the owner.
        (string name, NodeId node) = rows is [var only] && reports.PlaceOf(only.Name, only.Owner) is null ? (only.Name, only.Owner) : reports.Locate(text);
        return !IsSilent(node)
            ? (name, node)
            : rows.FirstOrDefault(r => r.Owner == node) is not { } row ? throw WithoutReplica(name, Restore())
            : UnusableReplica.IsReported(row, now.View) ? throw NeverComplete(name, now.NameOf(row.Copy), Restore())
            : (name, row.Copy);

        Remedy? Restore() =>
            now.View.Vms.FirstOrDefault(v => v.Node == node && v.Fact.Name == name) is { } vm
                ? RestoreAdvice.CommandFor(vm.Fact, now)
                : null;
    }

    /// <param name="name">A VM of this node, or one whose replica is here.</param>
    /// <exception cref="RefusedException">The VM is still on its node.</exception>
    public Task<VmReceipt> RunAsync(string name, FailoverConsent consent) =>
        locals.Find(name) is { Phase: VmPhase.Standby } replica ? replicas.RunAsync(replica, consent) : RunAsync(locals.FindReady(name), consent);

    /// <summary>Fails a VM of this node over as an automatic step, which accepts no risk.</summary>
    /// <param name="record">Called when all checks have passed, before the guest ends.</param>
    /// <exception cref="RefusedException">The VM is still on its node.</exception>
    public Task RunAsStepAsync(VmRecord vm, Func<Task> record) => RunAsync(vm, new FailoverConsent(Force: false), record);

    /// <param name="reason">Why the node has not, if that is known.</param>
    public static RefusedException Late(VmRecord vm, string node, string? reason = null) => Errors.Unavailable(
        $"VM '{vm.Name}' has not failed over to node {node} within {Timeout.TotalSeconds:0} s",
        Remedy.ShowVm(vm.Name), reason ?? "its replica stays");

    public static RefusedException Unknown(VmRecord vm, string node) =>
        Errors.Precondition($"the Raft log knows no replica of VM '{vm.Name}' on node {node}", Remedy.ShowVm(vm.Name));

    public static RefusedException NeverComplete(string vm, string node, Remedy? next = null) => Errors.Precondition(
        $"node {node} has no intact replica of all disks of VM '{vm}' that was ever complete",
        next ?? Remedy.Run("kctl restore vm --help"), "a backup can replace its disks");

    /// <summary>Returns the command that restores a VM whose owner is dead. Null if no backup is known.</summary>
    public static Remedy? RestoreOf(ProtectionFact row, CatalogSnapshot now) =>
        now.View.Vms.FirstOrDefault(v => v.Fact.Id == row.Vm) is { } vm ? RestoreAdvice.CommandFor(vm.Fact, now) : null;

    private static RefusedException WithoutReplica(string vm, Remedy? next = null) =>
        Errors.Precondition(
            $"VM '{vm}' has no replica on another node", next ?? Remedy.Run("kctl restore vm --help"), "a backup can replace its disks");

    private async Task<VmReceipt> RunAsync(VmRecord vm, FailoverConsent consent, Func<Task>? recordStep = null)
    {
        if (consent.OwnerIsOff)
        {
            // The user may repeat a failover that has succeeded, which would switch the guest off again.
            throw Errors.Precondition($"VM '{vm.Name}' is on node {self.Name}, which is not off", Remedy.ShowVm(vm.Name));
        }

        if (vm.Protection?.Peer is not { } peer)
        {
            throw Unusable(vm, WithoutReplica(vm.Name));
        }

        using RunningJob job = jobs.Begin(vm.Name, Job.Failover, CancellationToken.None);

        // The takeover goes on without the client.
        using var limit = new TimeLimit(Timeout, time, CancellationToken.None);
        string name = catalog.Current.Current.NameOf(peer);
        try
        {
            ImmutableArray<string> warnings = await YieldAsync(vm, peer, consent, recordStep, limit.Token);
            await table.Current.WhenAsync(s => s.Find(vm.Name) is not { IsHere: true }, limit.Token);
            HostedVm? There(CatalogSnapshot s) =>
                s.View.Vms.FirstOrDefault(v => v.Node == peer && v.Fact.Id == vm.Id && v.Fact.State is VmState.Running or VmState.Stopped or VmState.Failed);
            VmFact fact = There(await catalog.Current.WhenAsync(s => There(s) is not null, limit.Token))!.Fact;
            VmSummary summary = reports.Summarise(vm) with { Node = name, State = fact.State.ToString(), Reason = fact.Reason };
            return new VmReceipt("failed over", summary, [], [.. warnings, .. FailoverText.LossesOf(vm, name)]);
        }
        catch (OperationCanceledException) when (limit.IsOver)
        {
            throw Late(vm, name);
        }
    }

    /// <returns>What the user should know.</returns>
    private async Task<ImmutableArray<string>> YieldAsync(
        VmRecord vm, NodeId peer, FailoverConsent consent, Func<Task>? recordStep, CancellationToken token)
    {
        CatalogSnapshot now = await ownership.ReadAsync(token);
        if (now.View.Protections.GetValueOrDefault(vm.Id) is not { Ending: ReplicationEnd.None } row || (row.Owner, row.Copy) != (self.Id, peer))
        {
            throw Unknown(vm, now.NameOf(peer));
        }

        ImmutableArray<string> warnings = [];
        ReplicaAnswer? answer = row.IsComplete ? await TryReportAsync(vm, peer, ReplicaNews.Unchanged, token) : null;
        if (answer is null)
        {
            VmHolding there = await peers.AskAsync(peer, vm.Id, token);
            var age = new ReplicaAge(there.FlushedAt ?? throw Unusable(vm, NeverComplete(vm.Name, now.NameOf(peer))), there.IsMixed);
            consent.Check(vm.Name, now.NameOf(peer), age, self.Name, mayRunAlone: false);
            warnings = [age.Text(vm.Name, now.NameOf(peer))];

            // If the takeover fails, this copy must not count.
            vms.Of(vm).Lose("its replica is out of date");
            answer = await TryReportAsync(vm, peer, ReplicaNews.Chosen, token)
                ?? throw Unusable(vm, NeverComplete(vm.Name, now.NameOf(peer)));
        }

        // A VM that has lost its disk has nothing more to lose.
        if (answer is { Obstacle: { } obstacle, FitsAlone: false } && disks.FaultOf(vm) is null)
        {
            consent.CheckObstacle(vm.Name, obstacle, isRunning: locals.Of(vm).Status.Current.Process is not null);
        }

        if (recordStep is not null)
        {
            await recordStep();
        }

        if (locals.Edit(vm, v => v.Protection is { } p ? v with { Protection = p with { IsDegraded = false } } : v).Protection is null)
        {
            throw Errors.Precondition(
                $"another command has switched off the high availability of VM '{vm.Name}'", Remedy.ShowState(vm.Name));
        }

        LocalVm local = locals.Of(vm);
        local.Status.Current.Process?.EndAtOnce();
        await ownership.ProposeAsync(new ConsensusCommand.PutProtection(row with { IsComplete = true, IsClaimed = true }, row.ChangedIndex), token);
        string cause = recordStep is null ? "on request" : "as an automatic step";
        local.Event(EventTypes.VmClaimed, $" is about to go to node {now.NameOf(peer)} with its replica, {cause}");
        return warnings;
    }

    /// <summary>Gives a refusal the advice for a VM whose node still works.</summary>
    private RefusedException Unusable(VmRecord vm, RefusedException refusal)
    {
        if (disks.FaultOf(vm) is not { } fault)
        {
            return Errors.Precondition(refusal.Message, Remedy.ShowVm(vm.Name), $"the VM stays on node {self.Name}, which has its disks");
        }

        (string advice, Remedy? next) = DiskAdvice.WithoutReplica(vm, disks, table.Current.Current, catalog.Current.Current);
        return Errors.Precondition(refusal.Message, next, fault, advice);
    }

    /// <returns>Null if the node does not have such a replica.</returns>
    private async Task<ReplicaAnswer?> TryReportAsync(VmRecord vm, NodeId peer, ReplicaNews news, CancellationToken token)
    {
        try
        {
            return await peers.ReportAsync(peer, vm, ReplicaSource.ReportOf(vm, news, history: null, stamps: null), token);
        }
        catch (RefusedException e) when (e.Problem.Code == ErrorCode.NotFound)
        {
            return null;
        }
    }
}
