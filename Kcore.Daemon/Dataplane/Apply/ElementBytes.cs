using System.Collections.Frozen;
using System.Globalization;
using System.Net;
using System.Net.NetworkInformation;
using System.Net.Sockets;
using System.Text;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Netlink.Nftables;

namespace Kcore.Daemon.Dataplane.Apply;

/// <summary>Converts elements of sets without ranges to the kernel's format. These are most elements, and need no nft process.</summary>
internal static class ElementBytes
{
    private const int NameBytes = 16, RegisterBytes = 4;

    private static readonly FrozenDictionary<string, NftSkeleton.SetDefinition> _sets =
        NftSkeleton.Sets.Where(s => s is { Interval: false, Expression: null }).ToFrozenDictionary(s => s.Key, StringComparer.Ordinal);

    /// <summary>Returns null if only nft can convert the element.</summary>
    public static SetElement? Of(string setKey, string element) => (_sets.GetValueOrDefault(setKey), element.Split(" : ")) switch
    {
        ({ Data: null } set, [var key]) when Value(set.Type, key) is { } bytes => new SetElement(bytes, default),
        ({ Data: { } type } map, [var key, var data]) when (Value(map.Type, key), Value(type, data)) is ({ } from, { } to) => new SetElement(from, to),
        _ => null,
    };

    /// <summary>Each part of a concatenation is padded to a multiple of four bytes. A single value is not.</summary>
    private static byte[]? Value(string type, string text)
    {
        string[] types = type.Split(" . "), texts = text.Split(" . ");
        byte[]?[] parts = [.. types.Zip(texts, Part)];
        return types.Length != texts.Length || parts.Contains(null) ? null
            : parts is [var single] ? single
            : [.. parts.SelectMany(part => part!.Concat(new byte[-part!.Length & (RegisterBytes - 1)]))];
    }

    private static byte[]? Part(string type, string text) => (type, text) switch
    {
        ("ifname", _) when Encoding.UTF8.GetBytes(text) is { Length: < NameBytes } name => [.. name, .. new byte[NameBytes - name.Length]],
        ("ipv4_addr", _) => Address(text, AddressFamily.InterNetwork),
        ("ipv6_addr", _) => Address(text, AddressFamily.InterNetworkV6),
        ("ether_addr", _) when PhysicalAddress.TryParse(text, out PhysicalAddress? mac) && mac.GetAddressBytes() is { Length: 6 } bytes => bytes,
        ("inet_proto", "tcp") => [(byte)ProtocolType.Tcp],
        ("inet_proto", "udp") => [(byte)ProtocolType.Udp],
        ("inet_service", _) when ushort.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out ushort port) => [(byte)(port >> 8), (byte)port],

        // Without ranges, marks are in the byte order of the host.
        ("mark", _) when uint.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out uint mark) => BitConverter.GetBytes(mark),
        _ => null,
    };

    private static byte[]? Address(string text, AddressFamily family) =>
        IPAddress.TryParse(text, out IPAddress? address) && address.AddressFamily == family ? address.GetAddressBytes() : null;
}
