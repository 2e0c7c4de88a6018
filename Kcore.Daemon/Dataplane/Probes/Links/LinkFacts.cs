using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Cluster.Founding;
using Kcore.Daemon.Events;
using Kcore.Daemon.Findings;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Dataplane.Probes.Links;

/// <summary>Turns the state of this node's links into events, findings, and a fact for the reports of other nodes.</summary>
internal sealed class LinkFacts(
    LocalNode self, LinkLoop loop, ICatalog catalog, IOwnFacts cluster, EventLog events, TimeProvider time, ILogger logger)
    : HostReconciler("the report of the links", time, logger)
{
    /// <summary>The paths of one link fail within this time, and are then published together.</summary>
    private static readonly TimeSpan _pause = TimeSpan.FromSeconds(1);

    private Finding[] _findings = [];

    public override IEnumerable<Finding> Findings => [.. base.Findings, .. Volatile.Read(ref _findings)];

    public static LinksFact? Of(NodeId node, CatalogSnapshot now) =>
        now.View.Origins.GetValueOrDefault(node)?.Others.OfType<LinksFact>().FirstOrDefault();

    protected override async Task CheckAsync(Watch read, CancellationToken token)
    {
        LinkStatus links = read.Read(loop.Status);
        CatalogSnapshot now = read.Read(catalog.Current, facts => Of(self.Id, facts));
        Volatile.Write(ref _findings, [.. LinkTexts.Findings(links, now.NameOf)]);
        foreach (string change in LinkTexts.Changes(loop.TakeChanges(), now.NameOf))
        {
            events.Add(EventTypes.LinkChanged, change, self.Id.ToString());
        }

        LinksFact? published = Of(self.Id, now), fact = FactOf(links.Sights);
        if (read.Read(cluster.State).Phase == ClusterPhase.Member && fact != published)
        {
            await cluster.PutAsync([fact is null ? FactCodec.Withdraw(published!) : FactCodec.Publish(fact)], token);
            await Task.Delay(_pause, Time, token);
        }
    }

    /// <summary>Counts no healthy peers, because each start of a node would then change the facts of all others.</summary>
    private static LinksFact? FactOf(ValueList<LinkSight> sights) => sights is [] ? null : new(
    [
        .. from sight in sights
           where sight.State != LinkState.Unknown
           group sight by sight.Path.Link into link
           let dead = link.Where(s => s.State == LinkState.Dead).Select(s => s.Peer).Order().ToArray()
           orderby Ipv4.ToNumber(link.Key.BaseAddress)
           select new LinkUse(
               link.Key, link.Any(s => s.IsInUse), dead.Length < link.Count(), dead.Length, [.. dead.Take(LinkUse.UnreachedMax)]),
    ]);
}
