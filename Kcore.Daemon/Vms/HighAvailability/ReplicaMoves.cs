using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Cluster.Streams;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Vms.Records;
using Kcore.Gossip;

namespace Kcore.Daemon.Vms.HighAvailability;

/// <summary>
/// Takes replicas away from nodes that are alive. A node with a failed drive or without a direct connection cannot keep a replica. A node
/// with one of the faults of <see cref="ReplicaReview"/> can, so it keeps the replica unless a better node exists. A node that is away for
/// planned work keeps it too, because it then needs only the changes.
/// </summary>
internal sealed class ReplicaMoves(
    LocalNode self, ICatalog catalog, ProtectedVms vms, Detours detours, AutomaticSteps steps, VmOwnership ownership,
    StoppingNodes stopping, TimeProvider time)
{
    /// <summary>How long a node with a failed drive may take to answer. A replica on another drive of this node can still count.</summary>
    private static readonly TimeSpan Grace = TimeSpan.FromSeconds(5);

    /// <summary>Chooses the node of the replica, and names it in the log.</summary>
    /// <param name="refused">As for <see cref="ReplicaPlacement.Choose"/>.</param>
    /// <exception cref="RefusedException">As for <see cref="VmOwnership.PlaceReplicaAsync"/>, or the replica may not move.</exception>
    public async Task<NodeId> PlaceAsync(VmRecord vm, ISet<NodeId> refused, CancellationToken token)
    {
        ProtectedVm known = vms.Of(vm);
        NodeId? former = known.Synchronization.LastPeer;
        string? fault = null;
        NodeId peer = await ownership.PlaceReplicaAsync(vm, Choose, token);
        if (peer == former)
        {
            // Otherwise the VM would give up its replica for these nodes again after each pause.
            known.ChangeReview(review => review.AfterRefusals(refused, Host.Uptime));
        }

        if (fault is not null && peer != vm.Protection!.Peer)
        {
            string message = $"VM {vm.Name} gets a new replica on node {catalog.Current.Current.NameOf(peer)}, because {fault}";
            await steps.RecordAsync(vm, StepReason.ReplicaLost, message, token);
        }

        return peer;

        NodeId Choose(CatalogSnapshot now)
        {
            NodeId? present = vm.Protection?.Peer;
            NodeId? planned = PlannedNodeOf(vm, refused, now);
            if (planned is not null)
            {
                return planned.Value;
            }

            fault = present is null ? null : WhyLeave(vm, present.Value, now);
            if (former is not null && ReplicaPlacement.FallsBackTo(former.Value, vm, self.Id, refused, now, detours.IsCut))
            {
                return former.Value;
            }

            NodeId[] better = present is null || fault is not null ? [.. Better(vm, now)] : [];
            bool IsExcluded(NodeId node) => better is [] ? detours.IsCut(node) : !better.Contains(node);
            return ReplicaPlacement.Choose(vm, self.Id, refused, now, IsExcluded);
        }
    }

    /// <summary>Notes the present faults of the nodes with the replicas of these VMs. Call this at each check.</summary>
    public void Review(IEnumerable<VmRecord> checkedVms)
    {
        CatalogSnapshot now = catalog.Current.Current;
        foreach (VmRecord vm in checkedVms.Where(v => v.Protection?.Peer is not null))
        {
            ProtectedVm known = vms.Of(vm);
            NodeId peer = vm.Protection!.Peer!.Value;
            string? networkFault = NetworkFaults.Of(vm, peer, now);

            // If the memory is short only for all VMs together, all their replicas would leave at once.
            string? obstacle = vm.Protection.IsDegraded || known.Confirmation.FitsAlone ? null : known.Confirmation.Obstacle;
            known.ChangeReview(review => review.AfterCheck(peer, networkFault, obstacle, Host.Uptime));
        }
    }

    /// <summary>
    /// Returns why a replica should stop counting, so that it can move. Null if it should stay. A cut is no reason: the replica is good
    /// until a write misses it.
    /// </summary>
    public HaCause? WhyDue(VmRecord vm, CatalogSnapshot now)
    {
        if (vm.Protection?.Peer is not { } peer)
        {
            return null;
        }

        Successor successor = vms.Of(vm).Successor.Current;
        if (ReferenceEquals(successor.CompleteFor, vm.Protection) && ReplicaSuccession.IsWanted(vm, now))
        {
            return HaCause.ReplicaMoves(now.NameOf(successor.Node!.Value));
        }

        string? drive = DriveFaultOf(vm, peer, now);
        if (drive is not null)
        {
            return ObstacleOf(vm, now) is null ? HaCause.ReplicaNodeFault(drive) : null;
        }

        string? lasting = vms.Of(vm).Review.LastingFaultOf(peer);
        return lasting is not null && CanImprove(vm, now) ? HaCause.ReplicaNodeFault(lasting) : null;
    }

    /// <summary>Performs requests to a node. With a hanging drive, that node would neither answer them nor end them.</summary>
    /// <exception cref="IOException">A drive of the node has failed, and the requests have not ended in time.</exception>
    public Task<T> WhileDriveWorksAsync<T>(VmRecord vm, NodeId peer, Func<CancellationToken, Task<T>> work, CancellationToken token) =>
        UnlessAsync(now => DriveFaultOf(vm, peer, now), work, token);

    /// <summary>As <see cref="WhileDriveWorksAsync"/>, for a transfer. It also ends if the last complete replica returns.</summary>
    public Task<T> WhileBestAsync<T>(VmRecord vm, NodeId peer, Func<CancellationToken, Task<T>> work, CancellationToken token)
    {
        ProtectedVm known = vms.Of(vm);
        NodeId? awaited = vm.Protection is { IsChosen: false } ? known.Awaited : null;
        if (awaited == peer || known.Synchronization.Refused.Any(node => node == awaited))
        {
            awaited = null;
        }

        return UnlessAsync(now => DriveFaultOf(vm, peer, now) ?? ReturnOf(now), work, token);

        string? ReturnOf(CatalogSnapshot now) => awaited is not null && CanKeep(vm, awaited.Value, now)
            ? $"node {now.NameOf(awaited.Value)} is back, and needs only the changes"
            : null;
    }

    /// <summary>Performs requests to a node until the catalog shows a cause to end them.</summary>
    /// <exception cref="IOException">The requests have not ended in time after such a cause.</exception>
    public async Task<T> UnlessAsync<T>(
        Func<CatalogSnapshot, string?> causeOf, Func<CancellationToken, Task<T>> work, CancellationToken token)
    {
        using CancellationTokenSource over = CancellationTokenSource.CreateLinkedTokenSource(token);
        Task<CatalogSnapshot> failed = catalog.Current.WhenAsync(now => causeOf(now) is not null, over.Token);
        Task<T> working = work(over.Token);
        await Task.WhenAny(failed, working);
        await ((Task)working).WaitAsync(Grace, time, token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await over.CancelAsync();
        try
        {
            return await working;
        }
        catch (OperationCanceledException e) when (failed.IsCompletedSuccessfully && !token.IsCancellationRequested)
        {
            throw new IOException(causeOf(await failed), e);
        }
    }

    /// <returns>Null if the drives work that the replica needs on the node.</returns>
    public static string? DriveFaultOf(VmRecord vm, NodeId peer, CatalogSnapshot now)
    {
        string? fault = FailedDrives.FaultOf(peer, vm.Replicated().ChosenStorages(), now);
        return fault is null ? null : $"node {now.NameOf(peer)} reports that {fault}";
    }

    /// <summary>Returns the node that planned work has left with most of the data. Null if there is none.</summary>
    /// <exception cref="RefusedException">Unavailable: the VM waits for that node.</exception>
    private NodeId? PlannedNodeOf(VmRecord vm, ISet<NodeId> refused, CatalogSnapshot now)
    {
        ProtectedVm known = vms.Of(vm);
        if (vm.Protection is not { IsChosen: false, Peer: { } present })
        {
            return null;
        }

        if (known.Awaited is null && IsExpectedBack(vm, present, now))
        {
            known.Awaited = present;
        }

        NodeId?[] planned = [known.Successor.Current.Node, known.Awaited];
        NodeId? ready = planned.FirstOrDefault(node => node is not null && !refused.Contains(node.Value) && CanKeep(vm, node.Value, now));
        bool waits = known.Awaited == present && !refused.Contains(present) && IsExpectedBack(vm, present, now)
            && Host.Uptime - known.Confirmation.At < StoppingNodes.Grace;
        return ready is null && waits
            ? throw Errors.Unavailable($"node {now.NameOf(present)} with its replica is expected back", Remedy.ListNodes)
            : ready;
    }

    private bool IsExpectedBack(VmRecord vm, NodeId node, CatalogSnapshot now)
    {
        bool isTemporary = now.View.Nodes.GetValueOrDefault(node) is { InMaintenance: true } || vms.Of(vm).MayPeerBoot
            || stopping.HasStoppedInOrder(node, vms.Of(vm).Confirmation.At);
        bool isGone = ReplicaPlacement.IsLeaving(node, now) || now.View.Removals.ContainsKey(node);
        return isTemporary && !isGone && DriveFaultOf(vm, node, now) is null && !CanKeep(vm, node, now);
    }

    private bool CanKeep(VmRecord vm, NodeId node, CatalogSnapshot now) =>
        !detours.IsCut(node) && !stopping.IsStopping(node) && ReplicaPlacement.Able(vm, self.Id, now).Contains(node);

    /// <summary>Returns why the next replica is not on the present node. Null if it stays there.</summary>
    /// <exception cref="RefusedException">The node cannot keep the replica, which may not move either.</exception>
    private string? WhyLeave(VmRecord vm, NodeId present, CatalogSnapshot now)
    {
        string? failure = DriveFaultOf(vm, present, now) ?? CutOf(present, now);
        if (failure is not null)
        {
            string? obstacle = ObstacleOf(vm, now);
            return obstacle is null ? failure : throw Errors.Precondition($"{failure}, and {obstacle}", Remedy.ShowStatus);
        }

        ReplicaReview review = vms.Of(vm).Review;
        string? fault = review.LastingFaultOf(present) ?? review.UnreliabilityOf(present, now.NameOf(present), Host.Uptime);
        return fault is not null && CanImprove(vm, now) ? fault : null;
    }

    private bool CanImprove(VmRecord vm, CatalogSnapshot now) => ObstacleOf(vm, now) is null && Better(vm, now).Any();

    /// <summary>Returns the other nodes that can keep the replica, and have no known fault.</summary>
    private IEnumerable<NodeId> Better(VmRecord vm, CatalogSnapshot now) => ReplicaPlacement.Able(vm, self.Id, now)
        .Where(node => node != vm.Protection?.Peer && !detours.IsCut(node) && !vms.Of(vm).Review.Avoids(node, Host.Uptime))
        .Where(node => NetworkFaults.Of(vm, node, now) is null);

    private string? CutOf(NodeId peer, CatalogSnapshot now) =>
        detours.IsCut(peer) ? $"node {self.Name} has no direct connection with node {now.NameOf(peer)}" : null;

    /// <summary>Returns why a replica stays on a node with a fault. Null if it may move.</summary>
    private string? ObstacleOf(VmRecord vm, CatalogSnapshot now) => vm.Protection switch
    {
        { IsChosen: true } => "that node was chosen for the replica",
        _ when ReplicaPlacement.Able(vm, self.Id, now).All(detours.IsCut) => "no other node can keep the replica",
        _ when steps.WaitOf(vm.Id, StepReason.ReplicaLost) > TimeSpan.Zero =>
            $"the replica has already moved in the last {StepRule.Pause.TotalMinutes:0} minutes",
        _ => null,
    };
}
