using System.Collections.Immutable;
using System.Net;
using System.Net.Sockets;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Groups;
using Kcore.Daemon.Catalog.View;

namespace Kcore.Daemon.Dataplane.Desired;

/// <summary>
/// Applies the firewall groups of a guest to a forwarded port. Only the host that forwards the port knows the address of each client,
/// so it decides. It vouches for the admitted packets, which then pass <see cref="GroupFilter"/> at the guest.
/// </summary>
/// <param name="Guest">The name of the NIC.</param>
/// <param name="Port">The port of the guest.</param>
/// <param name="Clients">Ranges that do not overlap. Null if the port is open to everybody.</param>
internal sealed record PortGuard(string Guest, int Port, ValueList<IPNetwork>? Clients)
{
    /// <summary>The ports of guests with rules to which forwarded ports lead.</summary>
    public const string Guarded4 = "inet guarded4", Guarded6 = "inet guarded6";

    /// <summary>The packet mark with which this host vouches for a packet to one of its own guests.</summary>
    public const string Mark = "0x6b630001";

    /// <summary>
    /// For another host, it sends the packet with the largest time to live, which no forwarded packet can have (RFC 5082). That host sees
    /// this value while it forwards the packet.
    /// </summary>
    public const string IsVouched4 = "ip ttl 254", IsVouched6 = "ip6 hoplimit 254";

    private const string Port4 = "ip daddr . meta l4proto . th dport", Port6 = "ip6 daddr . meta l4proto . th dport";

    private static readonly ImmutableArray<string> _others =
    [
        "tcp flags & (syn | ack) != syn accept",
        $"{Port4} != @guarded4 accept",
        $"{Port6} != @guarded6 accept",
        "ct direction reply accept",
    ];

    private static readonly string _vouch4 = $"ct status dnat ip ttl set 255 meta mark set {Mark} accept";
    private static readonly string _vouch6 = $"ct status dnat ip6 hoplimit set 255 meta mark set {Mark} accept";

    private static readonly string _stranger4 =
        $"ct status dnat ct state new {Port4} @ruled4 ip daddr . ip protocol . th dport . ip saddr != @clients4";

    private static readonly string _stranger6 =
        $"ct status dnat ct state new {Port6} @ruled6 ip6 daddr . ip6 nexthdr . th dport . ip6 saddr != @clients6";

    public static ImmutableArray<NftSkeleton.SetDefinition> Sets { get; } =
    [
        .. from family in "46"
           let port = $"ipv{family}_addr . inet_proto . inet_service"
           from set in (NftSkeleton.SetDefinition[])
           [
               new(NftSkeleton.Inet, $"guarded{family}", port),
               new(NftSkeleton.Inet, $"ruled{family}", port),
               new(NftSkeleton.Inet, $"clients{family}", $"{port} . ipv{family}_addr", Interval: true),
           ]
           select set with { For = NftSkeleton.Uses.GuardedPorts },
    ];

    /// <summary>These chains follow the filters of other programs, which could change the mark.</summary>
    public static ImmutableArray<NftSkeleton.ChainDefinition> Chains { get; } =
    [
        new(NftSkeleton.Inet, "port_clients", "filter", "forward", 300,
        [
            .. _others,

            // The node with the address of the cluster has decided, and has replaced the address of the client.
            $"{IsVouched4} ip saddr @nodes4 iifname != @public_nics {_vouch4}",

            // Hosts need no rule.
            $"ip saddr @nodes4 ip ttl > {ExitFilter.TtlToNodes} fib saddr . iif oif exists {_vouch4}",
            $"{_stranger4} {Barriers.Note(BarrierKind.ForwardedPort, isIpv6: false)}",
            $"{_stranger4} drop",
            $"{_stranger6} {Barriers.Note(BarrierKind.ForwardedPort, isIpv6: true)}",
            $"{_stranger6} drop",
            _vouch4,
            _vouch6,
        ],
        For: NftSkeleton.Uses.GuardedPorts),
        new(NftSkeleton.Inet, "port_host", "filter", "output", 300, [.. _others, _vouch4, _vouch6], For: NftSkeleton.Uses.GuardedPorts),
    ];

    /// <summary>Returns null if the guest accepts all connections.</summary>
    /// <param name="parties">Of the node that forwards the port.</param>
    public static PortGuard? Of(GroupedNic nic, PublishRule forwarded, CatalogView view, RuleParties parties)
    {
        Group[] groups = [.. view.Groups.Where(group => group.IsFiltered && group.Limits(nic))];
        if (groups.Length == 0)
        {
            return null;
        }

        PortRange port = PortRange.Of((int)forwarded.Protocol, forwarded.TargetPort, forwarded.TargetPort);
        GroupRule[] rules = [.. groups.SelectMany(group => group.Rules).Where(rule => rule.Covers(port))];
        if (!rules.Any(rule => rule.Restricts(port)) || rules.Any(rule => rule.IsForAnybody))
        {
            return new PortGuard(nic.Name, forwarded.TargetPort, null);
        }

        IPNetwork[] ranges = [.. rules.SelectMany(parties.RangesOf).Distinct()];
        IPNetwork[] wide = [.. ranges.Where(range => !GroupRule.IsOneAddress(range))];
        return new PortGuard(nic.Name, forwarded.TargetPort, [.. ranges.Where(range => !wide.Any(other => IsInside(range, other)))]);

        static bool IsInside(IPNetwork range, IPNetwork other) =>
            other.PrefixLength < range.PrefixLength && other.Contains(range.BaseAddress);
    }

    /// <param name="port">The address, the protocol and the port to which this host sends the packets, as an element.</param>
    public IEnumerable<(string Set, string Element)> Elements(string port, AddressFamily family)
    {
        char version = family == AddressFamily.InterNetwork ? '4' : '6';
        yield return ($"inet guarded{version}", port);
        if (Clients is null)
        {
            yield break;
        }

        yield return ($"inet ruled{version}", port);
        foreach (IPNetwork clients in Clients.Where(range => range.BaseAddress.AddressFamily == family))
        {
            yield return ($"inet clients{version}", $"{port} . {Subnets.Element(clients)}");
        }
    }
}
