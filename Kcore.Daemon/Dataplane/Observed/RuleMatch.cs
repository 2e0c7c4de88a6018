using System.Collections.Immutable;
using System.Globalization;
using System.Text.Json;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Naming;

namespace Kcore.Daemon.Dataplane.Observed;

/// <summary>The known properties of a packet that Kcore needs. A property that is null can have any value.</summary>
/// <param name="State">The state in connection tracking: new, established or untracked.</param>
internal sealed record ProbePacket(string? In, string? Out, string? Protocol, int? DestinationPort, string State)
{
    /// <summary>False for IPv4.</summary>
    public bool V6 { get; init; }

    /// <summary>Set if the rule for the packet must name this port, because the router of a peer can give the peer any other.</summary>
    public int? SourcePort { get; init; }

    /// <summary>The possible source addresses. Empty if they are not known.</summary>
    public ImmutableArray<AddressRange> From { get; init; } = [];

    /// <summary>The possible destination addresses. Empty if they are not known.</summary>
    public ImmutableArray<AddressRange> To { get; init; } = [];

    /// <summary>True if the packet was sent to a published port, so its destination has been translated.</summary>
    public bool IsPublished { get; init; }

    /// <summary>
    /// True if a rule that may accept the packet counts only if it names its port. A rule for the device is often for other ports,
    /// which the listing hides in an extension of iptables or in a set.
    /// </summary>
    public bool NeedsNamedPort { get; init; }
}

/// <summary>Determines whether a match expression of a foreign rule applies to a packet. The result is null if this is unknown.</summary>
internal static class RuleMatch
{
    /// <param name="specific">
    /// Set to true if the expression matches the device or port of the packet, or may match its IPv6 address. So the rule is meant for packets like this one.
    /// </param>
    public static bool? Match(JsonElement match, ProbePacket packet, ref bool specific)
    {
        if (!match.TryGetProperty("left", out JsonElement left) || !match.TryGetProperty("right", out JsonElement right))
        {
            return null;
        }

        (Field field, string? value) = Known(left, packet);
        bool? equal = AddressesOf(left, packet) is { IsEmpty: false } addresses ? AddressMatch.Match(addresses, right) : value is not null ? IsAmong(value, right, field)
            : field == Field.Device && packet.DestinationPort is not null && IsOwnDevice(right) ? false : null;
        string op = match.Text("op") ?? "==";
        bool? result = op switch
        {
            "==" or "in" => equal,
            "!=" => !equal,
            _ => null,
        };

        // IPv6 addresses are not compared. A rule that accepts some of them is most likely meant for packets like this one.
        bool isDecisive = field == Field.Port || (field == Field.Device && !packet.NeedsNamedPort);
        specific |= result is null ? IsIpv6Address(left) : result == true && op != "!=" && isDecisive;
        return result;
    }

    /// <summary>Returns the verdict of a verdict map for this packet. Null if there is none or if it is unknown.</summary>
    public static JsonElement? Lookup(JsonElement map, ProbePacket packet)
    {
        if (!map.TryGetProperty("key", out JsonElement key)
            || map.Member("data", JsonValueKind.Object)?.Member("set", JsonValueKind.Array) is not { } entries
            || Known(key, packet) is not (var field, { } value))
        {
            return null;
        }

        foreach (JsonElement entry in entries.EnumerateArray())
        {
            if (entry.ValueKind == JsonValueKind.Array && entry.GetArrayLength() == 2 && IsAmong(value, entry[0], field) == true)
            {
                return entry[1];
            }
        }

        return null;
    }

    /// <summary>
    /// True if the operand is a device of Kcore. Packets that other nodes send to a port come from the LAN, on a device that the probe does not name.
    /// </summary>
    private static bool IsOwnDevice(JsonElement right) => right.ValueKind == JsonValueKind.String && DerivedNames.IsOwn(right.GetString()!);

    private enum Field
    {
        Other,
        Device,
        Port,
        Protocol,
    }

    /// <summary>Returns the packet's addresses that an expression refers to. Empty if it refers to something else, or if the addresses are not known.</summary>
    private static ImmutableArray<AddressRange> AddressesOf(JsonElement left, ProbePacket packet) =>
        packet.V6 || left.Member("payload", JsonValueKind.Object) is not { } payload || payload.Text("protocol") != "ip" ? []
        : payload.Text("field") switch
        {
            "saddr" => packet.From,
            "daddr" => packet.To,
            _ => [],
        };

