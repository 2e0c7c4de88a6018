using System.Collections.Immutable;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Findings;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;

namespace Kcore.Daemon.Operations.Health;

/// <summary>
/// The lasting problems of this node. Their order is that of the modules that register the sources. A module may only use those before it, so causes come before
/// their consequences.
/// </summary>
internal sealed class NodeFindings(IEnumerable<IFindingSource> sources, ICatalog catalog, TimeProvider time)
{
    private readonly Derived<CatalogView, NodeId[]> _rebooted =
        new(view => [.. view.Origins.Where(origin => origin.Value.Others.OfType<RebootFact>().Any()).Select(origin => origin.Key)]);

    /// <summary>Each key occurs once.</summary>
    public ImmutableArray<Finding> Current
    {
        get
        {
            IEnumerable<Finding> found = sources.SelectMany(s => s.Findings).GroupBy(f => f.Key, (_, same) => Merged([.. same]));
            CatalogSnapshot now = catalog.Current.Current;
            PlannedReboot[] reboots =
            [
                .. _rebooted.Of(now.View).Select(now.MemberOf).OfType<Member>()
                    .Select(node => PlannedReboot.Of(node, now, time.GetUtcNow())).OfType<PlannedReboot>(),
            ];
            return [.. reboots is [] ? found : RebootFindings.Fold(found, reboots, now)];
        }
    }

    private static Finding Merged(Finding[] same) => same is [var only] ? only : Finding.Merged(same);
}
