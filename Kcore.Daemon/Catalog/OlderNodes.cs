using System.Collections.Immutable;

namespace Kcore.Daemon.Catalog;

/// <summary>Finds nodes whose version is too old for the newest features, which the cluster therefore cannot use.</summary>
internal static class OlderNodes
{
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
