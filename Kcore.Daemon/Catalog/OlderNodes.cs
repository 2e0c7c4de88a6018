using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Networks;
using Kcore.Daemon.Cluster;
using Kcore.Gossip;

namespace Kcore.Daemon.Catalog;

/// <summary>Finds nodes whose version is too old for the newest features, which the cluster therefore cannot use.</summary>
internal static class OlderNodes
{
    /// <summary>Returns the nodes of the cluster whose feature level is lower than that of this version.</summary>
    public static IEnumerable<KeyValuePair<NodeId, NodeFact>> All(CatalogSnapshot now) => now.View.Nodes
        .Where(n => n.Value.Level < FeatureLevel.Current && now.Gossip.Members.Find(n.Key) is not { Status: MemberStatus.Left });

    /// <summary>Returns a sentence for each node that ignores a part of a network, ordered by name.</summary>
    /// <param name="home">The only node of the network. Null if it can be on all.</param>
    public static IEnumerable<string> Ignoring(NetworkSpec spec, NodeId? home, CatalogSnapshot now) =>
        from node in All(now)
        where home is { } only ? node.Key == only : spec.Nodes.Contains(node.Key)
        let missing = MissingOn(node.Key, node.Value, spec, now)
        where missing is not null
        orderby node.Value.Name
        select $"node {node.Value.Name} {missing}";

    /// <summary>Returns what a node does not do for a network because its version is too old, and how to solve it. Null if it does everything.</summary>
    public static string? MissingOn(NodeId node, NodeFact software, NetworkSpec spec, CatalogSnapshot now)
    {
        Feature?[] used =
        [
            spec.AllNodes && !software.IsWitness ? Feature.ClusterBridges : null,
            spec.PublicAccess == PublicAccess.Closed && software.HasPublicTunnels ? Feature.PublicAccess : null,
            spec.Type == NetworkType.Vxlan && !PortChecks.On(spec, node, now).IsEmpty ? Feature.OverlayPorts : null,
        ];
        string[] missing = [.. used.OfType<Feature>().Where(f => !software.Has(f)).Select(f => f.Lack)];
        return missing.Length == 0 ? null : $"runs version {software.Version}, which {string.Join(" and ", missing)}: upgrade kcored there";
    }

    /// <summary>
    /// Returns one sentence for each older node, ordered by name. Nodes that are down are included. Empty if all nodes have the same feature level.
    /// </summary>
    public static ImmutableArray<string> Of(CatalogSnapshot now)
    {
        int newest = now.View.Nodes.Values.Select(n => n.Level).DefaultIfEmpty().Max();
        return
        [
            .. from entry in now.View.Nodes
               let node = (Name: now.NameOf(entry.Key), Fact: entry.Value)
               where node.Fact.Level < newest
               orderby node.Name
               select $"{node.Name} runs version {node.Fact.Version} with feature level {node.Fact.Level}; the newest in the cluster is {newest}",
        ];
    }
}
