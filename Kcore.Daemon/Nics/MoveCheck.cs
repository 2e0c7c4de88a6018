using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Naming;
using Kcore.Daemon.Catalog.Networks;
using Kcore.Daemon.Catalog.Validation;
using Kcore.Daemon.Catalog.View;
using Kcore.Gossip;
using static Kcore.Daemon.Catalog.Errors;

namespace Kcore.Daemon.Nics;

/// <summary>A NIC that passed all checks and can be moved.</summary>
/// <param name="Network">The network on the target node.</param>
/// <param name="Lease">Null on a bridge network.</param>
internal sealed record Movable(HostedNic Nic, NodeId To, Network Network, LeaseFact? Lease);

/// <summary>Checks against the catalog whether a NIC can move to another node. Every refusal states the reason and a command that helps.</summary>
internal static class MoveCheck
{
    /// <summary>
    /// Finds a NIC and its node by name. A NIC on this node takes precedence, because bridge networks on several nodes can share a name and have NICs with the
    /// same name.
    /// </summary>
    /// <exception cref="RefusedException">NotFound if there is none, FailedPrecondition if the name is ambiguous.</exception>
    public static HostedNic Find(string name, string network, CatalogSnapshot now, NodeId self)
    {
        HostedNic[] found =
        [
            .. now.View.Copies(network, self).SelectMany(n => now.View.NicsOf(n.Uid)).Where(n => n.Fact.Name == name).OrderBy(n => n.Node == self ? 0 : 1).ThenBy(n => n.Node),
        ];
        return found switch
        {
            [] => throw Errors.NotFound($"NIC '{name}' does not exist on network '{network}'", Remedy.ListNics),
            [var only] => only,
            [var here, ..] when here.Node == self => here,
            _ => throw Errors.Precondition(
                $"several nodes have a NIC '{name}' on their network '{network}'",
                Remedy.ListNicsOn(network),
                [.. found.Select(n => $"node {now.NameOf(n.Node)}"), "the command has to be run on the node of the NIC that is meant"]),
        };
    }

    public static NodeId FindNode(string? nameOrId, CatalogSnapshot now) =>
        string.IsNullOrWhiteSpace(nameOrId)
            ? throw Errors.Invalid("to is required: the node the NIC goes to", Remedy.ListNodes, "--to names it")
        : now.FindNode(nameOrId.Trim())
            ?? throw Errors.NotFound($"node '{nameOrId.Trim()}' does not exist", Remedy.ListNodes);

    /// <param name="nic">The NIC on its present node.</param>
    /// <param name="to">The target node, which is not the present one.</param>
    /// <param name="leadsIntoNamespace">True if the request names a network namespace on the target node.</param>
    /// <param name="force">True if the caller guarantees that the guest no longer runs on the present node.</param>
    /// <param name="now">The catalog to check against.</param>
    /// <exception cref="RefusedException">The NIC cannot move.</exception>
    public static Movable Check(HostedNic nic, NodeId to, bool leadsIntoNamespace, bool force, CatalogSnapshot now)
    {
        Network here = now.View.NetworksByUid[nic.Fact.Network];
        if (here.Spec.Type == NetworkType.Nat)
        {
            throw Precondition(
                $"network '{here.Name}' is of type nat: its subnet is that of node {now.NameOf(nic.Node)} alone, and the address of NIC '{nic.Fact.Name}' is not valid on other nodes",
                now.View.OverlayInstead(here.Name),
                "NICs of vxlan and bridge networks can move");
        }

        CheckTarget(nic.Fact.Name, here, to, now);
        if (!force)
        {
            CheckSource(nic, now);
        }

        LeaseFact? lease = now.View.Leases.GetValueOrDefault(nic.Fact.AttachmentId);
        if (!force && lease is not null && nic.Fact.Address is { } address && !address.Equals(lease.Address))
        {
            throw Errors.Unavailable(
                $"the Raft log does not have the new address of NIC '{nic.Fact.Name}' yet", Remedy.ListAddresses(here.Name));
        }

        if (nic.Fact.Netns is not null && !leadsIntoNamespace)
        {
            throw Errors.Invalid(
                $"NIC '{nic.Fact.Name}' leads into {nic.Fact.Netns}; name the namespace on node {now.NameOf(to)}",
                Remedy.Run(
                    $"kctl move nic {nic.Fact.Name} --network {here.Name} --to {now.NameOf(to)} --netns {ShellWord.Of(nic.Fact.Netns)}"));
        }

        return here.IsOverlay ? Leased(nic, to, here, now) : here.Spec.AllNodes ? InLan(nic, to, here, force, now) : Bridged(nic, to, here, now);
    }

    /// <summary>Refuses if the present node is not alive, because its guests may still be running.</summary>
    public static void CheckSource(HostedNic nic, CatalogSnapshot now)
    {
        if (now.Gossip.Members.Find(nic.Node) is not { Status: MemberStatus.Alive } member)
        {
            string name = now.NameOf(nic.Node);
            throw Errors.Precondition(
                $"node {name}, which has NIC '{nic.Fact.Name}', is not heard: the guest may be running there",
                Remedy.ShowNode(name),
                $"node {name}: {StatusOf(now.Gossip.Members.Find(nic.Node))}",
                $"if {name} is off, --force moves the NIC");
        }
    }

    /// <summary>Refuses if the target node is not alive, because it could not take the NIC.</summary>
    public static void CheckPresence(NodeId to, CatalogSnapshot now)
    {
        Member? member = now.Gossip.Members.Find(to);
        if (member is not { Status: MemberStatus.Alive } || !now.View.Nodes.ContainsKey(to))
        {
            throw Errors.Unavailable(
                $"node {now.NameOf(to)} is not heard: it cannot take the NIC",
                Remedy.ListNodes, $"node {now.NameOf(to)}: {StatusOf(member)}", "--to can name another node");
        }
    }

