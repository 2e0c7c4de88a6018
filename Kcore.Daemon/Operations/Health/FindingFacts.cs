using System.Collections.Immutable;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Cluster.Founding;
using Kcore.Daemon.Persistence;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Operations.Health;

/// <summary>Publishes the findings that only this node can observe, so that all nodes show them.</summary>
internal sealed class FindingFacts(LocalNode self, IOwnFacts cluster, ICatalog catalog, NodeFindings findings, TimeProvider time, ILogger logger)
    : HostReconciler("the published problems", time, logger)
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(2);

    /// <summary>Every published finding is work for all nodes.</summary>
    private static readonly TimeSpan PerMember = TimeSpan.FromMilliseconds(50);

    private readonly FindingSlots _slots = new();

    protected override async Task CheckAsync(Watch read, CancellationToken token)
    {
        read.Within(Interval + LargeCluster.Pause(catalog.Current.Current.Gossip.Members.Members.Length, PerMember, most: 2 * Interval));
        if (cluster.State.Current.Phase != ClusterPhase.Member || !catalog.Current.Current.View.Origins.TryGetValue(self.Id, out var own))
        {
            return;
        }

        ImmutableArray<FindingFact> wanted = _slots.Next(findings.Current, own.Findings, Now);
        ImmutableArray<LocalWrite> writes =
        [
            .. own.Findings.ExceptBy(wanted.Select(f => f.Slot), f => f.Slot).Select(FactCodec.Withdraw),
            .. wanted.Except(own.Findings).Select(FactCodec.Publish),
        ];
        if (writes.IsEmpty)
        {
            return;
        }

        try
        {
            await cluster.PutAsync(writes, token);
        }
        catch (StorageException)
        {
            // Gossip sends the facts even if the disk is full. It retries the write, and reports the fault as a finding.
        }
    }
}
