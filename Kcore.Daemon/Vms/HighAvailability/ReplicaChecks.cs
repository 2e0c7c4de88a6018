using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Running;
using Kcore.Gossip;

namespace Kcore.Daemon.Vms.HighAvailability;

/// <summary>
/// Looks whether the disks of this node's protected VMs are there, and asks whether their replicas are still good. All VMs with their replicas on one node
/// share a request. <see cref="ReplicaConfirmations"/> answers it.
/// </summary>
internal sealed class ReplicaChecks(
    VmTable table, LocalVms locals, ProtectedVms vms, VmDirectories directories, VmDisks disks, ReplicaSource source, VmWatchdog watchdog,
    ICatalog catalog, IReplicaHost replicas, TimeProvider time)
{
    public const string Differs = "its replica differs from its disks";

    /// <summary>How long the other node may take to answer. It flushes a replica when its VM has stopped.</summary>
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(10);

    /// <summary>How long a guest that starts may wait for <see cref="ReportEndAsync"/>.</summary>
    private static readonly TimeSpan StartTimeout = TimeSpan.FromSeconds(3);

    private readonly DiskLabels _labels = new(directories);
    private readonly DiskStore _store = new(directories);

    /// <param name="peer">The node with the replicas of these VMs. Null if they have none.</param>
    public async Task RunAsync(NodeId? peer, ImmutableArray<VmRecord> all, CancellationToken token)
    {
        var asked = new Confirmation(Host.Uptime, peer is null ? null : catalog.Current.Current.Gossip.Members.Find(peer.Value)?.Epoch, null);
        List<(VmRecord Vm, ReplicaReport Report)> reports = [];
        foreach (VmRecord vm in all)
        {
            if (TryPrepare(vm, asked.At) is { } report)
            {
                reports.Add((vm, report));
            }
        }

        ConfirmationResult[] answers = [];
        try
        {
            ConfirmationRequest[] sent = [.. reports.Select(r => new ConfirmationRequest(r.Vm.Id, r.Vm.Protection!.Copy, r.Report))];
            if (sent.Length > 0)
            {
                await TimeLimit.TryAsync(async t => answers = await replicas.ConfirmAsync(peer!.Value, sent, t), Timeout, time, token);
            }
        }
        catch (Exception e) when (e is RefusedException or IOException)
        {
            // The confirmations become old, and the status says so.
        }

        await Task.WhenAll(reports.Zip(answers, (report, answer) => AcceptAsync(report.Vm, asked, answer, token)));
    }

    /// <summary>
    /// Sends the stamps with which the last hypervisor has ended, if the guest of the next one has not run yet. During a restart, no check
    /// finds the VM off. Without the stamps, the replica would name a bitmap of the old hypervisor, and be compared in full.
    /// </summary>
    public async Task ReportEndAsync(VmRecord vm, CancellationToken token)
    {
        ProtectedVm known = vms.Of(vm);
        if (vm is not { Phase: VmPhase.Ready, Protection: { IsDegraded: false, Peer: { } peer } }
            || known is not { IsMirroring: false, Loss: null, DiskFault: null }
            || locals.Of(vm).Status.Current is not { Process: not null, StampsAtEnd: { } mirrored } status
            || catalog.Current.Current.Gossip.Members.Find(peer) is not { Status: MemberStatus.Alive })
        {
            return;
        }

        // A slow disk must not delay the loop of the caller.
        await Task.Yield();
        try
        {
            if (disks.FaultOf(vm) is null && IsAsAtOrderlyEnd(vm, status) && IsStillBound(vm))
            {
                ReplicaReport report = ReplicaSource.ReportOf(vm, ReplicaNews.Unchanged, _labels.Own(vm, h => h.NextFlush()), mirrored);
                await TimeLimit.TryAsync(t => source.ReportAsync(peer, vm, report, t), StartTimeout, time, token);
            }
        }
        catch (Exception e) when (e is RefusedException or IOException or UnauthorizedAccessException)
        {
            // The guest starts nevertheless, and its disks are compared.
        }
    }

    private SortedDictionary<string, string> StampsOf(VmRecord vm, bool isExact) =>
        DiskStamp.Of(_store.Of(vm.Replicated()).Reachable, isExact);

    /// <summary>Whether the last guest has shut down, and the disks are unchanged. They get new stamps before a guest runs.</summary>
    private bool IsAsAtOrderlyEnd(VmRecord vm, VmStatus status) => status.StampsAtEnd?.SequenceEqual(StampsOf(vm, isExact: true)) == true;

    /// <summary>
    /// False if the guest may have gone on without its replica since this record was read. Stamps may then not describe the replica.
    /// </summary>
    private bool IsStillBound(VmRecord vm) => ReferenceEquals(table.Current.Current.Find(vm.Name)?.Protection, vm.Protection);

    /// <returns>Null if there is nothing to ask.</returns>
    private ReplicaReport? TryPrepare(VmRecord vm, TimeSpan now)
    {
        ProtectedVm known = vms.Of(vm);
        string? earlier = known.DiskFault;
        known.NoteCheck(now, disks.FaultOf(vm));
        if (known.DiskFault != earlier)
        {
            // The supervision pauses a guest with a short disk.
            locals.Of(vm).Wake();
        }

        if (vm is not { Phase: VmPhase.Ready, Protection: { IsDegraded: false, Peer: not null } })
        {
            return null;
        }

        try
        {
            VmStatus status = locals.Of(vm).Status.Current;

            // Lost or marked disks are no measure for the replica. It counts if it has all flushed writes.
            bool isTrusted = known.DiskFault is null && locals.Of(vm).DiskMark.Recall(vm, _labels) is null;
            bool isDown = ReplicaSource.PresenceOf(status) == GuestPresence.Off;
            bool isOff = isDown && isTrusted;
            bool hasStopped = isDown && !known.WasOff;
            known.WasOff = isDown && known.DiskFault is null;
            if (hasStopped)
            {
                watchdog.Review(vm.Name);
            }

            if (hasStopped && isTrusted)
            {
                // A file system that goes back to a time before the stop then shows an older state than the replica.
                _labels.Own(vm, h => h.NextFlush());
            }

            SortedDictionary<string, string>? stamps = isOff ? StampsOf(vm, IsAsAtOrderlyEnd(vm, status)) : null;
            if (!IsStillBound(vm))
            {
                return null;
            }

            if (stamps is not null && status.StampsAtEnd is { } mirrored && !DiskStamp.AreSameFiles(stamps, mirrored))
            {
                // The other node may not have stored any stamps yet. It would take these for the state of its replica.
                known.Lose(Differs);
                return null;
            }

            return ReplicaSource.ReportOf(vm, ReplicaNews.Unchanged, isTrusted ? disks.Claim(vm) : null, stamps) with
            {
                IsEndUnseen = stamps is not null && status.StampsAtEnd is null,
            };
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // The confirmation becomes old. The other VMs of the request are not affected.
            return null;
        }
    }

    private async Task AcceptAsync(VmRecord vm, Confirmation asked, ConfirmationResult answer, CancellationToken token)
    {
        ProtectedVm known = vms.Of(vm);
        try
        {
            // A later synchronization makes this answer void.
            if (known.Confirmation.At > asked.At)
            {
                return;
            }

            if (answer.Answer is { } good)
            {
                await source.ConfirmAsync(vm, asked, good, token);
            }
            else if (answer.Refusal is { Code: not ErrorCode.Unavailable } refusal)
            {
                known.Lose(refusal.Code == ErrorCode.NotFound ? Differs : refusal.Message);
            }
        }
        catch (Exception e) when (e is RefusedException or IOException)
        {
            // The firmware files were not sent, so the confirmation becomes old.
        }
    }
}
