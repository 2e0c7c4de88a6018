using System.Diagnostics.CodeAnalysis;
using System.Net;

namespace Kcore.Daemon.Catalog.Facts;

/// <summary>
/// The addresses that nodes use among each other when they route packets between their guests. A node has the same offset in this range as in
/// <see cref="MeshPool"/>, so one log entry assigns both addresses.
/// </summary>
internal static class TransitRange
{
    public const int PrefixLength = MeshPool.PrefixLength;

    /// <summary>
    /// The end of the range for benchmarks (RFC 2544), which real networks do not use. The range of carriers is not suitable, because Tailscale drops packets
    /// from there.
    /// </summary>
    public static IPNetwork Default { get; } = IPNetwork.Parse("198.19.192.0/18");

    /// <summary>The ranges for benchmarks that the mesh does not need, for suggestions. The default comes first.</summary>
    public static IEnumerable<IPNetwork> Others() =>
        Enumerable.Range(0, 6).Select(i => new IPNetwork(At(Default.BaseAddress, (uint)-(i << (32 - PrefixLength))), PrefixLength));

    /// <summary>Parses a range such as 10.99.0.0/18. The address before the prefix length can be any address of the range.</summary>
    public static bool TryParse(string text, [NotNullWhen(true)] out IPNetwork? range)
    {
        range = Validation.Ipv4Text.RangeOf(text, PrefixLength);
        return range is not null;
    }

    /// <summary>The address of the node whose address in <see cref="MeshPool"/> is <paramref name="mesh"/>.</summary>
    public static IPAddress AddressOf(IPNetwork range, IPAddress mesh) => At(range.BaseAddress, Ipv4.ToNumber(mesh) - Ipv4.ToNumber(MeshPool.Network.BaseAddress));

    private static IPAddress At(IPAddress from, uint offset) => Ipv4.ToAddress(Ipv4.ToNumber(from) + offset);
}
