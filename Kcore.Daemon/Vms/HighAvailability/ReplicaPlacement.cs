using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Networks;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Nics;
using Kcore.Daemon.Vms.Migration;
using Kcore.Daemon.Vms.Records;
using Kcore.Gossip;

namespace Kcore.Daemon.Vms.HighAvailability;

/// <summary>Finds out whether a VM can be protected, and which node keeps the replica of its disk. Pure.</summary>
internal static class ReplicaPlacement
{
    /// <summary>With fewer nodes, the cluster's log cannot decide which node has the VM when one of them fails.</summary>
    private const int MinNodes = 3;

    private const string OtherSiteHint = "--replica-on can name a node at another site; each write of the guest then waits for the line";
    private const string SameSiteHint = "if the nodes are in one building, give them the same site: kctl node install --site NAME";

    /// <summary>Refuses what can never be protected.</summary>
    /// <param name="networks">The networks of the VM.</param>
    /// <param name="self">The node of the VM.</param>
    /// <exception cref="RefusedException">The error names the way out.</exception>
    public static void Check(string vm, IEnumerable<string> networks, NodeId self, CatalogSnapshot now)
    {
        int nodes = now.View.Admissions.Length;
        if (nodes < MinNodes)
        {
            throw Errors.Precondition(
                $"VM '{vm}' cannot be protected: the cluster has {(nodes == 1 ? "one node" : $"{nodes} nodes")}, "
                    + $"and only a quorum of {MinNodes} nodes can decide where the VM runs when one fails",
                Remedy.AddNode,
                "two servers and a witness are enough; a witness is a small host that only votes: "
                    + "kctl node install --ssh root@HOST --witness",
                "backups also work with fewer nodes: kctl backup vm --help");
        }

        if (now.View.Admissions.All(a => a.Node == self || now.IsWitness(a.Node)))
        {
            throw Errors.Precondition(
                $"VM '{vm}' cannot be protected: all other nodes are witnesses, which keep no replicas", Remedy.ListNodes);
        }

        foreach (Network network in networks.Select(n => now.View.Find(n, self)))
        {
            bool isElsewhere = network.Home is null || now.View.LocalNetworks.Any(n => n.Name == network.Name && n.Home != self && n.Spec.Type == NetworkType.Bridge);
            if (network.Spec.Type == NetworkType.Nat || !isElsewhere)
            {
                throw Errors.Precondition(
                    $"VM '{vm}' cannot be protected: its network '{network.Name}' exists on node {now.NameOf(self)} only",
                    LanAdvice.Concerns(network)
                        ? LanAdvice.NextFor(network, vm, networks, now)
                        : now.View.OverlayFor(network.Name, vm, networks),
                    LanAdvice.Concerns(network)
                        ? [LanAdvice.Hint]
                        : ["networks of type vxlan, and of type bridge with --all-nodes, are on all nodes"]);
            }
        }
    }

    /// <summary>Refuses to choose the first replica of a VM if all other servers are at other sites.</summary>
    /// <exception cref="RefusedException">The error names the way out.</exception>
    public static void CheckSite(string vm, NodeId self, CatalogSnapshot now)
    {
        var sites = new Sites(now);
        if (!now.View.Admissions.Any(a => a.Node != self && !now.IsWitness(a.Node) && sites.Between(self, a.Node) != SiteDistance.Other))
        {
            throw Errors.Precondition(
                $"VM '{vm}' cannot be protected: node {now.NameOf(self)} is the only server at its site {sites.NameOf(self)}",
                Remedy.ListSites, OtherSiteHint, SameSiteHint);
        }
    }

    /// <summary>Returns the node that a user has named for the replica.</summary>
    /// <exception cref="RefusedException">The node does not exist, or takes no replicas.</exception>
    public static NodeId Named(string name, string vm, IEnumerable<VmDisk> disks, NodeId self, CatalogSnapshot now)
    {
        if (string.IsNullOrWhiteSpace(name))
        {
            throw Errors.Invalid($"--replica-on needs the name of a node for the replica of VM '{vm}'", Remedy.ListNodes);
        }

        NodeId node = MoveCheck.FindNode(name, now);
        Witnesses.Exclude(node, now, "replicas", "--replica-on");
        FailedDrives.Exclude(node, VmDisk.StoragesOf(disks), now);
        AdvertisedNetwork.Exclude(node, now);
        return node != self ? node : throw Errors.Invalid(
            $"VM '{vm}' is on node {now.NameOf(self)} itself, so its replica has to be on another one",
            Remedy.ListNodes, "without --replica-on, Kcore chooses the node");
    }

