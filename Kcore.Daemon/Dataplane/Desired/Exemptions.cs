using System.Collections.Immutable;
using System.Net;
using System.Net.Sockets;

namespace Kcore.Daemon.Dataplane.Desired;

/// <summary>
/// The outgoing rules that lift the limits of <see cref="ExitFilter"/> and <see cref="HostFilter"/> for a guest. Packets have left the
/// port of the guest there, so the sets identify it by its address, which <see cref="GuestGuard"/> has checked.
/// </summary>
internal static class Exemptions
{
    /// <summary>Conditions for a packet to an address that a rule names.</summary>
    public const string Named4 = $"{Key4} . ip daddr @named4", Named6 = $"{Key6} . ip6 daddr @named6";

    public const string NotNamed4 = $"{Key4} . ip daddr != @named4", NotNamed6 = $"{Key6} . ip6 daddr != @named6";

    /// <summary>Conditions for a packet that a rule for <c>host</c> covers, if its destination is a host.</summary>
    public const string ToHost4 = $"{Key4} @to_hosts4", ToHost6 = $"{Key6} @to_hosts6";

    private const string Key4 = "ip saddr . ip protocol . th dport", Key6 = "ip6 saddr . ip6 nexthdr . th dport";

    public static ImmutableArray<NftSkeleton.SetDefinition> Sets { get; } =
    [
        new(NftSkeleton.Inet, "named4", "ipv4_addr . inet_proto . inet_service . ipv4_addr", Interval: true),
        new(NftSkeleton.Inet, "named6", "ipv6_addr . inet_proto . inet_service . ipv6_addr", Interval: true),
        new(NftSkeleton.Inet, "to_hosts4", "ipv4_addr . inet_proto . inet_service", Interval: true),
        new(NftSkeleton.Inet, "to_hosts6", "ipv6_addr . inet_proto . inet_service", Interval: true),
    ];

    public static IEnumerable<(string Set, string Element)> Elements(LocalNicIntent nic) =>
        from exemption in nic.Filter?.Exemptions ?? []
        from address in new[] { nic.Address, nic.Address6 }.OfType<IPAddress>()
        where exemption.Network is null || exemption.Network.Value.BaseAddress.AddressFamily == address.AddressFamily
        let family = address.AddressFamily == AddressFamily.InterNetwork ? '4' : '6'
        from ports in exemption.PortElements
        select exemption.Network is { } target
            ? ($"inet named{family}", $"{address} . {ports} . {Subnets.Element(target)}")
            : ($"inet to_hosts{family}", $"{address} . {ports}");
}
