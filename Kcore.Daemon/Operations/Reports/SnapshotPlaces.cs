using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Peers.Forwarding;
using Kcore.Daemon.Requests;
using Kcore.Daemon.Vms.Commands;
using Kcore.Daemon.Vms.Running;
using Kcore.Gossip;
using Microsoft.AspNetCore.Http;

namespace Kcore.Daemon.Operations.Reports;

/// <summary>Leads requests to snapshots. A snapshot is on the node of its VM, unless a failover has left it behind.</summary>
internal sealed class SnapshotPlaces(
    LocalNode self, CatalogHub catalog, VmSnapshots snapshots, LocalVms locals, VmReports reports, VmRoutes vmRoutes, NodeSurvey survey)
{
    /// <param name="vm">Null for all VMs.</param>
    /// <param name="isLocal">Asks no other node.</param>
    public async Task<SnapshotReport> ListAsync(string? vm, bool isLocal, ApiCaller? caller, CancellationToken token)
    {
        (string Name, NodeId Node)? place = vm is null ? null : reports.Locate(vm);
        ImmutableArray<NodeReply<SnapshotReport>> replies = isLocal ? [new(self.Name, Own(), null)] : await AskAsync(place, caller, token);
        IEnumerable<SnapshotInfo> shown = SnapshotsIn(replies).Where(s => place is null || s.Vm == place.Value.Name);
        return new SnapshotReport(
            [.. shown.OrderBy(s => s.Vm, StringComparer.Ordinal).ThenBy(s => s.CreatedAt)],
            [.. replies.Select(r => r.Failure).OfType<string>()]);
    }

    /// <summary>As <see cref="VmRoutes.OwnerAsync"/>, for a request that needs its snapshot on the node of the VM.</summary>
    public Task OwnerAsync(HttpContext context, RequestDelegate serve) => vmRoutes.OwnerAsync(context, async local =>
    {
        await CheckHereAsync(new ApiCall(local));
        await serve(local);
    });

    /// <summary>A step for <see cref="ApiRoute.Through"/> that leads to the node of the snapshot. <c>VM@NODE</c> names it.</summary>
    public async Task HolderAsync(HttpContext context, RequestDelegate serve)
    {
        var call = new ApiCall(context);
        string[] parts = call.Name.Split('@', 2);
        NodeId? former = parts.Length == 2 ? FormerNodeNamed(parts[0], parts[1]) : await FormerNodeAsync(call);
        await vmRoutes.ServeAsync(context, serve, given => former is null ? reports.Locate(given) : (parts[0], former.Value));
    }

    private static IEnumerable<SnapshotInfo> SnapshotsIn(IEnumerable<NodeReply<SnapshotReport>> replies) =>
        replies.SelectMany(r => r.Answer?.Snapshots ?? []);

    private static string[] NodesWith(ApiCall call, IEnumerable<NodeReply<SnapshotReport>> replies) =>
        [.. SnapshotsIn(replies).Where(s => s.Vm == call.Name && s.Name == call.Value("snapshot")).Select(s => s.Node).Distinct()];

    /// <exception cref="RefusedException">FailedPrecondition: a failover has left the snapshot behind.</exception>
    private async Task CheckHereAsync(ApiCall call)
    {
        (string vm, string snapshot) = (call.Name, call.Value("snapshot"));
        if (snapshots.Has(vm, snapshot))
        {
            return;
        }

        // The VM may have arrived a moment ago.
        await snapshots.ReturnLeftAsync(locals.Find(vm), call.Token);
        string? node = NodesWith(call, await AskAsync((vm, self.Id), call.Caller, call.Token)).FirstOrDefault();
        if (node is null || snapshots.Has(vm, snapshot))
        {
            return;
        }

        string? storage = snapshots.OtherStorageOf(locals.Find(vm), snapshot);
        if (storage is not null)
        {
            throw Errors.Precondition(
                $"a failover has left snapshot '{vm}/{snapshot}' in storage '{storage}', and VM '{vm}' is in another one",
                Remedy.Run($"kctl move vm {vm} --storage {storage}"), "the command can be repeated after the move");
        }

        throw node == self.Name
            ? Errors.Precondition(
                $"snapshot '{vm}/{snapshot}' has not returned to its VM after a failover",
                Remedy.ShowStatus, "the storage of one of its disks may be full or not mounted")
            : Errors.Precondition(
                $"a failover has left snapshot '{vm}/{snapshot}' on node {node}, and VM '{vm}' is on node {self.Name}",
                Remedy.Migrate(vm, node), "the command can be repeated after the migration");
    }

    /// <returns>Null unless the node exists, and the VM is on another one.</returns>
    private NodeId? FormerNodeNamed(string vm, string name)
    {
        NodeId? node = catalog.Current.Current.FindNode(name);
        NodeId? place = reports.PlaceOf(vm, preferred: node);
        return place is not null && place != node ? node : null;
    }

    /// <returns>Null if the node of the VM serves the request.</returns>
    /// <exception cref="RefusedException">FailedPrecondition: several nodes have a snapshot of this name.</exception>
    private async Task<NodeId?> FormerNodeAsync(ApiCall call)
    {
        (string vm, string snapshot) = (call.Name, call.Value("snapshot"));
        if (call.Caller?.ForwardedBy is not null)
        {
            // The first node has searched already.
            return snapshots.List().Any(s => s.Vm == vm && s.Name == snapshot) ? self.Id : null;
        }

        CatalogSnapshot now = catalog.Current.Current;
        (string Name, NodeId Node) place = reports.Locate(vm);
        if (!NodesOf(place, now).Any(m => m.Id != place.Node))
        {
            return null;
        }

        ImmutableArray<NodeReply<SnapshotReport>> replies = await AskAsync(place, call.Caller, call.Token);
        string[] nodes = NodesWith(call, replies);
        if (nodes.Length > 1)
        {
            throw Errors.Precondition(
                $"VM '{vm}' has a snapshot '{snapshot}' on {nodes.Length} nodes: {string.Join(", ", nodes)}",
                Remedy.ListSnapshots(vm), $"the name with a node tells them apart: {vm}@NODE/{snapshot}");
        }

        // If the node of the VM is silent, the user may mean a snapshot that is there.
        string owner = now.NameOf(place.Node);
        bool hasAnswered = replies.Any(r => r.Node == owner && r.Answer is not null);
        return hasAnswered && nodes.Length == 1 && nodes[0] != owner ? now.FindNode(nodes[0]) : null;
    }

    /// <summary>Returns the nodes that may have snapshots of a VM. Only a VM with a row in the Raft log can have failed over.</summary>
    private static IEnumerable<Member> NodesOf((string Name, NodeId Node) place, CatalogSnapshot now)
    {
        HostedVm[] named = [.. now.View.Vms.Where(v => v.Fact.Name == place.Name).OrderBy(v => v.Node != place.Node)];
        bool hasRow = named.Length > 0 && now.View.Protections.ContainsKey(named[0].Fact.Id);
        bool HasNamesake(NodeId node) => named.Any(v => v.Node == node && v.Fact.Id != named[0].Fact.Id);
        return now.Surveyed.Where(m => m.Id == place.Node || (hasRow && !HasNamesake(m.Id) && !now.IsWitness(m.Id)));
    }

    private Task<ImmutableArray<NodeReply<SnapshotReport>>> AskAsync(
        (string Name, NodeId Node)? place, ApiCaller? caller, CancellationToken token)
    {
        CatalogSnapshot now = catalog.Current.Current;
        return survey.AskAsync(
            place is null ? now.Surveyed : NodesOf(place.Value, now),
            Routes.Snapshots + "?local=true",
            ApiMessage.JsonOf<SnapshotReport>(),
            _ => Task.FromResult(Own()),
            caller,
            token);
    }

    private SnapshotReport Own() => new(snapshots.List(), []);
}
