using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Cluster.Streams;
using Kcore.Daemon.Vms.Records;
using Kcore.Gossip;

namespace Kcore.Daemon.Vms.Protection;

/// <summary>Takes replicas away from nodes that are alive, but have a failed drive or no direct connection with this node.</summary>
internal sealed class ReplicaMoves(
    LocalNode self, ICatalog catalog, Detours detours, AutomaticSteps steps, VmOwnership ownership, TimeProvider time)
{
    /// <summary>How long a node with a failed drive may take to answer. A replica on another drive of this node can still count.</summary>
    private static readonly TimeSpan Grace = TimeSpan.FromSeconds(5);

    /// <summary>Chooses the node of the replica, and names it in the log.</summary>
    /// <param name="refused">As for <see cref="ReplicaPlacement.Choose"/>.</param>
    /// <exception cref="RefusedException">As for <see cref="VmOwnership.PlaceReplicaAsync"/>, or the replica may not move.</exception>
    public async Task<NodeId> PlaceAsync(VmRecord vm, ISet<NodeId> refused, CancellationToken token)
    {
        string? fault = null;
        NodeId peer = await ownership.PlaceReplicaAsync(vm, Choose, token);
        if (fault is not null && peer != vm.Protection!.Peer)
        {
            string message = $"VM {vm.Name} gets a new replica on node {catalog.Current.Current.NameOf(peer)}, because {fault}";
            await steps.RecordAsync(vm, StepReason.ReplicaLost, message, token);
        }

        return peer;

        NodeId Choose(CatalogSnapshot now)
        {
            fault = vm.Protection?.Peer is { } present ? DriveFaultOf(present, now) ?? CutOf(present, now) : null;
            return fault is not null && ObstacleOf(vm, now) is { } obstacle
                ? throw Errors.Precondition($"{fault}, and {obstacle}", Remedy.ShowStatus)
                : ReplicaPlacement.Choose(vm, self.Id, refused, now, detours.IsCut);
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

        if (ReplicaPlacement.IsLeaving(vm, self.Id, now))
        {
            return HaCause.Maintenance(now.NameOf(peer));
        }

        string? fault = DriveFaultOf(peer, now);
        return fault is not null && ObstacleOf(vm, now) is null ? HaCause.ReplicaNodeFault(fault) : null;
    }

    /// <summary>Performs requests to a node. With a hanging drive, that node would neither answer them nor end them.</summary>
    /// <exception cref="IOException">A drive of the node has failed, and the requests have not ended in time.</exception>
    public async Task<T> WhileDriveWorksAsync<T>(NodeId peer, Func<CancellationToken, Task<T>> work, CancellationToken token)
    {
        using CancellationTokenSource over = CancellationTokenSource.CreateLinkedTokenSource(token);
        Task<CatalogSnapshot> failed = catalog.Current.WhenAsync(now => DriveFaultOf(peer, now) is not null, over.Token);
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
            throw new IOException(DriveFaultOf(peer, await failed), e);
        }
    }

    /// <returns>Null if the drives of the node work.</returns>
    public static string? DriveFaultOf(NodeId peer, CatalogSnapshot now) =>
        FailedDrives.FaultOf(peer, now) is { } fault ? $"node {now.NameOf(peer)} reports that {fault}" : null;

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
