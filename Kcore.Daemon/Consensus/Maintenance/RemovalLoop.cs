using System.Collections.Immutable;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Networks;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Cluster.Founding;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Consensus.Maintenance;

/// <summary>
/// Deletes the catalog entries of removed nodes. Every node does this for its own copy. The removed node's decisions about overlays and cluster settings must
/// survive. Therefore another node publishes them as its own before the entries are deleted. The loop always starts from the current catalog, so nodes that
/// were offline catch up.
/// </summary>
internal sealed class RemovalLoop(LocalNode self, ClusterLoop cluster, CatalogHub catalog, ClusterConsensus consensus, TimeProvider time, ILogger logger)
    : Reconciler<RemovalStep>("the entries of removed nodes", time, logger)
{
    /// <summary>
    /// The leader republishes the decisions immediately. If they are still missing after this time, every node does so, because there may be no leader.
    /// </summary>
    private static readonly TimeSpan LeaderTimeout = TimeSpan.FromSeconds(10);

    /// <summary>How long a removed node that is still active stays among the members, so that it can learn about its removal from this node.</summary>
    private static readonly TimeSpan Grace = TimeSpan.FromSeconds(2);

    private static readonly Subscription _inputs = Subscription.Nodes.And(FactKind.Claim);

    private readonly HoldingSince<NodeId> _known = new();
    private ImmutableHashSet<NodeId> _buried = [];

    protected override IEnumerable<RemovalStep> Plan(Watch read)
    {
        CatalogSnapshot facts = read.Read(catalog.Current, _inputs);
        bool leads = consensus.LeadsNow(read);
        _known.Update(facts.View.Removals.Keys, Now);
        foreach (NodeId node in facts.View.Removals.Keys.Where(n => n != self.Id).Order())
        {
            ImmutableArray<LocalWrite> inherited =
            [
                .. Inherited(facts.View, node, self.Id).Select(FactCodec.Publish),
                .. InheritedSettings(facts.View, node, self.Id).Select(FactCodec.Publish),
            ];
            Member? member = facts.Gossip.Members.Find(node);
            TimeSpan timeout = !inherited.IsEmpty && !leads ? LeaderTimeout : inherited.IsEmpty && member is { IsActive: true } ? Grace : TimeSpan.Zero;
            if (!_known.IsFor(node, timeout, Now))
            {
                read.Within(timeout);
            }
            else if (!inherited.IsEmpty || member is not null || !_buried.Contains(node))
            {
                yield return new RemovalStep(node, inherited);
            }
        }
    }

    protected override object KeyOf(RemovalStep step) => (step.Node, step.Inherited.IsEmpty);

    protected override async Task<StepFailure?> DoAsync(RemovalStep step, CancellationToken token)
    {
        if (step.Inherited.IsEmpty)
        {
            await cluster.ForgetAsync(step.Node, token);
            _buried = _buried.Add(step.Node);
        }
        else
        {
            await cluster.PutAsync(step.Inherited, token);
        }

        return null;
    }

    /// <summary>
    /// The removed nodes whose entries are deleted already. After a restart, their entries must not return before this loop runs, because
    /// the deletions that have overridden them may have expired (<see cref="DeletedNames"/>).
    /// </summary>
    internal static IEnumerable<NodeId> Forgotten(IReadOnlyList<CatalogEntry> stored) => stored
        .Where(entry => entry is { Kind: (ushort)FactKind.Removal, IsTombstone: false })
        .Select(FactReader.Read).OfType<RemovalFact>().Select(removal => removal.Node)
        .Except(stored.Select(entry => entry.Origin));

    /// <summary>The latest decisions of a removed node about networks, deletions included, with new stamps for <paramref name="heir"/>.</summary>
    internal static ImmutableArray<ClaimFact> Inherited(CatalogView view, NodeId removed, NodeId heir) =>
    [
        .. view.Verdicts.Where(v => v.Stamp.Node == removed).Select(v => Claims.Stamped(v, v.Stamp.Counter + 1, heir)),
    ];

    /// <summary>The same for cluster settings, including settings that this version does not know.</summary>
    internal static ImmutableArray<SettingFact> InheritedSettings(CatalogView view, NodeId removed, NodeId heir) =>
    [
        .. view.Settings.Values.Where(s => s.Stamp.Node == removed).Select(s => s with { Stamp = new ClaimStamp(s.Stamp.Counter + 1, heir, 0) }),
    ];
}

/// <summary>Publishes the decisions of a removed node as those of this node. If there are none, deletes all entries of the removed node.</summary>
internal sealed record RemovalStep(NodeId Node, ImmutableArray<LocalWrite> Inherited);
