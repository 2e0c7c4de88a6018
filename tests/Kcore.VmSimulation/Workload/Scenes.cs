using Kcore.Daemon.Vms.HighAvailability;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Running;
using Kcore.VmSimulation.Checks;
using Kcore.VmSimulation.Nodes;
using Kcore.VmSimulation.Runtime;

namespace Kcore.VmSimulation.Workload;

internal enum Scene
{
    SourceRestartsAtDecision,
    SourceFailsAtDecision,
    TargetMissesUndoing,
    VmMovesOn,
    OwnerReturnsLate,
    OwnerDiesAlone,
    OwnerIsShutDownForGood,
    SiteLosesOwner,
    LogLacksMove,
    LeaseRunsOut,
    MoveToReplica,
    PeerStopsDuringPause,
    PeerFailsDuringPause,
    OwnerStopsLast,
    OwnerStopsWithoutQuorum,
    ReplicaOfStoppedVmIsCut,
    QuorumEndsDuringPause,
    DaemonEndsDuringRestart,
    DriveOfReplicaHangs,
    FrozenGuestMoves,
    OwnerReturnsUnmounted,
    DaemonEndsDuringRelease,
    DriveOfOwnerHangs,
    DaemonEndsDuringStop,
    OtherDriveFails,
    GuestRestarts,
    LostDiskMoves,
    MoveEndsDuringRelease,
    GuestReadsTwoBadSectors,
    RestartAfterBadSector,
    DriveIsAbsentAtBoot,
    ArchiveOfReplicaDies,
    SystemDriveOfOwnerIsFull,
    SystemDriveOfReplicaIsFull,
    WitnessLosesDrive,
    ReplicaLacksWitness,
    DiskIsAddedToFullStorage,
    DiskGrowsOnFullSystemDrive,
    RenameBesideDeadStorage,
    ReplicaDiesAfterItsClaim,
    LeaderIsLostAfterClaim,
    TargetCannotFlush,
    ReplicaGoesBackInTime,
    OfflineMoveFollowsUndoing,
    CutAfterTwoBadSectors,
    DiskIsDetached,
    DaemonStopsDuringDiskMove,
    ProtectionEndsDuringHang,
    SourceMissesDeletion,
    RollbackLosesPower,
    BothDrivesAreFull,
    BothDrivesHangAtClaim,
    OwnerComesAndGoes,
    BadSectorDuringChange,
    ReplicaDiesDuringHang,
    SourceIsRemovedBeforeItsNics,
    ReplicaIsCutAfterItsFailover,
    BootAfterTwoBadSectors,
    OwnerMissesEndOfProtection,
}

