using Kcore.Daemon.Catalog;
using Kcore.Gossip;

namespace Kcore.Daemon.Operations.Timeline;

/// <summary>Chooses the nodes that keep the whole timeline. Nodes that see the same members choose the same ones. Pure.</summary>
internal static class TimelineKeepers
{
    private const int Count = 3;

    /// <summary>
    /// Voters come first, because they seldom change, and are spread over the sites. The first keeper records incidents.
    /// </summary>
    public static ValueList<NodeId> Of(CatalogSnapshot now) =>
    [
        .. now.Gossip.Members.Members.Where(member => member.IsActive && now.View.Nodes.ContainsKey(member.Id))
            .Select(member => member.Id)
            .OrderBy(node => (!now.View.Voters.Contains(node), node))
            .Take(Count),
    ];
}
