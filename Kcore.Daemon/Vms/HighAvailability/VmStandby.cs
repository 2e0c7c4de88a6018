using System.Collections.Concurrent;
using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Consensus;
using Kcore.Daemon.Consensus.Requests;
using Kcore.Daemon.Consensus.State;
using Kcore.Daemon.Events;
using Kcore.Daemon.Nics;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Vms.Consoles;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Migration;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Running;
using Kcore.Gossip;

namespace Kcore.Daemon.Vms.HighAvailability;

/// <summary>
/// Starts a VM of another node with its replica if that node fails, and removes a replica that is of no use any more.
/// <see cref="ReplicaRules"/> decides when.
/// </summary>
internal sealed class VmStandby(
    LocalNode self, ICatalog catalog, VmTable table, VmDirectories directories, VmDisks disks, DiskDisposal disposal, ReplicaStore store,
    HeldCopy held, LeftSnapshots snapshots,
    VmRunner runner, ConsoleHub consoles, VmNics own, MoveService nics, IConfirmedCatalog log, IProposals proposals, VmOwnership ownership,
    StoppingNodes stopping, DriveFailover failover, ProtectedVms vms, SilentOwners owners, FormerReplicas former,
    FailoverReturn failback)
{
    /// <summary>How often the rules are asked while the other node may have failed. Its failure must be noticed soon.</summary>
    private static readonly TimeSpan PollInterval = TimeSpan.FromSeconds(1);

    /// <summary>While the other node is well, a change of the catalog begins the next turn.</summary>
    private static readonly TimeSpan IdlePollInterval = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan LogTimeout = TimeSpan.FromSeconds(5);

    private readonly DiskLabels _labels = new(directories);
    private readonly ConcurrentDictionary<UInt128, SeenClaim> _claims = [];

    /// <summary>Performs the next step for a replica.</summary>
    /// <param name="vm">A VM in the phase <see cref="VmPhase.Standby"/>.</param>
    /// <returns>Maximum time to wait before the next call.</returns>
    public async Task<TimeSpan> TurnAsync(VmRecord vm, LocalVm local, CancellationToken token)
    {
        if (!store.IsOpen(vm.Id) || local.Status.Current is not { Process: null, Prepared: null })
        {
            await BeginAsync(vm, local, token);
        }
        else if (!SnapshotFiles.Of(directories.Of(vm)).IsEmpty)
        {
            // A file system was mounted after the failover.
            WhileStandby(vm, () => LeaveSnapshots(vm));
        }

        TimeSpan wait = PollInterval;
        try
        {
            wait = await StepAsync(vm, local, token);
        }
        catch (RefusedException e) when (e.LacksQuorum)
        {
            // This says nothing about the VM: this node may be the one that is cut off. The quorum has its own finding.
        }

        local.Report(s => s.State == VmState.Failed ? new VmStatus(VmState.Moving) : s);
        return wait;
    }

    /// <summary>
    /// Frees the name of a dead node's VM for its restore. An unusable replica becomes a detached disk. So does a disk that this node
    /// has forgotten in a reset.
    /// </summary>
    public async Task SetAsideUnusableAsync(string name)
    {
        CatalogSnapshot now = catalog.Current.Current;
        bool IsDead(NodeId node) => now.MemberOf(node) is { IsActive: false };
        VmRecord? vm = table.Current.Current.Find(name);
        if (vm is { Phase: VmPhase.Standby } && OwnerOf(vm, now).Row is { } row && IsDead(row.Owner) && store.AgeOf(vm) is null)
        {
            await RemoveAsync(vm, null, "a restore has replaced this replica, which was damaged or never complete");
        }
        else if (vm is null && now.View.Vms.FirstOrDefault(v => v.Fact.Name == name && IsDead(v.Node)) is { } lost
            && directories.Of(name) is var files && DiskLabel.Read(files.Label) is { Role: not null } && !Host.Files.Exists(files.Control))
        {
            disposal.SetAside(name, lost.Fact.Id);
        }
    }

    private async Task<TimeSpan> StepAsync(VmRecord vm, LocalVm local, CancellationToken token)
    {
        CatalogSnapshot now = local.Watch.Read(
            catalog.Current,
            s => (
                OwnerOf(vm, s), ReleasedClaimOf(vm, s), DriveFailover.CauseOf(vm, s), DriveFailover.IsHeldByMark(vm, s), IsNext(vm, s),
                IsAwaited(vm, s)));
        ReplicaInputs inputs = await InputsOfAsync(vm, now, token);
        ProtectionFact? row = inputs.Row;
        switch (ReplicaRules.Next(inputs))
        {
            case ReplicaStep.Promote:
                return await PromoteAsync(vm, local, token);
            case ReplicaStep.Drop:
                return await ReviewAsync(vm, row, isNeeded: false, token);
            case ReplicaStep.Review:
                return await ReviewAsync(vm, row, isNeeded: true, token);
            case ReplicaStep.AwaitRefutation:
                return ReplicaRules.RefutationTime;
            case ReplicaStep.Claim:
                await ClaimAsync(vm, local, inputs, token);
                return PollInterval;
            case ReplicaStep.Prepare:
                await PrepareEarlyAsync(vm, row!, token);
                return inputs.IsSound ? WaitUntil(ReplicaRules.DeadlineOf(inputs)!.Value) : PollInterval;
            case ReplicaStep.FailOver:
                await store.FenceAsync(vm, row!);
                await ProposeAsync(ProtectionRules.Command(ReplicaStep.FailOver, row!, await PrepareNicsAsync(vm, row!, token)), token);
                return TimeSpan.Zero;
            case ReplicaStep.Poll:
                return PollInterval;
            default:
                return IdlePollInterval;
        }
    }

    /// <summary>The NICs are prepared again meanwhile, because their networks may have been pending.</summary>
    private static TimeSpan WaitUntil(TimeSpan deadline) =>
        TimeSpan.FromMilliseconds(Math.Clamp((deadline - Host.Uptime).TotalMilliseconds + 1, 1, PollInterval.TotalMilliseconds));

    private async Task<ReplicaInputs> InputsOfAsync(VmRecord vm, CatalogSnapshot now, CancellationToken token)
    {
        (ProtectionFact? row, bool isAlive, bool isListed) = OwnerOf(vm, now);
        string? fault = await failover.AcceptsAsync(vm, token) ? DriveFailover.CauseOf(vm, now) : null;
        var inputs = new ReplicaInputs(self.Id, row, Host.Uptime)
        {
            IsSound = store.IsSound(vm),
            IsOwnerAlive = isAlive,
            OwnerSilentSince = owners.NoteSilence(vm, isAlive),
            IsOwnerUnsteady = owners.IsUnsteady(vm, now),
            IsOwnerRemoved = row is not null && now.View.Removals.ContainsKey(row.Owner),
            IsOwnerAwaited = row is not null && stopping.Awaits(row.Owner, vm),
            OwnerFault = fault,
            ReleasedClaim = ReleasedClaimOf(vm, now),
            IsNext = IsNext(vm, now),
            IsRenamed = row is not null && row.Name != vm.Name,
            MayBeNewer = isAlive && (!isListed || _labels.Of(vm)?.Role == DiskRole.Disk || IsAwaited(vm, now)),
        };
        SeenClaim? claim = ReplicaRules.Track(_claims.GetValueOrDefault(vm.Id), inputs);
        if (claim is not null)
        {
            inputs = inputs with { Claim = claim };
            _claims[vm.Id] = claim;
            owners.NoteClaim(vm, inputs, now);
        }

        return inputs;
    }

    private static ulong ReleasedClaimOf(VmRecord vm, CatalogSnapshot now) =>
        now.View.FactOfOwner(now.View.Protections.GetValueOrDefault(vm.Id))?.ReleasedClaim ?? 0;

    private bool IsNext(VmRecord vm, CatalogSnapshot now) =>
        now.View.Protections.GetValueOrDefault(vm.Id) is { } row && row.Name == vm.Name && now.View.NextReplicaOf(row) == self.Id;

    private bool IsAwaited(VmRecord vm, CatalogSnapshot now) => RecoveryCheck.WaitingFor(self.Id, now).Any(v => v.Fact.Id == vm.Id);

    private async Task ClaimAsync(VmRecord vm, LocalVm local, ReplicaInputs inputs, CancellationToken token)
    {
        await ProposeAsync(ProtectionRules.Command(ReplicaStep.Claim, inputs.Row!, []), token);
        CatalogSnapshot now = catalog.Current.Current;
        if (OwnerOf(vm, now).Row is { IsClaimed: true })
        {
            string owner = now.NameOf(inputs.Row!.Owner);
            string condition = inputs switch
            {
                { OwnerFault: { } fault } => $" if node {owner} keeps reporting that {fault}",
                { IsOwnerUnsteady: true } => $", because node {owner} keeps losing its connection",
                _ => $" if node {owner} stays silent",
            };
            local.Event(
                EventTypes.VmClaimed, $" fails over to node {self.Name}{condition}",
                ("state", nameof(HaState.FailingOver)), ("reason", ReplicaRules.WhyClaim(inputs)!.Reason));
        }
    }

    /// <summary>Returns the row of a VM, whether its owner is alive, and whether the owner lists the VM.</summary>
    private static (ProtectionFact? Row, bool IsAlive, bool IsListed) OwnerOf(VmRecord vm, CatalogSnapshot now) =>
        now.View.Protections.GetValueOrDefault(vm.Id) is not { } row ? default : (
            row,
            now.Gossip.Members.Find(row.Owner) is { Status: MemberStatus.Alive } && !now.View.Removals.ContainsKey(row.Owner),
            now.View.Vms.Any(v => v.Node == row.Owner && v.Fact.Id == vm.Id));

    /// <summary>
    /// Removes what is left if this node has run or received the VM until now. Nobody else may write the disk when the replica begins.
    /// </summary>
    private async Task BeginAsync(VmRecord vm, LocalVm local, CancellationToken token)
    {
        VmFiles files = directories.Of(vm);
        await runner.KillAsync(vm, files, token);
        consoles.Forget(vm.Name);
        await local.CloseMonitorAsync();
        await runner.RemoveAsync(vm, table.Current.Current.Records.Values, token);
        table.Change(vm, v => v.Phase == VmPhase.Standby ? disks.KeepReadOnly(v) : v);
        WhileStandby(vm, () =>
        {
            LeaveSnapshots(vm);
            held.Restore(vm);
            store.Open(vm.Id);
        });
        local.Report(s => new VmStatus(VmState.Moving) { MoveEnd = s.MoveEnd });
    }

    /// <summary>The snapshots wait for a storage that is not mounted, because they can only move with all their disks.</summary>
    private void LeaveSnapshots(VmRecord vm)
    {
        if (disks.UnmountedOfFormer(vm, table.Current.Current) is null)
        {
            snapshots.Leave(vm);
        }
    }

    /// <exception cref="RefusedException">FailedPrecondition: a file system with files of the VM is probably not mounted.</exception>
    private void CheckMounted(VmRecord vm)
    {
        disks.CheckReplicasMounted(vm.Storage, table.Current.Current);
        if (disks.UnmountedOfFormer(vm, table.Current.Current) is { } refusal)
        {
            throw refusal;
        }
    }

    /// <summary>Lets the devices exist by the time when the log gives the VM to this node.</summary>
    private async Task PrepareEarlyAsync(VmRecord vm, ProtectionFact row, CancellationToken token)
    {
        try
        {
            await PrepareNicsAsync(vm, row, token);
        }
        catch (RefusedException)
        {
            // A network is pending while its DHCP server starts, and the owner may still return. The failover reports a lasting refusal.
        }
    }

    /// <summary>Prepares the NICs for their hand-over. Those that are prepared already stay so.</summary>
    private async Task<ImmutableArray<MoveId>> PrepareNicsAsync(VmRecord vm, ProtectionFact row, CancellationToken token)
    {
        // An earlier claim of another node, or an interrupted move, must not block the failover.
        bool Blocks(MoveFact m) => m.IsPending && GuestPattern.IsNicOf(m.Nic.Name, vm.Name) && m.Nic.From == row.Owner && m.Nic.To != self.Id;
        foreach (MoveFact other in catalog.Current.Current.View.Moves.Where(Blocks))
        {
            await ProposeAsync(new ConsensusCommand.AbortMove(other.Move), token);
        }

        // The other node may have failed before it sent the last change of the list, and no command may name a NIC that does not exist.
        CatalogView view = catalog.Current.Current.View;
        bool Exists(VmNic nic) =>
            view.Nics.Any(n => n.Fact.Name == nic.NameIn(vm.Name) && view.NetworksByUid.GetValueOrDefault(n.Fact.Network)?.Name == nic.Network);
        IEnumerable<VmNic> wanted = vm.Nics.Any(Exists) ? vm.Nics.Where(Exists) : vm.Nics;
        return await nics.PrepareAsync(wanted.Select(n => (n.NameIn(vm.Name), n.Network)), self.Id, force: true, token);
    }

    private async Task<TimeSpan> PromoteAsync(VmRecord vm, LocalVm local, CancellationToken token)
    {
        // After a restart, the catalog may be old and name this node as the owner from an earlier time.
        ConfirmedView confirmed = await log.ReadAsync(ConfirmedCatalog.Timeout, token);
        if (confirmed.Doubt is not null
            || confirmed.Snapshot.View.Protections.GetValueOrDefault(vm.Id) is not { IsDeleted: false } row || row.Owner != self.Id)
        {
            return PollInterval;
        }

        DiskRole? role = _labels.Of(vm)?.Role;
        if (role is DiskRole.OutdatedCopy or DiskRole.Arriving)
        {
            return await RemoveAsync(vm, null, "the Raft log names this node as the owner, and its replica is incomplete");
        }

        if (!Host.Files.Exists(directories.Of(vm).Disk) || !disks.Owns(vm))
        {
            throw new IOException($"the Raft log names node {self.Name} as its owner, and its disk {directories.Of(vm).Disk} is missing");
        }

        // From now on, the old node cannot complete a write, even if it wakes up later. So a sound replica has all writes of its epoch.
        await store.CloseAsync(vm.Id);
        if (role == DiskRole.Copy && !store.IsIntact(vm))
        {
            if (await failback.TryAsync(vm, row, token))
            {
                return PollInterval;
            }

            throw new IOException($"the Raft log names node {self.Name} as its owner, and another program has changed its replica there");
        }

        bool isSound = store.IsSound(vm);
        VmNic[] present = [.. vm.Nics.Zip(own.Of(vm)).Where(n => n.Second is not null).Select(n => n.First)];
        table.Change(vm, v =>
        {
            _labels.Own(v, history => (role == DiskRole.Disk ? history : isSound ? history.Closed() : history.Diverged()).NextEpoch());
            var protection = new VmProtection(row.Copy, Uid.NewRandom()) { IsDegraded = !row.IsComplete, IsChosen = v.Protection?.IsChosen ?? false };
            return (v.IsWanted ? v.Started() : v) with
            {
                Phase = VmPhase.Ready,

                // A replica that may lack writes takes the guest back in time.
                Identity = role == DiskRole.Disk || isSound ? v.Identity : v.Identity?.NextGeneration(),

                // As for PrepareNicsAsync. The VM could not start without one of its NICs, except those that it does not have yet.
                Nics = present.Length > 0 ? [.. v.Nics.Where(n => n.Stage == VmNicStage.Joining || present.Contains(n))] : v.Nics,
                Protection = row.Ending == ReplicationEnd.None ? protection : null,
            };
        });
        string formerOwner = confirmed.Snapshot.NameOf(row.Copy);
        vms.Of(vm).NoteDegrading(role == DiskRole.Disk ? HaCause.ReplicaIncomplete : HaCause.FailedOver(formerOwner));
        _claims.TryRemove(vm.Id, out SeenClaim? claim);
        owners.Forget(vm);
        local.Report(s => s with { State = VmState.Starting, Reason = null });
        string what = role == DiskRole.Disk ? "its own" : "the replica of its";
        local.Event(
            EventTypes.VmTakenOver,
            $" {(vm.IsWanted ? "starts" : "is now")} on node {self.Name} with {what} {(vm.Disks.IsEmpty ? "disk" : "disks")}"
                + (role == DiskRole.Disk ? ", because the Raft log names this node" : $", instead of node {formerOwner}")
                + (vm.Protection?.Losses is { } losses ? $"; {losses}" : ""),
            role == DiskRole.Disk ? [] : [("from", formerOwner)]);
        if (role != DiskRole.Disk && claim?.OwnerFault is not null)
        {
            await failover.RecordAsync(vm, formerOwner, claim.OwnerFault, token);
        }

        return TimeSpan.Zero;
    }

    /// <summary>Asks the node of the VM for a proof that the files of this node are not newer. Without an answer, they stay as they are.</summary>
    /// <param name="isNeeded">Whether the files are to stay as the replica if there is a proof.</param>
    private async Task<TimeSpan> ReviewAsync(VmRecord vm, ProtectionFact? row, bool isNeeded, CancellationToken token)
    {
        DiskState? asked = StateOf(vm);
        CatalogView view = catalog.Current.Current.View;
        NodeId? holder = row?.Owner ?? view.Vms.FirstOrDefault(v => v.Fact.Id == vm.Id && v.Node != self.Id)?.Node ?? vm.Protection?.Peer;
        bool isRemoved = holder is not { } node || view.Removals.ContainsKey(node);
        VmHolding? there = row is { IsDeleted: true } || isRemoved
            ? VmHolding.Nothing
            : await ownership.AskAsync(holder!.Value, vm.Id, token);
        if (there is not { Phase: null or VmPhase.Ready })
        {
            return PollInterval;
        }

        // The log is asked after the node, because a node passes the row on before it forgets the VM.
        ConfirmedView confirmed = await log.ReadAsync(ConfirmedCatalog.Timeout, token);
        if (confirmed.Doubt is not null || confirmed.Snapshot.View.Protections.GetValueOrDefault(vm.Id) != row)
        {
            return PollInterval;
        }

        // If the owner has updated the replica meanwhile, its answer is older than these files.
        if (StateOf(vm) != asked)
        {
            return PollInterval;
        }

        string name = holder is { } named ? confirmed.Snapshot.NameOf(named) : "";
        switch (there.History)
        {
            case null when row is { IsDeleted: true }:
                // No move has taken the NICs of a VM that was given up for a restore.
                await (row.Ending == ReplicationEnd.Deleted ? Task.CompletedTask : own.DetachAsync(vm, token));
                string end = FailoverText.EndOf(row, confirmed.Snapshot, wasHere: _labels.Of(vm)?.Role == DiskRole.Disk);
                return await RemoveAsync(vm, row.Ending == ReplicationEnd.Deleted ? DiskWarrant.VmDeleted : null, $"the VM {end}");
            case null when there.Phase is null:
                return await RemoveAsync(vm, null, isRemoved ? "the node of the VM was removed from the cluster" : $"node {name} does not have the VM");
            case null:
                bool keeps = isNeeded || there.IsProtected;
                return keeps ? PollInterval : await RemoveAsync(vm, null, $"the disk of the VM is lost on node {name}");
            case { } history when (isNeeded || (row is null && there.IsProtected)) && disks.Permit(vm, new DiskWarrant.Newer(history)):
                WhileStandby(vm, () => Demote(vm));
                return PollInterval;
            case { } history when !isNeeded && row is not null && former.IsDue(vm, row) && disks.Permit(vm, new DiskWarrant.Newer(history)):
                // This takes long, so the next turn asks for a new proof.
                await former.CompareAsync(vm, row, token);
                return TimeSpan.Zero;
            case { } history:
                // A recovered log can lack the move of the NICs to this node, so no move takes them back.
                bool wasRewound = confirmed.Snapshot.Gossip.Log.Epoch > 1 && _labels.Of(vm)?.History?.Continues(history) == true;
                await (wasRewound ? own.DetachAsync(vm, token) : Task.CompletedTask);
                return await RemoveAsync(vm, new DiskWarrant.Newer(history), $"the disk on node {name} does not provably descend from it");
        }
    }

    private DiskState? StateOf(VmRecord vm) => _labels.Of(vm)?.History?.Last;

    /// <summary>Labels a disk that this node has given up as a replica, because the new owner has all its writes.</summary>
    private void Demote(VmRecord vm)
    {
        if (_labels.Of(vm) is { Role: DiskRole.Disk } label)
        {
            CheckMounted(vm);
            _labels.Write(vm, label with { Role = DiskRole.OutdatedCopy, Error = null, WasDisk = label.Error is null });
        }
    }

    /// <inheritdoc cref="DiskDisposal.Discard"/>
    private async Task<TimeSpan> RemoveAsync(VmRecord vm, DiskWarrant? warrant, string reason)
    {
        // The record is all that tells of the files that a later mount shows.
        CheckMounted(vm);
        DiskState? judged = StateOf(vm);
        await store.CloseAsync(vm.Id);
        if (StateOf(vm) != judged)
        {
            return PollInterval;
        }

        WhileStandby(vm, () =>
        {
            // The file system may have been mounted during this turn, and the warrant does not cover snapshots.
            snapshots.Leave(vm);
            disposal.Discard(vm, warrant, reason);
        });
        table.Remove(vm, VmPhase.Standby);
        owners.Forget(vm);
        former.Forget(vm);
        return TimeSpan.Zero;
    }

    /// <summary>Changes files, unless the VM has begun to move to this node meanwhile.</summary>
    private void WhileStandby(VmRecord vm, Action change) => table.Change(now =>
    {
        if (now.Find(vm.Name) is { Phase: VmPhase.Standby } present && present.Id == vm.Id)
        {
            change();
        }

        return null;
    });

    private async Task ProposeAsync(ConsensusCommand command, CancellationToken token)
    {
        await proposals.ProposeAsync(command, LogTimeout, token);

        // The next turn needs the result. If the command was refused, the other node has changed the row meanwhile.
        await log.ReadAsync(ConfirmedCatalog.Timeout, token);
    }
}
