using System.Collections.Immutable;
using System.Globalization;
using System.Net;
using Kcore.Daemon.Catalog.Validation;
using Kcore.Gossip;

namespace Kcore.Daemon.Catalog.Facts;

/// <summary>IP protocol numbers as assigned by IANA. They are also part of the wire format.</summary>
internal enum TransportProtocol
{
    Tcp = 6,
    Udp = 17,
}

/// <summary>Forwards a port of the external address to a NIC.</summary>
/// <param name="Nic">The name of a NIC, or a floating address. Null for an allowed port, which is forwarded to the only NIC of the network.</param>
internal sealed record PublishRule(TransportProtocol Protocol, int Port, string? Nic, int TargetPort)
{
    /// <summary>
    /// The name of the only host that forwards the port, when the rule was made. Null for every host of the network. Only for vxlan.
    /// </summary>
    public string? Host { get; init; }

    /// <summary>The id of <see cref="Host"/>, which stays if the host gets another name. Null in rules that contain only the name.</summary>
    public NodeId? HostId { get; init; }

    /// <summary>False if the port is open only at the IPv4 address of a host, because the version that published it knew no others.</summary>
    public bool AtIpv6 { get; init; } = true;

    /// <summary>False if the port is open only on the card of the advertised address, because the version that published it used no others.</summary>
    public bool OnAllCards { get; init; } = true;

    /// <summary>The floating address that the port leads to. Null if it leads to a NIC, whose name cannot contain dots.</summary>
    public IPAddress? Floating => Nic is not null && Ipv4Text.TryParse(Nic, out IPAddress? address) ? address : null;

    public string ProtocolName => Protocol == TransportProtocol.Udp ? "udp" : "tcp";

    /// <summary>True if both rules would forward the same port of a host.</summary>
    public bool Overlaps(PublishRule other) =>
        Protocol == other.Protocol && Port == other.Port
        && (Host is null || other.Host is null || (HostId is not null && other.HostId is not null ? HostId == other.HostId : Host == other.Host));

    public override string ToString() =>
        string.Create(CultureInfo.InvariantCulture, $"{(Host is null ? "" : $"{Host}:")}{Port}:{Nic ?? "(the only NIC)"}:{TargetPort}/{ProtocolName}");
}

/// <summary>The port rules of a network, at most one for each port and protocol of a host. Two lists with the same content are equal.</summary>
internal sealed record PortRules(ImmutableArray<PublishRule> Rules)
{
    /// <summary>Maximum number of rules, and at most the bits of <see cref="AtIpv6"/>. Even with NIC names of 63 bytes they stay below the size limit of a catalog entry.</summary>
    public const int Max = 48;

    public static PortRules None { get; } = new([]);

    /// <summary>Ports without a target. They are forwarded unchanged to the only NIC.</summary>
    public ImmutableArray<int> Allowed(TransportProtocol protocol) => [.. Rules.Where(r => r.Nic is null && r.Protocol == protocol).Select(r => r.Port)];

    /// <summary>The host of each rule, empty for all hosts. Null if no rule names a host.</summary>
    public IReadOnlyCollection<string>? Hosts => Rules.All(r => r.Host is null) ? null : [.. Rules.Select(r => r.Host ?? "")];

    /// <summary>The id of the host of each rule, 0 without one. Null if no rule has an id.</summary>
    public IReadOnlyCollection<UInt128>? HostIds => Rules.All(r => r.HostId is null) ? null : [.. Rules.Select(r => r.HostId?.Value ?? 0)];

    /// <summary>A number with one bit for each rule, which is set if the port is open at IPv6 addresses as well.</summary>
    public ulong AtIpv6 => Bits(r => r.AtIpv6);

    /// <summary>A number with one bit for each rule, which is set if the port is open on all cards.</summary>
    public ulong OnAllCards => Bits(r => r.OnAllCards);

    /// <summary>A number with one bit for each rule, which is set if the port leads to a floating address.</summary>
    public ulong ToFloating => Bits(r => r.Floating is not null);

    /// <summary>Sorts the rules, so that the same rules in another order are equal.</summary>
    public static PortRules Sorted(IEnumerable<PublishRule> rules) => new([.. rules.OrderBy(r => r.Protocol).ThenBy(r => r.Port).ThenBy(r => r.Host, StringComparer.Ordinal)]);

    public string? Text => Rules.IsEmpty ? null : string.Join(' ', Rules);

    public bool Equals(PortRules? other) => other is not null && Rules.AsSpan().SequenceEqual(other.Rules.AsSpan());

    public override int GetHashCode() => Rules.Length;

    public override string ToString() => Text ?? "none";

    private ulong Bits(Func<PublishRule, bool> isSet) => Rules.Index().Aggregate(0ul, (bits, rule) => isSet(rule.Item) ? bits | (1ul << rule.Index) : bits);
}
