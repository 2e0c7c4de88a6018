using System.Collections.Immutable;
using System.Net;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Consensus.State;
using Kcore.Daemon.Dataplane.Hosts;
using Kcore.Daemon.Events;
using Kcore.Daemon.Findings;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Vms.HighAvailability;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Running;
using Kcore.Gossip;

namespace Kcore.Daemon.Vms.Commands;

/// <summary>
/// Makes a replica on this node the VM at the request of a user, because the owner does not answer. This needs only a quorum. The claim is the same as that
/// of an automatic failover, so an owner that is alive removes it, and an owner whose replica counts is fenced.
/// </summary>
internal sealed class ReplicaFailover(
    LocalNode self, ICatalog catalog, VmTable table, LocalVms locals, ReplicaStore store, StoppingNodes stopping, VmOwnership ownership,
    VmReports reports, Published<HostObservations> hosts, TimeProvider time) : IFindingSource
{
    /// <summary>A daemon that has just started has not heard the other nodes yet.</summary>
    private static readonly TimeSpan Listening = TimeSpan.FromSeconds(15);

    private readonly TimeSpan _started = Host.Uptime;

    /// <summary>The VMs of silent nodes that do not start here by themselves.</summary>
    public IEnumerable<Finding> Findings
    {
        get
        {
            CatalogSnapshot now = catalog.Current.Current;
            return
            [
                .. from row in now.View.Protections.Values
                   where IsOfThisNode(row, now) && Host.Uptime - _started >= Listening
                   where now.Gossip.Members.Find(row.Owner) is not { Status: MemberStatus.Alive or MemberStatus.Suspect }
                   orderby row.Name
                   let finding = FindingOf(row, now)
                   where finding is not null
                   select finding,
            ];
        }
    }

    /// <param name="vm">A VM in the phase <see cref="VmPhase.Standby"/>.</param>
    /// <exception cref="RefusedException">The VM is still on the other node.</exception>
    public async Task<VmReceipt> RunAsync(VmRecord vm, FailoverConsent consent)
    {
        // The takeover goes on without the client.
        using var limit = new TimeLimit(VmFailover.Timeout, time, CancellationToken.None);
        try
        {
            ImmutableArray<string> warnings = await ClaimAsync(vm, consent, limit.Token);
            await table.Current.WhenAsync(s => s.Find(vm.Name) is not { Phase: VmPhase.Standby }, limit.Token);
            VmRecord taken = locals.Find(vm.Name);
            await locals.Of(taken).Status.WhenAsync(s => s.State is VmState.Running or VmState.Stopped or VmState.Failed, limit.Token);
            return new VmReceipt("failed over", reports.Summarise(taken), [], warnings);
        }
        catch (OperationCanceledException) when (limit.IsOver)
        {
            throw VmFailover.Late(vm, self.Name, locals.Of(vm).Status.Current.Reason);
        }
    }

    /// <summary>Returns when the log has given the VM to this node.</summary>
    /// <returns>What the user should know.</returns>
    private async Task<ImmutableArray<string>> ClaimAsync(VmRecord vm, FailoverConsent consent, CancellationToken token)
    {
        CatalogSnapshot now = await ownership.ReadAsync(token);
        if (now.View.Protections.GetValueOrDefault(vm.Id)?.Owner == self.Id)
        {
            return [];
        }

        ProtectionFact row = RowOf(vm, now) ?? throw VmFailover.Unknown(vm, self.Name);
        string owner = now.NameOf(row.Owner);
        ImmutableArray<string> warnings = [];
        if (!row.IsComplete || !store.IsSound(vm))
        {
            ReplicaAge age = store.AgeOf(vm)
                ?? throw VmFailover.NeverComplete(vm.Name, self.Name, VmFailover.RestoreOf(row, now));
            consent.Check(vm.Name, self.Name, age, owner, mayRunAlone: !row.IsComplete, AnsweringAddress(row.Owner));
            store.Accept(vm.Id, vm.Protection!.Copy, ReplicaSource.ReportOf(vm, ReplicaNews.Chosen, history: null, stamps: null));
            warnings = [age.Text(vm.Name, self.Name), $"if node {owner} returns, it gives the VM up, and keeps its own disk (kctl get disks)"];
        }

        if (!row.IsClaimed)
        {
            await ClaimAsync(row, token);
            locals.Of(vm).Event(
                EventTypes.VmClaimed,
                $" is about to start on node {self.Name} on request{(warnings is [var text, ..] ? $"; {text}" : "")}");
        }

        now = await catalog.Current.WhenAsync(s => s.View.Protections.GetValueOrDefault(vm.Id) is not { IsClaimed: true }, token);
        return now.View.Protections.GetValueOrDefault(vm.Id)?.Owner == self.Id ? warnings : throw Errors.Precondition(
            $"node {owner} answers again, and keeps VM '{vm.Name}'", Remedy.ShowVm(vm.Name));
    }

    /// <summary>Returns when the catalog shows the claim. The automatic failover may have been faster.</summary>
    private async Task ClaimAsync(ProtectionFact row, CancellationToken token)
    {
        try
        {
            await ownership.ProposeAsync(new ConsensusCommand.PutProtection(row with { IsComplete = true, IsClaimed = true }, row.ChangedIndex), token);
        }
        catch (RefusedException) when (row.IsComplete)
        {
            if ((await ownership.ReadAsync(token)).View.Protections.GetValueOrDefault(row.Vm) is not { IsClaimed: true })
            {
                throw;
            }
        }

        await ownership.ReadAsync(token);
    }

    private ProtectionFact? RowOf(VmRecord vm, CatalogSnapshot now) =>
        now.View.Protections.GetValueOrDefault(vm.Id) is { } row && IsOfThisNode(row, now) && row.Name == vm.Name ? row : null;

    private bool IsOfThisNode(ProtectionFact row, CatalogSnapshot now) =>
        row.Ending == ReplicationEnd.None && row.Copy == self.Id && !now.View.Removals.ContainsKey(row.Owner);

    /// <summary>Returns the address of a node whose host answers pings. Otherwise null.</summary>
    private IPAddress? AnsweringAddress(NodeId node)
    {
        CatalogSnapshot now = catalog.Current.Current;
        Member? member = hosts.Current.Of(node) == HostState.Answers ? now.MemberOf(node) : null;
        return member is null ? null : now.HostAddressOf(member);
    }

    private Finding? FindingOf(ProtectionFact row, CatalogSnapshot now)
    {
        string owner = now.NameOf(row.Owner);
        if (table.Current.Current.Find(row.Name) is { } vm && vm.Id == row.Vm && store.AgeOf(vm) is { } age)
        {
            return row.IsClaimed ? null : FindingOf(vm, row, age, owner);
        }

        return FindingKinds.ReplicaUnusable.For(
            row.Name,
            $"VM {row.Name} cannot fail over from node {owner}: its replica on node {self.Name} is damaged, or was never complete",
            VmFailover.RestoreOf(row, now));
    }

    private Finding? FindingOf(VmRecord vm, ProtectionFact row, ReplicaAge age, string owner)
    {
        try
        {
            Remedy next = Remedy.FailOver(vm.Name);
            if (row.IsComplete && store.IsSound(vm))
            {
                string when = vm.IsWanted ? $"starts on node {self.Name} after {StoppingNodes.Grace.TotalMinutes:0} minutes, or"
                    : $"moves to node {self.Name}";
                return !stopping.Awaits(row.Owner, vm) ? null : FindingKinds.VmStranded.For(
                    vm.Name, $"VM {vm.Name} is off, because node {owner} has stopped; it {when} on request", next) with
                {
                    Severity = vm.IsWanted ? Severity.Failure : Severity.Warning,
                };
            }

            if (!row.IsComplete && AnsweringAddress(row.Owner) is { } address)
            {
                string text = $"VM {vm.Name} is not protected: the host {owner} answers, but its kcored does not";
                return FindingKinds.VmUnprotected.For(vm.Name, text, Remedy.Run($"ssh root@{address} systemctl start kcored"));
            }

            // A daemon that stops in order leaves its guests running.
            Severity severity = !vm.IsWanted || stopping.Awaits(row.Owner, vm) ? Severity.Warning : Severity.Failure;
            return FindingKinds.VmStranded.For(
                vm.Name,
                $"VM {vm.Name} does not fail over by itself, although node {owner} does not answer: {age.Text(vm.Name, self.Name)}",
                next) with
            {
                Severity = severity,
            };
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // The loop of the replica reports that its files cannot be read.
            return null;
        }
    }
}
