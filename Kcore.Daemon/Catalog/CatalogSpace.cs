using Kcore.Contracts;
using Kcore.Daemon.Cluster.Members;
using Kcore.Daemon.Reconciliation;

namespace Kcore.Daemon.Catalog;

/// <summary>Refuses new names before gossip would drop entries of this node. Changes and deletions stay possible.</summary>
internal static class CatalogSpace
{
    private const string Advice = "delete tokens, users, firewall groups and networks; their entries expire while all nodes are up";

    private static readonly string Cause = $"this node has reached its limit of {GossipView.OwnEntriesMax} entries in the catalog";

    /// <exception cref="RefusedException">ResourceExhausted.</exception>
    public static void Require(CatalogSnapshot now)
    {
        if (now.Gossip.IsFull)
        {
            throw Errors.Exhausted(Cause, Remedy.ListNodes, Advice, "the command may work on another node");
        }
    }

    public static IEnumerable<Finding> FindingsOf(CatalogSnapshot now) =>
        now.Gossip.IsFull ? [new Finding(new("catalog", "full"), Severity.Failure, $"{Cause}: {Advice}", Remedy.ListNodes)] : [];
}
