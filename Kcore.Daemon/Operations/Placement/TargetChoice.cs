using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Nics;
using Kcore.Daemon.Operations.Usage;
using Kcore.Daemon.Requests;
using Kcore.Daemon.Vms.Commands;
using Kcore.Daemon.Vms.Migration;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Requests;
using Kcore.Gossip;

namespace Kcore.Daemon.Operations.Placement;

/// <summary>Finds the node to which a VM of this node moves, or on which a new VM is created.</summary>
internal sealed class TargetChoice(LocalNode self, CatalogHub catalog, UsageReports usage, VmMigrations moves, TimeProvider time)
{
    private static readonly TimeSpan NewsTimeout = TimeSpan.FromSeconds(2);

    public Reservations Reservations { get; } = new(() => catalog.Current.Current, time);

    /// <summary>Returns the node that the request names. Without one, returns the best node that accepts the VM.</summary>
    /// <exception cref="RefusedException">The named node does not exist, or no node accepts the VM. The error has the reason of each node.</exception>
    public async Task<NodeId> ChooseAsync(
        VmRecord vm, MoveVmRequest request, Reservation reservation, ApiCaller? caller, CancellationToken token)
    {
        // A script may move a VM that it has just created. The catalog gets the leases of its NICs a moment after the creation.
        await catalog.Current.WhenAsync(snapshot => HasLeases(vm, snapshot.View), NewsTimeout, time, token);
        if (!string.IsNullOrWhiteSpace(request.To))
        {
            NodeId named = MoveCheck.FindNode(request.To, catalog.Current.Current);

            // The end of a drain may not be known here yet, because `kctl node drain --undo --move` moves the VMs at once.
            // A busy node can be suspect for a moment, until it has refuted this.
            await catalog.Current.WhenAsync(s => !IsPassingObstacle(named, s), NewsTimeout, time, token);
            return named;
        }

        if (vm is { Phase: VmPhase.Leaving, Move: { } begun })
        {
            return begun.Peer;
        }

        if (!string.IsNullOrWhiteSpace(request.StorageName))
        {
            return self.Id;
        }

        UsageReport report = await usage.AllAsync(caller, token);
        CatalogSnapshot now = catalog.Current.Current;
        var placement = VmPlacement.Of(vm, self.Id, report.Nodes, now);
        ImmutableArray<RefusingNode> refusing = placement.Refusing;
        IEnumerable<(NodeId Id, NodeUsage)> able = Servers(report, now).Where(node => placement.Nodes.Contains(node.Id));
        foreach (NodeId node in Reservations.Rank(reservation, vm.Name, vm.Spec, able, VmPlacement.PreferredFor(vm, now), near: self.Id))
        {
            try
            {
                await moves.AnnounceAsync(vm, node, request.Offline == true, token);
                return node;
            }
            catch (RefusedException e)
            {
                refusing = refusing.Add(new RefusingNode(now.NameOf(node), e.Problem));
            }
        }

        throw VmPlacement.Refusal(vm, refusing);
    }

    /// <summary>Returns the best node that accepts a new VM.</summary>
    /// <param name="check">Asks a node whether it would create the VM. A drained node refuses, as does one that lacks a network or the image.</param>
    /// <exception cref="RefusedException">No node accepts the VM. The error has the reason of each node.</exception>
    public async Task<NodeId> ChooseForNewAsync(
        VmRequest vm, NodeId? preferred, Reservation reservation, Func<NodeId, Task> check, ApiCaller? caller, CancellationToken token)
    {
        UsageReport report = await usage.AllAsync(caller, token);
        CatalogSnapshot now = catalog.Current.Current;
        IEnumerable<NodeId> ranked = Reservations.Rank(reservation, vm.Name, vm.Spec, Servers(report, now), preferred, near: preferred);
        return await FirstAcceptingAsync(vm.Name, ranked, report, now, check);
    }

    internal static IEnumerable<(NodeId Id, NodeUsage Usage)> Servers(UsageReport report, CatalogSnapshot now) =>
        from used in report.Nodes
        join member in now.Surveyed on used.Node equals member.Name
        where !now.IsWitness(member.Id)
        select (member.Id, used);

    /// <inheritdoc cref="ChooseForNewAsync"/>
    internal static async Task<NodeId> FirstAcceptingAsync(
        string vm, IEnumerable<NodeId> ranked, UsageReport report, CatalogSnapshot now, Func<NodeId, Task> check)
    {
        List<RefusingNode> refusing = [];
        foreach (NodeId node in ranked)
        {
            try
            {
                await check(node);
                return node;
            }
            catch (RefusedException e)
            {
                refusing.Add(new RefusingNode(now.NameOf(node), e.Problem));
            }
        }

        throw refusing.DistinctBy(r => r.Problem.Message).ToArray() is [{ Problem: var only }]
            ? new RefusedException(only)
            : Errors.Precondition(
                $"no node can take VM '{vm}'",
                Remedy.ListNodes,
                [
                    .. refusing.Select(r => $"node {r.Name}: {r.Problem.Message}"),
                    .. now.View.Nodes.Values.Where(n => n.IsWitness).Select(n => $"node {n.Name} is a witness"),
                    .. report.Missing,
                ]);
    }

    private static bool IsPassingObstacle(NodeId node, CatalogSnapshot now) =>
        now.View.Nodes.GetValueOrDefault(node) is { Drained: true } || now.MemberOf(node) is { Status: MemberStatus.Suspect };

    private bool HasLeases(VmRecord vm, CatalogView view)
    {
        IEnumerable<HostedNic> own =
            from nic in vm.Nics
            let network = view.Networks.GetValueOrDefault(nic.Network)
            where network is { IsOverlay: true }
            from hosted in view.NicsOf(network.Uid)
            where hosted.Node == self.Id && hosted.Fact.Name == nic.NameIn(vm.Name)
            select hosted;
        return own.All(hosted => view.Leases.ContainsKey(hosted.Fact.AttachmentId));
    }
}
