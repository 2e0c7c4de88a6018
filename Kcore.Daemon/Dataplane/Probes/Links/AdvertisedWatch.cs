using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Cluster.Founding;
using Kcore.Daemon.Findings;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Dataplane.Probes.Links;

/// <summary>
/// Publishes the verdict of <see cref="AdvertisedRule"/>, and shows those of all nodes. It is idle while a linked peer answers on the
/// advertised network, and on nodes without links.
/// </summary>
internal sealed class AdvertisedWatch(
    LocalNode self, Published<LinkStatus> links, IDirectProbe probe, ICatalog catalog, IOwnFacts cluster, TimeProvider time,
    ILogger logger)
    : HostReconciler("the verdict about the advertised network", time, logger)
{
    private static readonly TimeSpan _pollInterval = TimeSpan.FromSeconds(1);

    /// <summary>The kernel repeats a lost SYN after 1 s.</summary>
    private static readonly TimeSpan _probeTimeout = TimeSpan.FromSeconds(1.5);

    private readonly AdvertisedRule _rule = new(self.Id);
    private readonly Derived<CatalogSnapshot, Finding[]> _ofNodes = new(now => [.. AdvertisedNetwork.FindingsOf(now)]);

    public override IEnumerable<Finding> Findings => base.Findings.Concat(_ofNodes.Of(catalog.Current.Current));

    protected override async Task CheckAsync(Watch read, CancellationToken token)
    {
        ValueList<LinkSight> sights = read.Read(links).Sights;
        bool missesPeers = AdvertisedRule.MissesAllPeers(sights);
        bool isIsolated = missesPeers && !await ReachesThirdNodeAsync(sights, token);

        CatalogSnapshot now = read.Read(catalog.Current, Published);
        AdvertisedFact? published = Published(now), fact = _rule.Next(isIsolated, now, Now);
        if (missesPeers || fact is not null)
        {
            read.Within(_pollInterval);
        }

        if (read.Read(cluster.State).Phase == ClusterPhase.Member && fact != published)
        {
            await cluster.PutAsync([fact is null ? FactCodec.Withdraw(published!) : FactCodec.Publish(fact)], token);
        }
    }

    private AdvertisedFact? Published(CatalogSnapshot now) => AdvertisedNetwork.FactOf(self.Id, now);

    private async Task<bool> ReachesThirdNodeAsync(ValueList<LinkSight> sights, CancellationToken token)
    {
        bool[] answers = await Task.WhenAll(_rule.ThirdNodes(sights, catalog.Current.Current).Select(ReachesAsync));
        return answers.Contains(true);

        async Task<bool> ReachesAsync(Member node)
        {
            bool isReached = false;
            await TimeLimit.TryAsync(async limit => isReached = await probe.ReachesAsync(node, limit), _probeTimeout, Time, token);
            return isReached;
        }
    }
}
