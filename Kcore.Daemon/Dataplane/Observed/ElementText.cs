using System.Buffers.Binary;
using System.Globalization;
using System.Net;
using System.Numerics;
using System.Text;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Netlink;

namespace Kcore.Daemon.Dataplane.Observed;

/// <summary>Writes keys of set elements from kernel messages in the form in which nft lists them.</summary>
internal static class ElementText
{
    /// <param name="type">The type of the set. Its parts are stored one after another, each padded to a multiple of four bytes.</param>
    /// <param name="last">The last key of a range. The same as <paramref name="first"/> for a single key.</param>
    /// <exception cref="NetlinkException">A key is too short for the type.</exception>
    public static string Of(string type, ReadOnlySpan<byte> first, ReadOnlySpan<byte> last)
    {
        List<string> parts = [];
        foreach (string part in type.Split(" . "))
        {
            int size = part is "ifname" or "ipv6_addr" ? 16 : 4;
            if (first.Length < size || last.Length < size)
            {
                throw new NetlinkException("read the elements of a set", new NetlinkError(Errno.EBADMSG, $"a key of type {type} is too short"));
            }

            parts.Add(Range(part, first[..size], last[..size]));
            first = first[size..];
            last = last[size..];
        }

        return string.Join(" . ", parts);
    }

    private static string Range(string type, ReadOnlySpan<byte> first, ReadOnlySpan<byte> last)
    {
        string start = One(type, first);
        return first.SequenceEqual(last) ? start
            : type is "ipv4_addr" or "ipv6_addr" ? $"{start}/{PrefixLength(first, last)}"
            : $"{start}-{One(type, last)}";
    }

    private static string One(string type, ReadOnlySpan<byte> value) => type switch
    {
        "ifname" => Encoding.UTF8.GetString(value.IndexOf((byte)0) is >= 0 and var end ? value[..end] : value),
        "ipv4_addr" or "ipv6_addr" => new IPAddress(value).ToString(),
        "inet_service" or NftSkeleton.Integer => BinaryPrimitives.ReadUInt16BigEndian(value).ToString(CultureInfo.InvariantCulture),
        "inet_proto" => Admission.Protocol(value[0]),

        // In sets with intervals, nft writes marks in network byte order. The kernel can then compare them with the ends of a range.
        "mark" => BinaryPrimitives.ReadUInt32BigEndian(value).ToString(CultureInfo.InvariantCulture),
        _ => Convert.ToHexStringLower(value),
    };

    /// <summary>Returns the number of leading bits that are equal in both addresses.</summary>
    private static int PrefixLength(ReadOnlySpan<byte> first, ReadOnlySpan<byte> last)
    {
        int same = first.CommonPrefixLength(last);
        return same == first.Length ? same * 8 : (same * 8) + BitOperations.LeadingZeroCount((uint)(first[same] ^ last[same])) - 24;
    }
}
