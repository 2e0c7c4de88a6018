using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Networks;
using Kcore.Daemon.Catalog.View;

namespace Kcore.Daemon.Consensus;

/// <summary>Finds the use of a cluster that leaves no trace in its log. Pure.</summary>
internal static class ClusterUse
{
    /// <summary>Join tokens do not count, nor do the network <c>default</c> and the transit range, which nodes make themselves.</summary>
    public static bool IsIn(CatalogView view) => !view.Vms.IsEmpty || view.Nics.Any()
        || view.AllNetworks.Any(n => n.Name != NetworkService.DefaultName)
        || view.Settings.Values.Any(s =>
            s is { Name: not SettingFact.TransitRange, IsImageDeletion: false, IsInvitation: false, Value: not "" });

    /// <summary>False while a node that has just started or joined could mistake its cluster for an empty one.</summary>
    /// <param name="leads">The leader need not compare its catalog, because all other members may be dead.</param>
    public static bool IsKnown(CatalogSnapshot now, bool leads) =>
        now.View.Admissions.Any(a => a.Node == now.Gossip.Members.Self) && (leads || now.Gossip.HasAgreed);
}
