using System.Collections.Immutable;
using System.Net;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Networks;
using Kcore.Daemon.Cluster.Founding;
using Kcore.Daemon.Dataplane.Probes.Links;
using Kcore.Daemon.Events;

namespace Kcore.Daemon.Operations.Networks;

/// <summary>Checks, changes and reports the links of the cluster.</summary>
internal sealed class LinkSetting(LocalNode self, ClusterLoop cluster, CatalogHub catalog, EventLog events, TimeProvider time)
{
    private const string Kind = "Links";

    private static readonly TimeSpan _timeout = TimeSpan.FromSeconds(10);

    /// <returns>Null if the cluster has no links.</returns>
    public ImmutableArray<ClusterLink>? Report() => LinkReports.OfCluster(catalog.Current.Current) is [_, ..] links ? links : null;

    /// <summary>Changes the setting, and waits for the first probes. A link may be set before its cable exists.</summary>
    /// <exception cref="RefusedException">A subnet is invalid or has another use.</exception>
    public async Task<ChangeReceipt> SetAsync(string text, CancellationToken token)
    {
        CatalogSnapshot now = catalog.Current.Current;
        ValueList<IPNetwork> links = ClusterLinks.Parse(text), before = ClusterLinks.Of(now.View);
        string value = ClusterLinks.TextOf(links);
        if (links.Equals(before))
        {
            return new ChangeReceipt("unchanged", Kind, value, self.Name);
        }

        foreach (IPNetwork link in links)
        {
            ClusterLinks.Check(link, now.View);
        }

        await ClusterSetting.SetAsync(self, cluster, catalog, ClusterLinks.Setting, value, token);
        string change = $"links of the cluster: {ClusterLinks.TextOf(before)} -> {value}";
        events.Add(EventTypes.ClusterSettingChanged, change, self.Id.ToString(), ClusterLinks.Setting, ("value", value));
        await catalog.Current.WhenAsync(facts => LinkReports.OfCluster(facts).All(link => link.Problem is null), _timeout, time, token);
        return new ChangeReceipt("set", Kind, value, self.Name);
    }
}
