using System.Collections.Immutable;
using System.Net;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Networks;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Gossip;

namespace Kcore.Daemon.Dataplane.Probes.Links;

/// <summary>Reports the links of all nodes from the catalog. Pure.</summary>
internal static class LinkReports
{
    /// <returns>Null if the node has no link.</returns>
    public static ImmutableArray<NodeLink>? OfNode(NodeId id, CatalogSnapshot now) =>
        now.View.Nodes.GetValueOrDefault(id) is { Links: not [] } node
            ? [.. node.Links.Append(LinkPeer.AdvertisedEndOf(node)).Select(end => Of(end, UseOf(id, end.Subnet, now), now))]
            : null;

    public static ImmutableArray<ClusterLink> OfCluster(CatalogSnapshot now) =>
    [
        .. from link in ClusterLinks.Of(now.View)
           let nodes = now.View.Nodes.Where(node => IsOn(node.Value, link)).OrderBy(n => n.Value.Name, StringComparer.Ordinal).ToArray()
           let problem = nodes.Length < 2 ? "fewer than two nodes have an address there"
               : nodes.Select(node => ProblemOf(node.Key, node.Value, link, now)).FirstOrDefault(text => text is not null)
           select new ClusterLink(link.ToString(), [.. nodes.Select(node => node.Value.Name)], problem),
    ];

    /// <summary>Returns how to use a network that this node shares with another one, or null.</summary>
    /// <param name="subnets">The subnets of this host.</param>
    public static string? Suggestion(NodeId self, IEnumerable<IPNetwork> subnets, CatalogSnapshot now)
    {
        ValueList<IPNetwork> links = ClusterLinks.Of(now.View);
        IEnumerable<string> suggestions =
            from subnet in subnets
            where links.Count < LinkEnd.Max && subnet.PrefixLength is >= 8 and <= 31 && !links.Any(l => HostSubnets.Overlap(l, subnet))
            where !now.View.Nodes.Values.Any(node => subnet.Contains(node.HostAddress))
            from own in now.View.Nodes.GetValueOrDefault(self)?.CardAddresses.All.Where(subnet.Contains) ?? []
            from other in now.View.Nodes.Where(node => node.Key != self).Select(n => n.Value).OrderBy(n => n.Name, StringComparer.Ordinal)
            where other.CardAddresses.All.Any(address => subnet.Contains(address) && !address.Equals(own))
            select $"node {other.Name} has an address in {subnet} too; to prefer this network and survive a dead switch: "
                + $"kctl set cluster {string.Join(' ', links.Append(subnet).Select(link => $"--link {link}"))}";
        return suggestions.FirstOrDefault();
    }

    private static bool IsOn(NodeFact node, IPNetwork link) =>
        node.Links.Any(end => end.Subnet == link) || node.CardAddresses.All.Any(link.Contains);

    private static string? ProblemOf(NodeId id, NodeFact node, IPNetwork link, CatalogSnapshot now) =>
        node.Links.FirstOrDefault(end => end.Subnet == link)?.Problem is { } problem ? $"on node {node.Name}, {problem}"
        : UseOf(id, link, now) switch
        {
            null => $"node {node.Name} reports no probes",
            { Unreached: [var first, ..] } => $"node {node.Name} does not reach node {now.NameOf(first)}",
            _ => null,
        };

    /// <summary>The fact of a node that does not answer is outdated.</summary>
    private static LinkUse? UseOf(NodeId node, IPNetwork link, CatalogSnapshot now) =>
        now.Gossip.Members.Find(node) is { Status: MemberStatus.Alive }
            ? LinkFacts.Of(node, now)?.Links.FirstOrDefault(use => use.Subnet == link)
            : null;

    private static NodeLink Of(LinkEnd end, LinkUse? use, CatalogSnapshot now)
    {
        string state = use switch
        {
            null => end.Fault == LinkFault.None ? "unknown" : "dead",
            { Works: false } => "dead",
            _ => use.IsInUse ? "in-use" : "standby",
        };
        ImmutableArray<string> unreached = [.. (use?.Unreached ?? []).Select(now.NameOf)];
        string more = use?.Dead > unreached.Length ? $" and {use.Dead - unreached.Length} more" : "";
        string? problem = end.Problem ?? (unreached is [] ? null : $"does not reach {string.Join(", ", unreached)}{more}");
        return new NodeLink(LinkTexts.NameOf(end.Subnet), end.Address.ToString(), end.Device, state, unreached, problem);
    }
}
