using System.Collections.Immutable;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Cluster.Trust;
using Kcore.Gossip;

namespace Kcore.Daemon.Consensus;

internal static class Rosters
{
    /// <summary>Reads from the catalog who may have the cluster key. The version of a removal is its index in the log. Pure.</summary>
    public static Roster Of(CatalogSnapshot now, ClusterRef? cluster) => new(
        cluster ?? default,
        now.View.Admissions.Where(node => node.Key is not null).ToImmutableDictionary(node => node.Node, node => node.Key!),
        [.. now.View.Removals.Keys.OrderBy(node => IndexOf(node, now)).ThenBy(node => node)]);

    private static ulong? IndexOf(NodeId removed, CatalogSnapshot now) =>
        now.Gossip.Facts.From(NodeId.Raft).Find(FactKeys.Removal(removed))?.Version;
}