    private static void CheckTarget(string nic, Network network, NodeId to, CatalogSnapshot now)
    {
        Witnesses.Exclude(to, now, "NICs", "--to");
        CheckPresence(to, now);
        NodeFact node = now.View.Nodes[to];
        if (node.Drained && !now.View.NeedsNic(nic, to))
        {
            throw Precondition(
                $"node {node.Name} is in maintenance mode and takes no NICs", Remedy.EndMaintenance(node.Name),
                "--to can name another node");
        }

        CheckNetwork(network, to, node.Name, node.VxlanDisabled);
    }

    /// <exception cref="RefusedException">The network exists on no node, or the node has no overlays.</exception>
    public static void CheckNetwork(Network network, NodeId node, string name, bool vxlanDisabled)
    {
        if (network.Fault is { } conflict)
        {
            throw Precondition($"network '{network.Name}' is in conflict: {conflict}", Remedy.ShowNetwork(network.Name));
        }

        // Each lease of such a network is the subnet of a node.
        if (network.Spec.IsRouted)
        {
            throw Precondition(
                $"network '{network.Name}' is routed, so it has only containers and no NICs", Remedy.ListAllNetworks,
                "a VM or a namespace needs a network of the type vxlan, nat or bridge");
        }

        if (network.IsOverlay && vxlanDisabled)
        {
            throw Precondition(
                $"VXLAN is disabled on node {name} ({node}); network '{network.Name}' is not there", Remedy.ListVersions,
                "other nodes have the network");
        }
    }

    private static Movable Leased(HostedNic nic, NodeId to, Network network, CatalogSnapshot now)
    {
        if (!now.View.Leases.TryGetValue(nic.Fact.AttachmentId, out LeaseFact? lease))
        {
            throw Precondition(
                $"the address of NIC '{nic.Fact.Name}' is not a lease of the Raft log: "
                    + $"{(nic.Fact.Address is null ? "it has none yet" : "it is from the emergency reserve of its node, or older than a recovery")}",
                Remedy.ShowNic(nic.Fact.Name, network.Name),
                "it can move as soon as the Raft log has its address");
        }

        if (lease.Orphaned)
        {
            throw Precondition(
                $"{lease.Address} of NIC '{nic.Fact.Name}' is orphaned: no node knows the NIC",
                Remedy.Run($"kctl attach nic {nic.Fact.Name} --network {network.Name} --target-node {now.NameOf(lease.Node)}"),
                "attaching it under its name brings the address back",
                $"kctl network release-orphans {network.Name} gives the address up");
        }

        return now.View.PartOf(network.Uid, to) is { State: ObjectState.Ready } ? new Movable(nic, to, network, lease) : throw NotReady(network, to, now);
    }

    /// <param name="force">The guest no longer runs, so a node whose cable is missing is better than none.</param>
    private static Movable InLan(HostedNic nic, NodeId to, Network network, bool force, CatalogSnapshot now) =>
        now.View.PartOf(network.Uid, to) is { } part && (part.State == ObjectState.Ready || (force && part.Connection is { IsDown: true }))
            ? new Movable(nic, to, network, null)
            : throw NotReady(network, to, now);

    private static RefusedException NotReady(Network network, NodeId node, CatalogSnapshot now) => Precondition(
        $"network '{network.Name}' is not ready on node {now.NameOf(node)}{(now.View.PartOf(network.Uid, node)?.Reason is { } reason ? $": {reason}" : "")}",
        Remedy.ShowNetwork(network.Name));

    private static Movable Bridged(HostedNic nic, NodeId to, Network here, CatalogSnapshot now)
    {
        string target = now.NameOf(to);
        Network there = now.View.LocalNetworks.FirstOrDefault(n => n.Home == to && n.Name == here.Name)
            ?? throw Precondition(
                $"network '{here.Name}' is not on node {target}",
                KctlCommand.Of(here.Name, here.Spec, target),
                "it has to lead to the same physical network",
                LanAdvice.Hint);
        if (there.Spec.Type != NetworkType.Bridge || there.Conflict is not null)
        {
            throw Precondition(
                $"network '{here.Name}' is of type {there.Spec.TypeName} on node {target}"
                    + (there.Conflict is { } conflict ? $", and in conflict: {conflict}" : ""),
                Remedy.ShowNetwork(here.Name));
        }

        if (there.Spec.VlanId != here.Spec.VlanId)
        {
            throw Precondition(
                $"network '{here.Name}' has VLAN {here.Spec.VlanId} on node {now.NameOf(nic.Node)} "
                    + $"and {there.Spec.VlanId} on node {target}: the guest would come to another network",
                Remedy.ShowNetwork(here.Name));
        }

        HostedNic? rival = now.View.NicsOf(there.Uid).FirstOrDefault(n => n.Fact.Name == nic.Fact.Name || n.Fact.Mac.Equals(nic.Fact.Mac));
        return rival is null ? new Movable(nic, to, there, null) : throw Errors.Exists(
            $"node {target} has NIC '{rival.Fact.Name}' with MAC {DerivedNames.MacText(rival.Fact.Mac)} on network '{here.Name}'",
            rival.Fact.Name == nic.Fact.Name ? Remedy.ListNicsOn(here.Name) : Remedy.DetachNic(rival.Fact.Name, here.Name));
    }

    private static string StatusOf(Member? member) => member is null ? "unknown" : member.Status.ToString();
}
