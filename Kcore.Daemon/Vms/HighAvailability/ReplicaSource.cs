using System.Collections.Immutable;
using System.Diagnostics.CodeAnalysis;
using System.Runtime.InteropServices;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Programs;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Monitors;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Replication;
using Kcore.Daemon.Vms.Running;
using Kcore.Gossip;

namespace Kcore.Daemon.Vms.HighAvailability;

/// <summary>
/// Makes the replicas of this node's protected VMs, and keeps them up to date. <see cref="ProtectionLoop"/> decides when.
/// </summary>
[SuppressMessage("Design", "CA1001", Justification = "The semaphore has no handle to close.")]
internal sealed class ReplicaSource(
    VmTable table, LocalVms locals, ProtectedVms vms, VmDirectories directories, VmDisks disks, VmRunner runner, VmWatchdog watchdog,
    ReplicaMoves moves, DriveFailover failover, ICatalog catalog, IReplicaHost replicas, CopyLimit limit, TimeProvider time)
{
    /// <summary>The number of VMs that are copied at the same time. More would only share the same disks and links.</summary>
    private const int ReplicasAtOnce = 8;

    /// <summary>How long a checkpoint may take while the other node answers other requests.</summary>
    private static readonly TimeSpan CheckpointTimeout = TimeSpan.FromMinutes(2);

    /// <summary>Longer than the pause of QEMU between two attempts to connect a mirror, which grows to 16 seconds.</summary>
    private static readonly TimeSpan ReconnectTimeout = TimeSpan.FromSeconds(30);

    private readonly DiskLabels _labels = new(directories);

    private readonly DiskStore _store = new(directories);

    private readonly DiskServers _servers = new(directories);

    private readonly SemaphoreSlim _replicating = new(ReplicasAtOnce);

    /// <summary>If the directory of a VM cannot be read, its status keeps a process that has ended.</summary>
    public static GuestPresence PresenceOf(VmStatus status) =>
        status.Process is { IsAlive: true } ? GuestPresence.Present
        : status.State is VmState.Stopped or VmState.Failed ? GuestPresence.Off
        : GuestPresence.Unknown;

    /// <summary>Returns the part of a record that the node with the replica must know.</summary>
    public static VmRecord Configuration(VmRecord vm) => vm with
    {
        Protection = vm.Protection?.Chosen is { } chosen ? new VmProtection(chosen, 0) : null,
        Phase = VmPhase.Ready,
        Move = null,
        Predecessor = null,
    };

    /// <summary>Makes the replica equal to the disks. The replica of a running guest is then mirrored.</summary>
    /// <returns>The stamps of the disks if the VM is off and its replica is complete. Otherwise null.</returns>
    public async Task<SortedDictionary<string, string>?> SynchronizeAsync(VmRecord vm, CancellationToken token)
    {
        LocalVm local = locals.Of(vm);
        ProtectedVm known = vms.Of(vm);
        VmStatus begun = local.Status.Current;
        bool isOff = PresenceOf(begun) == GuestPresence.Off;
        if (!CanReplicate(vm, begun, known))
        {
            return null;
        }

        // A guest that has not run yet has no dirty bitmap, so the whole disk would be copied.
        if (!isOff && (await MirrorOfAsync(vm) is not { } mirror || (await mirror.Guest.ReportAsync(token)).State == GuestState.Waiting))
        {
            return null;
        }

        using Turn turn = await Turn.TakeAsync(_replicating, token);
        if (local.Status.Current.Process != begun.Process || PresenceOf(local.Status.Current) != PresenceOf(begun)
            || !vm.Equals(table.Current.Current.Find(vm.Name)))
        {
            // The next step begins with the present state.
            return null;
        }

        try
        {
            if (disks.FaultOf(vm) is { } fault)
            {
                throw new IOException(fault);
            }

            if (known.IsEpochDue)
            {
                BeginEpoch(vm, hasStopped: false);
            }

            NodeId peer = await moves.PlaceAsync(vm, known.Synchronization.Refused, token);
            vm = table.Change(vm, v => v.Protection is { } p && p.Peer != peer ? v with { Protection = p with { Peer = peer } } : v) ?? vm;
            if (vm is not { Phase: VmPhase.Ready, Protection.IsDegraded: true })
            {
                return null;
            }

            return await moves.WhileBestAsync(vm, peer, t => TransferAsync(peer, vm, isOff, t), token);
        }
        catch (Exception e) when (e is RefusedException or IOException)
        {
            local.DiskMark.Note(e, "an update of its replica");
            known.Synchronization.Fail(e.Message);
            throw;
        }
        finally
        {
            known.Synchronization.End();
        }
    }

    /// <summary>Whether no hypervisor has the disks, and they are as they were.</summary>
    public async Task<bool> IsUnchangedAsync(VmRecord vm, SortedDictionary<string, string> stamps, CancellationToken token) =>
        await runner.LookAsync(vm, directories.Of(vm), token) is { Process: null, IsStarting: false } && StampsOf(vm).SequenceEqual(stamps);

    /// <summary>Begins a new epoch of the disks. Call this before the guest can write without its replica.</summary>
    /// <param name="hasStopped">As for <see cref="DiskLabels.Own"/>.</param>
    public void Diverge(VmRecord vm, bool hasStopped)
    {
        try
        {
            vms.Of(vm).IsEpochDue = true;
            BeginEpoch(vm, hasStopped);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // The file system is read-only or broken, which must not stop the guest. The log keeps the replica from being used, and the
            // next one needs the epoch.
        }
    }

    /// <summary>Lets the guest go on without its replica.</summary>
    public async Task ReleaseAsync(VmRecord vm, CancellationToken token)
    {
        (ProtectedVm known, LocalVm local) = (vms.Of(vm), locals.Of(vm));
        RunningProcess? process = local.Status.Current.Process;
        known.DistrustMirror();
        if (process is not null)
        {
            watchdog.End(vm.Name, process);
            process.Continue();
            local.Wake();
        }

        if (await MirrorOfAsync(vm) is { } mirror)
        {
            await mirror.ReleaseAsync(token);
        }
        else if (known.IsMirroring)
        {
            // QEMU still has the mirror. TendAsync ends it when QEMU answers again.
            return;
        }

        known.EndMirror();
    }

    /// <summary>Whether <see cref="TendAsync"/> has something to do for a guest that is not paused. An idle guest needs no call.</summary>
    public bool NeedsTending(VmRecord vm, Watch read)
    {
        (ProtectedVm known, LocalVm local) = (vms.Of(vm), locals.Of(vm));
        if (local.Monitor is not QmpMonitor { Ended.IsCompleted: false } guest)
        {
            return IsBlocked(vm, local, known);
        }

        MirrorState state = known.MirrorOf(local.Status.Current.Process);
        return !ReferenceEquals(read.Read(guest.News), known.TendedNews)
            || (vm.Protection!.IsDegraded ? state != MirrorState.None : state == MirrorState.InSync && known.IsCheckpointDue);
    }

    /// <summary>
    /// Whether the node with the replica must learn of a change. It must know that the VM is off, for example, or it would start the VM.
    /// </summary>
    public static bool NeedsAnnouncement(VmRecord vm, ProtectedVm known) =>
        vm is { Phase: VmPhase.Ready, Protection: { IsDegraded: false, Peer: not null } } && known.Loss is null && !known.IsAnnounced(vm);

    /// <summary>
    /// Looks at the mirror after an event of the hypervisor, flushes the replica regularly, and tells its node about changes of the VM.
    /// </summary>
    public async Task TendAsync(VmRecord vm, CancellationToken token)
    {
        (ProtectedVm known, LocalVm local) = (vms.Of(vm), locals.Of(vm));
        RunningProcess? process = local.Status.Current.Process is { IsAlive: true } alive ? alive : null;
        DiskMirror? mirror = process is { IsStopped: false } ? await MirrorOfAsync(vm) : null;

        // The step that releases the guest from a silent replica waits for this one.
        await (mirror is not null && !vm.Protection!.IsDegraded ? mirror.UntilSilentAsync(WorkAsync, token) : WorkAsync(token));

        async Task WorkAsync(CancellationToken ended)
        {
            if (mirror is not null)
            {
                await LookAsync(vm, process!, mirror, ended);
            }
            else if (process is not null && IsBlocked(vm, local, known))
            {
                await UnblockAsync(vm, local, ended);
            }

            if (NeedsAnnouncement(vm, known))
            {
                NodeId peer = vm.Protection!.Peer!.Value;
                await moves.WhileDriveWorksAsync(vm, peer, t => AnnounceAsync(peer, vm, history: null, t), ended);
            }

            if (mirror is not null && !vm.Protection!.IsDegraded && known.MirrorOf(process) == MirrorState.InSync && known.IsCheckpointDue)
            {
                await TimeLimit.TryAsync(mirror.CheckpointAsync, CheckpointTimeout, time, ended);
                known.NoteCheckpoint();
                if (disks.FaultOf(vm) is null)
                {
                    _labels.Own(vm, h => h.NextFlush());
                }
            }
        }
    }

    public async Task ReportAsync(NodeId peer, VmRecord vm, ReplicaReport report, CancellationToken token)
    {
        var asked = new Confirmation(Host.Uptime, catalog.Current.Current.Gossip.Members.Find(peer)?.Epoch, null);
        await ConfirmAsync(vm, asked, await replicas.ReportAsync(peer, vm, report, token), token);
    }

    /// <summary>Notes that the other node has found its replica good.</summary>
    /// <param name="asked">Says when the request was sent.</param>
    public async Task ConfirmAsync(VmRecord vm, Confirmation asked, ReplicaAnswer answer, CancellationToken token)
    {
        string? commonServer = DiskServers.Doubt(_servers.Of(vm), answer.Servers, catalog.Current.Current.NameOf(PeerOf(vm)));

        // This sends the last state of a guest that has stopped, and a TPM that no write to a disk has followed. The answer has shown
        // that the files of this node are not older than the replica.
        await SendFirmwareAsync(vm, token);
        vms.Of(vm).Confirm(asked with { CommonServer = commonServer }, answer);
    }

    /// <summary>As <see cref="FirmwareMirror.UpdateAsync"/>. If a disk of this node is lost, the files beside it are not trusted either.</summary>
    public Task SendFirmwareAsync(VmRecord vm, CancellationToken token)
    {
        (ProtectedVm known, NodeId peer) = (vms.Of(vm), PeerOf(vm));
        return known.DiskFault is not null && disks.FaultOf(vm) is not null
            ? Task.CompletedTask
            : known.Firmware.UpdateAsync(
                directories.Of(vm).Firmware, (update, t) => replicas.SendFirmwareAsync(peer, vm, update, t), time, token);
    }

    public static ReplicaReport ReportOf(VmRecord vm, ReplicaNews news, DiskHistory? history, SortedDictionary<string, string>? stamps) =>
        new(news, [.. vm.Replicated().Disks.Select(d => d.Name)], history, stamps) { HasFlushes = true };

    /// <summary>Whether a hypervisor without a control connection may wait for a mirror without a relay. Its guest, stop or move would wait too.</summary>
    public static bool IsBlocked(VmRecord vm, LocalVm local, ProtectedVm known) =>
        vm.Protection!.IsDegraded && local.Monitor is null or { Ended.IsCompleted: true }
        && (known.IsMirroring || vm.Phase is VmPhase.Leaving or VmPhase.RollingBack || local.Status.Current.State is VmState.Running or VmState.Stopping);

    private void BeginEpoch(VmRecord vm, bool hasStopped)
    {
        // A disk that is lost or about to be deleted gets no more writes, and its file system may not work any more.
        if (vm.Phase != VmPhase.Deleting && Host.Files.Exists(directories.Of(vm).Disk) && _labels.Of(vm)?.Role == DiskRole.Disk)
        {
            _labels.Own(vm, h => h.NextEpoch(), hasStopped);
        }

        vms.Of(vm).IsEpochDue = false;
    }

    private async Task LookAsync(VmRecord vm, RunningProcess process, DiskMirror mirror, CancellationToken token)
    {
        ProtectedVm known = vms.Of(vm);
        QmpMessage news = mirror.Guest.News.Current;
        MirrorState state = await mirror.LookAsync(token);
        if (vm.Protection!.IsDegraded && (state != MirrorState.None || mirror.HasRemains))
        {
            // The daemon was interrupted before it could end the mirror or declare it complete.
            known.NoteMirror(process, isInSync: false);
            await ReleaseAsync(vm, token);
        }
        else if (state == MirrorState.Silent)
        {
            return;
        }
        else
        {
            known.NoteMirror(state == MirrorState.None ? null : process, state == MirrorState.InSync);
        }

        // The watch begins first, so that no change of the variables is missed.
        await mirror.Guest.Blocks.WatchVariablesAsync(token);
        await (known.MirrorOf(process) == MirrorState.InSync ? SendFirmwareAsync(vm, token) : Task.CompletedTask);
        known.TendedNews = news;
    }

    /// <summary>
    /// Frees a hypervisor that does not answer because a command waits for a mirror, whose relay has ended with an earlier control
    /// connection. Only for a degraded VM: its guest then writes without the replica.
    /// </summary>
    private async Task UnblockAsync(VmRecord vm, LocalVm local, CancellationToken token)
    {
        vms.Of(vm).DistrustMirror();
        await (vms.Of(vm).Disk?.DisposeAsync() ?? ValueTask.CompletedTask);
        VmFiles files = directories.Of(vm);
        Task answered = AnsweredAsync();
        await Task.WhenAll(_store.Of(vm.Replicated()).Select(async disk =>
        {
            await using var relay = MirrorRelay.StartReleased(files.MirrorOf(disk.Spec), MirroredDisk.SizeOf(disk), answered, time);
            await answered;
        }));

        async Task AnsweredAsync()
        {
            long start = time.GetTimestamp();
            while (local is { Monitor: null or { Ended.IsCompleted: true }, Status.Current.Process.IsAlive: true }
                && time.GetElapsedTime(start) < ReconnectTimeout)
            {
                await Task.Delay(TimeSpan.FromMilliseconds(250), time, token);
            }
        }
    }

    /// <summary>Whether a replica can begin. If not, this notes the reason.</summary>
    private bool CanReplicate(VmRecord vm, VmStatus status, ProtectedVm known)
    {
        // An update that ends at an unreadable block would leave a replica that mixes two times.
        string? error = locals.Of(vm).DiskMark.Recall(vm, _labels);
        if (error is not null)
        {
            known.Synchronization.Wait(error);
            return false;
        }

        if (status.Prepared?.Protection is null)
        {
            // The units are still those of a VM without protection: systemd would start the guest without asking the log, and would not end it if this daemon hangs.
            known.Synchronization.Wait(status.NextStartProblem);
            return false;
        }

        if (status.Process is not { IsAlive: true } process)
        {
            return !vm.Replicated().Disks.Any(d => d.IsLeaving);
        }

        if (!watchdog.End(vm.Name, process))
        {
            known.Synchronization.Wait(HaCause.NoWatchdog.Text);
            return false;
        }

        // The replica must have exactly the disks of the guest.
        DiskReadings? guest = status.Disks;
        ImmutableArray<VmDisk> replicated = vm.Replicated().Disks;
        VmDisk? waiting = replicated.FirstOrDefault(d => guest?.Waiting.ContainsKey(d.Name) == true);
        known.DiskProblem = waiting is null ? null : (vm.Disks, $"disk '{waiting.Name}' cannot be replicated yet: {guest!.Waiting[waiting.Name]}");
        return replicated.IsEmpty || (guest?.Wanted == vm.Disks && waiting is null && !replicated.Any(d => d.IsLeaving));
    }

    /// <inheritdoc cref="SynchronizeAsync" path="/returns"/>
    private async Task<SortedDictionary<string, string>?> TransferAsync(NodeId peer, VmRecord vm, bool isOff, CancellationToken token)
    {
        (ProtectedVm known, LocalVm local) = (vms.Of(vm), locals.Of(vm));
        SortedDictionary<string, string>? stamps = isOff ? StampsOf(vm) : null;
        CopyBases present = await AnnounceAsync(peer, vm, disks.Claim(vm), token);
        known.BeginTransfer(peer);
        await SendFirmwareAsync(vm, token);
        bool isDone = await local.WhileAsync(
            v => v is { Phase: VmPhase.Ready, Protection: { } p } && p.Copy == vm.Protection!.Copy
                && v.Disks.SequenceEqual(vm.Disks) && (!isOff || v.Starts == vm.Starts),
            t => stamps is null ? MirrorAsync(vm, local, present, t) : ReplicateStoppedAsync(peer, vm, stamps, present, t),
            token);
        if (!isDone || (stamps is not null && !await IsUnchangedAsync(vm, stamps, token)))
        {
            return null;
        }

        local.Report(s => s with { StampsAtEnd = isOff ? null : s.StampsAtEnd });

        // If this is interrupted, the next step ends the mirrors.
        RunningProcess? process = isOff ? null : local.Status.Current.Process;
        known.NoteMirror(process, isInSync: false);
        await ReportAsync(peer, vm, ReportOf(vm, ReplicaNews.Complete, _labels.Own(vm, h => h.NextFlush()), stamps), token);
        known.CompleteTransfer(process);
        return stamps;
    }

    private async Task MirrorAsync(VmRecord vm, LocalVm local, CopyBases present, CancellationToken token)
    {
        DiskMirror mirror = await MirrorOfAsync(vm) ?? throw new IOException("its hypervisor does not answer");
        DiskLabel? own = _labels.Of(vm);
        await mirror.SynchronizeAsync(
            present.Bases, local.HoldAsync, vms.Of(vm).Synchronization.Report, token, limit.Pace(time), d => present.SavingOf(d, own));
    }

    private async Task ReplicateStoppedAsync(
        NodeId peer, VmRecord vm, SortedDictionary<string, string> stamps, CopyBases present, CancellationToken token)
    {
        DiskSet all = _store.Of(vm.Replicated()).Reachable;
        foreach (Disk disk in all.Where(d => !DiskStamp.IsSameFile(present.Bases.GetValueOrDefault(d.Name), stamps[d.Name])))
        {
            await using PeerConnection connection = await replicas.ConnectAsync(peer, vm, disk.Name, isComparison: false, token);
            (string stamp, Action<TransferProgress> report) = (stamps[disk.Name], vms.Of(vm).Synchronization.Report);
            await (DiskStamp.HasOnlyGrown(present.Bases.GetValueOrDefault(disk.Name), stamp)
                ? StoppedDisk.CopyRangesAsync(disk, new RangeSet([]), stamp, connection.Stream, report, time, token)
                : StoppedDisk.CopyAsync(
                    disk, stamp, connection.Stream, limit.Pace(time), report, time, token, present.SavingOf(disk.Name, _labels.Of(vm))));
        }
    }

    /// <param name="history">As <see cref="ReplicaAnnouncement.History"/>.</param>
    private async Task<CopyBases> AnnounceAsync(NodeId peer, VmRecord vm, DiskHistory? history, CancellationToken token)
    {
        ProtectedVm known = vms.Of(vm);
        long[] dataBytes = history is null ? [] : [.. _store.Of(vm.Replicated()).Reachable.Select(d => d.DataBytes())];
        bool hasTpm = directories.Of(vm).Firmware.HasTpm;
        try
        {
            if (history is not null)
            {
                directories.Sharing.CheckApart(peer, _store.StoragesOf(vm.Replicated()));
            }

            var announcement = new ReplicaAnnouncement(
                VmJson.Write(vm.Replicated()), dataBytes, RuntimeInformation.OSArchitecture, history, hasTpm);
            CopyBases present = await replicas.AnnounceAsync(peer, vm, announcement, token);
            known.NoteAnnounced(vm);
            return present;
        }
        catch (RefusedException e) when (history is not null)
        {
            known.Synchronization.NoteRefusal(peer, e.Problem.Code, Host.Uptime);
            throw;
        }
        catch (RefusedException e) when (e.Problem.Code != ErrorCode.Unavailable)
        {
            known.Lose(e.Message);
            throw;
        }
    }

    private SortedDictionary<string, string> StampsOf(VmRecord vm) => DiskStamp.Of(_store.Of(vm.Replicated()).Reachable);

    /// <summary>Returns the control of the disks. Null unless the VM runs and answers.</summary>
    private async Task<DiskMirror?> MirrorOfAsync(VmRecord vm)
    {
        if (locals.Of(vm).Monitor is not QmpMonitor guest || guest.Ended.IsCompleted || vm.Protection is not { } protection)
        {
            return null;
        }

        ProtectedVm known = vms.Of(vm);
        if (known.Disk is not { } disk || disk.Guest != guest || disk.Copy != protection.Copy || !known.HasAll(vm))
        {
            await (known.Disk?.DisposeAsync() ?? ValueTask.CompletedTask);
            known.Disk = disk = DiskMirror.Of(
                vm, guest, directories, (name, t) => replicas.ConnectAsync(PeerOf(vm), vm, name, isComparison: false, t),
                t => known.Firmware.HasFiles ? SendFirmwareAsync(vm, t) : Task.CompletedTask,
                (name, t) => failover.HoldFailedReadAsync(vm, name, t), time);
        }

        return disk;
    }

    private NodeId PeerOf(VmRecord vm) => table.Current.Current.Find(vm.Name)?.Protection?.Peer ?? throw new IOException("no node has the replica");
}
