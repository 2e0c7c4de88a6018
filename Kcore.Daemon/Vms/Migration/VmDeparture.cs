using System.Collections.Immutable;
using System.Net.Sockets;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Consensus;
using Kcore.Daemon.Events;
using Kcore.Daemon.Nics;
using Kcore.Daemon.Persistence;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Programs;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Vms.Consoles;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Images;
using Kcore.Daemon.Vms.Monitors;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Replication;
using Kcore.Daemon.Vms.Running;
using Kcore.Gossip;

namespace Kcore.Daemon.Vms.Migration;

/// <summary>
/// Moves a VM from this node to another one, while its guest runs or is off. Each stage is stored before it begins and can be repeated, so even after a crash of either
/// node exactly one of them has a usable VM. <see cref="DepartureRules"/> chooses the next stage.
/// </summary>
internal sealed class VmDeparture(
    LocalNode self, VmTable table, VmDirectories directories, VmDisks disks, DiskDisposal disposal, IOwnerRows ownership, VmRunner runner, VmNics own,
    MoveService nics, ICatalog catalog, IConfirmedCatalog log, IVmDestination destination, ConsoleHub consoles, TimeProvider time)
{
    private static readonly TimeSpan Again = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan NewsTimeout = TimeSpan.FromSeconds(5);

    private readonly DiskStore _store = new(directories);
    private readonly SnapshotTransfer _snapshots = new(directories);
    private readonly TargetCopy _target = new(directories, destination, time);
    private readonly MigrationAnnouncement _announcement = new(catalog, directories, runner, own, destination, time);
    private readonly LeftDisks _left = new(directories, disks);

    /// <summary>Performs the next step of the move.</summary>
    /// <param name="vm">A VM in the phase <see cref="VmPhase.Leaving"/>.</param>
    /// <returns>How long to wait before the next step.</returns>
    public async Task<TimeSpan> TurnAsync(VmRecord vm, LocalVm local, CancellationToken token)
    {
        VmMove move = vm.Move ?? new VmMove(Uid.NewRandom(), self.Id, MoveStage.TakingBack) { IsShutDown = true };
        try
        {
            switch (move.Stage)
            {
                case MoveStage.Copying:
                    local.Report(s => new VmStatus(VmState.Moving) { Process = s.Process, StartedAt = s.StartedAt, Size = s.Size, HypervisorVersion = s.HypervisorVersion });
                    await CopyAsync(vm, local, move, token);
                    break;
                case MoveStage.Sending:
                    // The daemon was restarted meanwhile.
                    Advance(vm, MoveNews.Failed);
                    break;
                case MoveStage.Asking:
                    bool stays = await nics.AbortAsync(move.Decision!.Value, vm.Nics[0].NameIn(vm.Name), vm.Nics[0].Network, token);
                    Advance(vm, stays ? MoveNews.Aborted : MoveNews.HandedOver);
                    break;
                case MoveStage.TakingBack:
                    await TakeBackAsync(vm, local, move, token);
                    break;
                case MoveStage.HandedOver:
                    await HandOverAsync(vm, local, move, token);
                    break;
                default:
                    await RemoveAsync(vm, local, move, token);
                    break;
            }

            return TimeSpan.Zero;
        }
        catch (Exception e) when (IsTemporary(e, token))
        {
            local.Report(s => s with { State = VmState.Moving, Reason = e.Message, Progress = null });
            return Again;
        }
    }

    /// <summary>
    /// Asks the hypervisor whether it still has a part of the mirror to a replica. After a start of the daemon, nobody else knows this. The pause of a
    /// migration flushes such a part, and would wait for it for ever.
    /// </summary>
    /// <returns>Also true if the hypervisor does not answer.</returns>
    public async Task<bool> MayHaveMirrorAsync(VmRecord vm, LocalVm local, CancellationToken token)
    {
        try
        {
            QmpMonitor guest = await local.ConnectQemuAsync(directories.Of(vm), token);
            return (await guest.Blocks.NodesAsync(token)).Any(node => DiskGraph.IsOfQuorum(node.Name));
        }
        catch (IOException)
        {
            // It may be waiting for the mirror already. Only a hypervisor without a control connection is freed from this.
            await local.CloseMonitorAsync();
            return local.Status.Current.Process is { IsAlive: true };
        }
    }

    /// <summary>Asks for the move to be undone. Returns false if the other node is taking the VM over already.</summary>
    public bool TryCancel(VmRecord vm) => Advance(vm, MoveNews.Failed)?.Move is { Stage: MoveStage.TakingBack or MoveStage.Asking };

    /// <inheritdoc cref="MigrationAnnouncement.SendAsync"/>
    public Task<ImmutableArray<string>> AnnounceAsync(VmRecord vm, VmMove move, CancellationToken token) => _announcement.SendAsync(vm, move, token);

    /// <summary>
    /// Announces the VM and remembers what the user should know. Stores the history of the disks, because only disks with this history may be deleted after
    /// the move.
    /// </summary>
    private async Task BeginAsync(VmRecord vm, LocalVm local, VmMove move, CancellationToken token)
    {
        CheckDisks(vm);
        await ownership.CheckMoveAsync(vm, token);
        DiskHistory history = disks.Claim(vm);
        table.Change(vm, v => v.Move is { } m ? v with { Move = m with { History = history } } : v);
        ImmutableArray<string> warnings = await AnnounceAsync(vm, move with { History = history }, token);
        local.Report(s => s with { MoveWarnings = warnings });
    }

    /// <summary>Refuses to move a VM whose disks are not there.</summary>
    /// <exception cref="RefusedException">The error names the way to the copy, if the VM has one.</exception>
    public void CheckDisks(VmRecord vm)
    {
        _store.CheckSizes(vm, "move");
        if (disks.FaultOf(vm) is { } fault)
        {
            if (vm.Protection is null)
            {
                // The refusal for a data disk names the command that detaches it.
                _store.AllOf(vm);
            }

            Remedy next = vm.Protection?.Peer is null ? Remedy.ShowVm(vm.Name) : Remedy.FailOver(vm.Name);
            throw Errors.Precondition($"VM '{vm.Name}' cannot move: {fault}", next);
        }
    }

    /// <summary>Transfers the VM. If this fails, the move is undone. A user can cancel it.</summary>
    private async Task CopyAsync(VmRecord vm, LocalVm local, VmMove move, CancellationToken token)
    {
        using var limit = new TimeLimit(move.Limits?.Seconds is { } seconds ? TimeSpan.FromSeconds(seconds) : Timeout.InfiniteTimeSpan, time, token);
        try
        {
            bool isDone = await local.WhileAsync(
                v => v.Move?.Attempt == move.Attempt && v.Move.Stage is MoveStage.Copying or MoveStage.Sending,
                t => move.IsLive ? SendGuestAsync(vm, local, move, t) : SendDiskAsync(vm, local, move, t),
                limit.Token);
            if (isDone)
            {
                Advance(vm, move.IsLive ? MoveNews.HandedOver : MoveNews.Copied);
            }
        }
        catch (Exception e) when (IsTemporary(e, token))
        {
            string cause = e is OperationCanceledException ? $"node {NameOf(move)} or the hypervisor did not answer in time" : e.Message;
            Problem problem = limit.IsOver ? TimedOut(vm, move, local.Status.Current.Progress) : (e as RefusedException)?.Problem
                ?? new Problem(
                    ErrorCode.Unavailable,
                    $"VM '{vm.Name}' could not be transferred to node {NameOf(move)}",
                    [cause],
                    Remedy.Migrate(vm.Name, NameOf(move)));
            if (DriveErrors.FaultIn(e) is not null || problem.Details.Any(DriveErrors.IsNamedIn))
            {
                // The error may also be that of a snapshot, or of the other node.
                local.DiskMark.Suspect();
            }

            local.Report(s => s with { Progress = null, MoveProblem = problem });
            Advance(vm, MoveNews.Failed);
        }
    }

    /// <summary>Names an unreadable file as the cause. The request would report its error as a lost connection.</summary>
    private async Task ReadingAsync(VmRecord vm, string what, Remedy next, Task sending)
    {
        try
        {
            await sending;
        }
        catch (IOException e) when (DriveErrors.FaultIn(e) is { } fault)
        {
            throw Errors.Precondition($"VM '{vm.Name}' cannot move, because node {self.Name} cannot read {what}", next, fault);
        }
    }

    private Problem TimedOut(VmRecord vm, VmMove move, TransferProgress? progress) => new(
        ErrorCode.FailedPrecondition,
        $"the move of VM '{vm.Name}' was undone: it took longer than its time-out of {move.Limits!.Seconds} s",
        progress is null ? [] : [$"it had reached {progress.Text()}"],
        move.IsLive ? Remedy.Migrate(vm.Name, NameOf(move)) : Remedy.MigrateOffline(vm.Name, NameOf(move)));

    private async Task SendDiskAsync(VmRecord vm, LocalVm local, VmMove move, CancellationToken token)
    {
        VmFiles files = directories.Of(vm);
        await BeginAsync(vm, local, move, token);
        table.Change(vm, v => v.Move is { } m ? v with { Move = m with { IsShutDown = true } } : v);
        if (Host.Files.Exists(files.Start))
        {
            // Neither systemd nor a booting host may start the VM while its disk is copied, or after the other node has taken over.
            await runner.HoldAsync(vm, files, $"it moves to node {NameOf(move)}", token);
        }

        await runner.ShutDownAsync(vm, files, token);
        DiskSet set = _store.AllOf(vm);
        long total = set.Sum(d => d.DataBytes());
        CopyBases? copy = await _target.UpdateAsync(vm, move, p => Report(local, p), token);
        await destination.SendDiskAsync(
            move.Peer,
            vm.Id,
            copy,
            (to, t) => ReadingAsync(vm, "its disks", Remedy.ShowStatus, DiskStream.SendAsync(
                set, files.FirmwareVariables, to, sent => Report(local, GuestTransfer.ProgressOf(vm, sent, total)), t, files.Others,
                isEmpty: copy is not null, move.Limits?.Pace(time))),
            token);

        await SendFixedFilesAsync(vm, local, move, token);

        // Prepare all NICs before completing the first one, because only a preparation can fail.
        foreach (string step in (string[])["prepare", "complete"])
        {
            foreach (VmNic nic in vm.Nics)
            {
                await nics.MoveAsync(nic.Network, nic.NameIn(vm.Name), new MoveNicRequest { To = move.Peer.ToString(), Step = step }, token);
            }
        }
    }

    /// <summary>Sends all ISO files and snapshots. None can be added or deleted during a move.</summary>
    private async Task SendFixedFilesAsync(VmRecord vm, LocalVm local, VmMove move, CancellationToken token)
    {
        foreach ((MovingIso iso, string path) in new IsoTransfer(directories).Of(vm))
        {
            if (!await destination.SendIsoAsync(move.Peer, vm.Id, iso, null, token))
            {
                void Sent(long done, long total) => Report(local, new TransferProgress("ISO file", done, total));
                await destination.SendIsoAsync(
                    move.Peer, vm.Id, iso, (to, t) => DiskBlocks.SendAsync(path, to, Sent, t, move.Limits?.Pace(time)), token);
            }
        }

        foreach (SnapshotFiles snapshot in SnapshotFiles.Of(directories.Of(vm)))
        {
            await destination.SendSnapshotAsync(
                move.Peer, vm.Id, _snapshots.Describe(snapshot),
                (to, t) => ReadingAsync(
                    vm, $"its snapshot '{snapshot.Name}'", Remedy.ListSnapshots(vm.Name),
                    _snapshots.SendAsync(snapshot, to, p => Report(local, p), t, move.Limits?.Pace(time))),
                token);
        }
    }

    /// <summary>Transfers the disks and the memory of a running guest. The log decides which node continues it.</summary>
    private async Task SendGuestAsync(VmRecord vm, LocalVm local, VmMove move, CancellationToken token)
    {
        VmFiles files = directories.Of(vm);
        QmpMonitor guest = await local.ConnectQemuAsync(files, token);

        // An earlier attempt may have been interrupted by a restart of the daemon.
        await GuestTransfer.UndoAsync(guest, _store.Of(vm), token);
        await ReturnNicsAsync(vm, move, token);
        await BeginAsync(vm, local, move, token);
        IReadOnlyList<string> commandLine = MigrationAnnouncement.CommandLineOf(await runner.LookAsync(vm, files, token));
        var passes = MemoryPasses.For(LiveGuest.KindOf(commandLine), guest.Version, move.Limits);
        ImmutableArray<MoveId> moves = await nics.PrepareAsync(vm.Nics.Select(n => (n.NameIn(vm.Name), n.Network)), move.Peer, force: false, token);

        // A guest that has suspended itself cannot be paused for the last changes.
        CopyBases? copy = await guest.RunStateAsync(token) == "suspended" ? null : await _target.FindAsync(vm, move, token);
        await using var transfer = new GuestTransfer(guest, vm, _store.AllOf(vm), move, copy, files, destination, time);
        await transfer.SendFilesAsync(token);
        await SendFixedFilesAsync(vm, local, move, token);
        await destination.StartGuestAsync(move.Peer, vm.Id, token);
        await transfer.CopyDisksAsync(p => Report(local, p), token);

        // From now on, the guest may run on the other node. Neither systemd nor a booting host may start it here without the answer of the log.
        await runner.HoldAsync(vm, files, $"it moves to node {NameOf(move)}, and kcored decides where it runs", token);
        table.Change(vm, v => v.Move is { } m ? v with { Move = m with { Decision = moves[0], Stage = DepartureRules.Next(m.Stage, m.IsLive, MoveNews.Copied) } } : v);
        try
        {
            if (await transfer.SendMemoryAsync(passes, p => Report(local, p), token) is { } failure)
            {
                throw Errors.Precondition(
                    $"the move of VM '{vm.Name}' was undone: {failure}",
                    Remedy.MigrateOffline(vm.Name, NameOf(move)),
                    "--timeout lets a busy guest try for longer",
                    "--offline stops the VM first and starts it there");
            }

            // QEMU has sent zeros for what a file has lost meanwhile.
            _store.CheckSizes(vm, "move");
            if ((await log.ReadAsync(ConfirmedCatalog.Timeout, token)).Doubt is { } doubt)
            {
                throw Errors.Unavailable(
                    $"the Raft log decides which node runs VM '{vm.Name}', and it does not answer", Remedy.ShowVoters, doubt);
            }
        }
        catch
        {
            // The guest continues here without an answer of the log, because nobody can have proposed the hand-over yet.
            Advance(vm, MoveNews.Aborted);
            throw;
        }

        await transfer.CompleteAsync(token);
        await nics.HandOverAsync(moves, token);

        // The next stage asks the node again, so a failure does not matter here.
        await transfer.ContinueAsync(token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    /// <summary>Makes the VM usable on this node again, and continues its guest.</summary>
    private async Task TakeBackAsync(VmRecord vm, LocalVm local, VmMove move, CancellationToken token)
    {
        RunningProcess? process = (await runner.LookAsync(vm, directories.Of(vm), token)).Process;
        if (move.IsLive && process is not null)
        {
            await GuestTransfer.UndoAsync(await local.ConnectQemuAsync(directories.Of(vm), token), _store.Of(vm), token);
        }

        try
        {
            await ReturnNicsAsync(vm, move, token);
        }
        catch (RefusedException e) when (move.IsLive && e.Problem.Code == ErrorCode.Unavailable)
        {
            // There is no quorum. The guest runs on, and the next move or the leader ends the moves of its NICs.
        }

        try
        {
            await destination.ForgetAsync(move.Peer, vm.Id, token);
        }
        catch (RefusedException)
        {
            // The other node deletes its copy later, when it sees that the VM is usable on this node.
        }

        try
        {
            // The other node may keep what it has received. Later writes must not count as a part of it.
            if (move.History is not null && disks.FaultOf(vm) is null)
            {
                new DiskLabels(directories).Own(vm, h => h.NextEpoch());
            }
        }
        catch (IOException)
        {
            // The disk of this node is full or broken. The VM must be usable again nevertheless, for example to fail over to its copy.
        }

        // A new start ends a shutdown for the move. It also counts if systemd has given up, because kcored held the VM back.
        table.Change(vm, v => (v.IsWanted ? v.Started() : v) with { Phase = VmPhase.Ready, Move = null, IsRestarting = v.IsWanted && move.IsShutDown });
        Problem reason = local.Status.Current.MoveProblem
            ?? new Problem(ErrorCode.FailedPrecondition, $"the move of VM '{vm.Name}' was cancelled", [], Remedy.ListVms)
            {
                Reason = Reasons.Cancelled,
            };
        local.Event(EventTypes.VmMoveFailed, $" stays on node {self.Name}: {reason.Message}");
        await local.CloseMonitorAsync();

        // The shutdown may have failed too. Without the process, a further move or the mirror would take the VM for one that is off.
        VmMoveEnd end = new(move.Attempt, reason, null);
        VmState ofGuest = move.IsShutDown ? VmState.Stopping : VmState.Running;
        local.Report(_ => new VmStatus(process is null ? VmState.Stopped : ofGuest) { MoveEnd = end, Process = process });
    }

    private async Task ReturnNicsAsync(VmRecord vm, VmMove move, CancellationToken token)
    {
        foreach (VmNic nic in vm.Nics)
        {
            CatalogSnapshot now = catalog.Current.Current;
            string name = nic.NameIn(vm.Name);
            bool IsMeant(string other, NetworkUid network) => other == name && now.View.NetworksByUid.GetValueOrDefault(network)?.Name == nic.Network;
            if (now.View.Moves.Any(m => m.IsPending && m.Nic.From == self.Id && IsMeant(m.Nic.Name, m.Nic.Network)))
            {
                await nics.MoveAsync(nic.Network, name, new MoveNicRequest { Step = "abort" }, token);
            }
            else if (now.View.Vms.All(v => v.Node != move.Peer || v.Fact.Id != vm.Id)
                && now.View.Nics.Any(n => n.Node == move.Peer && IsMeant(n.Fact.Name, n.Fact.Network)))
            {
                // Use force, because the other node may not answer. This is safe, because the VM has never run there.
                await nics.MoveAsync(nic.Network, name, new MoveNicRequest { To = self.Id.ToString(), Force = true }, token);
            }
        }
    }

    private async Task HandOverAsync(VmRecord vm, LocalVm local, VmMove move, CancellationToken token)
    {
        if (catalog.Current.Current.View.Removals.ContainsKey(move.Peer))
        {
            await MissAsync(
                vm, local, move,
                new Problem(ErrorCode.Unavailable, $"node {NameOf(move)} was removed from the cluster", [], Remedy.ListNodes), token);
            return;
        }

        try
        {
            VmReceipt receipt = await destination.TakeOverAsync(move.Peer, vm.Id, move.Attempt, token);
            string[] kept = [.. _store.Kept.LastingOf(vm.Name, table.Current.Current).Select(k => k.Name)];
            ImmutableArray<string> warnings =
            [
                .. receipt.Warnings, .. local.Status.Current.MoveWarnings,
                .. kept.Length == 0 ? (string[])[] : [$"detached disks stay on node {self.Name}: {string.Join(", ", kept)}"],
            ];
            local.Report(s => s with { MoveEnd = null, MoveReceipt = receipt with { Warnings = warnings }, Reason = null });
            Advance(vm, MoveNews.TakenOver);
        }
        catch (RefusedException e) when (e.Problem.Code == ErrorCode.NotFound)
        {
            await MissAsync(vm, local, move, e.Problem, token);
        }
    }

    /// <summary>Takes back a VM that the other node does not have, unless it has moved on from there while this node was cut off.</summary>
    private async Task MissAsync(VmRecord vm, LocalVm local, VmMove move, Problem reason, CancellationToken token)
    {
        HostedVm? Elsewhere(CatalogSnapshot s) =>
            s.View.Vms.FirstOrDefault(v => v.Fact.Id == vm.Id && v.Node != self.Id && v.Node != move.Peer && !s.View.Removals.ContainsKey(v.Node));

        CatalogSnapshot now = await catalog.Current.WhenAsync(s => Elsewhere(s) is not null, NewsTimeout, time, token);
        if (Elsewhere(now) is not { } other)
        {
            // If all NICs are gone, the VM has been deleted on the other node. The guest here is older than the one that has run there.
            bool hasNic = now.View.Nics.Any(n => vm.Nics.Any(nic => n.Fact.Name == nic.NameIn(vm.Name)));
            if (!hasNic && now.MemberOf(move.Peer) is { IsActive: true })
            {
                await local.CloseMonitorAsync();
                await runner.KillAsync(vm, directories.Of(vm), token);
            }

            local.Report(s => s with { Progress = null, MoveProblem = reason });
            Advance(vm, MoveNews.Missing);
        }
        else if (other.Fact.State is not (VmState.Moving or VmState.Unknown) && now.Gossip.Members.Find(other.Node) is { Status: MemberStatus.Alive })
        {
            Advance(vm, MoveNews.TakenOver);
        }
        else
        {
            throw Errors.Unavailable($"node {now.NameOf(other.Node)} may have VM '{vm.Name}'", Remedy.ListNodes);
        }
    }

    private async Task RemoveAsync(VmRecord vm, LocalVm local, VmMove move, CancellationToken token)
    {
        await (ownership.MayHaveRow(vm) ? ownership.HandOverAsync(vm, self.Id, move.Peer, token) : Task.CompletedTask);

        // Wait until the catalog shows the VM on its new node. The next command may be sent to this node, which must know where to forward it.
        await catalog.Current.WhenAsync(s => s.View.Vms.Any(v => v.Node == move.Peer && v.Fact.Id == vm.Id), NewsTimeout, time, token);
        consoles.Forget(vm.Name);
        await local.CloseMonitorAsync();

        // The hypervisor of a guest that moved while it ran has nothing left to write.
        await runner.KillAsync(vm, directories.Of(vm), token);
        await runner.RemoveAsync(vm, table.Current.Current.Records.Values, token);
        bool staysAsCopy = catalog.Current.Current.View.Protections.GetValueOrDefault(vm.Id) is { Ending: ReplicationEnd.None } row
            && (row.Owner, row.Copy) == (move.Peer, self.Id) && _left.TryMakeCopy(vm, move, time.GetUtcNow());
        if (!staysAsCopy)
        {
            disposal.Discard(vm, new DiskWarrant.Moved(move.History), $"it is not the disk that has moved to node {NameOf(move)}");
        }

        local.Event(EventTypes.VmMoved, $" moved from node {self.Name} to node {NameOf(move)}", ("from", self.Name), ("to", NameOf(move)));
        if (staysAsCopy)
        {
            var protection = new VmProtection(move.Peer, move.Attempt);
            table.Change(vm, v => v.AsReplica(protection));
        }
        else
        {
            table.Remove(vm);
        }

        local.Report(s => s with { MoveEnd = new VmMoveEnd(move.Attempt, null, s.MoveReceipt) });
    }

    /// <summary>Whether repeating the step can help. A lost connection may also appear as a cancellation.</summary>
    private static bool IsTemporary(Exception e, CancellationToken token) => e switch
    {
        OperationCanceledException => !token.IsCancellationRequested,
        _ => e is RefusedException or IOException or InvalidDataException or UnauthorizedAccessException or StorageException or VmStartException or HttpRequestException or SocketException,
    };

    private VmRecord? Advance(VmRecord vm, MoveNews news) =>
        table.Change(vm, v => v.Move is { } move ? v with { Move = move with { Stage = DepartureRules.Next(move.Stage, move.IsLive, news) } } : v);

    private static void Report(LocalVm local, TransferProgress progress) => local.Report(s => s with { Progress = progress });

    private string NameOf(VmMove move) => catalog.Current.Current.NameOf(move.Peer);
}
