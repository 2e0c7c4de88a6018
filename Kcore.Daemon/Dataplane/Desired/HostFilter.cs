using System.Collections.Immutable;

namespace Kcore.Daemon.Dataplane.Desired;

/// <summary>
/// Closes the ports of the host to the guests of isolated networks, and to those whose bridge Kcore has made trusted in the host's
/// firewall. Guests keep ping, DNS, DHCP, and the services that are bound to the address of their gateway. <see cref="Exemptions"/> open
/// more.
/// </summary>
internal static class HostFilter
{
    /// <summary>The devices of Kcore for which it has opened the host's firewall.</summary>
    public const string Opened = "inet opened_devices";

    /// <summary>The error for a guest of another node. Other firewalls use other codes, so that node can advise a rule.</summary>
    public const string Refusal = "icmp type destination-unreachable icmp code 9";

    private const string ToGateway = "fib daddr . iif type local";

    private static readonly ImmutableArray<string> _usual =
        ["ct state established,related accept", "meta l4proto { icmp, ipv6-icmp } accept"];

    /// <summary>
    /// The host's firewall may trust the address of another node, but not its guests (<see cref="ExitFilter"/>). Routing protocols use
    /// times to live below this range.
    /// </summary>
    private static readonly string _guestsOfOtherNodes =
        $"ip ttl {ExitFilter.TtlOfExempt + 1}-{GroupFilter.RelayedTtl} ip saddr @nodes4 reject with icmp type net-prohibited";

    private static readonly ImmutableArray<string> _ownGuests =
    [
        "iifname != @opened_devices iifname != @isolated accept",
        "udp dport { 67, 547 } accept",
        $"meta l4proto {{ tcp, udp }} th dport 53 {ToGateway} accept",
        $"{ToGateway} socket wildcard 0 accept",
        $"{Exemptions.ToHost4} accept",
        $"{Exemptions.ToHost6} accept",

        // A rule for another address of the host has no effect, because GroupService would not know that it needs an admin.
        $"{ToGateway} {Exemptions.Named4} accept",
        $"{ToGateway} {Exemptions.Named6} accept",
        $"ip daddr @nodes4 {Exemptions.Named4} accept",
        "fib daddr type != local drop",

        // Guests try their gateway for many services by themselves. Only a port with a socket is worth a finding.
        $"socket transparent 0 {Barriers.Note(BarrierKind.HostPort, isIpv6: false)}",
        $"socket transparent 0 {Barriers.Note(BarrierKind.HostPort, isIpv6: true)}",
        "reject with icmpx type admin-prohibited",
    ];

    public static NftSkeleton.SetDefinition Set { get; } = new(NftSkeleton.Inet, "opened_devices", "ifname");

    public static ImmutableArray<NftSkeleton.ChainDefinition> Chains { get; } =
    [
        Chain([.. _usual, _guestsOfOtherNodes, .. _ownGuests]) with { For = NftSkeleton.Uses.OpenedFirewall },
        Chain([.. _usual, .. _ownGuests]) with { For = NftSkeleton.Uses.Isolation, NotFor = NftSkeleton.Uses.OpenedFirewall },
    ];

    /// <param name="device">A device of Kcore that leads only to guests. The bridge of a LAN also leads to the users of the host.</param>
    public static IEnumerable<(string Set, string Element)> Elements(NodeIntent self, string device) =>
        self.Openings.Devices.Contains(device, StringComparer.Ordinal) ? [(Opened, device)] : [];

    private static NftSkeleton.ChainDefinition Chain(ImmutableArray<string> rules) =>
        new(NftSkeleton.Inet, "host_ports", "filter", "input", 310, rules);
}
