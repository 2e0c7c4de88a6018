using System.Runtime.InteropServices;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Cluster.Streams;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Monitors;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Replication;
using Kcore.Daemon.Vms.Running;
using Kcore.Gossip;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Vms.HighAvailability;

/// <summary>The node that gets a replica of a VM while another one counts.</summary>
/// <param name="CompleteFor">The protection in the record under which that node has got all but the last changes. Null until then.</param>
internal sealed record Successor(NodeId? Node, VmProtection? CompleteFor = null)
{
    public static Successor None { get; } = new(Node: null);
}

/// <summary>
/// Moves a replica without giving it up first, if its node leaves the cluster or a user chooses another one. The next node gets the disks
/// while the present replica counts. <see cref="ReplicaMoves.WhyDue"/> then degrades the VM, and the usual update sends the last changes.
/// That update trusts only the labels of the next node, so nothing here decides whether a replica counts.
/// </summary>
internal sealed class ReplicaSuccession(
    LocalNode self, ICatalog catalog, VmTable table, LocalVms locals, VmJobs jobs, ProtectedVms vms, VmDirectories directories,
    VmDisks disks, ReplicaMoves moves, ReplicaComparisons comparisons, Detours detours, IReplicaHost replicas, CopyLimit limit,
    TimeProvider time, ILogger logger)
    : Reconciler<VmRecord>("the moves of replicas", time, logger)
{
    /// <summary>The mirror of a guest sends no notification.</summary>
    private static readonly TimeSpan PollInterval = TimeSpan.FromSeconds(1);

    private readonly DiskStore _store = new(directories);

    /// <summary>Each VM names its next node at once, because a node that leaves waits only for such replicas.</summary>
    protected override int AtOnce => int.MaxValue;

    /// <summary>Whether a replica counts, and should be on another node.</summary>
    public static bool IsWanted(VmRecord vm, CatalogSnapshot now) =>
        vm is { Phase: VmPhase.Ready, Protection: { IsDegraded: false, Peer: { } peer } protection }
        && (protection.Next is not null || (!protection.IsChosen && ReplicaPlacement.IsLeaving(peer, now)));

    protected override object KeyOf(VmRecord step) => step.Id;

    protected override IEnumerable<VmRecord> Plan(Watch read)
    {
        CatalogSnapshot now = read.Read(catalog.Current, s => s.View.Nodes);
        foreach (VmRecord vm in read.Read(table.Current).Records.Values.Where(v => v is { IsHere: true, Protection.IsDegraded: false }))
        {
            ProtectedVm known = vms.Of(vm);
            bool isWanted = IsWanted(vm, now);
            if (isWanted)
            {
                read.Within(PollInterval);
            }

            bool hasRemains = known.Successor.Current.Node is not null || known.Succession.Refused.Count > 0;
            if (isWanted ? !ReferenceEquals(known.Successor.Current.CompleteFor, vm.Protection) : hasRemains)
            {
                yield return vm;
            }
        }
    }

    protected override async Task<StepFailure?> DoAsync(VmRecord step, CancellationToken token)
    {
        await Task.Yield();
        (ProtectedVm known, LocalVm local) = (vms.Of(step), locals.Of(step));
        if (!IsWanted(step, catalog.Current.Current))
        {
            known.ForgetSuccessor();
            known.Succession.Refused.Clear();
            return null;
        }

        NodeId node = Choose(step, known);
        using RunningJob? job = jobs.TryBegin(step.Name, Job.Replicate, token);
        if (job is null)
        {
            return null;
        }

        try
        {
            await local.WhileAsync(
                vm => vm.Phase == VmPhase.Ready && ReferenceEquals(vm.Protection, step.Protection),
                t => moves.UnlessAsync(now => WhyEnd(step, node, now), ended => FillAsync(step, node, ended), t),
                job.Token);
            return null;
        }
        catch (OperationCanceledException) when (job.Token.IsCancellationRequested && !token.IsCancellationRequested)
        {
            // A command waits for this.
            return null;
        }
        catch (Exception e) when (e is RefusedException or IOException)
        {
            local.DiskMark.Note(e, "the move of its replica");
            known.Succession.Fail(e.Message);
            string name = catalog.Current.Current.NameOf(node);
            return new StepFailure($"the replica of VM {step.Name} cannot move to node {name}: {e.Message}");
        }
        finally
        {
            known.Succession.End();
        }
    }

    private static string? WhyEnd(VmRecord vm, NodeId node, CatalogSnapshot now) =>
        IsWanted(vm, now) ? ReplicaMoves.DriveFaultOf(vm, node, now) : "its node stays in the cluster";

    /// <summary>Returns the next node, and publishes it. That node keeps its files only as long as it is published.</summary>
    /// <exception cref="RefusedException">No node can take the replica now.</exception>
    private NodeId Choose(VmRecord vm, ProtectedVm known)
    {
        CatalogSnapshot now = catalog.Current.Current;
        NodeId? begun = known.Successor.Current.Node;
        try
        {
            // The node of the last attempt has some of the data, so it is preferred as the present node would be.
            VmRecord moved = vm with { Protection = vm.Protection! with { Peer = begun ?? vm.Protection.Peer } };
            NodeId node = ReplicaPlacement.Choose(moved, self.Id, new HashSet<NodeId>(), now, IsExcluded);
            known.Successor.Replace(new Successor(node));
            return node;
        }
        catch (RefusedException) when (vm.Protection!.Next is null)
        {
            known.ForgetSuccessor();
            throw;
        }

        bool IsExcluded(NodeId node) =>
            known.Succession.Refused.Contains(node) || detours.IsCut(node) || now.Lacks(node, Feature.NextReplicas);
    }

    /// <returns>False if the disks cannot be sent at the moment.</returns>
    private async Task<bool> FillAsync(VmRecord vm, NodeId node, CancellationToken token)
    {
        (ProtectedVm known, LocalVm local) = (vms.Of(vm), locals.Of(vm));
        VmStatus status = local.Status.Current;
        QmpMonitor? guest = known.MirrorOf(status.Process) == MirrorState.InSync ? known.Disk?.Guest : null;
        if (known.Loss is not null || (guest is null && ReplicaSource.PresenceOf(status) != GuestPresence.Off))
        {
            return false;
        }

        if ((disks.FaultOf(vm) ?? local.DiskMark.Error) is { } fault)
        {
            throw new IOException(fault);
        }

        DiskSet all = _store.Of(vm.Replicated()).Reachable;
        Dictionary<string, string> bases = new((await AnnounceAsync(vm, node, all, token)).Bases, StringComparer.Ordinal);
        known.Succession.Begin(node, Host.Uptime);
        await SendRoundAsync();

        // The present replica is deleted at the end. If the disks are damaged, it is the only file with the right data.
        if (!await comparisons.RunAsync(vm, bytesPerSecond: null, known.Succession.Report, token))
        {
            return false;
        }

        long last, sent = long.MaxValue;
        do
        {
            (last, sent) = (sent, await SendRoundAsync());
        }
        while (guest is not null && GuestCopy.IsWorthAnotherRound(sent, last));

        known.Succession.Succeed();
        known.Successor.Replace(new Successor(node, vm.Protection));
        return true;

        async Task<long> SendRoundAsync()
        {
            long total = 0;
            foreach (Disk disk in all)
            {
                string? since = bases.GetValueOrDefault(disk.Name);
                (bases[disk.Name], long bytes) = await SendAsync(vm, node, disk, guest, since, token);
                total += bytes;
            }

            return total;
        }
    }

    private async Task<CopyBases> AnnounceAsync(VmRecord vm, NodeId node, DiskSet all, CancellationToken token)
    {
        try
        {
            directories.Sharing.CheckApart(node, _store.StoragesOf(vm.Replicated()));
            var announcement = new ReplicaAnnouncement(
                VmJson.Write(vm.Replicated()), [.. all.Select(disk => disk.DataBytes())],
                RuntimeInformation.OSArchitecture, disks.Claim(vm), directories.Of(vm).Firmware.HasTpm);
            return await replicas.AnnounceAsync(node, vm, announcement, token);
        }
        catch (RefusedException e)
        {
            vms.Of(vm).Succession.NoteRefusal(node, e.Problem.Code, Host.Uptime);
            throw;
        }
    }

    /// <summary>Sends what the next replica of a disk lacks.</summary>
    /// <param name="guest">Null if the VM is off.</param>
    /// <param name="since">The base of that replica.</param>
    /// <returns>Its new base, and at least the number of bytes that were sent.</returns>
    private async Task<(string Base, long Bytes)> SendAsync(
        VmRecord vm, NodeId node, Disk disk, QmpMonitor? guest, string? since, CancellationToken token)
    {
        string next;
        RangeSet? changed = null;
        if (guest is null)
        {
            next = DiskStamp.Of(disk.Path);
        }
        else
        {
            var changes = new DiskChanges(guest, directories.Of(vm), vm.Protection!.Copy, disk, DiskChanges.ForSuccessor);
            await changes.KeepAsync([since], token);
            next = await changes.BeginAsync(token);
            bool isTracked = since is not null && await changes.HasAsync(since, token);
            changed = isTracked ? await changes.ListAloneAsync(since!, disk.Spec.Bytes, token) : null;
        }

        if (next == since)
        {
            return (next, 0);
        }

        Action<TransferProgress> report = vms.Of(vm).Succession.Report;
        await using PeerConnection connection = await replicas.ConnectAsync(node, vm, disk.Name, isComparison: false, token);
        await (changed is null
            ? StoppedDisk.CopyAsync(disk, next, connection.Stream, limit.Pace(Time), report, Time, token)
            : StoppedDisk.CopyRangesAsync(disk, changed, next, connection.Stream, report, Time, token));
        return (next, changed?.CountBytes() ?? disk.Spec.Bytes);
    }
}
