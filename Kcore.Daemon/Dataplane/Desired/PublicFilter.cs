using System.Collections.Immutable;
using System.Net;
using System.Net.Sockets;
using Kcore.Daemon.Cluster.Addressing;

namespace Kcore.Daemon.Dataplane.Desired;

/// <summary>
/// Lets only forwarded ports and replies pass from public NICs to closed networks. Otherwise every neighbour with a route by this host
/// would reach all guests. The rules match addresses, because guests of other hosts are behind one device for all networks.
/// </summary>
internal static class PublicFilter
{
    public const string Nics = "inet public_nics";

    private const string Closed4 = "inet closed4";
    private const string Closed6 = "inet closed6";
    private const string FromPublic = "iifname @public_nics";

    public static ImmutableArray<NftSkeleton.SetDefinition> Sets { get; } =
    [
        new(NftSkeleton.Inet, "public_nics", "ifname", For: NftSkeleton.Uses.PublicNics),
        new(NftSkeleton.Inet, "closed4", "ipv4_addr", Interval: true, For: NftSkeleton.Uses.PublicNics),
        new(NftSkeleton.Inet, "closed6", "ipv6_addr", Interval: true, For: NftSkeleton.Uses.PublicNics),
    ];

    public static ImmutableArray<NftSkeleton.ChainDefinition> Chains { get; } =
    [
        new(NftSkeleton.Inet, "public_forward", "filter", "forward", -25,
        [
            "iifname != @public_nics accept",

            // Connection tracking ignores devices, so a forged packet could pass as a part of a connection between two guests.
            "ip saddr @closed4 drop",
            "ip6 saddr @closed6 drop",

            // This host would give such packets its own address, which other nodes trust.
            "ip saddr @nat4 drop",
            "ip6 saddr @nat6 drop",
            "udp dport 4789 ip daddr @vteps4 drop",
            "ct direction reply accept",
            "ct state related accept",
            "ct status dnat accept",
            "ip daddr @closed4 drop",
            "ip6 daddr @closed6 drop",
        ],
        For: NftSkeleton.Uses.PublicNics),

        new(NftSkeleton.Inet, "public_in", "filter", "input", -25,
        [
            // While a VPN is down, the route to a private address is the default route, so that route proves nothing.
            $"{NftSkeleton.OurTunnels} {FromPublic} {TunnelSourceFilter.OnOtherDevice} "
                + $"ip saddr {{ {string.Join(", ", AddressScope.PrivateIpv4)} }} drop",

            // The gateway answers with the names of all guests. Other ports stay open, because the subnet may overlap one of the host.
            $"meta l4proto {{ tcp, udp }} th dport 53 {FromPublic} ip daddr @closed4 drop",
            $"meta l4proto {{ tcp, udp }} th dport 53 {FromPublic} ip6 daddr @closed6 drop",
        ],
        For: NftSkeleton.Uses.PublicNics),
    ];

    public static IEnumerable<(string Set, string Element)> Elements(NodeIntent self) => self.PublicNics.Select(nic => (Nics, nic));

    /// <summary>Returns the elements that close these subnets. A host without public NICs has none.</summary>
    public static IEnumerable<(string Set, string Element)> Closing(NodeIntent self, params IPNetwork?[] subnets) =>
        from subnet in subnets.OfType<IPNetwork>()
        where self.PublicNics.Count > 0
        select (subnet.BaseAddress.AddressFamily == AddressFamily.InterNetwork ? Closed4 : Closed6, Subnets.Element(subnet));
}
