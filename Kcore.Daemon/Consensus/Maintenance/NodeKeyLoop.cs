using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Cluster.Founding;
using Kcore.Daemon.Cluster.Members;
using Kcore.Daemon.Cluster.Trust;
using Kcore.Daemon.Consensus.Requests;
using Kcore.Daemon.Consensus.State;
using Kcore.Daemon.Reconciliation;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Consensus.Maintenance;

/// <summary>Publishes the <see cref="Roster"/>. On the leader, it records the public key of each node in the Raft log.</summary>
internal sealed class NodeKeyLoop(
    ClusterConsensus consensus, ClusterLoop cluster, CatalogHub catalog, OwnKeys keys, Published<Roster> roster, ProposalClient proposals,
    TimeProvider time, ILogger logger) : Reconciler<ConsensusCommand>("the keys of the nodes", time, logger)
{
    /// <summary>The parts of the view from which the present roster was made.</summary>
    private (ImmutableArray<AdmissionFact> Admissions, object? Removals) _source;

    protected override int AtOnce => 128;

    protected override IEnumerable<ConsensusCommand> Plan(Watch read)
    {
        CatalogSnapshot now = read.Read(catalog.Current, Subscription.Nodes);
        CatalogView view = now.View;
        ClusterState state = read.Read(cluster.State);
        bool isMember = state.Phase == ClusterPhase.Member && !view.Removals.ContainsKey(cluster.View.Current.Members.Self);
        Roster next = _source == (view.Admissions, view.Removals) ? roster.Current : Rosters.Of(now, cluster: null);
        _source = (view.Admissions, view.Removals);
        next = next with { Cluster = state.Cluster ?? default, Leads = consensus.LeadsNow(read) && isMember };
        if (next != roster.Current)
        {
            roster.Replace(next);
        }

        bool AreAllNew() => view.Admissions.All(node => view.Nodes.GetValueOrDefault(node.Node)?.Level >= Feature.NodeKeys.Level);
        if (!next.Leads || (next.Keys.IsEmpty && !AreAllNew()))
        {
            return [];
        }

        // While a removed node may have a valid key, it could publish a key of its own for another node.
        bool mayReplace = !read.Read(keys.Status).Content.Keys.Any(next.IsExposed);
        GossipView facts = read.Read(cluster.View, PeerKeys.Changes);
        return
            from node in view.Admissions
            let entry = facts.Facts.From(node.Node).Find(KeyHolding.Key)
            let published = entry is null ? null : KeyHolding.Read(entry)?.NodeKey
            where published is not null && published != node.Key && (node.Key is null || mayReplace)
            select new ConsensusCommand.RecordNodeKey(node.Node, published);
    }

    protected override Task<StepFailure?> DoAsync(ConsensusCommand step, CancellationToken token) => proposals.TryAsync(step, token);
}
