using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Dataplane.Hosts;
using Kcore.Daemon.Findings;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;

namespace Kcore.Daemon.Operations.Health;

/// <summary>The findings of all nodes at one moment.</summary>
/// <param name="All">As the nodes have found them.</param>
/// <param name="Causes">For programs. Findings that only follow from a lost node are details of its finding.</param>
/// <param name="Groups">For people.</param>
internal sealed record FindingReport(
    ImmutableArray<FindingInfo> All, ImmutableArray<FindingInfo> Causes, ImmutableArray<FindingGroup> Groups)
{
    /// <param name="hostAnswers">Whether the host of a node answers pings, so that only its daemon is gone.</param>
    public static FindingReport Of(ImmutableArray<FindingInfo> all, CatalogSnapshot now, string self, Func<NodeId, bool> hostAnswers)
    {
        ImmutableArray<FindingInfo> causes = LostNodes.Combine(all, now, hostAnswers);
        return new FindingReport(all, causes, FindingGroups.Of(all, causes, now, self));
    }
}

/// <summary>The one source of findings for <c>kctl status</c>, alerts, metrics and the web UI.</summary>
internal sealed class AllFindings(LocalNode self, ICatalog catalog, NodeFindings findings, Published<HostObservations> hosts)
{
    /// <summary>Words the findings for a user of this node.</summary>
    public FindingReport Read() => Read(findings.Current, self.Id);

    /// <summary>Words the findings as every node would. Those of this node come from the catalog, too.</summary>
    public FindingReport ReadShared() => Read(findings.Current.Where(f => f.IsClusterWide), skipped: default);

    private FindingReport Read(IEnumerable<Finding> own, NodeId skipped)
    {
        CatalogSnapshot now = catalog.Current.Current;
        ImmutableArray<FindingInfo> all =
        [
            .. own.Select(f => FindingInfos.Of(f with { Next = Checks.NextOf(f) }, f.IsClusterWide ? null : self.Name)),
            .. RemoteFindings.Of(now, skipped),
        ];
        return FindingReport.Of(all, now, self.Name, node => hosts.Current.Of(node) == HostState.Answers);
    }
}
