using Kcore.Contracts;
using Kcore.Daemon.Cluster.Members;
using Kcore.Daemon.Findings;
using Kcore.Gossip;
using Kcore.Gossip.Wire;

namespace Kcore.Daemon.Catalog;

/// <summary>Refuses new names before this node has no room for the entries of VMs and NICs. Changes and deletions stay possible.</summary>
internal static class CatalogSpace
{
    /// <summary>The leader adds no network, address, protected VM or node if the Raft log has this many facts.</summary>
    public const int CommittedMax = WireLimits.EntriesPerOrigin / 8 * 7;

    public const string CommittedAdvice = "release reserved and orphaned addresses, detach NICs, or delete networks";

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
        now.Gossip.IsFull ? [FindingKinds.CatalogFull.For(Cause, Remedy.ListNodes).WithAdvice(Advice, ':')] : [];

    public static IEnumerable<Finding> FindingsOfLog(CatalogSnapshot now)
    {
        int facts = now.Gossip.Facts.From(NodeId.Raft).Count;
        if (facts >= CommittedMax)
        {
            string text = $"the Raft log has {facts} facts, and refuses new ones from {CommittedMax}";
            yield return FindingKinds.LogFull.For(text, Remedy.ListNetworks).WithAdvice(CommittedAdvice, ':');
        }
    }
}
