using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Nics;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Requests;
using Kcore.Gossip;

namespace Kcore.Daemon.Vms.Migration;

/// <summary>A node that cannot take a VM, and the reason.</summary>
internal sealed record RefusingNode(string Name, Problem Problem);

/// <summary>Finds the nodes to which a VM can move, as far as this node knows. Pure.</summary>
/// <param name="Nodes">Ordered by name.</param>
/// <param name="Refusing">All other nodes except witnesses, ordered by name.</param>
internal sealed record VmPlacement(ImmutableArray<NodeId> Nodes, ImmutableArray<RefusingNode> Refusing)
{
    /// <param name="vm">A VM of the node <paramref name="self"/>.</param>
    /// <param name="self">The present node of the VM.</param>
    /// <param name="usage">The nodes that have reported their memory.</param>
    /// <param name="now">The catalog to check against.</param>
    public static VmPlacement Of(VmRecord vm, NodeId self, IEnumerable<NodeUsage> usage, CatalogSnapshot now)
    {
        var byName = usage.DistinctBy(n => n.Node).ToDictionary(n => n.Node, StringComparer.Ordinal);
        var nodes = now.Gossip.Members.Members.Where(m => m.Id != self && m.Status != MemberStatus.Left && !now.IsWitness(m.Id))
            .Select(m => (m.Id, m.Name, Problem: ProblemOf(m, byName.TryGetValue(m.Name, out NodeUsage? used) ? NodeCapacity.FreeOf(used) : null)))
            .OrderBy(n => n.Name, StringComparer.Ordinal)
            .ToList();
        return new VmPlacement(
            [.. nodes.Where(n => n.Problem is null).Select(n => n.Id)],
            [.. nodes.Where(n => n.Problem is not null).Select(n => new RefusingNode(n.Name, n.Problem!))]);

        Problem? ProblemOf(Member node, long? free)
        {
            try
            {
                Check(vm, self, node.Id, now);
            }
            catch (RefusedException e)
            {
                return e.Problem;
            }

            return free is not { } bytes
                ? new Problem(ErrorCode.Unavailable, $"node {node.Name} does not report its free memory", [], Remedy.ShowNode(node.Name))
                : bytes >= vm.Spec.MemoryBytes ? null
                : new Problem(
                    ErrorCode.ResourceExhausted,
                    $"VM '{vm.Name}' has {DiskSpace.Text(vm.Spec.MemoryBytes)} of memory, "
                        + $"and node {node.Name} has {DiskSpace.Text(bytes)} free",
                    [], Remedy.ShowNodeUsage);
        }
    }

    /// <summary>
    /// Returns the node that needs only the changes of a VM, or null. A node that the user has chosen for the replica is not preferred,
    /// because a move to it ends this choice.
    /// </summary>
    public static NodeId? PreferredFor(VmRecord vm, CatalogSnapshot now) =>
        vm.Protection is { IsChosen: false } ? now.NodeWithReplicaOf(vm.Id) : null;

    /// <summary>Checks whether a node is available and has the networks of a VM.</summary>
    /// <exception cref="RefusedException">The VM cannot move to this node.</exception>
    public static void Check(VmRecord vm, NodeId self, NodeId to, CatalogSnapshot now)
    {
        if (vm.Disks.FirstOrDefault(d => d.IsLeaving) is { } leaving)
        {
            throw Errors.Precondition(
                $"VM '{vm.Name}' cannot move while its disk '{leaving.Name}' is being detached",
                Remedy.ListDisksOf(vm.Name), "the VM loses the disk when it stops, at the latest");
        }

        VmDisk.CheckWritable(vm);
        VmDevice.CheckNone(vm, "move");
        Witnesses.Exclude(to, now, "VMs", "--to");
        AdvertisedNetwork.Exclude(to, now);
        MoveCheck.CheckPresence(to, now);
        FailedDrives.Exclude(to, vm.ChosenStorages(), now);
        foreach (Feature feature in VmSetting.FeaturesFor(vm.Spec))
        {
            now.Require(feature, $"VM '{vm.Name}' would lose a setting", to);
        }

        foreach (VmNic nic in vm.Nics)
        {
            if (nic.Stage == VmNicStage.Joining)
            {
                throw Errors.Precondition(
                    $"VM '{vm.Name}' cannot move before its NIC on network '{nic.Network}' is attached",
                    Remedy.ShowVm(vm.Name), "the command can be repeated then");
            }

            HostedNic attached = MoveCheck.Find(nic.NameIn(vm.Name), nic.Network, now, self);
            if (now.View.NetworksByUid[attached.Fact.Network] is { Spec.Type: NetworkType.Nat } network)
            {
                throw Errors.Precondition(
                    $"VM '{vm.Name}' cannot move: its network '{network.Name}' is of type nat and belongs to node {now.NameOf(self)} alone",
                    now.View.OverlayFor(network.Name, vm.Name, vm.Nics.Select(n => n.Network)),
                    "VMs on vxlan and bridge networks can move");
            }

            MoveCheck.Check(attached, to, leadsIntoNamespace: false, force: false, now);
        }
    }

    /// <summary>
    /// Returns the node that a VM remembers when a drain moves it away from its present node. While the node of an earlier drain is still drained, the VM belongs to that
    /// node.
    /// </summary>
    public static NodeId Origin(VmRecord vm, NodeId self, CatalogSnapshot now) =>
        vm.DrainedFrom is { } earlier && now.View.Nodes.GetValueOrDefault(earlier) is { Drained: true } ? earlier : self;

    /// <summary>Returns the error if no node can take the VM. It has the reason of each node.</summary>
    public static RefusedException Refusal(VmRecord vm, ImmutableArray<RefusingNode> refusing) => refusing.DistinctBy(r => r.Problem.Message).ToArray() switch
    {
        [] => Errors.Precondition($"VM '{vm.Name}' cannot move, because the cluster has no other node", Remedy.ListNodes),

        // The reason is the VM itself, or there is only one other node.
        [{ Problem: var only }] => new RefusedException(only),
        [{ Problem.Remedy: var next }, ..] =>
            Errors.Precondition($"no node can take VM '{vm.Name}'", next, [.. refusing.Select(ReasonOf)]),
    };

    /// <summary>Adds the name of the node to a message that lacks it.</summary>
    private static string ReasonOf(RefusingNode node) => node.Problem.Message.Contains(node.Name, StringComparison.Ordinal) ? node.Problem.Message : $"node {node.Name}: {node.Problem.Message}";
}
