using System.Net;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Networks;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Daemon.Dataplane.Probes.Mesh;
using Kcore.Gossip;

namespace Kcore.Daemon.Dataplane.Mesh.Membership;

/// <summary>Reads from the catalog who is in the mesh, and whether a cluster can change to it. Pure.</summary>
internal static class MeshMembers
{
    /// <summary>Returns null until the Raft log has given the node its number.</summary>
    public static IPAddress? AddressOf(NodeId node, CatalogView view, IPNetwork range) =>
        view.Mesh.TryGetValue(node, out IPAddress? numbered) ? MeshAddresses.In(range, numbered) : null;

    public static T? FactOf<T>(NodeId node, CatalogView view) where T : class =>
        view.Origins.GetValueOrDefault(node)?.Others.OfType<T>().FirstOrDefault();

    /// <summary>The catalog is stored, so this needs neither another node nor a quorum.</summary>
    public static ValueList<MeshMember> Others(NodeId self, CatalogView view) =>
    [
        .. from node in view.Nodes
           let address = AddressOf(node.Key, view, MeshAddresses.DefaultRange)
           where node.Key != self && address is not null
           orderby node.Key
           select new MeshMember(node.Key, address, node.Value.Wireguard, FactOf<MeshEndsFact>(node.Key, view)?.Candidates ?? []),
    ];

    /// <summary>Returns the nodes whose paths matter also without traffic: for elections, for replicas, and after a loss.</summary>
    public static ValueList<NodeId> Partners(NodeId self, CatalogSnapshot now)
    {
        IEnumerable<NodeId> voters = now.View.Voters.Contains(self) ? now.View.Voters : [];
        IEnumerable<NodeId> ofReplicas = now.View.Protections.Values.Where(row => row.Owner == self || row.Copy == self)
            .SelectMany(row => (NodeId[])[row.Owner, row.Copy]);
        IEnumerable<NodeId> lost = now.Gossip.Members.Members.Where(m => m.Status != MemberStatus.Alive).Select(m => m.Id);
        return [.. voters.Concat(ofReplicas).Concat(lost).Where(node => node != self).Distinct().Order()];
    }

    /// <summary>Returns the addresses of this host at which other hosts may reach it.</summary>
    public static ValueList<IPEndPoint> OwnEndpoints(Underlay host, ushort port) =>
    [
        .. host.Addresses6.Take(1).Prepend(host.Advertised.Address).Concat(host.Cards.Addresses.All).Concat(host.Addresses6)
            .Where(address => !IPAddress.IsLoopback(address))
            .Distinct()
            .Select(address => new IPEndPoint(address, port)),
    ];

    /// <summary>
    /// Returns the live nodes that a node relays for. The list is empty if a further live node has a public NIC and can take over.
    /// </summary>
    public static string[] NeedingRelay(NodeId relay, CatalogSnapshot now)
    {
        Member[] others = [.. now.Gossip.Members.Members.Where(m => m.IsActive && m.Id != relay)];
        Member[] users = [.. others.Where(m => FactOf<MeshEndsFact>(m.Id, now.View)?.Relays.Contains(relay) == true)];
        bool hasSuccessor = others.Except(users).Any(m => now.View.Nodes.GetValueOrDefault(m.Id)?.Exposure.PublicNics.Count > 0);
        return hasSuccessor ? [] : [.. users.Select(m => m.Name).Order(StringComparer.Ordinal)];
    }

    /// <summary>
    /// Returns the public addresses in the sites of some nodes of a subnet. Only those count that a node has learned from its own probes,
    /// so that two neighbours do not keep an outdated one for each other.
    /// </summary>
    public static IPAddress[] RouterAddressesOf(IEnumerable<NodeId> neighbours, IPNetwork? subnet, CatalogView view) =>
    [
        .. from node in neighbours
           let site = view.Nodes.GetValueOrDefault(node)?.Site
           from candidate in FactOf<MeshEndsFact>(node, view)?.Candidates ?? []
           where site?.Subnet == subnet && candidate.Address.Equals(site?.PublicAddress)
           select candidate.Address,
    ];

    public static bool HasGuests(CatalogView view) => !view.Vms.IsEmpty || view.Nics.Any();

    /// <summary>Returns what a member tells a node that wants to join.</summary>
    /// <param name="port">The WireGuard port of the member.</param>
    public static MeshStance StanceOf(MeshSetting setting, CatalogSnapshot now, ushort port) => setting.Mode switch
    {
        MeshMode.On => MeshStance.On,
        MeshMode.Off when setting.Failure is null && MayChangeForNode(now, port) => MeshStance.Off,
        MeshMode.Off or MeshMode.Undoing => MeshStance.OffUntilTold,
        _ => MeshStance.Changing,
    };

    private static bool MayChangeForNode(CatalogSnapshot now, ushort port) =>
        !HasGuests(now.View) && MeshObstacle.ToSwitchingOn(now, port) is null;
}