    private static bool IsIpv6Address(JsonElement left) =>
        left.Member("payload", JsonValueKind.Object) is { } payload && payload.Text("protocol") == "ip6" && payload.Text("field") is "saddr" or "daddr";

    private static (Field Field, string? Value) Known(JsonElement left, ProbePacket packet)
    {
        if (left.Member("meta", JsonValueKind.Object) is { } meta)
        {
            return meta.Text("key") switch
            {
                "iifname" or "iif" => (Field.Device, packet.In),
                "oifname" or "oif" => (Field.Device, packet.Out),
                "l4proto" => (Field.Protocol, packet.Protocol),
                "nfproto" => (Field.Other, packet.V6 ? "ipv6" : "ipv4"),
                "protocol" => (Field.Other, packet.V6 ? "ip6" : "ip"),
                _ => (Field.Other, null),
            };
        }

        if (left.Member("ct", JsonValueKind.Object) is { } ct)
        {
            return ct.Text("key") switch
            {
                "state" => (Field.Other, packet.State),
                "status" when packet.IsPublished => (Field.Other, "dnat"),
                _ => (Field.Other, null),
            };
        }

        if (left.Member("payload", JsonValueKind.Object) is not { } payload)
        {
            return (Field.Other, null);
        }

        string? protocol = payload.Text("protocol");
        return (protocol, payload.Text("field")) switch
        {
            // The packet has another protocol, so the expression cannot match its port.
            ("udp" or "tcp" or "sctp" or "dccp" or "udplite", _) when packet.Protocol is not null && packet.Protocol != protocol => (Field.Other, "none"),
            ("udp" or "tcp" or "th", "dport") => (Field.Port, packet.DestinationPort?.ToString(CultureInfo.InvariantCulture)),
            ("udp" or "tcp" or "th", "sport") => (Field.Port, packet.SourcePort?.ToString(CultureInfo.InvariantCulture)),
            ("ip", "protocol") or ("ip6", "nexthdr") => (Field.Protocol, packet.Protocol),
            ("ip", _) when packet.V6 => (Field.Other, "none"),
            ("ip6", _) when !packet.V6 => (Field.Other, "none"),
            _ => (Field.Other, null),
        };
    }

    private static bool? IsAmong(string value, JsonElement right, Field field)
    {
        switch (right.ValueKind)
        {
            case JsonValueKind.String:
                string text = right.GetString()!;
                return text.StartsWith('@') ? null
                    : field == Field.Device && text.EndsWith('*') ? value.StartsWith(text[..^1], StringComparison.Ordinal)
                    : string.Equals(value, text, StringComparison.Ordinal) || IsSameProtocol(value, text, field);
            case JsonValueKind.Number:
                string number = right.GetRawText();
                return string.Equals(value, number, StringComparison.Ordinal) || IsSameProtocol(value, number, field);
            case JsonValueKind.Array:
                return Any(value, right, field);
            case JsonValueKind.Object when right.TryGetProperty("set", out JsonElement set):
                return set.ValueKind == JsonValueKind.Array ? Any(value, set, field) : IsAmong(value, set, field);
            case JsonValueKind.Object when right.TryGetProperty("range", out JsonElement range) && range.ValueKind == JsonValueKind.Array && range.GetArrayLength() == 2:
                return value == "none" ? false
                    : range[0].ValueKind == JsonValueKind.Number && range[1].ValueKind == JsonValueKind.Number
                        && long.TryParse(value, NumberStyles.None, CultureInfo.InvariantCulture, out long n)
                        && range[0].TryGetInt64(out long first) && range[1].TryGetInt64(out long last)
                    ? n >= first && n <= last
                    : null;
            default:
                return value == "none" ? false : null;
        }
    }

    private static bool? Any(string value, JsonElement list, Field field) => NftJson.Any(list.EnumerateArray().Select(item => IsAmong(value, item, field)));

    private static bool IsSameProtocol(string value, string text, Field field) =>
        field == Field.Protocol && (value, text) is ("udp", "17") or ("tcp", "6") or ("icmp", "1");
}
