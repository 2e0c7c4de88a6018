using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Storage.Events;
using Kcore.Daemon.Vms.Copies;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Monitors;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Running;
using Kcore.Gossip;
using Kcore.Transfers.Formats;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Vms.Protection;

/// <param name="Interval">From the end of one comparison of a VM to the next one.</param>
/// <param name="BytesPerSecond">The rate at which both nodes read.</param>
internal sealed record ComparisonRules(TimeSpan Interval, long BytesPerSecond)
{
    public static ComparisonRules Usual { get; } = new(TimeSpan.FromDays(7), 32 * ByteSize.MiB);
}

/// <summary>Compares the replicas of this node's VMs with their disks, slowly and one VM at a time. It finds damage that no label shows.</summary>
internal sealed class ComparisonLoop(
    VmTable table, LocalVms locals, ProtectedVms vms, VmDirectories directories, IReplicaHost replicas, ComparisonRules rules,
    ICatalog catalog, TimeProvider time, ILogger logger)
    : Upkeep<VmRecord>("the comparison of replicas", time, logger)
{
    private static readonly TimeSpan Look = TimeSpan.FromMinutes(1);

    private readonly DiskStore _store = new(directories);

    protected override object KeyOf(VmRecord step) => step.Id;

    protected override IEnumerable<VmRecord> Due(Watch read)
    {
        read.Within(rules.Interval < Look ? rules.Interval : Look);
        return table.Current.Current.Records.Values.Where(vm => vm is { Phase: VmPhase.Ready, Protection: { IsAlone: false, Peer: not null } }
            && vms.Of(vm) is { Loss: null, DiskFault: null } known && Host.Uptime - known.Confirmation.At < ProtectionVerdict.Recent
            && locals.Of(vm) is { DiskMark.Error: null, Status.Current.State: not VmState.Paused }
            && known.SinceComparison(Time.GetUtcNow(), Host.Uptime) >= rules.Interval
            && catalog.Current.Current.Has(vm.Protection.Peer.Value, Feature.KeptBlocks));
    }

    protected override async Task<StepFailure?> DoAsync(VmRecord step, CancellationToken token)
    {
        LocalVm local = locals.Of(step);
        try
        {
            // The replica stops counting before the guest starts or its disks change, and the record then has another protection.
            await local.WhileAsync(vm => IsSame(vm, step), t => CompareAsync(step, step.Protection!.Peer!.Value, t), token);
            return null;
        }
        catch (IOException e)
        {
            local.DiskMark.Note(e, "the comparison with its replica");
            throw;
        }
    }

    private static bool IsSame(VmRecord? vm, VmRecord compared) => vm is { Phase: VmPhase.Ready } && ReferenceEquals(vm.Protection, compared.Protection);

    private async Task CompareAsync(VmRecord vm, NodeId peer, CancellationToken token)
    {
        (ProtectedVm known, LocalVm local) = (vms.Of(vm), locals.Of(vm));
        VmStatus status = local.Status.Current;
        DiskMirror? mirror = known.MirrorOf(status.Process) == MirrorState.InSync ? known.Disk : null;
        if (mirror is null && ReplicaSource.PresenceOf(status) != GuestPresence.Off)
        {
            return;
        }

        // A relay that is taken now is never that of a later synchronization.
        (Disk Disk, MirrorRelay? Relay)[] all = [.. _store.Of(vm.Replicated()).Select(disk => (disk, mirror?.RelayOf(disk.Name)))];
        if (!IsSame(table.Current.Current.Find(vm.Name), vm) || (mirror is not null && all.Any(d => d.Relay is null)))
        {
            return;
        }

        VmFiles files = directories.Of(vm);
        int? repaired = 0;
        foreach ((Disk disk, MirrorRelay? relay) in all)
        {
            await using PeerConnection connection = await replicas.ConnectAsync(peer, vm, disk.Name, isComparison: true, token);
            (QmpMonitor, MirrorRelay)? running = relay is null ? null : (mirror!.Guest, relay);
            SendingPace? pace = repaired is null ? null : new SendingPace(rules.BytesPerSecond, Time);
            CopyClient replica = await CopyClient.ConnectAsync(connection.Stream, token);
            DiskChanges? changes = mirror is null ? null : new(mirror.Guest, files, mirror.Copy, disk, DiskChanges.ForSums);
            using StoredSums sums = await StoredSums.BeginAsync(files.SumsOf(disk.Spec), disk, changes, token);

            // A replica with a damaged disk is no better than the disks.
            StoredSums? stored = repaired is null ? null : sums;
            var comparison = new ReplicaComparison(disk, replica, running, pace, Time) { Mark = local.DiskMark, Stored = stored };
            repaired += await comparison.RunAsync(token);
        }

        token.ThrowIfCancellationRequested();
        await replicas.ReportAsync(
            peer, vm, ReplicaSource.ReportOf(vm, repaired is null ? ReplicaNews.Damaged : ReplicaNews.Compared, null, null), token);
        known.NoteComparison(Host.Uptime);
        if (repaired is null)
        {
            known.Lose(ReplicaChecks.Differs);
            local.Event(
                EventTypes.VmReplicaDiffered,
                " had a replica that differed from its disks; the VM is protected again when the replica is repaired");
        }
        else if (repaired > 0)
        {
            local.Event(
                EventTypes.VmReplicaDiffered,
                $" had a replica that differed from its disks in {repaired} blocks, which were sent again");
        }
    }
}
