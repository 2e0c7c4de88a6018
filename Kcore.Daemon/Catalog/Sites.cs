using System.Net;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Gossip;

namespace Kcore.Daemon.Catalog;

/// <summary>How far apart two nodes are. The order of the values is the order of preference.</summary>
internal enum SiteDistance
{
    Same,

    /// <summary>Neither node has a known site, like two rented servers. They may be in one rack.</summary>
    Unknown,

    Other,
}

/// <summary>The sites of the nodes, including dead ones. While one node announces no site, all nodes count as one site. Pure.</summary>
internal sealed class Sites
{
    private readonly Dictionary<NodeId, NodeSite> _sites = [];
    private readonly Dictionary<NodeSite, int> _sizes;

    public Sites(CatalogSnapshot now)
    {
        foreach (Member member in now.Members.Where(m => m.Status != MemberStatus.Left))
        {
            NodeFact? fact = now.View.Nodes.GetValueOrDefault(member.Id);
            if (fact?.Site is { } site)
            {
                _sites[member.Id] = site;
                MayBeStale |= site.PublicAddress is not null && member.Status != MemberStatus.Alive;
            }
            else if (fact is not null)
            {
                AreInEffect = false;
            }
        }

        // The hosts of one LAN can have different prefix lengths.
        NodeSite[] widestFirst =
        [
            .. _sites.Values.Distinct()
                .Where(site => site.Subnet is { } subnet && !IsSingleAddress(subnet))
                .OrderBy(site => site.Subnet!.Value.PrefixLength),
        ];
        _sites = _sites.ToDictionary(s => s.Key, s => Array.Find(widestFirst, wide => Contains(wide, s.Value)) ?? s.Value);
        _sizes = _sites.Values.CountBy(site => site).ToDictionary();
    }

    public bool AreInEffect { get; } = true;

    /// <summary>A node behind NAT does not answer. Its public address may have changed, and with it the site of its neighbours.</summary>
    public bool MayBeStale { get; }

    /// <returns>Null if the node announces no site.</returns>
    public string? NameOf(NodeId node) => _sites.GetValueOrDefault(node)?.ToString();

    public SiteDistance Between(NodeId one, NodeId other)
    {
        NodeSite? first = _sites.GetValueOrDefault(one);
        NodeSite? second = _sites.GetValueOrDefault(other);
        if (!AreInEffect || first is null || second is null || first == second)
        {
            return SiteDistance.Same;
        }

        return IsUnknown(first) && IsUnknown(second) ? SiteDistance.Unknown : SiteDistance.Other;
    }

    private static bool IsSingleAddress(IPNetwork subnet) => subnet.PrefixLength == subnet.BaseAddress.GetAddressBytes().Length * 8;

    private static bool Contains(NodeSite wide, NodeSite site) =>
        site.Subnet is { } subnet && wide.Subnet!.Value.Contains(subnet.BaseAddress) && Equals(wide.PublicAddress, site.PublicAddress);

    /// <summary>
    /// A subnet with one node says nothing about the place, and neither does a public one, which providers assign at will. A host behind
    /// NAT always has a site. Otherwise it would count as a rented server until its neighbours have learnt a new public address.
    /// </summary>
    private bool IsUnknown(NodeSite site) =>
        site is { Subnet: { } subnet, PublicAddress: null } && (_sizes[site] == 1 || AddressScope.IsPublic(subnet.BaseAddress));
}
