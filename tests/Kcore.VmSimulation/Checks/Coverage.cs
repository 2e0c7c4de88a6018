using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Consensus.State;
using Kcore.Daemon.Vms.Records;
using Kcore.VmSimulation.Nodes;
using Kcore.VmSimulation.Qemu;

namespace Kcore.VmSimulation.Checks;

/// <summary>Rare situations in which a bug would lose data or run a VM twice.</summary>
internal enum Situation
{
    /// <summary>The source of a live move restarts at the decision, and asks the log where the guest belongs.</summary>
    SourceAsksLog,

    /// <summary>The source has handed a VM over, and the target does not have it.</summary>
    TargetLacksVm,

    /// <summary>The target has the whole guest, and proposes the hand-over because the source is silent.</summary>
    TargetClaimsGuest,

    /// <summary>The target takes a VM over without a request of the source.</summary>
    TargetKeepsVm,

    /// <summary>The target deletes what it has received without a request of the source.</summary>
    TargetForgetsVm,

    /// <summary>A guest that was frozen for the lack of a lease continues with its replica.</summary>
    FrozenGuestContinues,

    /// <summary>The node of a replica refuses a connection of the owner, because it has proposed the failover.</summary>
    OldOwnerIsRefused,

    /// <summary>A user fails a VM over while its owner is silent.</summary>
    FailoverWithoutOwner,

    /// <summary>A user fails a VM over to an outdated replica.</summary>
    ForcedFailover,

    /// <summary>A recovered log lacks a move, and the node that has the VM takes the row.</summary>
    RecoveredLogLacksMove,

    /// <summary>All hosts lose their power, and a VM starts with its replica because its owner stays dead.</summary>
    FailoverAfterSiteOutage,

    /// <summary>A replica that was cut short counts again, and has all writes.</summary>
    ShortReplicaIsRepaired,

    /// <summary>The periodic comparison repairs a block that has changed without a trace.</summary>
    SpoiledReplicaIsRepaired,

    /// <summary>A failover to a node without memory is refused, and the guest keeps running.</summary>
    HopelessFailoverIsRefused,

    /// <summary>The owner is dead and the replica is cut short, so the replica makes way for a restore.</summary>
    UnusableReplicaIsSetAside,

    /// <summary>A host boots after its VM was abandoned.</summary>
    HostOfAbandonedVmReturns,

    /// <summary>A replica leaves a node that its VM cannot reach, and stays at the next cut.</summary>
    ReplicaMovesOnceAfterCuts,

    /// <summary>A VM fails over from a hanging drive, which returns later.</summary>
    VmLeavesHangingDrive,

    /// <summary>A replica on a hanging drive is made anew on a third node.</summary>
    ReplicaLeavesHangingDrive,

    /// <summary>A replica counts again after a restart of its VM, without a comparison of the disks.</summary>
    RestartSendsOnlyChanges,

    /// <summary>The power fails between the end of a hypervisor and the protection of the next one.</summary>
    PowerFailsDuringRestart,

    /// <summary>A VM has passed the <see cref="PowerCutCheck"/>.</summary>
    ProtectedVmSurvivesPowerCut,

    /// <summary>The same, while an older fault of a drive, a host or a link lasts.</summary>
    PowerCutFollowsLastingFault,

    /// <summary>A guest reads a bad sector, and its VM fails over.</summary>
    VmLeavesBadSector,

    /// <summary>A VM fails over from a host that has booted without its drive.</summary>
    VmLeavesAbsentDrive,

    /// <summary>A node keeps a replica although another one of its storages is dead.</summary>
    ReplicaStaysBesideDeadStorage,

    /// <summary>A guest goes on without its replica although its node cannot store this.</summary>
    GuestIsReleasedOnFullSystemDrive,

    /// <summary>A drive returns wrong data after a power cut, and the right data of the replica survives its update.</summary>
    WrongDataSparesReplica,

    /// <summary>The same for a migration, a failover, or the move of a replica.</summary>
    CommandSparesRightData,

    /// <summary>The periodic comparison finds that a drive returns wrong data, and the VM continues with its replica.</summary>
    VmLeavesWrongData,

    /// <summary>The node of a replica is drained and rebooted, and gets only the changes afterwards.</summary>
    ReplicaOutlastsMaintenance,

    /// <summary>A replica moves to another node, and the old one counts until only the last changes are missing.</summary>
    ReplicaCountsWhileItMoves,

    /// <summary>A failover does not wait for the lease, because the owner has released the claim.</summary>
    FailoverFollowsRelease,
}

/// <summary>Counts the situations that a run has reached. It sees only stored records, requests between nodes, proposals and processes.</summary>
internal sealed class Coverage(SimulatedCluster cluster)
{
    private readonly HashSet<SimulatedQemu> _frozen = [];

