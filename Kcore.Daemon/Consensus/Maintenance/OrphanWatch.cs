using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Consensus.State;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;

namespace Kcore.Daemon.Consensus.Maintenance;

/// <summary>
/// Finds leases whose NIC no node has any more. Either the node of the lease was removed, or it is online and its published facts do not contain the NIC. A
/// node that is offline proves nothing. Such leases are only marked as orphaned, and the mark is removed when the NIC reappears.
/// </summary>
internal sealed class OrphanWatch
{
    /// <summary>A NIC must be missing for this long without interruption.</summary>
    public static readonly TimeSpan Wait = TimeSpan.FromSeconds(60);

    private readonly HoldingSince<AttachmentId> _missed = new();
    private readonly SortedDictionary<AttachmentId, NodeId> _found = [];

    // There may be one lease for each NIC of the cluster. Therefore the search is skipped if nothing has changed.
    private CatalogSnapshot? _seen;
    private bool _hasSuspects;

    /// <summary>Discards all observations, because this node does not lead.</summary>
    public void Forget()
    {
        _missed.Clear();
        _found.Clear();
        _seen = null;
    }

    /// <summary>The commands that the leader should propose now.</summary>
    public IReadOnlyList<ConsensusCommand> Due(CatalogSnapshot facts, TimeSpan now)
    {
        if (_seen?.Gossip.Members.Revision != facts.Gossip.Members.Revision || !HasSameResult(_seen.View, facts.View))
        {
            Look(facts, now);
        }

        _seen = facts;
        return
        [
            .. _missed.For(Wait, now).Order().Select(id => new ConsensusCommand.MarkOrphaned(id, facts.View.Leases[id].Node)),
            .. _found.Select(row => new ConsensusCommand.Adopt(row.Key, row.Value)),
        ];
    }

    private bool HasSameResult(CatalogView before, CatalogView view) => ReferenceEquals(before, view)
        || (!_hasSuspects && view.HasSameGuests(before)
            && before.Nodes.Keys.SequenceEqual(view.Nodes.Keys) && before.Removals.Keys.SequenceEqual(view.Removals.Keys));

    private void Look(CatalogSnapshot facts, TimeSpan now)
    {
        // If two NICs have the same MAC, the view contains only one of them. Both exist, so read the catalog entries instead.
        HashSet<(NodeId, string)> stated =
        [
            .. facts.Gossip.Entries.Where(e => (FactKind)e.Kind == FactKind.Nic && !e.IsTombstone).Select(e => (e.Origin, e.Key)),
        ];
        var heard = new Dictionary<NodeId, (bool IsRemoved, bool IsHeard)>();
        var missed = new HashSet<AttachmentId>();
        _found.Clear();
        foreach (LeaseFact lease in facts.View.Leases.Values)
        {
            // The subnet of a node has no NIC.
            if (facts.View.NetworksByUid.TryGetValue(lease.Network, out Network? network) && network.Spec.IsRouted)
            {
                continue;
            }

            if (!heard.TryGetValue(lease.Node, out (bool IsRemoved, bool IsHeard) node))
            {
                heard[lease.Node] = node = (facts.View.Removals.ContainsKey(lease.Node), IsHeard(lease.Node, facts));
            }

            if (!lease.Orphaned && (node.IsRemoved || (node.IsHeard && !IsStated(lease))))
            {
                missed.Add(lease.AttachmentId);
            }
            else if (lease.Orphaned && !node.IsRemoved && IsStated(lease))
            {
                _found.Add(lease.AttachmentId, lease.Node);
            }
        }

        _missed.Update(missed, now);
        _hasSuspects = missed.Count > 0 || facts.View.Leases.Values.Any(l => l.Orphaned);

        bool IsStated(LeaseFact lease) => stated.Contains((lease.Node, FactKeys.Nic(lease.AttachmentId)));
    }

    private static bool IsHeard(NodeId node, CatalogSnapshot facts) =>
        facts.Gossip.Members.Find(node) is { Status: MemberStatus.Alive } && facts.View.Nodes.ContainsKey(node);
}