/// <summary>Sequences of commands and faults that chance rarely finds. Each waits for the moment that matters, and ends if it does not come.</summary>
/// <param name="owner">The node of the VM at the beginning.</param>
/// <param name="peer">The node of its replica.</param>
internal sealed partial class Scenes(
    SimulatedCluster cluster, Users users, Faults faults, PowerCutCheck check, Wish wish, SimulatedNode owner, SimulatedNode peer)
{
    private Scheduler Scheduler => cluster.Scheduler;

    private SimulatedNode Third => cluster.Nodes.Find(node => node != owner && node != peer && !node.IsWitness) ?? peer;

    public Task PlayAsync(Scene scene) => scene switch
    {
        Scene.SourceRestartsAtDecision => InterruptMoveAsync(
            (source, _) => source is { Move.Stage: MoveStage.Sending },
            async _ =>
            {
                await Scheduler.AfterNotesAsync(1 + Scheduler.Random.Next(8), TimeSpan.FromSeconds(3));
                await faults.CauseAsync(Fault.Crash, owner, () => Scheduler.DelayAsync(Scheduler.Between(0.3, 10)));
            }),
        Scene.SourceFailsAtDecision => InterruptMoveAsync(
            (_, target) => target is { Move.IsReceived: true },
            target => faults.CauseAsync(Scheduler.Pick([Fault.Crash, Fault.PowerCut]), owner, () => HasAsync(target, VmPhase.Ready))),
        Scene.TargetMissesUndoing => InterruptMoveAsync(
            (_, target) => target is { Phase: VmPhase.Arriving },
            async target =>
            {
                await faults.CauseAsync(Fault.Crash, target, () => HasAsync(owner, VmPhase.Ready));
                await Scheduler.UntilAsync(() => target.Find(wish.Vm) is not { Phase: VmPhase.Arriving }, 60);
            }),
        Scene.VmMovesOn => InterruptMoveAsync(
            (source, _) => source is { Move.Stage: MoveStage.HandedOver },
            target => faults.CauseAsync(Fault.Crash, owner, async () =>
            {
                await HasAsync(target, VmPhase.Ready);
                await Scheduler.DelayAsync(TimeSpan.FromSeconds(3));
                await users.GiveAsync(Command.Unprotect, wish, target);
                await users.GiveAsync(Command.Move, wish, target, target == peer ? Third : peer);
                await Scheduler.UntilAsync(() => target.Find(wish.Vm) is null, 20);
            })),
        Scene.SourceMissesDeletion => InterruptMoveAsync(
            (_, target) => target is { Move.IsReceived: true },
            target => faults.CauseAsync(Fault.Split, owner, async () =>
            {
                await HasAsync(target, VmPhase.Ready);
                await Scheduler.DelayAsync(TimeSpan.FromSeconds(10));
                await users.GiveAsync(Command.Delete, wish, target);
            })),
        Scene.OwnerComesAndGoes => CutOwnerBrieflyAsync(),
        Scene.BadSectorDuringChange => ReadBadSectorDuringChangeAsync(),
        Scene.ReplicaDiesDuringHang => LoseReplicaDuringHangAsync(),
        Scene.SourceIsRemovedBeforeItsNics => RemoveSourceAsync(),
        Scene.ReplicaIsCutAfterItsFailover => CutReplicaAfterFailoverAsync(),
        Scene.OwnerReturnsLate => ReturnLateAsync(),
        Scene.OwnerDiesAlone => DieAloneAsync(),
        Scene.OwnerIsShutDownForGood => faults.CauseAsync(Fault.ShutDownForGood, owner),
        Scene.SiteLosesOwner => faults.CauseAsync(Fault.SiteLosesHost, owner),
        Scene.LogLacksMove => LoseMoveAsync(),
        Scene.LeaseRunsOut => faults.CauseAsync(Fault.Election, owner, () => Scheduler.DelayAsync(Scheduler.Between(11, 20))),
        Scene.MoveToReplica => MoveToReplicaAsync(),
        Scene.PeerStopsDuringPause => InterruptPauseAsync(Fault.RestartDaemon),
        Scene.PeerFailsDuringPause => InterruptPauseAsync(Fault.PowerCut),
        Scene.QuorumEndsDuringPause => InterruptPauseAsync(Fault.Election),
        Scene.OwnerStopsLast => StopOwnerLastAsync(),
        Scene.OwnerStopsWithoutQuorum => StopWithoutQuorumAsync(),
        Scene.FrozenGuestMoves => InterruptMoveAsync(
            (source, _) => source is { Phase: VmPhase.Leaving, Protection.IsDegraded: false },
            async _ =>
            {
                await StopWithoutQuorumAsync();
                await DemandGuestAsync("a guest stays frozen in its move");
            }),
        Scene.OwnerReturnsUnmounted => ReturnUnmountedAsync(),
        Scene.DaemonEndsDuringRestart => InterruptRestartAsync(),
        Scene.GuestRestarts => RestartTwiceAsync(),
        Scene.DaemonEndsDuringRelease => InterruptReleaseAsync(),
        Scene.MoveEndsDuringRelease => CancelReleasesAsync(),
        Scene.LostDiskMoves => MoveLostDiskAsync(),
        Scene.DaemonEndsDuringStop => InterruptStopAsync(),
        Scene.DriveOfOwnerHangs => new DriveScenes(cluster, wish, owner, peer).HangOwnerAsync(),
        Scene.DriveOfReplicaHangs => new DriveScenes(cluster, wish, owner, peer).HangReplicaAsync(),
        Scene.OtherDriveFails => new DriveScenes(cluster, wish, owner, peer).FailOtherDriveAsync(users),
        Scene.GuestReadsTwoBadSectors => ReadTwoBadSectorsAsync(_ => users.GiveAsync(Command.Restart, wish, peer)),
        Scene.CutAfterTwoBadSectors => ReadTwoBadSectorsAsync(CutFromPeerAsync),
        Scene.BootAfterTwoBadSectors => ReadTwoBadSectorsAsync(_ => RebootAtOnceAsync(peer)),
        Scene.OwnerMissesEndOfProtection => UnprotectAfterFailoverAsync(),
        Scene.RestartAfterBadSector => ReadBadSectorAsync(RestartSomehowAsync),
        Scene.DriveIsAbsentAtBoot => BootWithoutDriveAsync(),
        Scene.ArchiveOfReplicaDies => KillArchiveAsync(),
        Scene.SystemDriveOfOwnerIsFull => LoseReplicaWhileFullAsync(),
        Scene.SystemDriveOfReplicaIsFull => faults.CauseAsync(Fault.FullSystemDrive, peer, check.TryAsync),
        Scene.WitnessLosesDrive => faults.CauseAsync(Fault.DeadWitnessDrive, Witness, check.TryAsync),
        Scene.ReplicaLacksWitness => CutWitnessAsync(),
        Scene.RollbackLosesPower => CutPowerDuringRollbacksAsync(),
        Scene.BothDrivesAreFull => FillBothDrivesAsync(),
        Scene.BothDrivesHangAtClaim => HangBothDrivesAsync(),
        Scene.DiskIsAddedToFullStorage => AddDiskWhileFullAsync(),
        Scene.DiskGrowsOnFullSystemDrive => GrowDiskWhileFullAsync(),
        Scene.RenameBesideDeadStorage => RenameBesideDeadStorageAsync(),
        Scene.ReplicaDiesAfterItsClaim => LoseReplicaAfterClaimAsync(),
        Scene.LeaderIsLostAfterClaim => LoseLeaderAfterClaimsAsync(),
        Scene.TargetCannotFlush => MoveToFailingDrivesAsync(),
        Scene.ReplicaGoesBackInTime => RewindReplicaAsync(),
        Scene.OfflineMoveFollowsUndoing => MoveOfflineAfterUndoingAsync(),
        Scene.DiskIsDetached => DetachDiskAsync(),
        Scene.DaemonStopsDuringDiskMove => StopDuringDiskMoveAsync(),
        Scene.ProtectionEndsDuringHang => UnprotectDuringHangAsync(),
        _ => CutReplicaAsync(),
    };

    private bool IsProtected() => owner.Find(wish.Vm) is { } vm && Promises.IsProtected(owner, vm);

    private Task<bool> HasAsync(SimulatedNode node, VmPhase phase) => Scheduler.UntilAsync(() => node.Find(wish.Vm)?.Phase == phase, 90);

    /// <summary>The checks at the end are not enough, because a later command or fault can start the guest, or excuse it.</summary>
    private async Task DemandGuestAsync(string violation)
    {
        if (!await Scheduler.UntilAsync(() => cluster.Nodes.Exists(node => node.Machine.Hypervisors is [{ Runs: true }]), 120))
        {
            Scheduler.Fail($"{violation} ({wish.Vm})");
        }
    }

    /// <param name="isMoment">Receives the records of the source and the target.</param>
    /// <param name="interrupt">Receives the target.</param>
    private async Task InterruptMoveAsync(Func<VmRecord?, VmRecord?, bool> isMoment, Func<SimulatedNode, Task> interrupt)
    {
        SimulatedNode target = Scheduler.Pick([peer, Third]);
        Scheduler.Observe(users.GiveAsync(Command.Move, wish, owner, target));
        if (await Scheduler.AtOnceWhenAsync(() => isMoment(owner.Find(wish.Vm), target.Find(wish.Vm)), 30))
        {
            await interrupt(target);
        }
    }

    /// <summary>A fault begins while the guest is paused for the end of a synchronization. QEMU then flushes the replica, and the log is told.</summary>
    private async Task InterruptPauseAsync(Fault fault)
    {
        Scheduler.Observe(users.GiveAsync(Command.GrowDisk, wish, owner));
        if (await Scheduler.AtOnceWhenAsync(() => owner.Machine.Hypervisors is [{ State: "paused" }], 30))
        {
            await faults.CauseAsync(fault, peer, () => Scheduler.DelayAsync(TimeSpan.FromSeconds(50)));
        }
    }

    /// <summary>The hypervisor waits for its mirror when the drive returns, and only the loop of protected VMs ends this.</summary>
    private async Task UnprotectDuringHangAsync()
    {
        Scheduler.Observe(users.GiveAsync(Command.GrowDisk, wish, owner));
        if (await Scheduler.AtOnceWhenAsync(() => owner.Machine.Hypervisors is [{ LastCommand: "stop" }], 30))
        {
            owner.Machine.Data.IsHanging = true;
            await Scheduler.DelayAsync(TimeSpan.FromSeconds(30));
            await users.GiveAsync(Command.Unprotect, wish, owner);
            await Scheduler.DelayAsync(TimeSpan.FromSeconds(60));
            owner.Machine.Data.IsHanging = false;
            await DemandGuestAsync("a guest waits for its mirror after the end of its protection");
        }
    }

    /// <summary>A deleted replica that returned would become a disk of the VM after a failover.</summary>
    private async Task DetachDiskAsync()
    {
        await users.GiveAsync(Command.AttachDisk, wish, owner, peer);
        await Scheduler.UntilAsync(IsProtected, 60);
        string replica = Promises.Store.Of(peer.Find(wish.Vm)!)[^1].Path;
        await users.GiveAsync(Command.DetachDisk, wish, owner);
        await DemandAsync(() => peer.Machine.Find(replica) is null && IsProtected(), 120, "a detached disk keeps its replica");
        await DemandAsync(() => !peer.Machine.VolumeOf(replica).MayHave(replica), 0, "a power cut could bring a deleted replica back");
    }

    private async Task StopDuringDiskMoveAsync()
    {
        await users.GiveAsync(Command.Unprotect, wish, owner);
        await users.GiveAsync(Command.AttachDisk, wish, owner, peer);
        Scheduler.Observe(users.GiveAsync(Command.MoveDisk, wish, owner));
        if (await Scheduler.AtOnceWhenAsync(() => owner.Machine.Hypervisors is [{ State: "paused" }], 30))
        {
            await owner.Daemon!.StopAsync();
            await DemandAsync(() => RunsOn(owner), 0, "a daemon stops, and leaves its guest paused");
            owner.Start();
        }
    }

    /// <summary>The daemon ends when the old hypervisor is gone, and the record no longer shows the restart.</summary>
    private async Task InterruptRestartAsync()
    {
        int starts = owner.Find(wish.Vm)!.Starts;
        Scheduler.Observe(users.GiveAsync(Command.Restart, wish, owner, peer));
        if (await Scheduler.AtOnceWhenAsync(() => owner.Find(wish.Vm)?.Starts > starts, 60))
        {
            await faults.CauseAsync(Fault.Crash, owner, () => Scheduler.DelayAsync(Scheduler.Between(0.3, 5)));
            await DemandGuestAsync("a restart leaves the VM off");
        }
    }

    /// <summary>The first restart must not read the whole disk. During the second one, the power of one or all hosts fails.</summary>
    private async Task RestartTwiceAsync()
    {
        await users.GiveAsync(Command.Restart, wish, owner, peer);
        if (owner.Daemon!.Get<LocalVms>().Of(owner.Find(wish.Vm)!).Status.Current.Size is null)
        {
            Scheduler.Fail($"the status of a restarted VM lacks the size of its guest ({wish.Vm})");
        }

        if (!await Scheduler.UntilAsync(() => owner.Machine.Hypervisors is [{ Runs: true }] && IsProtected(), 60)
            || owner.Machine.Hypervisors is not [{ Blocks.WasCompared: false } restarted])
        {
            Scheduler.Fail($"a restart leaves the VM unprotected until its whole disk is read ({wish.Vm})");
            return;
        }

        cluster.Coverage.Note(Situation.RestartSendsOnlyChanges);
        await Scheduler.DelayAsync(Scheduler.Between(0.1, 8));
        Scheduler.Observe(users.GiveAsync(Command.Restart, wish, owner, peer));
        if (await Scheduler.AtOnceWhenAsync(() => !owner.Machine.Hypervisors.Contains(restarted), 60))
        {
            await Scheduler.AfterNotesAsync(1 + Scheduler.Random.Next(40), TimeSpan.FromSeconds(3));
            cluster.Coverage.Note(Situation.PowerFailsDuringRestart);
            await faults.CauseAsync(Scheduler.Pick([Fault.PowerCut, Fault.SiteLosesHost]), Scheduler.Pick([owner, peer]));
        }
    }

    /// <summary>The guest needs its disks to shut down, and the relay to their replica ends with the daemon.</summary>
    private async Task InterruptStopAsync()
    {
        Scheduler.Observe(users.GiveAsync(Command.Stop, wish, owner, peer));
        if (await Scheduler.AtOnceWhenAsync(() => owner.Find(wish.Vm) is { IsWanted: false }, 30))
        {
            await faults.CauseAsync(Fault.Crash, owner, () => Scheduler.DelayAsync(Scheduler.Between(2, 5)));
            await Scheduler.DelayAsync(TimeSpan.FromSeconds(60));
        }
    }

    /// <summary>A move first releases the guest from its replica. The command for this flushes the replica, so QEMU hangs if the relay ends.</summary>
    private Task InterruptReleaseAsync() => InterruptMoveAsync(
        (source, _) => source is { Phase: VmPhase.Leaving } && owner.Machine.Hypervisors is [{ LastCommand: "blockdev-reopen" }],
        async target =>
        {
            await faults.CauseAsync(Fault.Crash, owner, () => Scheduler.DelayAsync(Scheduler.Between(2, 5)));
            if (await Scheduler.AtOnceWhenAsync(() => target.Find(wish.Vm) is { Phase: VmPhase.Arriving }, 60)
                && owner.Machine.Hypervisors.Exists(qemu => qemu.Blocks.HasQuorum()))
            {
                Scheduler.Fail($"a migration begins while the hypervisor has a mirror, for which its pause could wait ({wish.Vm})");
            }

            if (!await Scheduler.UntilAsync(() => owner.Find(wish.Vm) is not { Phase: VmPhase.Leaving or VmPhase.RollingBack }, 120))
            {
                Scheduler.Fail($"a move waits for a hypervisor that waits for its mirror ({wish.Vm})");
            }
        });

    /// <summary>A user cancels moves whose mirror already discards writes. Only some cancellations interrupt the release.</summary>
    private async Task CancelReleasesAsync()
    {
        for (int move = 0; move < 10 && await Scheduler.UntilAsync(IsProtected, 60); move++)
        {
            await InterruptMoveAsync(
                (source, _) => source is { Phase: VmPhase.Leaving, Protection.IsDegraded: true },
                _ => users.GiveAsync(Command.Move, wish, owner, owner));
            await Scheduler.DelayAsync(TimeSpan.FromSeconds(5));
        }
    }

    /// <summary>The target does not hear that a live migration was undone, so its hypervisor still waits when the next move begins.</summary>
    private Task MoveOfflineAfterUndoingAsync() => InterruptMoveAsync(
        (source, _) => source is { Move.Stage: MoveStage.Sending },
        async target =>
        {
            await faults.CauseAsync(Fault.Split, target, () => users.GiveAsync(Command.Move, wish, owner, owner));
            await Scheduler.DelayAsync(TimeSpan.FromSeconds(3));
            await users.GiveAsync(Command.MoveOffline, wish, owner, target);
            await DemandGuestAsync("the hypervisor of an undone migration keeps the guest from starting");
        });

    /// <summary>The replica is the last copy of the disk. The VM is off, so no hypervisor reports the loss before the move.</summary>
    private async Task MoveLostDiskAsync()
    {
        await users.GiveAsync(Command.Stop, wish, owner);
        await Scheduler.DelayAsync(TimeSpan.FromSeconds(20));
        await faults.CauseAsync(Fault.LostDisk, owner);
        await users.GiveAsync(Command.MoveOffline, wish, owner, Third);
    }

    /// <summary>The daemon cannot release the guest from its replica, so it leaves the guest frozen.</summary>
    private Task StopWithoutQuorumAsync() =>
        faults.CauseAsync(Fault.Election, owner, () => Task.WhenAll(owner.Daemon!.StopAsync(), Scheduler.DelayAsync(TimeSpan.FromSeconds(25))));

    /// <summary>After a failover, the former node boots without the file system that has the old disk. A user moves the VM back.</summary>
    private Task ReturnUnmountedAsync() => faults.CauseAsync(Fault.PowerCut, owner, async () =>
    {
        await HasAsync(peer, VmPhase.Ready);
        owner.Machine.Boot(mountsData: false);
        owner.Start();
        await Scheduler.DelayAsync(TimeSpan.FromSeconds(40));
        await users.GiveAsync(Command.Move, wish, peer, owner);
        await Scheduler.DelayAsync(TimeSpan.FromSeconds(20));
        await owner.Daemon!.StopAsync();
        owner.Machine.PowerOff(isOrderly: true);
    });

    /// <summary>The quorum ends while the replica still works.</summary>
    private async Task StopOwnerLastAsync()
    {
        await Scheduler.DelayAsync(TimeSpan.FromSeconds(6));
        await faults.StopDaemonsAsync([.. cluster.Nodes.Except([owner, peer]), peer, owner]);
    }

    /// <summary>Nothing but its size shows the damage of this replica. A move then wants to make it the disk.</summary>
    private async Task CutReplicaAsync()
    {
        await Scheduler.DelayAsync(TimeSpan.FromSeconds(20));
        await users.GiveAsync(Command.Stop, wish, owner);
        await Scheduler.DelayAsync(TimeSpan.FromSeconds(3));
        await faults.CauseAsync(Fault.ShortReplica, peer);
        await Scheduler.DelayAsync(Scheduler.Between(1, 4));
        await users.GiveAsync(Command.Move, wish, owner, peer);
    }

    /// <summary>Other commands may be refused. This one has no reason to fail, and uses more code than any other.</summary>
    private async Task MoveToReplicaAsync()
    {
        await users.GiveAsync(Command.Move, wish, owner, peer);
        if (!await HasAsync(peer, VmPhase.Ready))
        {
            Scheduler.Fail($"a live move to the replica fails without any fault ({wish.Vm})");
        }
    }

    /// <summary>The owner is cut off until the other node has proposed the failover, and the log is slow to decide.</summary>
    private async Task ReturnLateAsync()
    {
        UInt128 id = owner.Find(wish.Vm)!.Id;
        await faults.CauseAsync(Fault.Split, owner, () => Scheduler.AtOnceWhenAsync(() => cluster.Coverage.IsTakingOver(peer, id), 60));
        await faults.CauseAsync(Fault.Election, peer, () => Scheduler.DelayAsync(Scheduler.Between(2, 5)));
    }

    /// <summary>
    /// The owner sees a claim, and cannot remove it for lack of a leader. Its paused guest must survive. Only a retry just after the end
    /// of the lease is dangerous, so this repeats.
    /// </summary>
    private async Task LoseLeaderAfterClaimsAsync()
    {
        UInt128 id = owner.Find(wish.Vm)!.Id;
        for (int claim = 0; claim < 8 && await Scheduler.UntilAsync(IsProtected, 60); claim++)
        {
            await Scheduler.DelayAsync(Scheduler.Between(1, 4));
            cluster.Log.Apply(ProtectionRules.Command(ReplicaStep.Claim, cluster.Log.Protections[id], []));
            await Scheduler.AtOnceWhenAsync(() => owner.Daemon!.View.Current.Current.View.Protections[id].IsClaimed, 5);
            await faults.CauseAsync(Fault.Election, peer, () => Scheduler.DelayAsync(Scheduler.Between(14, 16)));
        }
    }

    /// <summary>Only the row in the log tells the former owner that its disk is old.</summary>
    private Task UnprotectAfterFailoverAsync() => faults.CauseAsync(Fault.PowerCut, owner, async () =>
    {
        await HasAsync(peer, VmPhase.Ready);
        await Scheduler.DelayAsync(TimeSpan.FromSeconds(10));
        await users.GiveAsync(Command.Unprotect, wish, peer);
        await Scheduler.DelayAsync(TimeSpan.FromSeconds(20));
    });

    /// <summary>The owner goes on without its replica and fails. Either it stays dead, or it returns after a forced failover.</summary>
    private async Task DieAloneAsync()
    {
        await users.GiveAsync(Command.Protect, wish, owner, peer);
        await Scheduler.UntilAsync(IsProtected, 30);
        await faults.CauseAsync(Fault.Crash, peer, () => Scheduler.DelayAsync(Scheduler.Between(15, 30)));
        await faults.CauseAsync(Scheduler.Pick([Fault.DeadHost, Fault.Repair, Fault.Repair]), owner, () => HasAsync(peer, VmPhase.Ready));
    }

    /// <summary>A VM moves while a voter is off, and the cluster continues with the log of this voter.</summary>
    private async Task LoseMoveAsync()
    {
        await users.GiveAsync(Command.Unprotect, wish, owner);
        await Scheduler.DelayAsync(TimeSpan.FromSeconds(5));
        SimulatedNode survivor = cluster.Log.Voters.Last(voter => voter != owner && voter != peer);
        await faults.CauseAsync(Fault.Recovery, survivor, async () =>
        {
            await users.GiveAsync(Command.Move, wish, owner, peer);
            await Scheduler.DelayAsync(TimeSpan.FromSeconds(5));
        });
    }
}
