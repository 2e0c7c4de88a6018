using Kcore.Contracts;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Findings;
using Kcore.Gossip;

namespace Kcore.Daemon.Catalog;

/// <summary>The nodes that have lost the advertised network, and that only a link keeps alive. Pure.</summary>
internal static class AdvertisedNetwork
{
    public static AdvertisedFact? FactOf(NodeId node, CatalogSnapshot now) =>
        now.View.Origins.GetValueOrDefault(node)?.Others.OfType<AdvertisedFact>().FirstOrDefault();

    /// <inheritdoc cref="AdvertisedFact" path="/param[@name='IsIsolated']"/>
    public static bool IsIsolated(NodeId node, CatalogSnapshot now) => FactOf(node, now) is { IsIsolated: true };

    /// <returns>Null unless the node has lost the advertised network.</returns>
    public static string? FaultOf(NodeId node, CatalogSnapshot now) =>
        FactOf(node, now) is { IsLost: true } ? $"node {now.NameOf(node)} has lost the advertised network" : null;

    /// <summary>
    /// Whether other nodes reach each other there. Only nodes with links count, because the others cannot report their isolation.
    /// After a failure of the switch, they also seem alive for some seconds.
    /// </summary>
    public static bool WorksWithout(NodeId node, CatalogSnapshot now) => now.Gossip.Members.Members.Any(other =>
        other.Id != node && other.Status == MemberStatus.Alive
        && now.View.Nodes.GetValueOrDefault(other.Id) is { Links: not [] }
        && !IsIsolated(other.Id, now));

    /// <exception cref="RefusedException">FailedPrecondition: the node has lost the advertised network.</exception>
    public static void Exclude(NodeId node, CatalogSnapshot now)
    {
        string? fault = FaultOf(node, now);
        if (fault is not null)
        {
            throw Errors.Precondition($"{fault}, and takes no VMs and no replicas", Remedy.ShowNode(now.NameOf(node)));
        }
    }

    public static IEnumerable<Finding> FindingsOf(CatalogSnapshot now) => Finding.ClusterWide(
        from node in now.Gossip.Members.Members
        let fault = FaultOf(node.Id, now)
        where node.IsActive && fault is not null
        select FindingKinds.AdvertisedLost.For(node.Name, $"{fault}, and only a link connects it", Remedy.ShowNode(node.Name))
            .WithAdvice("check its NIC, its cable and its port of the switch", ':'));
}
