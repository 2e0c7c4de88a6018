using Kcore.Daemon.Cluster.Members;
using Kcore.Gossip;

namespace Kcore.Daemon.Catalog.Facts;

/// <summary>The facts that a node publishes when it joins or starts, or that all nodes publish at the same time. No running guest waits for them.</summary>
internal static class FactUrgency
{
    /// <inheritdoc cref="GossipOptions.IsReport"/>
    public static bool IsReport(CatalogEntry entry) =>
        (FactKind)entry.Kind is FactKind.Participation or FactKind.Report or FactKind.Finding or FactKind.MeshTest;

    /// <inheritdoc cref="UrgencyOf"/>
    public static Urgency Of(CatalogEntry entry, bool isOfNewcomer) => (FactKind)entry.Kind switch
    {
        FactKind.Participation or FactKind.Finding or FactKind.Processor or FactKind.Keys or FactKind.Admission or FactKind.Mesh
            or FactKind.Report or FactKind.Links or FactKind.MeshTest => Urgency.Later,

        // Later changes of these kinds come from commands: a drain, a new network. A new link changes the fact of every node.
        FactKind.Node or FactKind.Claim when isOfNewcomer => Urgency.Later,
        FactKind.Node or FactKind.MeshEnds => Urgency.InGroups,

        // A migration or a failover also changes a fact of another kind, which brings these along.
        FactKind.Nic or FactKind.Lease or FactKind.Pool or FactKind.Vm => Urgency.Paced,
        _ => Urgency.AtOnce,
    };
}
