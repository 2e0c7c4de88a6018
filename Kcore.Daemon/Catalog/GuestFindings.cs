using Kcore.Contracts;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Naming;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Findings;

namespace Kcore.Daemon.Catalog;

/// <summary>
/// Finds guests that others cannot tell apart. New guests of this kind are refused, but older versions accepted them, and nodes that could not communicate may
/// each have created one.
/// </summary>
internal sealed class GuestFindings(CatalogHub catalog) : IFindingSource
{
    private readonly Lock _turn = new();
    private CatalogView? _view;
    private Finding[] _findings = [];

    public IEnumerable<Finding> Findings
    {
        get
        {
            CatalogSnapshot now = catalog.Current.Current;
            lock (_turn)
            {
                if (!ReferenceEquals(now.View, _view) && (_findings.Length > 0 || MayHaveNew(_view ?? CatalogView.Empty, now.View)))
                {
                    _findings = [.. Finding.ClusterWide(Find(now.View))];
                }

                _view = now.View;
                return _findings;
            }
        }
    }

    /// <summary>Looks only at the changed NICs, because a search of all takes long in a large cluster.</summary>
    private static bool MayHaveNew(CatalogView before, CatalogView view) =>
        before.NetworksByUid != view.NetworksByUid
        || view.NicTables.ByName.ChangesSince(before.NicTables.ByName).Any(nic =>
            view.Named(nic.Key.Network, nic.Key.Name).Skip(1).Any()
            || view.NetworksByUid.GetValueOrDefault(nic.Key.Network)?.Spec.Type == NetworkType.Bridge);

    internal static IEnumerable<Finding> Find(CatalogView view)
    {
        foreach (IGrouping<(NetworkUid, string), HostedNic> same in view.Nics.GroupBy(n => (n.Fact.Network, n.Fact.Name.ToUpperInvariant())))
        {
            string[] names = [.. same.Select(n => n.Fact.Name).Distinct(StringComparer.Ordinal)];
            if (names.Length > 1 && view.NetworksByUid.TryGetValue(same.Key.Item1, out Network? network))
            {
                yield return FindingKinds.SameButCase.For(
                    $"{network.Name}/{names[0]}",
                    $"the names of the guests {string.Join(" and ", names)} of network '{network.Name}' differ only in case: clients that use the name reach any of them",
                    Remedy.ShowNic(names[^1], network.Name)).WithGuests(names);
            }
        }

        // Bridge networks of several nodes usually lead to the same LAN. The view already refuses equal MACs within one network.
        foreach (IGrouping<string, HostedNic> same in view.Nics
            .Where(n => view.NetworksByUid.GetValueOrDefault(n.Fact.Network)?.Spec.Type == NetworkType.Bridge)
            .GroupBy(n => DerivedNames.MacText(n.Fact.Mac)).Where(g => g.Count() > 1))
        {
            HostedNic last = same.Last();
            yield return FindingKinds.SameMac.For(
                same.Key,
                $"{string.Join(" and ", same.Select(n => $"NIC '{n.Fact.Name}' on node {(view.Nodes.TryGetValue(n.Node, out NodeFact? node) ? node.Name : n.Node.Short)}"))} have the same MAC {same.Key} in bridge networks: in one LAN, they disturb each other",
                Remedy.ShowNic(last.Fact.Name, view.NetworksByUid[last.Fact.Network].Name)).WithGuests(same.Select(n => n.Fact.Name));
        }
    }
}
