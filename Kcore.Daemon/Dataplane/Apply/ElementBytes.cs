using System.Collections.Frozen;
using System.Globalization;
using System.Net;
using System.Net.NetworkInformation;
using System.Net.Sockets;
using System.Text;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Netlink.Nftables;

namespace Kcore.Daemon.Dataplane.Apply;

/// <summary>Converts the elements that NICs and networks need to the kernel's format, so that they need no nft process.</summary>
internal static class ElementBytes
{
    private const int NameBytes = 16, RegisterBytes = 4;

    private static readonly FrozenDictionary<string, NftSkeleton.SetDefinition> _sets =
        NftSkeleton.Sets.ToFrozenDictionary(s => s.Key, StringComparer.Ordinal);

    /// <summary>Returns null if only nft can convert the element.</summary>
    public static SetElement? Of(string setKey, string element) => (_sets.GetValueOrDefault(setKey), element.Split(" : ")) switch
    {
        ({ Expression: NftSkeleton.Vni }, [var key]) => Vni(key),
        ({ Interval: true, Data: null } set, [var key]) => Range(set.Type, key),
        ({ Interval: true } or { Expression: not null }, _) => null,
        ({ Data: null } set, [var key]) when Value(set.Type, key) is { } bytes => new SetElement(bytes, default),
        ({ Data: { } type } map, [var key, var data]) when (Value(map.Type, key), Value(type, data)) is ({ } from, { } to) => new SetElement(from, to),
        _ => null,
    };

    private static SetElement? Vni(string text) =>
        uint.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out uint vni) && vni < 1 << 24
            ? new SetElement((byte[])[(byte)(vni >> 16), (byte)(vni >> 8), (byte)vni], default)
            : null;

    /// <summary>Converts a subnet, or a concatenation of subnets.</summary>
    private static SetElement? Range(string type, string text)
    {
        string[] types = type.Split(" . "), texts = text.Split(" . ");
        (byte[] First, byte[] Last)[] parts = [.. types.Zip(texts, Subnet).OfType<(byte[], byte[])>()];
        if (parts.Length != types.Length || parts.Length != texts.Length)
        {
            return null;
        }

        byte[] first = [.. parts.SelectMany(p => p.First)], last = [.. parts.SelectMany(p => p.Last)];
        if (parts.Length > 1)
        {
            return new SetElement(first, default) { LastKey = last };
        }

        // nft has special forms for ranges at both ends of the address space.
        int carry = last.AsSpan().LastIndexOfAnyExcept(byte.MaxValue);
        if (carry < 0 || !first.AsSpan().ContainsAnyExcept(byte.MinValue))
        {
            return null;
        }

        byte[] after = [.. last.AsSpan(0, carry), (byte)(last[carry] + 1), .. new byte[last.Length - carry - 1]];
        return new SetElement(first, default) { KeyAfter = after };
    }

    private static (byte[] First, byte[] Last)? Subnet(string type, string text)
    {
        bool hasPrefix = IPNetwork.TryParse(text, out IPNetwork subnet);
        if (type is not ("ipv4_addr" or "ipv6_addr") || Part(type, hasPrefix ? subnet.BaseAddress.ToString() : text) is not { } first)
        {
            return null;
        }

        int length = hasPrefix ? subnet.PrefixLength : first.Length * 8;
        return (first, [.. first.Select((value, i) => (byte)(value | (0xff >> Math.Clamp(length - (i * 8), 0, 8))))]);
    }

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
