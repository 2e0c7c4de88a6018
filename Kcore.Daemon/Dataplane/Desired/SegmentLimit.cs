using System.Globalization;
using System.Net.Sockets;

namespace Kcore.Daemon.Dataplane.Desired;

/// <summary>
/// Limits the size of the TCP segments that guests of overlays ask for (RFC 9293, section 3.7.1). Windows ignores the MTU that DHCP announces, and a
/// bridge drops frames that are too long without an error. So large transfers between two such guests would hang.
/// </summary>
internal static class SegmentLimit
{
    /// <summary>
    /// The largest IPv4 segments of this node in overlays without and with encryption. No rule looks them up: the rules contain them as constants, because nft
    /// has no named type for a map to such sizes.
    /// </summary>
    public const string Sizes = "bridge segment_sizes";

    /// <summary>Marks the place in a chain for <see cref="Rules"/>.</summary>
    public const string Place = "limit segments";

    /// <summary>The headers of IPv4 and TCP, and what the header of IPv6 has in addition, in bytes.</summary>
    private const int Headers = 40, MoreForIpv6 = 20;

    /// <summary>Keeps the rules valid on a card with an absurd MTU. Linux sends no smaller segments (tcp_min_snd_mss).</summary>
    private const int SizeMin = 48;

    public static IEnumerable<NftSkeleton.SetDefinition> Sets { get; } =
    [
        new(NftSkeleton.Bridge, "segment_sizes", "inet_service . inet_service", For: NftSkeleton.Uses.Tunnels),
        new(NftSkeleton.Bridge, "plain4", "ipv4_addr", Interval: true, For: NftSkeleton.Uses.Tunnels),
        new(NftSkeleton.Bridge, "encrypted4", "ipv4_addr", Interval: true, For: NftSkeleton.Uses.Mesh),
        new(NftSkeleton.Bridge, "plain6", "ipv6_addr", Interval: true, For: NftSkeleton.Uses.Tunnels | NftSkeleton.Uses.Ipv6),
        new(NftSkeleton.Bridge, "encrypted6", "ipv6_addr", Interval: true, For: NftSkeleton.Uses.Mesh | NftSkeleton.Uses.Ipv6),
    ];

    public static IEnumerable<(string Set, string Element)> Elements(OverlayIntent overlay, int mtu, int encryptedMtu)
    {
        string set = $"{NftSkeleton.Bridge} {(overlay.Encrypted ? "encrypted" : "plain")}";
        yield return (Sizes, string.Create(CultureInfo.InvariantCulture, $"{SizeFor(mtu)} . {SizeFor(encryptedMtu)}"));
        if (overlay.Gateway.AddressFamily == AddressFamily.InterNetwork)
        {
            yield return ($"{set}4", Subnets.Element(Subnets.Of(overlay.Gateway, overlay.PrefixLength)));
        }

        if (overlay.Prefix6 is { } prefix)
        {
            yield return ($"{set}6", Subnets.Element(prefix));
        }

        static int SizeFor(int mtu) => Math.Clamp(mtu - Headers, SizeMin, ushort.MaxValue);
    }

    /// <summary>Returns the rules. The kernel only lowers the size in a packet (net/netfilter/nft_exthdr.c).</summary>
    /// <param name="sizes">The element of <see cref="Sizes"/>. Null if this node has no overlay.</param>
    public static IEnumerable<string> Rules(string? sizes, NftSkeleton.Uses uses)
    {
        if (!uses.HasFlag(NftSkeleton.Uses.Tunnels) || sizes?.Split(" . ") is not [var plain, var encrypted])
        {
            return [];
        }

        return Of("plain", plain).Concat(uses.HasFlag(NftSkeleton.Uses.Mesh) ? Of("encrypted", encrypted) : []);

        IEnumerable<string> Of(string set, string text) => !ushort.TryParse(text, CultureInfo.InvariantCulture, out ushort size) ? []
            : uses.HasFlag(NftSkeleton.Uses.Ipv6) ? [Rule($"ip saddr @{set}4", size), Rule($"ip6 saddr @{set}6", size - MoreForIpv6)]
            : [Rule($"ip saddr @{set}4", size)];

        static string Rule(string source, int size) =>
            string.Create(CultureInfo.InvariantCulture, $"tcp flags & syn == syn {source} tcp option maxseg size set {Math.Max(size, SizeMin)}");
    }
}
