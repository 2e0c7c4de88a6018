using System.Net;
using System.Net.NetworkInformation;
using Kcore.Contracts;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Consensus.State;
using Kcore.Gossip;

namespace Kcore.Daemon.Nics;

/// <summary>Decides which subnets of routed networks this node requests from the log, and which it returns. Pure.</summary>
internal static class SubnetRules
{
    private const string Prefix = "node ";

    /// <summary>Name of the lease of a subnet. It is no valid name of a NIC, so the two cannot be confused.</summary>
    public static string NameOf(string node) => Prefix + node;

    public static bool IsSubnet(LeaseFact lease) => lease.NicName.StartsWith(Prefix, StringComparison.Ordinal);

    /// <param name="takesPart">False if this node is leaving the cluster, or has VXLAN disabled.</param>
    /// <param name="isUsed">Whether containers on this node use a subnet.</param>
    /// <param name="newId">Creates the id of a request.</param>
    /// <param name="validUntil">The last log index at which a subnet may be assigned.</param>
    public static IEnumerable<ConsensusCommand> Plan(
        CatalogView view, NodeId self, string name, bool takesPart, Func<IPNetwork, bool> isUsed, Func<AttachmentId> newId, ulong validUntil)
    {
        ILookup<NetworkUid, LeaseFact> subnets = view.Leases.Values.Where(IsSubnet).ToLookup(l => l.Network);
        foreach (LeaseFact own in subnets.SelectMany(l => l).Where(l => l.Node == self))
        {
            bool isWanted = takesPart && view.NetworksByUid.TryGetValue(own.Network, out Network? network) && Includes(network, self);
            if (!isWanted && !(view.NetworksByUid.TryGetValue(own.Network, out Network? present) && isUsed(NodeSubnets.Of(present.Spec, own.Address))))
            {
                yield return new ConsensusCommand.Release(own.AttachmentId, self, own.Network, NextHolder.Anyone);
            }
        }

        foreach (Network network in view.Networks.Values.Where(n => takesPart && Includes(n, self) && view.Pools.ContainsKey(n.Uid) && subnets[n.Uid].All(l => l.Node != self)))
        {
            HashSet<NodeId> served = [.. subnets[network.Uid].Select(l => l.Node)];
            int rank = view.Nodes.Keys.Where(n => network.Spec.Nodes.Contains(n) && !served.Contains(n)).Count(n => n.CompareTo(self) < 0);
            if (NodeSubnets.Free(network.Spec, subnets[network.Uid].Select(l => l.Address).ToHashSet(), rank) is { } wanted)
            {
                yield return new ConsensusCommand.Allocate(newId(), network.Uid, NameOf(name), MacOf(self), self, wanted, validUntil, IsRecyclable: true);
            }
        }
    }

    /// <summary>
    /// Returns the bridges that the plugin for containers can have created, each with the subnet that this node has there, or null. A deleted network has
    /// no type any more, so all of them count. Other programs use the prefix of these names too, for example podman.
    /// </summary>
    public static Dictionary<string, IPNetwork?> Bridges(CatalogView view, NodeId self)
    {
        Dictionary<string, IPNetwork?> bridges = new(StringComparer.Ordinal);
        foreach (ClaimFact claim in view.Verdicts.Where(v => v is { Home: null, Spec: null or { IsRouted: true } }))
        {
            LeaseFact? own = claim.Spec is null ? null : view.Leases.Values.FirstOrDefault(l => l.Network == claim.Uid && l.Node == self);
            bridges[ContainerBridge.NameOf(claim.Name)] = own is null ? null : NodeSubnets.Of(claim.Spec!, own.Address);
        }

        return bridges;
    }

    private static bool Includes(Network network, NodeId self) => network.Spec.IsRouted && network.Fault is null && network.Spec.Nodes.Contains(self);

    /// <summary>The log assigns only one address to each MAC of a network. So a repeated request cannot get a second subnet.</summary>
    private static PhysicalAddress MacOf(NodeId self)
    {
        byte[] id = Cluster.Uid.Bytes(self.Value);
        return new PhysicalAddress([0x02, .. id.AsSpan(id.Length - 5)]);
    }
}
