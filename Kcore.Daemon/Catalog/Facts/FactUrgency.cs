using Kcore.Gossip;

namespace Kcore.Daemon.Catalog.Facts;

/// <summary>The facts that a node publishes when it joins or starts, or that all nodes publish at the same time. No running guest waits for them.</summary>
internal static class FactUrgency
{
    /// <inheritdoc cref="Cluster.Members.CanWait"/>
    public static bool CanWait(CatalogEntry entry, bool isOfNewcomer) => (FactKind)entry.Kind switch
    {
        FactKind.Participation or FactKind.Finding or FactKind.Processor or FactKind.Keys or FactKind.Admission or FactKind.Mesh => true,

        // Later changes of these kinds come from commands: a drain, a new network.
        FactKind.Node or FactKind.Claim => isOfNewcomer,
        _ => false,
    };
}
