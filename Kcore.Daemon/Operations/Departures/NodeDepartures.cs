using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Attachments;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Cluster.Founding;
using Kcore.Daemon.Consensus;
using Kcore.Daemon.Consensus.Requests;
using Kcore.Daemon.Consensus.State;
using Kcore.Daemon.Dataplane.Facts;
using Kcore.Daemon.Dataplane.Mesh.Membership;
using Kcore.Daemon.Events;
using Kcore.Daemon.Nics;
using Kcore.Daemon.Nics.Reserve;
using Kcore.Daemon.Operations.Keys;
using Kcore.Daemon.Operations.Reports;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Vms.Disks;

namespace Kcore.Daemon.Operations.Departures;

/// <summary>
/// Ends the membership of this node at its operator's request: drain, leave and reset. A single log entry decides a leave. Every step before it is undone on
/// failure. Every step after it completes by itself, even if a node crashes.
/// </summary>
internal sealed class NodeDepartures(
    LocalNode self,
    NodeIdentity identity,
    ClusterLoop cluster,
    CatalogHub catalog,
    ConfirmedCatalog confirmed,
    AttachmentTable attachments,
    ReserveStore reserve,
    ProposalClient proposals,
    QuorumMonitor quorum,
    ClusterReports reports,
    DataplaneFeed feed,
    DataplaneReports kernel,
    DiskDisposal disks,
    EventLog events,
    TimeProvider time) : IDisposable
{
    private static readonly TimeSpan ReleaseTimeout = TimeSpan.FromSeconds(8);

    /// <summary>After a partition or the death of a leader, this node may need some time to learn of the new leader.</summary>
    private static readonly TimeSpan QuorumTimeout = TimeSpan.FromSeconds(8);

    /// <summary>Within this time, each owner has published whether its replica moves.</summary>
    private static readonly TimeSpan OwnersTimeout = TimeSpan.FromSeconds(5);

    private static readonly TimeSpan ReplicasTimeout = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan JoinTimeout = TimeSpan.FromSeconds(20);
    private static readonly TimeSpan VoteTimeout = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan LogTimeout = TimeSpan.FromSeconds(8);
    private static readonly TimeSpan KernelTimeout = TimeSpan.FromSeconds(8);
    private static readonly TimeSpan Pace = TimeSpan.FromMilliseconds(50);

    // Serializes the calls, because two calls that change the duty of the node would undo each other.
    private readonly SemaphoreSlim _turn = new(1, 1);

    private bool KnowsOthers => catalog.Current.Current.View.Admissions.Any(a => a.Node != self.Id);

    public async Task<ChangeReceipt> DrainAsync(DrainRequest request, CancellationToken token)
    {
        using Turn turn = await Turn.TakeAsync(_turn, token);
        ThrowIfOut();
        Duty wanted = request.Undo ? Duty.Serving : Duty.Drained;
        bool isNews = identity.Duty != wanted;
        if (isNews)
        {
            identity.Duty = wanted;
            events.Add(
                request.Undo ? EventTypes.NodeUndrained : EventTypes.NodeDrained,
                request.Undo
                    ? $"node {self.Name} has left maintenance mode: it accepts new NICs again"
                    : $"node {self.Name} is in maintenance mode: it accepts no new NICs",
                self.Id.ToString());
        }

        ImmutableArray<string> vms = request.Undo ? [] : HostedVms.NamesOf(self.Id, catalog.Current.Current.View);
        return new ChangeReceipt(!isNews ? "unchanged" : request.Undo ? "undrained" : "drained", "Node", self.Name, self.Name) { Vms = vms.IsEmpty ? null : vms };
    }

    public async Task<ChangeReceipt> LeaveAsync(LeaveRequest request, CancellationToken token)
    {
        using Turn turn = await Turn.TakeAsync(_turn, token);
        if (identity.Departure != Departure.None)
        {
            return new ChangeReceipt("unchanged", "Node", self.Name, self.Name);
        }

        if (!await TryAsync(JoinedAsync, JoinTimeout, token))
        {
            throw Errors.Precondition($"node {self.Name} is in no cluster yet, or is still joining one", Remedy.ShowStatus);
        }

        if (!KnowsOthers)
        {
            throw Errors.Precondition(
                $"node {self.Name} is all there is of its cluster, so there is nobody to leave it to",
                Remedy.Run("kctl node reset"), "kctl node reset begins a new one; what the cluster knows is lost");
        }

        string[] relayed = request.Force ? [] : MeshMembers.NeedingRelay(self.Id, catalog.Current.Current);
        if (relayed is not [])
        {
            throw Errors.Precondition(
                $"node {self.Name} relays for {string.Join(", ", relayed)}, which may not reach each other without it",
                Remedy.ListVersions, "first add a host that all others reach", "--force leaves all the same");
        }

        Duty before = identity.Duty;
        await (request.Force ? Task.CompletedTask : PassReplicasOnAsync(token));
        identity.Duty = Duty.Leaving;
        await PrepareAsync(request.Force, before, token);
        CatalogSnapshot now = catalog.Current.Current;
        ImmutableArray<string> warnings = [.. LeftBehind(now), .. LostSecrets.Of(self.Name, now.View)];
        await RemoveAsync(request.Force, before);
        identity.Depart();
        cluster.Wake();
        events.Add(EventTypes.NodeLeft, $"node {self.Name} has left its cluster", self.Id.ToString());
        await TryAsync(t => cluster.State.WhenAsync(s => s.Phase != ClusterPhase.Member, t), LogTimeout, token);
        await KernelIsEmptyAsync(token);
        return new ChangeReceipt("left", "Node", self.Name, self.Name) { Warnings = warnings.IsEmpty ? null : warnings };
    }

    public async Task<ChangeReceipt> ResetAsync(ResetRequest request, CancellationToken token)
    {
        using Turn turn = await Turn.TakeAsync(_turn, token);
        if (!request.Force)
        {
            CheckReset();
        }

        feed.IsCleared = true;
        try
        {
            if (!await KernelIsEmptyAsync(token) && !request.Force)
            {
                throw Errors.Unavailable(
                    $"the devices of node {self.Name} could not all be taken away",
                    Remedy.Run("kctl plan"), kernel.Status.Current.Error ?? "see kctl plan");
            }

            // The key of a former cluster goes, also if the node has not deleted it yet.
            bool isFormer = identity is { Departure: not Departure.None, HasDiscardedKeys: false };
            identity.AskForReset(request.ForgetKey || isFormer ? ResetScope.WithKey : ResetScope.KeepKey);
        }
        catch
        {
            feed.IsCleared = false;
            throw;
        }

        cluster.Reset();
        return new ChangeReceipt("reset", "Node", self.Name, self.Name);
    }

    public void Dispose() => _turn.Dispose();

    /// <summary>Lets a node that has left its cluster join as a new node, after it received a join token. Returns false if the node has not left.</summary>
    public bool JoinAnew()
    {
        if (identity.Departure == Departure.None)
        {
            return false;
        }

        identity.AskForReset(ResetScope.JoinAnew);
        cluster.Reset();
        return true;
    }

    /// <summary>Begins the leave, and waits for the replicas that move to other nodes. The duty stays, so that they keep moving.</summary>
    /// <exception cref="RefusedException">The reason is <see cref="Reasons.Busy"/> while replicas move.</exception>
    private async Task PassReplicasOnAsync(CancellationToken token)
    {
        if (!ReplicasIn(catalog.Current.Current).Any())
        {
            return;
        }

        ThrowIfInUse([.. Present()]);
        await CheckQuorumAsync(token);
        identity.Duty = Duty.Leaving;
        await TryAsync(t => catalog.Current.WhenAsync(s => ReplicasIn(s).All(row => IsMoving(row, s)), t), OwnersTimeout, token);
        await TryAsync(t => catalog.Current.WhenAsync(s => !ReplicasIn(s).Any(row => IsMoving(row, s)), t), ReplicasTimeout, token);
        CatalogSnapshot now = catalog.Current.Current;
        string[] moving = [.. ReplicasIn(now).Where(row => IsMoving(row, now)).Select(row => row.Name).Order(StringComparer.Ordinal)];
        if (moving is not [])
        {
            string message = $"node {self.Name} has replicas that are still moving to other nodes: {string.Join(", ", moving)}";
            string undo = $"kctl node drain {self.Name} --undo lets the node stay";
            throw new RefusedException(
                new Problem(ErrorCode.FailedPrecondition, message, [undo], Remedy.Run($"kctl node leave {self.Name}"))
                {
                    Reason = Reasons.Busy,
                    Retry = Retries.Safe,
                });
        }

        static bool IsMoving(ProtectionFact row, CatalogSnapshot now) =>
            now.View.NextReplicaOf(row) is not null && now.MemberOf(row.Owner) is { IsActive: true };
    }

    /// <summary>Names the replicas that have not moved, and the disks whose findings the cluster loses with this node.</summary>
    private ImmutableArray<string> LeftBehind(CatalogSnapshot now) =>
    [
        .. ReplicasIn(now).Select(row => row.Name).Order(StringComparer.Ordinal)
            .Select(vm => $"VM '{vm}' has lost its replica with this node; on its own node, kctl describe vm {vm} says what it needs"),
        .. disks.Findings.Select(finding => finding.Text),
    ];

    private IEnumerable<ProtectionFact> ReplicasIn(CatalogSnapshot now) =>
        now.View.Protections.Values.Where(row => row is { IsComplete: true, Ending: ReplicationEnd.None } && row.Copy == self.Id);

    /// <summary>Asks the leader: a node that was killed after it gave up its vote may still consider itself a voter.</summary>
    private async Task CheckQuorumAsync(CancellationToken token)
    {
        if (!await TryAsync(QuorumSeenAsync, QuorumTimeout, token))
        {
            throw quorum.NoQuorum($"the cluster cannot let node {self.Name} go now", "");
        }
    }

    /// <summary>Removes NICs, leases and the vote of this node. Restores the previous duty if a step fails.</summary>
    private async Task PrepareAsync(bool force, Duty before, CancellationToken token)
    {
        try
        {
            AttachmentRecord[] left = [.. Present()];
            if (!force)
            {
                ThrowIfInUse(left);
            }

            await CheckQuorumAsync(token);

            // Do not let the addresses of ended containers rest, because the node could not leave meanwhile.
            foreach (AttachmentId id in attachments.Current.Current.Records.Keys)
            {
                attachments.Change(now => now.Records.TryGetValue(id, out AttachmentRecord? present) ? present with { Releasing = true, HasRested = true } : null);
            }

            if (!await TryAsync(t => attachments.Current.WhenAsync(s => s.Records.IsEmpty, t), ReleaseTimeout, token))
            {
                throw Errors.Unavailable(
                    $"the addresses of node {self.Name} could not be given back yet",
                    Remedy.ShowVoters,
                    [
                        .. attachments.Current.Current.Records.Values.Select(r => $"NIC {r.Name} on {r.NetworkName}"),
                        "the command can be repeated when the cluster has a quorum",
                    ]);
            }

            if (!await TryAsync(t => catalog.Current.WhenAsync(s => !s.View.Leases.Values.Any(l => l.Node == self.Id && SubnetRules.IsSubnet(l)), t), ReleaseTimeout, token) && !force)
            {
                throw Errors.Precondition(
                    $"containers on node {self.Name} use its subnet of a routed network",
                    Remedy.ListNetworks, "stop them first, or repeat the command with --force, which cuts them off");
            }

            // If some of the reserve cannot be returned in time, continue: the cluster assigns the rest to nobody, as it does for a node that is gone.
            await TryAsync(t => reserve.Current.WhenAsync(b => b.Rows.IsEmpty, t), ReleaseTimeout, token);
            if (!await TryAsync(VotesNoMoreAsync, VoteTimeout, token))
            {
                throw Errors.Unavailable(
                    $"node {self.Name} votes, and no other node can take its place",
                    Remedy.ShowVoters, "the command can be repeated when another node is alive and has the Raft log");
            }
        }
        catch
        {
            identity.Duty = before;
            throw;
        }
    }

    /// <summary>Proposes the entry that decides the leave. Ignores the caller's cancellation, because a proposed entry may be committed at any time.</summary>
    private async Task RemoveAsync(bool force, Duty before)
    {
        // If no answer arrives, keep the duty Leaving. If the entry was committed, the node then treats its removal as a completed leave.
        ConsensusResult result = await proposals.ProposeAsync(
            new ConsensusCommand.NodeRemove(self.Id, force, force ? NextHolder.SameName : NextHolder.ByNetwork), LogTimeout, CancellationToken.None);
        if (result is ConsensusResult.Refused refused)
        {
            identity.Duty = before;
            throw new RefusedException(refused.Code, refused.Text);
        }
    }

    private void CheckReset()
    {
        AttachmentRecord[] present = [.. Present()];
        if (cluster.State.Current.Phase == ClusterPhase.Removed && present.Length > 0)
        {
            // Without a cluster, neither a NIC nor a VM can be taken from the node in order.
            throw Errors.Precondition(
                $"node {self.Name} was removed from its cluster, and still has guests",
                Remedy.Run("kctl node reset --force"),
                [.. present.Select(r => $"NIC {r.Name} on network {r.NetworkName}"), "--force forgets them, and keeps the disks of VMs"]);
        }

        ThrowIfInUse(present);

        if (cluster.State.Current.Phase != ClusterPhase.Member)
        {
            return;
        }

        CatalogSnapshot now = catalog.Current.Current;
        ImmutableArray<string> others = [.. now.View.Admissions.Where(a => a.Node != self.Id).Select(a => $"member {a.Name}").Order(StringComparer.Ordinal)];
        if (!others.IsEmpty)
        {
            throw Errors.Precondition(
                $"node {self.Name} is a member of a cluster with {others.Length} other node{(others.Length == 1 ? "" : "s")}",
                Remedy.Run("kctl node leave"),
                [.. others, $"after kctl node reset --force, the others still need kctl node remove {self.Name}"]);
        }

        ImmutableArray<string> networks = [.. now.View.Networks.Keys.Select(n => $"network {n}")];
        if (!networks.IsEmpty)
        {
            throw Errors.Precondition(
                $"node {self.Name} is all there is of its cluster: its networks would be lost",
                Remedy.Run($"kctl delete network {now.View.Networks.Keys.First()}"), [.. networks, "--force deletes them"]);
        }
    }

    /// <summary>
    /// Returns the attached NICs. Reads them inside a change of the table, so an attach in progress has either stored its NIC already or will see the new duty.
    /// </summary>
    private IEnumerable<AttachmentRecord> Present()
    {
        AttachmentSet? seen = null;
        attachments.Change(now =>
        {
            seen = now;
            return null;
        });
        return seen!.Wanted.OrderBy(r => r.NetworkName, StringComparer.Ordinal).ThenBy(r => r.Name, StringComparer.Ordinal);
    }

    private void ThrowIfInUse(AttachmentRecord[] present)
    {
        // NICs of VMs are detached by deleting or moving the VM, so name the VMs first.
        if (HostedVms.Refusal(self, catalog.Current.Current) is { } refusal)
        {
            throw refusal;
        }

        if (present.Length > 0)
        {
            throw Errors.Precondition(
                $"node {self.Name} has {present.Length} NIC{(present.Length == 1 ? "" : "s")}",
                Remedy.DetachNic(present[0].Name, present[0].NetworkName),
                [
                    .. present.Select(r => $"NIC {r.Name} on network {r.NetworkName}"),
                    "--force detaches them, which cuts their guests off",
                ]);
        }
    }

    private void ThrowIfOut()
    {
        if (identity.Departure != Departure.None)
        {
            throw Errors.Precondition($"node {self.Name} is out of its cluster", Remedy.Run("kctl node reset"));
        }
    }

    /// <summary>
    /// Waits until this node knows whether it is alone. A join returns while the node is still in its own cluster, and the catalog of the
    /// new cluster arrives after the admission.
    /// </summary>
    private async Task JoinedAsync(CancellationToken token)
    {
        while (cluster.IsMoving || cluster.State.Current.Phase != ClusterPhase.Member
            || (!KnowsOthers && (await confirmed.ReadAsync(ConfirmedCatalog.Timeout, token)).Doubt is not null))
        {
            await Task.Delay(Pace, time, token);
        }
    }

    private async Task QuorumSeenAsync(CancellationToken token)
    {
        while (!(await reports.ReportAsync(token)).Quorum)
        {
            await Task.Delay(Pace, time, token);
        }
    }

    /// <summary>
    /// Waits until the leader reports that this node does not vote. Former voters may not be informed of the change, so their own view does not count.
    /// </summary>
    private async Task VotesNoMoreAsync(CancellationToken token)
    {
        string id = self.Id.ToString();
        while (true)
        {
            ClusterReport report = await reports.ReportAsync(token);
            if (report is { Source: "leader", Changing: false } && report.Voters.All(v => v.NodeId != id))
            {
                return;
            }

            await Task.Delay(Pace, time, token);
        }
    }

    private async Task<bool> KernelIsEmptyAsync(CancellationToken token) =>
        await TryAsync(
            async t =>
            {
                await feed.Intended.WhenAsync(i => i.Intent is null or { Overlays.IsEmpty: true, Locals.IsEmpty: true }, t);
                await kernel.Status.WhenAsync(s => s.Networks.IsEmpty && s.Error is null, t);
            },
            KernelTimeout,
            token);

    /// <summary>Returns false if the wait timed out.</summary>
    private Task<bool> TryAsync(Func<CancellationToken, Task> wait, TimeSpan timeout, CancellationToken token) => TimeLimit.TryAsync(wait, timeout, time, token);
}
