using System.Collections.Immutable;
using System.Globalization;
using System.Net;
using Kcore.Contracts;
using Kcore.Daemon.Catalog.Facts;

namespace Kcore.Daemon.Catalog.Validation;

/// <summary>
/// Connects a <see cref="NetworkField"/> with its part of <see cref="NetworkSpec"/>. <c>create</c>, <c>set</c> and <c>apply</c> share these
/// rules. Pure.
/// </summary>
/// <param name="Value">The text that is compared. Specifications that differ in the setting must have different texts.</param>
/// <param name="Read">
/// Validates the value of a request, and stores it. It sees the results of the rows before it. Null if the caller reads the value.
/// </param>
/// <param name="Write">The reverse of <paramref name="Read"/>. Null if the caller writes the value.</param>
internal sealed record NetworkSetting(
    string Member,
    Func<NetworkSpec, string?> Value,
    Func<NetworkSpec, CreateNetworkRequest, NetworkSpec>? Read,
    Func<NetworkSpec, CreateNetworkRequest, CreateNetworkRequest>? Write)
{
    public static ImmutableArray<NetworkSetting> All { get; } =
    [
        // NetworkRequest and RoutedRequest read the type and the subnet, because all other settings depend on them.
        new("type", s => s.TypeName, Read: null,
            (s, r) => r with { Type = s.TypeName }),
        new("allNodes", s => Text(s.AllNodes),
            (s, r) => s with { AllNodes = r.AllNodes == true },
            (s, r) => r with { AllNodes = TrueOrNull(s.AllNodes) }),
        new("gatewayIp", GatewayOf, Read: null,
            (s, r) => r with { GatewayIp = GatewayOf(s) }),
        new("internalNetmask", NetmaskOf, Read: null,
            (s, r) => r with { InternalNetmask = NetmaskOf(s) }),
        new("podCidr", s => s.IsRouted ? s.Subnet.ToString() : null, Read: null,
            (s, r) => r with { PodCidr = s.Subnet.ToString() }),
        new("nodePrefix", s => Text(s.NodePrefix), Read: null,
            (s, r) => r with { NodePrefix = s.NodePrefix }),

        new("externalIp", ExternalOf,
            NetworkRequest.WithExternalIp,
            (s, r) => r with { ExternalIp = ExternalOf(s) }),
        new("vlanId", s => Text(s.VlanId),
            (s, r) => s with { VlanId = CheckVlan(r.VlanId) },
            (s, r) => r with { VlanId = s.VlanId }),
        new("vlanRouter", s => s.VlanRouter?.ToString(),
            (s, r) => s with { VlanRouter = VlanRequest.RouterOf(r, s) },
            (s, r) => r with { VlanRouter = s.VlanRouter?.ToString() }),
        new("enableOutboundNat", s => Text(s.OutboundNat),
            (s, r) => s with { OutboundNat = s.Type == NetworkType.Bridge ? r.EnableOutboundNat : !r.NoOutboundNat },
            (s, r) => r with { EnableOutboundNat = s.OutboundNat, NoOutboundNat = !s.OutboundNat }),
        new("targetNode", s => s.TargetNode,
            (s, r) => s with { TargetNode = string.IsNullOrWhiteSpace(r.TargetNode) ? null : r.TargetNode.Trim() },
            (s, r) => r with { TargetNode = s.TargetNode }),
        new("uplink", s => s.Uplink,
            (s, r) => s with { Uplink = NetworkRequest.UplinkOf(r.Uplink) },
            (s, r) => r with { Uplink = s.Uplink }),

        // NetworkService converts between the names of nodes and their ids, because that needs the catalog.
        new("nodeUplinks", s => s.NodeUplinks.Text, Read: null, Write: null),
        new("publish", s => s.Ports.Text,
            (s, r) => s with { Ports = PublishText.Parse(r.Publish ?? [], r.AllowedTcpPorts ?? [], r.AllowedUdpPorts ?? []) },
            (s, r) => r with
            {
                Publish = NullIfEmpty(s.Ports.Rules.Where(rule => rule.Nic is not null).Select(rule => rule.ToString())),
                AllowedTcpPorts = NullIfEmpty(s.Ports.Allowed(TransportProtocol.Tcp)),
                AllowedUdpPorts = NullIfEmpty(s.Ports.Allowed(TransportProtocol.Udp)),
            }),
        new("exclude", s => s.Excluded.Text,
            (s, r) => r.Exclude is { IsDefault: false } ranges ? s with { Excluded = ExcludeText.Parse(ranges, s.Subnet, s.Gateway) } : s,
            (s, r) => r with { Exclude = NullIfEmpty(s.Excluded.Ranges.Select(range => range.ToString())) }),
        new("encryption", s => s.IsClearTextChosen ? "none (chosen)" : s.EncryptionName,
            WithEncryption,
            (s, r) => r with { Encryption = s.RequestedEncryption }),
        new("addressReuse", s => NetworkSpec.NameOf(s.Reuse),
            (s, r) => s with { Reuse = CheckReuse(r.AddressReuse) },
            (s, r) => r with { AddressReuse = s.Reuse == AddressReuse.Never ? null : NetworkSpec.NameOf(s.Reuse) })
        { Report = (s, d) => d with { AddressReuse = NetworkSpec.NameOf(s.Reuse) } },
        new("emergencyReserve", s => Text(s.EmergencyReserve),
            (s, r) => s with { EmergencyReserve = CheckReserve(r.EmergencyReserve ?? 0) },
            (s, r) => r with { EmergencyReserve = s.EmergencyReserve == 0 ? null : s.EmergencyReserve })
        { Report = (s, d) => d with { EmergencyReserve = s.EmergencyReserve } },
        new("isolated", s => Text(s.Isolated),
            (s, r) => s with { Isolated = r.Isolated == true },
            (s, r) => r with { Isolated = TrueOrNull(s.Isolated) })
        { Report = (s, d) => d with { Isolated = s.Isolated } },
        new("publicAccess", s => Text(s.AllowsPublicAccess),
            (s, r) => s with { PublicAccess = r.PublicAccess == true ? PublicAccess.Open : PublicAccess.Closed },
            (s, r) => r with { PublicAccess = TrueOrNull(s.AllowsPublicAccess) })
        { Report = (s, d) => d with { PublicAccess = s.AllowsPublicAccess } },
        new("dhcp", s => Text(s.Dhcp),
            (s, r) => s with { Dhcp = s.Type == NetworkType.Vxlan && r.Dhcp == true },
            (s, r) => r with { Dhcp = TrueOrNull(s.Dhcp) })
        { Report = (s, d) => d with { Dhcp = s.Type == NetworkType.Vxlan ? s.Dhcp : null } },
        new("adopt", s => NetworkSpec.NameOf(s.Adoption),
            (s, r) => s with { Adoption = CheckAdoption(r.Adopt) },
            (s, r) => r with { Adopt = s.Adoption == Adoption.Any ? null : NetworkSpec.NameOf(s.Adoption) })
        { Report = (s, d) => d with { Adopt = NetworkSpec.NameOf(s.Adoption) } },
        new("ipv6", s => Ipv6Request.TextOf(s.Prefix6) ?? Text(s.Prefix6 is not null),
            (s, r) => s with { Prefix6 = Ipv6Request.PrefixOf(r, s.Type) },
            (s, r) => r with { Ipv6 = TrueOrNull(s.Prefix6 is not null), Ipv6Prefix = Ipv6Request.TextOf(s.Prefix6) }),
    ];

    public NetworkField Field { get; } = NetworkField.Named(Member);

    /// <summary>Adds the value to the description of a network.</summary>
    private Func<NetworkSpec, NetworkDetail, NetworkDetail>? Report { get; init; }

    /// <summary>Adds the settings of a request to a specification that has only its type and its subnet.</summary>
    /// <exception cref="RefusedException">InvalidArgument, naming the field.</exception>
    public static NetworkSpec Wanted(NetworkSpec bare, CreateNetworkRequest request) =>
        Of(TypeOf(bare)).Aggregate(bare, (spec, row) => row.Read?.Invoke(spec, request) ?? spec);

    public static CreateNetworkRequest RequestFor(string name, NetworkSpec spec) => Of(TypeOf(spec))
        .Aggregate(new CreateNetworkRequest { Name = name }, (request, row) => row.Write?.Invoke(spec, request) ?? request);

    /// <summary>Released versions describe a routed network with the settings of a vxlan network, so this method does too.</summary>
    public static NetworkDetail AddTo(NetworkDetail detail, NetworkSpec spec) => All
        .Where(row => row.Field.Types.HasFlag(TypeOf(spec)) || (spec.IsRouted && row.Field.Types.HasFlag(NetworkTypes.Vxlan)))
        .Aggregate(detail, (described, row) => row.Report?.Invoke(spec, described) ?? described);

    public static NetworkTypes TypeOf(NetworkType type) => type switch
    {
        NetworkType.Nat => NetworkTypes.Nat,
        NetworkType.Bridge => NetworkTypes.Bridge,
        _ => NetworkTypes.Vxlan,
    };

    private static NetworkTypes TypeOf(NetworkSpec spec) => spec.IsRouted ? NetworkTypes.Routed : TypeOf(spec.Type);

    private static IEnumerable<NetworkSetting> Of(NetworkTypes type) => All.Where(row => row.Field.Types.HasFlag(type));

    private static string? GatewayOf(NetworkSpec spec) => spec is { HasGateway: true, IsRouted: false } ? spec.Gateway.ToString() : null;

    private static string? NetmaskOf(NetworkSpec spec) => spec is { HasGateway: true, IsRouted: false } ? spec.Netmask : null;

    private static string? ExternalOf(NetworkSpec spec) => spec switch
    {
        { ExternalIp: IPAddress address, ExternalPrefix: not 0 } => $"{address}/{spec.ExternalPrefix}",
        _ => spec.ExternalIp?.ToString(),
    };

    private static NetworkSpec WithEncryption(NetworkSpec spec, CreateNetworkRequest request)
    {
        if (string.IsNullOrWhiteSpace(request.Encryption))
        {
            return spec;
        }

        Encryption encryption = NetworkRequest.EncryptionOf(request.Encryption);
        return spec with { Encryption = encryption, IsClearTextChosen = encryption == Encryption.None };
    }

    private static int CheckVlan(int id) =>
        id is >= 0 and <= 4094 ? id : throw Errors.Invalid("vlan-id must be between 0 and 4094", $"vlan-id: {id}");

    private static int CheckReserve(int reserve) => reserve is >= 0 and <= NetworkSpec.EmergencyReserveMax
        ? reserve
        : throw Errors.Invalid(
            $"emergency-reserve must be between 0 and {NetworkSpec.EmergencyReserveMax}: this is the number for each node",
            $"emergency-reserve: {reserve}");

    private static Adoption CheckAdoption(string? text) => (text ?? "").Trim().ToLowerInvariant() switch
    {
        "" or "any" => Adoption.Any,
        "reserved" => Adoption.Reserved,
        "off" or "none" => Adoption.Off,
        _ => throw Errors.Invalid("adopt must be one of any, reserved, off", $"adopt: {NetworkRequest.Shown(text!)}"),
    };

    private static AddressReuse CheckReuse(string? text) => (text ?? "").Trim().ToLowerInvariant() switch
    {
        "" or "never" => AddressReuse.Never,
        "quarantine" => AddressReuse.Quarantine,
        _ => throw Errors.Invalid("address-reuse must be one of never, quarantine", $"address-reuse: {NetworkRequest.Shown(text!)}"),
    };

    private static string Text(bool value) => value ? "true" : "false";

    private static string Text(int value) => value.ToString(CultureInfo.InvariantCulture);

    private static bool? TrueOrNull(bool value) => value ? true : null;

    private static ImmutableArray<T>? NullIfEmpty<T>(IEnumerable<T> items)
    {
        ImmutableArray<T> list = [.. items];
        return list.IsEmpty ? null : list;
    }
}
