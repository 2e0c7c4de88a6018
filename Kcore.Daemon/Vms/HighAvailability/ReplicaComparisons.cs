using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Events;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Monitors;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Replication;
using Kcore.Daemon.Vms.Running;
using Kcore.Gossip;
using Kcore.Transfers.Formats;

namespace Kcore.Daemon.Vms.HighAvailability;

/// <summary>Compares all disks of a VM with a replica that counts, and acts on the result.</summary>
internal sealed class ReplicaComparisons(
    VmTable table, LocalVms locals, VmJobs jobs, ProtectedVms vms, VmDirectories directories, IReplicaHost replicas, ICatalog catalog,
    TimeProvider time)
{
    private readonly DiskStore _store = new(directories);

    /// <summary>Ends early if the VM changes, or if another comparison of it begins.</summary>
    /// <param name="bytesPerSecond">The rate at which both nodes read. Null for no limit.</param>
    /// <returns>True if all disks were compared, and the replica still counts.</returns>
    /// <exception cref="IOException">A disk is damaged or cannot be read, or a connection has ended.</exception>
    /// <exception cref="RefusedException">The other node does not answer, or lacks the replica.</exception>
    public async Task<bool> RunAsync(VmRecord vm, long? bytesPerSecond, Action<TransferProgress>? report, CancellationToken token)
    {
        LocalVm local = locals.Of(vm);
        using RunningJob job = await jobs.BeginAsync(vm.Name, Job.Compare, token);
        bool isGood = false;
        try
        {
            // The replica stops counting before the guest starts or its disks change, and the record then has another protection.
            await local.WhileAsync(
                now => IsSame(now, vm), async t => isGood = await CompareAsync(vm, bytesPerSecond, report, t), job.Token);
        }
        catch (OperationCanceledException) when (job.Token.IsCancellationRequested && !token.IsCancellationRequested)
        {
            // The other comparison waits for this.
        }
        catch (IOException e)
        {
            local.DiskMark.Note(e, "the comparison with its replica");
            throw;
        }

        return isGood;
    }

    private static bool IsSame(VmRecord? vm, VmRecord compared) =>
        vm is { Phase: VmPhase.Ready } && ReferenceEquals(vm.Protection, compared.Protection);

    private async Task<bool> CompareAsync(VmRecord vm, long? bytesPerSecond, Action<TransferProgress>? report, CancellationToken token)
    {
        NodeId peer = vm.Protection!.Peer!.Value;
        (ProtectedVm known, LocalVm local) = (vms.Of(vm), locals.Of(vm));
        VmStatus status = local.Status.Current;
        DiskMirror? mirror = known.MirrorOf(status.Process) == MirrorState.InSync ? known.Disk : null;
        if (mirror is null && ReplicaSource.PresenceOf(status) != GuestPresence.Off)
        {
            return false;
        }

        // A relay that is taken now is never that of a later synchronization.
        (Disk Disk, MirrorRelay? Relay)[] all = [.. _store.Of(vm.Replicated()).Select(disk => (disk, mirror?.RelayOf(disk.Name)))];
        if (!IsSame(table.Current.Current.Find(vm.Name), vm) || (mirror is not null && all.Any(d => d.Relay is null)))
        {
            return false;
        }

        VmFiles files = directories.Of(vm);
        int? repaired = 0;
        foreach ((Disk disk, MirrorRelay? relay) in all)
        {
            await using PeerConnection connection = await replicas.ConnectAsync(peer, vm, disk.Name, isComparison: true, token);
            (QmpMonitor, MirrorRelay)? running = relay is null ? null : (mirror!.Guest, relay);
            SendingPace? pace = repaired is null || bytesPerSecond is null ? null : new SendingPace(bytesPerSecond.Value, time);
            ReplicationClient replica = await ReplicationClient.ConnectAsync(connection.Stream, token);
            DiskChanges? changes = mirror is null ? null : new(mirror.Guest, files, mirror.Copy, disk, DiskChanges.ForSums);
            using StoredSums sums = await StoredSums.BeginAsync(files.SumsOf(disk.Spec), disk, changes, token);

            // A replica with a damaged disk is no better than the disks.
            StoredSums? stored = repaired is null ? null : sums;
            var comparison = new ReplicaComparison(disk, replica, running, pace, time)
            {
                Mark = local.DiskMark,
                Stored = stored,
                Report = report,
            };
            repaired += await comparison.RunAsync(token);
        }

        token.ThrowIfCancellationRequested();
        await replicas.ReportAsync(
            peer, vm, ReplicaSource.ReportOf(vm, repaired is null ? ReplicaNews.Damaged : ReplicaNews.Compared, null, null), token);
        known.NoteComparison(Host.Uptime);
        string saved = $"node {catalog.Current.Current.NameOf(peer)} has saved the old blocks as a detached disk";
        if (repaired is null)
        {
            known.Lose(ReplicaChecks.Differs);
            local.Event(
                EventTypes.VmReplicaDiffered,
                $" had a replica that differed from its disks; {saved}, and the VM is protected again when the replica is repaired");
        }
        else if (repaired > 0)
        {
            local.Event(
                EventTypes.VmReplicaDiffered,
                $" had a replica that differed from its disks in {repaired} blocks, which were sent again; {saved}");
        }

        return repaired is not null;
    }
}
