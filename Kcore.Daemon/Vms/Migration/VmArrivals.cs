using System.Buffers.Binary;
using System.Collections.Concurrent;
using System.Collections.Immutable;
using System.Runtime.InteropServices;
using Kcore.Contracts;
using Kcore.Daemon.Attachments;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Cluster.Streams;
using Kcore.Daemon.Events;
using Kcore.Daemon.Nics;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Vms.Consoles;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Drivers;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Replication;
using Kcore.Daemon.Vms.Requests;
using Kcore.Daemon.Vms.Running;
using Kcore.Gossip;

namespace Kcore.Daemon.Vms.Migration;

/// <summary>Receives VMs from other nodes. All calls are idempotent.</summary>
internal sealed class VmArrivals(
    LocalNode self, NodeIdentity identity, ICatalog catalog, VmTable table,
    VmJobs jobs, VmDirectories directories, VmDisks disks, DiskDisposal disposal,
    HeldCopy held, ICopyConnections copies, IOwnerRows ownership, VmRunner runner, HypervisorHost hypervisors, GuestReceiver guests,
    AttachmentTable attachments,
    MoveService nics, EventLog events, TimeProvider time)
    : IDisposable
{
    private static readonly TimeSpan Recheck = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan NewsTimeout = TimeSpan.FromSeconds(2);

    private readonly SemaphoreSlim _taking = new(1, 1);
    private readonly DiskStore _store = new(directories);
    private readonly DiskLabels _labels = new(directories);
    private readonly ReusedReplica _reused = new(directories, disks, time);

    /// <summary>When the other node last sent something.</summary>
    private readonly ConcurrentDictionary<UInt128, long> _heardAt = [];

    private ArrivalFiles Files => new(self, table, directories, disks, disposal, held, _reused);

    /// <summary>Checks whether this node can run the VM.</summary>
    /// <param name="isReplica">Whether only the replica arrives. A node in maintenance mode keeps those that it has.</param>
    /// <returns>The hypervisor for the VM on this node.</returns>
    /// <exception cref="RefusedException">This node cannot take the VM.</exception>
    public async Task<HypervisorKind> CheckAsync(
        VmRecord vm, bool hasTpm, Architecture architecture, CancellationToken token, bool isReplica = false)
    {
        Witnesses.Exclude(self, "VMs");
        FailedDrives.Exclude(self.Id, vm.ChosenStorages(), catalog.Current.Current);
        bool isKept = isReplica && identity.Duty == Duty.Drained && table.Current.Current.Find(vm.Id) is not null;
        if ((identity.Duty != Duty.Serving && !isKept) || identity.Departure != Departure.None)
        {
            throw Errors.Precondition(
                $"node {self.Name} is in maintenance mode and takes no VMs",
                Remedy.EndMaintenance(self.Name), "--to can name another node");
        }

        if (table.Current.Current.Find(vm.Id) is { } former && former.Name != vm.Name)
        {
            throw Errors.Unavailable(
                $"node {self.Name} still has files of VM '{vm.Name}' under its former name '{former.Name}'",
                Remedy.ShowStatus, "the command can be repeated when the node has removed them");
        }

        HostCapabilities host = (await hypervisors.CapabilitiesAsync(token)).For(vm.Hardware);
        if (host.Architecture != architecture)
        {
            throw Errors.Precondition(
                $"VM '{vm.Name}' is made for {architecture} CPUs, and node {self.Name} has {host.Architecture}",
                Remedy.ListNodes, "--to can name another node");
        }

        HypervisorKind kind = CheckHardware(vm, hasTpm, host);
        vm.Move?.Guest?.Check(vm, self.Name, host, HostProcessor.Read());
        disks.CheckMounted(table.Current.Current);
        if (table.Current.Current.Find(vm.Name) is null)
        {
            await runner.CheckUnusedAsync(vm, directories.In(storage: null, vm.Name), token);
        }

        Host.Files.CreateDirectory(directories.Data);
        return kind;
    }

    /// <summary>Checks whether the hypervisors of this node have the machine, the firmware and the CPU model of a VM.</summary>
    /// <inheritdoc cref="CheckAsync"/>
    public HypervisorKind CheckHardware(VmRecord vm, bool hasTpm, HostCapabilities host)
    {
        HypervisorKind kind = HypervisorChoice.ForArrival(vm.Hypervisor, host);
        HardwareChoice.CheckKnown(vm with { Hypervisor = kind }, host, Remedy.SetMachine(vm.Name, host.Machines?.Newest ?? ""));
        HardwareChoice.CheckRequested(vm, hasTpm, kind, self.Name, host);
        ProcessorChoice.CheckUsable(vm, self.Name, host);
        return kind;
    }

    /// <summary>Checks whether this node can take the VM, and reserves the name of the VM.</summary>
    /// <param name="dataBytes">As for <see cref="IVmDestination.AnnounceAsync"/>.</param>
    /// <returns>What the user should know about the VM on this node.</returns>
    /// <exception cref="RefusedException">This node cannot take the VM.</exception>
    public async Task<ImmutableArray<string>> AnnounceAsync(NodeId from, VmRecord vm, ImmutableArray<long> dataBytes, Architecture architecture, CancellationToken token)
    {
        if (table.Current.Current.Find(vm.Id) is { Phase: VmPhase.Arriving, Move: { IsLive: true, IsBegun: true } earlier }
            && vm.Move is { IsBegun: true } later && later.Attempt != earlier.Attempt)
        {
            // This node has missed the end of the earlier move. Only its record tells of the hypervisor that still waits for the guest.
            await ForgetAsync(vm.Id);
        }

        if (vm.Move?.Storage is { } named)
        {
            vm = vm.InStorage(directories.StorageNamed(named));
            if (!_store.HasStorageOf(vm.BootDisk))
            {
                throw Errors.NotFound($"node {self.Name} has no storage '{vm.Storage}'", Remedy.ListStorages);
            }

            _store.CheckStorage(vm.Storage, table.Current.Current);
        }

        HypervisorKind kind = await CheckAsync(vm, vm.Move is { HasTpm: true }, architecture, token);
        if (Host.Current.AvailableMemory is var memory && memory < vm.Spec.MemoryBytes)
        {
            throw Errors.Exhausted(
                $"VM '{vm.Name}' has {DiskSpace.Text(vm.Spec.MemoryBytes)} of memory, "
                    + $"and node {self.Name} has {DiskSpace.Text(memory)} free",
                Remedy.ShowNodeUsage, "--to can name another node", "kctl set vm --memory makes the VM smaller");
        }

        VmRecord placed = _store.Place(vm, table.Current.Current.Find(vm.Name));
        Files.CheckSpace(placed, dataBytes);
        _heardAt[vm.Id] = time.GetTimestamp();
        _store.CreateSignOfVms(placed.Storage);
        VmRecord? arriving = table.Change(now =>
        {
            if (now.Find(vm.Name) is not { } present)
            {
                disposal.SetAside(vm);
            }
            else if (present.Id == vm.Id && present is { Phase: VmPhase.Standby } or { Phase: VmPhase.Arriving, Move.IsBegun: true } && vm.Move is { IsBegun: false })
            {
                // The other node may never move the VM, so the copy of its disk must remain usable. Or another command has begun the move meanwhile.
                return null;
            }
            else if (present.Id != vm.Id || !MayReplace(present))
            {
                throw Errors.Exists(
                    $"node {self.Name} has another VM '{vm.Name}'", Remedy.ShowVm($"{vm.Name}@{self.Name}"), "--to can name another node");
            }
            else if (present.Phase == VmPhase.Standby)
            {
                held.Hold(present);
            }

            VmMove move = (vm.Move ?? new VmMove(0, from, MoveStage.Copying)) with { Peer = from, Stage = MoveStage.Copying };
            return _store.Place(vm, now.Find(vm.Name)) with
            {
                Phase = VmPhase.Arriving,
                Hypervisor = kind,
                DrainedFrom = move.DrainedFrom,
                Move = move,
            };
        });
        await (arriving is null ? Task.CompletedTask : copies.CloseAsync(vm.Id));
        return Files.WarningsOf(placed);
    }

    /// <summary>Serves <see cref="IVmDestination.OfferCopyAsync"/>.</summary>
    public Task<CopyBases?> OfferCopyAsync(UInt128 id) => _reused.OfferAsync(Arriving(id) is { Move.IsReceived: false } vm ? vm : throw Missing(id));

    /// <summary>Stores the disk. A new call for the same VM cancels an earlier one, whose connection may have been lost without notice.</summary>
    /// <param name="copy">As for <see cref="IVmDestination.SendDiskAsync"/>.</param>
    /// <exception cref="RefusedException">NotFound, or the disk could not be stored.</exception>
    public Task ReceiveAsync(UInt128 id, Stream body, CancellationToken token, CopyBases? copy = null) =>
        ReceiveAsync(id, (vm, ended) => Files.StoreAsync(vm, copy, body, ended), token);

    /// <summary>Stores a snapshot of a VM whose disk was received.</summary>
    /// <inheritdoc cref="ReceiveAsync(UInt128, Stream, CancellationToken, CopyBases?)"/>
    public Task ReceiveSnapshotAsync(UInt128 id, MovingSnapshot snapshot, Stream body, CancellationToken token) =>
        ReceiveAsync(
            id,
            (vm, ended) => new SnapshotTransfer(directories)
                .ReceiveAsync(directories.Of(vm), snapshot.Following(vm), table.Current.Current, body, ended),
            token);

    /// <summary>Serves <see cref="IVmDestination.SendIsoAsync"/>.</summary>
    public async Task<bool> ReceiveIsoAsync(UInt128 id, MovingIso iso, Stream? body, CancellationToken token)
    {
        var transfer = new IsoTransfer(directories);
        bool isThere = false;
        await ReceiveAsync(id, async (vm, t) => isThere = await transfer.ReceiveAsync(directories.Of(vm), iso, body, t), token);
        return isThere;
    }

    private async Task ReceiveAsync(UInt128 id, Func<VmRecord, CancellationToken, Task> store, CancellationToken token)
    {
        VmRecord vm = Announced(id);
        if (!MayReplace(vm))
        {
            throw Errors.Precondition($"node {self.Name} has VM '{vm.Name}' already", Remedy.ShowState(vm.Name));
        }

        using RunningJob job = await jobs.BeginAsync(vm.Name, Job.Receive, token);
        try
        {
            await store(vm, job.Token);
        }
        catch (IOException e) when (DiskSpace.IsFull(e))
        {
            throw DiskSpace.Refusal(_store.RootOf(vm.Storage), $"the disk of VM '{vm.Name}' on node {self.Name}", null);
        }
        catch (Exception e) when (e is IOException or InvalidDataException or UnauthorizedAccessException)
        {
            throw Errors.Unavailable(
                $"node {self.Name} could not receive the disk of VM '{vm.Name}'", Remedy.Migrate(vm.Name, self.Name), e.Message);
        }
        catch (OperationCanceledException) when (!token.IsCancellationRequested)
        {
            throw Errors.Unavailable($"another transfer of VM '{vm.Name}' to node {self.Name} has begun", Remedy.ShowState(vm.Name));
        }
        finally
        {
            _heardAt[id] = time.GetTimestamp();
        }
    }

    /// <summary>Starts a hypervisor that waits for the running guest. Its files have arrived already.</summary>
    /// <exception cref="RefusedException">The guest cannot continue on this node.</exception>
    public async Task StartGuestAsync(UInt128 id, CancellationToken token)
    {
        VmRecord vm = Arriving(id) is { } found && MayReplace(found) ? found : throw Missing(id);
        ContinuedGuest? continued = await guests.StartAsync(vm, vm.Move?.Guest ?? throw Missing(id), token);
        table.Change(vm, v => v with { Continued = continued });
    }

    /// <summary>Serves <see cref="IVmDestination.ConnectAsync"/>.</summary>
    /// <param name="accept">Returns the connection to the other node.</param>
    /// <param name="token">
    /// Only for the time before. It is cancelled as soon as the other node closes the connection, when data may still be in a buffer.
    /// </param>
    public async Task ServeAsync(UInt128 id, string connection, Func<Task<Stream>> accept, CancellationToken token)
    {
        if (connection.StartsWith(PeerConnection.Copy, StringComparison.Ordinal))
        {
            _ = await _reused.TryServeAsync(Arriving(id), connection[PeerConnection.Copy.Length..], accept, token) ? true : throw Missing(id);
            _heardAt[id] = time.GetTimestamp();
            return;
        }

        await using Stream? hypervisor = connection == PeerConnection.End ? null : await ConnectAsync(id, connection, token);
        await using Stream sender = await accept();
        await (hypervisor is null ? EndGuestAsync(id, sender, CancellationToken.None) : Splice.RunAsync(sender, hypervisor, CancellationToken.None));
    }

    /// <summary>Connects to a socket of the waiting hypervisor.</summary>
    /// <exception cref="RefusedException">No hypervisor waits for this guest.</exception>
    private async Task<Stream> ConnectAsync(UInt128 id, string connection, CancellationToken token)
    {
        VmRecord vm = Arriving(id);
        try
        {
            return connection is PeerConnection.Disk or PeerConnection.Memory
                ? await Host.Current.ConnectAsync(directories.Of(vm).SocketOf(connection), token)
                : throw Missing(id);
        }
        catch (IOException e)
        {
            throw Errors.Precondition($"no hypervisor on node {self.Name} waits for VM '{vm.Name}'", Remedy.ShowState(vm.Name), e.Message);
        }
    }

    /// <summary>Serves <see cref="PeerConnection.End"/>: receives the end of a running guest, and continues it when the other node says so.</summary>
    private async Task EndGuestAsync(UInt128 id, Stream sender, CancellationToken token)
    {
        VmRecord vm = Arriving(id);
        try
        {
            byte[] length = new byte[sizeof(int)];
            await sender.ReadExactlyAsync(length, token);
            byte[] log = new byte[Math.Clamp(BinaryPrimitives.ReadInt32BigEndian(length), 0, ConsoleLog.MaxBytes)];
            await sender.ReadExactlyAsync(log, token);
            await _reused.CloseAsync(id);
            await guests.CompleteAsync(vm, log, token);
            _heardAt[id] = time.GetTimestamp();
            table.Change(vm, v => v.Move is { } move ? v with { Move = move with { IsReceived = true } } : v);
            await sender.WriteAsync(new byte[1], token);
            await sender.FlushAsync(token);

            await sender.ReadExactlyAsync(new byte[1], token);
            await TakeOverAsync(id, vm.Move!.Attempt, token);
            await sender.WriteAsync(new byte[1], token);
            await sender.FlushAsync(token);
        }
        catch (Exception e) when (e is IOException or RefusedException)
        {
            // The other node ends the move, or asks again in another way.
        }
    }

    /// <summary>Makes the VM usable on this node. The other node deletes its copy after this method has returned.</summary>
    /// <param name="attempt">The move that the log has decided.</param>
    /// <returns>The current record of the VM.</returns>
    /// <exception cref="RefusedException">NotFound: the VM or its disk is not on this node.</exception>
    public async Task<VmRecord> TakeOverAsync(UInt128 id, UInt128 attempt, CancellationToken token)
    {
        VmRecord vm = Announced(id);
        if (vm.Phase != VmPhase.Arriving)
        {
            return vm;
        }

        if (attempt != vm.Move?.Attempt)
        {
            throw Errors.Precondition($"a later move of VM '{vm.Name}' to node {self.Name} has begun", Remedy.ShowState(vm.Name));
        }

        if (vm.Move is { IsLive: true, IsReceived: false })
        {
            // The other node boots the VM after this answer, so nothing may remain here.
            await DeleteAsync(id);
            throw Missing(id);
        }

        return IsWhole(vm) ? await MakeReadyAsync(vm, token) : throw Missing(id);
    }

    /// <summary>Deletes the received data of a VM that stays on the other node. Does nothing if the VM may belong to this node.</summary>
    public async Task ForgetAsync(UInt128 id)
    {
        bool MayDelete() => table.Current.Current.Find(id) is not { } vm || MayReplace(vm);

        // The other node has aborted the move of the NICs. This node may learn that a little later.
        await attachments.Current.WhenAsync(_ => MayDelete(), NewsTimeout, time, CancellationToken.None);
        if (MayDelete())
        {
            await DeleteAsync(id);
        }
    }

    private async Task DeleteAsync(UInt128 id)
    {
        if (table.Current.Current.Find(id) is { } receiving)
        {
            await jobs.CancelAsync(receiving.Name, Job.Receive);
            await _reused.CloseAsync(id);
        }

        if (table.Current.Current.Find(id) is { Phase: VmPhase.Arriving } vm)
        {
            if (vm.Move?.IsLive == true)
            {
                await guests.EndAsync(vm, CancellationToken.None);
                await runner.RemoveAsync(vm, table.Current.Current.Records.Values, CancellationToken.None);
            }

            ImmutableArray<MoveId> prepared = PreparedFor(vm);

            // The record is all that tells of the files that a later mount shows.
            if (!_store.SeemsUnmountedForReplicas(vm.Storage, table.Current.Current))
            {
                Remove(vm);
            }

            // The other node cannot end the moves of the NICs while it is cut off from the log.
            await Task.WhenAll(prepared.Select(move => nics.TryAbortAsync(move)));
        }
    }

    private void Remove(VmRecord vm)
    {
        Files.DiscardReceived(vm);
        if (held.Exists(vm))
        {
            var protection = new VmProtection(vm.Move?.Peer, vm.Protection?.Copy ?? 0);
            table.Change(vm, v => v.AsReplica(protection));
        }

        table.Remove(vm, VmPhase.Arriving);
        _heardAt.TryRemove(vm.Id, out _);
    }

    /// <summary>Decides what to do with a VM whose source node has stopped sending.</summary>
    /// <returns>How long to wait before the next call.</returns>
    public async Task<TimeSpan> TurnAsync(VmRecord vm, CancellationToken token)
    {
        if (jobs.Has(vm.Name, Job.Receive))
        {
            return Recheck;
        }

        TimeSpan silence = time.GetElapsedTime(_heardAt.GetOrAdd(vm.Id, _ => time.GetTimestamp()));
        CatalogSnapshot now = catalog.Current.Current;
        bool IsHeard(NodeId node) => now.Gossip.Members.Find(node) is { Status: MemberStatus.Alive };

        // The disk from which the VM boots arrives last. Another one may only be on a file system that is not mounted yet, so do not delete what can be the last copy.
        ArrivalFate fate = vm.Move?.IsLive != true
            ? ArrivalRules.Judge(vm, now.View, self.Id, IsHeard, Host.Files.Exists(directories.Of(vm).Disk), silence)
            : ArrivalRules.JudgeLive(vm, now.View, self.Id, NicOf(vm), await guests.LookAsync(vm, token), IsHeard, silence);
        switch (fate)
        {
            // The list is empty if the hand-over has taken effect since the judgement.
            case ArrivalFate.Claim when PreparedFor(vm) is [_, ..] prepared:
                await nics.HandOverAsync(prepared, token);
                return TimeSpan.Zero;
            case ArrivalFate.Forget:
                await DeleteAsync(vm.Id);
                return table.Current.Current.Find(vm.Id) is { Phase: VmPhase.Arriving } ? Recheck : TimeSpan.Zero;
            case ArrivalFate.Keep:
                await MakeReadyAsync(vm, token);
                return TimeSpan.Zero;
            default:
                return Recheck;
        }
    }

    public void Dispose() => _taking.Dispose();

    /// <summary>
    /// Whether this node has all disks of a VM. The one from which it boots arrives last. If the guest ran during the move, the log has given it to this node, which keeps it also while
    /// the file system of a data disk is not mounted. Otherwise the guest would continue on the other node, too.
    /// </summary>
    private bool IsWhole(VmRecord vm) => _store.Of(vm).All(d => d.Exists || (!d.IsBoot && vm.Move is { IsLive: true }));

    private bool MayReplace(VmRecord vm) => ArrivalRules.MayReplace(vm, catalog.Current.Current.View, self.Id, NicOf(vm));

    /// <summary>This node's record of the first NIC, or null if there is none.</summary>
    private AttachmentRecord? NicOf(VmRecord vm) =>
        attachments.Current.Current.All.FirstOrDefault(a => vm.Nics.Take(1).Any(n => a.Name == n.NameIn(vm.Name) && a.NetworkName == n.Network));

    /// <summary>The moves for which this node has prepared the NICs of a VM.</summary>
    private ImmutableArray<MoveId> PreparedFor(VmRecord vm) =>
    [
        .. attachments.Current.Current.All
            .Where(a => vm.Nics.Any(n => n.Network == a.NetworkName && n.NameIn(vm.Name) == a.Name)).Select(a => a.PreparedFor).OfType<MoveId>(),
    ];

    private async Task<VmRecord> MakeReadyAsync(VmRecord vm, CancellationToken token)
    {
        // The other node asks for this, and the loop of the VM may notice at the same time that it belongs to this node.
        using Turn turn = await Turn.TakeAsync(_taking, token);
        if (Announced(vm.Id) is { Phase: not VmPhase.Arriving } taken)
        {
            return taken;
        }

        if (vm.Move?.IsLive == true)
        {
            await guests.ContinueAsync(vm, token);
        }

        held.Discard(vm, _labels.Own(vm, _ => (vm.Move?.History ?? DiskHistory.New()).Closed().NextEpoch()));
        NodeId? predecessor = ownership.MayHaveRow(vm) ? vm.Move?.Peer : null;
        VmRecord ready = table.Change(vm, v => v with
        {
            Phase = VmPhase.Ready,
            Move = null,
            Predecessor = predecessor,
            Protection = ProtectionAfter(v),
            Nics = ArrivalRules.NicsOf(v, catalog.Current.Current.View, attachments.Current.Current),
        }) ?? throw Missing(vm.Id);
        _heardAt.TryRemove(vm.Id, out _);
        string? source = vm.Move is { } move ? catalog.Current.Current.NameOf(move.Peer) : null;
        events.Add(
            EventTypes.VmArrived, $"VM {vm.Name} moved{(source is null ? "" : $" from node {source}")} to node {self.Name}",
            self.Id.ToString(), null, source is null ? [("vm", vm.Name)] : [("vm", vm.Name), ("from", source)]);
        return ready;
    }

    /// <summary>If this node had the copy of a protected VM, the disks on its previous node become the copy. Both nodes name it after the move.</summary>
    private VmProtection? ProtectionAfter(VmRecord vm) => vm.Protection is { } protection && protection.Peer == self.Id
        ? new VmProtection(vm.Move?.Peer, vm.Move is { IsBegun: true } move ? move.Attempt : Uid.NewRandom()) { IsDegraded = true }
        : vm.Protection;

    private VmRecord Arriving(UInt128 id) => Find(id) is { Phase: VmPhase.Arriving } vm ? vm : throw Missing(id);

    /// <summary>The copy of a protected VM has a record, too, but nothing of it was received by a move.</summary>
    private VmRecord Announced(UInt128 id) => Find(id) is { Phase: not VmPhase.Standby } vm ? vm : throw Missing(id);

    private VmRecord Find(UInt128 id) => table.Current.Current.Find(id) ?? throw Missing(id);

    private RefusedException Missing(UInt128 id) =>
        Errors.NotFound($"node {self.Name} has received no VM with the id {id:x32}", Remedy.ListVms);
}
