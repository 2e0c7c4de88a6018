using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Consensus;
using Kcore.Daemon.Consensus.Requests;
using Kcore.Daemon.Consensus.State;
using Kcore.Daemon.Events;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Migration;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Running;
using Kcore.Gossip;

namespace Kcore.Daemon.Vms.HighAvailability;

/// <summary>
/// Keeps the row of a VM in the log true for the life of the VM, and afterwards. A move changes its owner, the end of the protection ends
/// its replica, and a deletion makes it a tombstone. This node never removes a row, and never takes a missing one for consent.
/// </summary>
internal sealed class VmOwnership(
    LocalNode self, ICatalog catalog, VmTable table, VmDirectories directories, VmDisks disks, IConfirmedCatalog log, IProposals proposals,
    IReplicaHost replicas, ReplicaStore store, DiskDisposal disposal, TimeProvider time) : IOwnerRows
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(5);

    private readonly DiskLabels _labels = new(directories);

    /// <summary>Returns the catalog with everything that the log has committed.</summary>
    /// <exception cref="RefusedException">Unavailable: the log does not answer.</exception>
    public async Task<CatalogSnapshot> ReadAsync(CancellationToken token) => (await ConfirmAsync(token)).Snapshot;

    /// <exception cref="RefusedException">Unavailable: the log does not answer, or has refused the command because the row has changed.</exception>
    public async Task ProposeAsync(ConsensusCommand command, CancellationToken token)
    {
        if (await proposals.ProposeAsync(command, Timeout, token) is ConsensusResult.Refused refused)
        {
            throw Errors.Unavailable(refused.Text, Remedy.ShowVoters);
        }
    }

    /// <summary>Serves <see cref="IReplicaHost.AskAsync"/>.</summary>
    public VmHolding Answer(UInt128 id)
    {
        VmRecord? vm = table.Current.Current.Find(id);
        if (vm is { IsHere: true })
        {
            MarkRoots(vm);
        }

        // Only RecoveryCheck needs these, and the search for detached disks reads every storage.
        return HoldingOf(id) with { Others = catalog.Current.Current.Gossip.Log.Epoch > 1 ? [.. OtherHistoriesOf(id, vm)] : null };
    }

    /// <summary>Returns what this node has of a VM.</summary>
    public VmHolding HoldingOf(UInt128 id)
    {
        if (table.Current.Current.Find(id) is not { } vm)
        {
            return VmHolding.Nothing;
        }

        DiskLabel? label = vm.Phase == VmPhase.Ready && disks.FaultOf(vm) is null ? _labels.Of(vm) : null;

        // Until the next start is prepared, the disk of an older version has no history.
        DiskHistory? history = label is not null ? label.History ?? disks.Claim(vm) : null;
        ReplicaAge? age = store.AgeOf(vm);
        return new VmHolding(vm.Phase, vm.Protection is not null, history, age?.CompleteAt, age is { IsMixed: true })
        {
            Replica = age is null ? null : new HeldReplica(vm.Protection!.Copy, [.. vm.AllDisks.Select(disk => disk.Name)]),
        };
    }

    /// <summary>Returns what another node has of a VM. Null if it does not answer.</summary>
    public async Task<VmHolding?> AskAsync(NodeId node, UInt128 vm, CancellationToken token)
    {
        VmHolding? answer = null;
        try
        {
            await TimeLimit.TryAsync(async t => answer = await replicas.AskAsync(node, vm, t), Timeout, time, token);
        }
        catch (Exception e) when (e is RefusedException or IOException)
        {
            // The caller asks again later.
        }

        return answer;
    }

    /// <summary>Names the node of the replica in the row. Adds the row if the VM never had one.</summary>
    /// <param name="choose">Receives the present catalog.</param>
    /// <exception cref="RefusedException">The log does not answer or names another owner, or no node can take the replica.</exception>
    public async Task<NodeId> PlaceReplicaAsync(VmRecord vm, Func<CatalogSnapshot, NodeId> choose, CancellationToken token)
    {
        ConfirmedView answer = await ConfirmAsync(token);
        ProtectionFact? row = answer.Snapshot.View.Protections.GetValueOrDefault(vm.Id);
        if (row is not null && (row.Owner != self.Id || row.IsDeleted))
        {
            throw NotOwner(vm, row, answer.Snapshot);
        }

        NodeId peer = choose(answer.Snapshot);
        if (row is not { IsComplete: false, Ending: ReplicationEnd.None } || row.Copy != peer || row.Name != vm.Name)
        {
            var wanted = new ProtectionFact(vm.Id, vm.Name, self.Id, peer, IsComplete: false, IsClaimed: false);
            await ProposeAsync(new ConsensusCommand.PutProtection(wanted, row?.ChangedIndex ?? answer.LogIndex), token);
        }

        return peer;
    }

    /// <summary>Refuses to move a VM while the log does not name this node.</summary>
    /// <exception cref="RefusedException">The error names the cause.</exception>
    public async Task CheckMoveAsync(VmRecord vm, CancellationToken token)
    {
        if (!MayHaveRow(vm))
        {
            return;
        }

        await SucceedAsync(vm, token);
        CatalogSnapshot now = await ReadAsync(token);
        if (now.View.Protections.GetValueOrDefault(vm.Id) is { } row && (row.Owner != self.Id || row.IsDeleted))
        {
            throw NotOwner(vm, row, now);
        }
    }

    /// <summary>Whether the VM is or was protected, as far as this node knows.</summary>
    public bool MayHaveRow(VmRecord vm) =>
        vm.Protection?.Peer is not null || vm.Predecessor is not null || catalog.Current.Current.View.Protections.ContainsKey(vm.Id);

    /// <summary>
    /// Gives the row of a VM that has moved to its new node. Both nodes call this, because either may fail. Does nothing if the row has another owner.
    /// </summary>
    /// <exception cref="RefusedException">Unavailable: the call must be repeated.</exception>
    public async Task HandOverAsync(VmRecord vm, NodeId from, NodeId to, CancellationToken token)
    {
        CatalogSnapshot now = await ReadAsync(token);
        if (now.View.Protections.GetValueOrDefault(vm.Id) is { IsComplete: false, IsDeleted: false } row
            && row.Owner == from && !now.View.Removals.ContainsKey(to))
        {
            // A refusal means that the other node was faster, which the next read shows.
            await proposals.ProposeAsync(
                new ConsensusCommand.PutProtection(row with { Owner = to, Copy = row.Copy == to ? from : row.Copy }, row.ChangedIndex), Timeout, token);
            if ((await ReadAsync(token)).View.Protections.GetValueOrDefault(vm.Id)?.Owner == from)
            {
                throw Errors.Unavailable($"the Raft log has not given VM '{vm.Name}' to its new node yet", Remedy.ShowVoters);
            }
        }
    }

    /// <summary>Takes the row of a VM that has moved to this node.</summary>
    /// <inheritdoc cref="HandOverAsync"/>
    public async Task SucceedAsync(VmRecord vm, CancellationToken token)
    {
        if (vm.Predecessor is { } predecessor)
        {
            await HandOverAsync(vm, predecessor, self.Id, token);
            table.Change(vm, v => v with { Predecessor = null });
        }
    }

    /// <summary>Makes the row of a VM that is being deleted a tombstone. Call this before the files are deleted.</summary>
    /// <inheritdoc cref="HandOverAsync"/>
    public async Task RecordDeletionAsync(VmRecord vm, CancellationToken token)
    {
        if (MayHaveRow(vm))
        {
            await SucceedAsync(vm, token);
            if ((await ReadAsync(token)).View.Protections.GetValueOrDefault(vm.Id) is { IsDeleted: false } row && row.Owner == self.Id)
            {
                // Data disks outlast the VM. If one of them is missing here, the replica may be the last one.
                bool isNeeded = vm.KeepDisk || (!vm.Disks.IsEmpty && disks.FaultOf(vm) is not null);
                await ProposeAsync(new ConsensusCommand.EndReplication(vm.Id, row.ChangedIndex, isNeeded ? ReplicationEnd.DeletedKeepingDisks : ReplicationEnd.Deleted), token);
            }
        }
    }

    /// <summary>Ends a VM whose row names another node or is a tombstone. Its disks stay until <see cref="VmStandby"/> has compared their labels.</summary>
    /// <inheritdoc cref="HandOverAsync"/>
    public async Task GiveUpAsync(VmRecord vm, LocalVm local, CancellationToken token)
    {
        // After a restart of the host, the catalog may be old.
        CatalogSnapshot now = await ReadAsync(token);
        if (now.View.Protections.GetValueOrDefault(vm.Id) is not { } row || (row.Owner == self.Id && !row.IsDeleted))
        {
            return;
        }

        // A recovered log can lack the move to this node. Nobody can have replaced a VM that runs without a replica, so it stays if the
        // named node does not have it.
        if (vm.Protection is not { IsDegraded: false } && row is { IsComplete: false, IsDeleted: false } && disks.FaultOf(vm) is null)
        {
            VmHolding? there = now.View.Removals.ContainsKey(row.Owner) ? VmHolding.Nothing : await AskAsync(row.Owner, vm.Id, token);
            if (there is { Phase: null })
            {
                await HandOverAsync(vm, row.Owner, self.Id, token);
                return;
            }

            if (there is { Phase: VmPhase.Leaving or VmPhase.Standby }
                || (there is null && !now.View.Vms.Any(v => v.Node == row.Owner && v.Fact.Id == vm.Id)))
            {
                throw NotOwner(vm, row, now);
            }
        }

        GiveUp(vm, local, row.Owner, row.IsDeleted ? FailoverText.EndOf(row, now, wasHere: true) : $"runs on node {now.NameOf(row.Owner)} by now");
    }

    /// <param name="cause">The text after the name of the VM.</param>
    public void GiveUp(VmRecord vm, LocalVm local, NodeId owner, string cause)
    {
        // A move or a deletion that has begun meanwhile asks the log itself.
        VmRecord? after = table.Change(vm, v => v.Phase != VmPhase.Ready && v.Protection is not { IsDegraded: false } ? v : v with
        {
            Phase = VmPhase.Standby,
            Move = null,
            RollbackSnapshot = null,
            KeepDisk = false,
            Predecessor = null,
            Protection = new VmProtection(owner, 0),
        });
        if (after?.Phase == VmPhase.Standby)
        {
            local.Status.Current.Process?.EndAtOnce();
            local.Event(EventTypes.VmGivenUp, $" {cause}, so node {self.Name} has ended it");
        }
    }

    /// <summary>The other node may remove its replica after the answer. The marks protect the disks in a shared root.</summary>
    private void MarkRoots(VmRecord vm)
    {
        foreach (string? storage in new DiskStore(directories).StoragesOf(vm))
        {
            try
            {
                directories.Sharing.Mark(storage);
            }
            catch (RefusedException)
            {
                // The answer says that the disks cannot be read, and a failover needs it.
            }
        }
    }

    private IEnumerable<DiskHistory> OtherHistoriesOf(UInt128 id, VmRecord? vm)
    {
        DiskLabel? present = vm is null ? null : _labels.Of(vm);
        return present?.History is { } history
            ? [history]
            : disposal.LabelsOf(id).Select(label => label.History).OfType<DiskHistory>();
    }

    private async Task<ConfirmedView> ConfirmAsync(CancellationToken token) => await log.ReadAsync(ConfirmedCatalog.Timeout, token) switch
    {
        { Doubt: { } doubt } => throw Errors.Unavailable(doubt, Remedy.ShowVoters),
        var confirmed => confirmed,
    };

    private static RefusedException NotOwner(VmRecord vm, ProtectionFact row, CatalogSnapshot now) =>
        Errors.Precondition($"the Raft log names node {now.NameOf(row.Owner)} as the owner of VM '{vm.Name}'", Remedy.ListNodes);
}