    /// <summary>The daemons that have proposed a failover, until the VM is theirs.</summary>
    private readonly HashSet<(SimulatedDaemon? Daemon, UInt128 Vm)> _takingOver = [];

    /// <summary>When each node was last asked to begin or to end a move.</summary>
    private readonly Dictionary<SimulatedNode, TimeSpan> _askedAt = [];

    public HashSet<Situation> Reached { get; } = [];

    public void Note(Situation situation, bool isReached = true)
    {
        if (isReached && Reached.Add(situation))
        {
            cluster.Scheduler.Note($"reached: {situation}");
        }
    }

    public bool IsTakingOver(SimulatedNode node, UInt128 vm) => _takingOver.Contains((node.Daemon, vm));

    /// <param name="after">Null if the record was removed.</param>
    public void Stored(SimulatedNode node, VmRecord before, VmRecord? after)
    {
        Note(Situation.SourceAsksLog, before.Move is { Stage: MoveStage.Asking } && after?.Move?.Stage != MoveStage.Asking);
        bool isUnasked = before.Phase == VmPhase.Arriving && cluster.Scheduler.Now - _askedAt.GetValueOrDefault(node) > TimeSpan.FromSeconds(10);
        Note(Situation.TargetKeepsVm, isUnasked && after is { Phase: VmPhase.Ready });
        Note(Situation.TargetForgetsVm, isUnasked && after is null or { Phase: VmPhase.Standby });
        if (before.Phase == VmPhase.Standby && after is { Phase: VmPhase.Ready } && _takingOver.Remove((node.Daemon, before.Id)))
        {
            Note(Situation.FailoverAfterSiteOutage, before.Protection?.Peer is { } owner && cluster[owner].DiedAt == cluster.LostPowerAt);
        }
    }

    public void Proposed(SimulatedNode node, ConsensusCommand command)
    {
        switch (command)
        {
            case ConsensusCommand.HandOver:
                Note(
                    Situation.TargetClaimsGuest,
                    node.Records.All(vm => vm.Phase != VmPhase.Leaving) && node.Records.Any(vm => vm is { Phase: VmPhase.Arriving, Move.IsReceived: true }));
                break;
            case ConsensusCommand.FailOver takeOver:
                _takingOver.Add((node.Daemon, takeOver.Vm));
                ProtectionFact? claimed = cluster.Log.Protections.GetValueOrDefault(takeOver.Vm);
                Note(Situation.FailoverFollowsRelease, node.Daemon?.View.Current.Current.View.FactOfOwner(claimed)?.ReleasedClaim > 0);
                break;
            case ConsensusCommand.PutProtection { Row: var row }:
                Note(
                    Situation.RecoveredLogLacksMove,
                    cluster.Log.State.Epoch > 1 && row.Owner == node.Id && cluster.Log.Protections.GetValueOrDefault(row.Vm)?.Owner is { } named
                        && named != node.Id && node.Records.Any(vm => vm.Id == row.Vm && vm is { Phase: VmPhase.Ready, Predecessor: null }));
                break;
        }
    }

    /// <param name="request">The name of the method in <see cref="PeerCalls"/>.</param>
    public void Requested(string request, SimulatedNode server)
    {
        if (request is nameof(PeerCalls.TakeOverAsync) or nameof(PeerCalls.ForgetAsync) or nameof(PeerCalls.AnnounceAsync))
        {
            _askedAt[server] = cluster.Scheduler.Now;
        }
    }

    /// <inheritdoc cref="Requested"/>
    public void Refused(string request, SimulatedNode caller, SimulatedNode server, RefusedException refusal)
    {
        bool isMissing = refusal.Problem.Code == ErrorCode.NotFound;
        Note(Situation.TargetLacksVm, isMissing && request == nameof(PeerCalls.TakeOverAsync));
        Note(Situation.OldOwnerIsRefused, isMissing && request == nameof(PeerCalls.ConnectAsync) && caller.Records.Any(vm =>
            vm.Protection is { IsDegraded: false } && IsTakingOver(server, vm.Id) && cluster.Log.Protections.GetValueOrDefault(vm.Id) is { IsClaimed: true }));
    }

    /// <summary>Call this at least once a second.</summary>
    public void LookAtGuests()
    {
        foreach (SimulatedNode node in cluster.Nodes)
        {
            foreach (SimulatedQemu guest in node.Machine.Hypervisors.Where(qemu => qemu.Process.IsFrozen ? !_frozen.Add(qemu) : _frozen.Remove(qemu)))
            {
                Note(
                    Situation.FrozenGuestContinues,
                    guest.Runs && guest.Blocks.Disks.All(disk => disk.HasQuorum) && node.Find(guest.Vm)?.Protection is { IsDegraded: false });
            }
        }
    }
}