    /// <summary>Returns the node for the replica. It stays the same as long as this node can keep it.</summary>
    /// <param name="refused">
    /// Nodes that have refused the replica, for example for lack of space. They are asked again when all have refused.
    /// </param>
    /// <param name="isExcluded">Whether a node is no choice, for a reason that the catalog does not show.</param>
    /// <exception cref="RefusedException">No node can keep the replica, or the one that the user has chosen cannot.</exception>
    public static NodeId Choose(
        VmRecord vm, NodeId self, ISet<NodeId> refused, CatalogSnapshot now, Func<NodeId, bool>? isExcluded = null)
    {
        if (vm.Protection?.Chosen is { } chosen)
        {
            if (now.MemberOf(chosen) is not { Status: MemberStatus.Alive })
            {
                throw Errors.Unavailable(
                    $"node {now.NameOf(chosen)}, which was chosen for the replica, does not answer", Remedy.ListNodes);
            }

            CheckNode(vm, self, chosen, now);
            return chosen;
        }

        NodeId[] able = [.. Able(vm, self, now).Where(n => isExcluded?.Invoke(n) != true)];
        if (able.All(refused.Contains))
        {
            refused.Clear();
        }

        able = [.. able.Except(refused)];
        var sites = new Sites(now);
        return able.Contains(vm.Protection?.Peer ?? self)
            ? vm.Protection!.Peer!.Value
            : able.OrderBy(new Occupancy(vm.Name, vm.Spec.Apart, now).CompanionsOn).ThenBy(n => sites.Between(self, n))
                .ThenBy(n => now.View.Protections.Values.Count(p => p.Copy == n)).ThenBy(now.NameOf, StringComparer.Ordinal)
                .Select(n => (NodeId?)n).FirstOrDefault()
                ?? throw NoNode(vm, self, sites, now);
    }

    private static RefusedException NoNode(VmRecord vm, NodeId self, Sites sites, CatalogSnapshot now)
    {
        const string Needs = "a node for it has the networks of the VM, answers, and is neither in maintenance mode nor a witness";
        string text = $"can keep a replica of the disk of VM '{vm.Name}'";
        return AbleAtAnySite(vm, self, now).Any(n => sites.Between(self, n) == SiteDistance.Other)
            ? Errors.Precondition($"no node at its site {text}", Remedy.ListSites, Needs, OtherSiteHint, SameSiteHint)
            : Errors.Precondition($"no node {text}", Remedy.ListNodes, Needs);
    }

    /// <summary>
    /// Whether the replica returns to a node that it has left for a failed network, because all better nodes have refused it. It cannot
    /// protect the VM there, but it keeps the data.
    /// </summary>
    /// <param name="former">The node with the last complete replica.</param>
    public static bool FallsBackTo(
        NodeId former, VmRecord vm, NodeId self, ISet<NodeId> refused, CatalogSnapshot now, Func<NodeId, bool> isCut)
    {
        if (vm.Protection is not { IsChosen: false } || refused.Count == 0 || refused.Contains(former))
        {
            return false;
        }

        bool works = now.MemberOf(former) is { Status: MemberStatus.Alive } && !isCut(former)
            && now.View.Nodes.GetValueOrDefault(former) is { Drained: false }
            && FailedDrives.FaultOf(former, vm.Replicated().ChosenStorages(), now) is null;
        return works && NetworkFaults.Of(vm, former, now) is not null
            && Able(vm, self, now).All(node => refused.Contains(node) || isCut(node));
    }

    /// <summary>Whether a node is leaving the cluster. A node in maintenance mode keeps its replicas.</summary>
    public static bool IsLeaving(NodeId node, CatalogSnapshot now) =>
        now.View.Nodes.GetValueOrDefault(node) is { Drained: true, InMaintenance: false };

    /// <summary>Checks whether a node can keep the replicas of all disks of a VM.</summary>
    /// <exception cref="RefusedException">It cannot.</exception>
    private static void CheckNode(VmRecord vm, NodeId self, NodeId node, CatalogSnapshot now)
    {
        if (IsLeaving(node, now))
        {
            throw Errors.Precondition($"node {now.NameOf(node)} is leaving the cluster", Remedy.ListNodes);
        }

        // A move needs the ISO files, and an address for each NIC. The replica needs neither.
        VmPlacement.Check(
            vm.Replicated() with { Isos = [], Nics = [.. vm.Nics.Where(n => n.Stage != VmNicStage.Joining)] }, self, node, now);
    }

    /// <summary>
    /// Returns the nodes that can keep the replica, as far as the catalog shows. They are at the site of the VM. A replica that is at
    /// another site already may also stay there, so that neither an upgrade nor a changed site moves it or ends the protection.
    /// </summary>
    public static IEnumerable<NodeId> Able(VmRecord vm, NodeId self, CatalogSnapshot now)
    {
        var sites = new Sites(now);
        string? presentSite = vm.Protection?.Peer is { } peer ? sites.NameOf(peer) : null;
        return AbleAtAnySite(vm, self, now).Where(n => sites.Between(self, n) != SiteDistance.Other || sites.NameOf(n) == presentSite);
    }

    private static IEnumerable<NodeId> AbleAtAnySite(VmRecord vm, NodeId self, CatalogSnapshot now)
    {
        return now.Gossip.Members.Members.Where(m => m.Id != self && m.Status == MemberStatus.Alive).Select(m => m.Id).Where(IsAble);

        bool IsAble(NodeId node)
        {
            try
            {
                CheckNode(vm, self, node, now);
                return true;
            }
            catch (RefusedException)
            {
                return false;
            }
        }
    }
}
