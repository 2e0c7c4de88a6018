using System.Collections.Immutable;
using System.Globalization;
using System.Net;
using System.Numerics;
using Kcore.Contracts;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Naming;
using Kcore.Daemon.Catalog.Networks;

namespace Kcore.Daemon.Catalog.Validation;

/// <summary>
/// Converts the request of a user into the specification of a network, or reports what is wrong with it. The checks use nothing but the request.
/// </summary>
internal static class NetworkRequest
{
    private const int DefaultPrefix = 24;

    /// <summary>See <see cref="NetworkSpec.HasGateway"/>.</summary>
    private const int UnknownPrefix = 8;

    /// <returns>The encryption is none if the request does not specify it. The caller then has to choose it.</returns>
    /// <exception cref="RefusedException">InvalidArgument, naming the field.</exception>
    public static (string Name, NetworkSpec Spec) Check(CreateNetworkRequest request)
    {
        string name = ObjectName.CheckNew(request.Name, "network");
        if (string.Equals(name, "default", StringComparison.OrdinalIgnoreCase))
        {
            throw Invalid("network name 'default' is reserved: every node has its own");
        }

        LanRequest.Check(request);
        if (string.Equals(request.Type?.Trim(), NetworkSpec.RoutedName, StringComparison.OrdinalIgnoreCase))
        {
            return (name, RoutedRequest.Check(name, request));
        }

        NetworkType type = Type(request.Type);
        if (request.PodCidr is not null || request.NodePrefix is not null)
        {
            throw Invalid(
                "only a routed network takes pod-cidr and node-prefix",
                next: Remedy.Declare($"kctl create network {name} --type routed --pod-cidr {request.PodCidr ?? RoutedRequest.Example}"));
        }

        if (request.EnableOutboundNat && request.NoOutboundNat)
        {
            throw Invalid("--enable-outbound-nat and --no-outbound-nat exclude each other", "outbound NAT is on unless the type is bridge", KctlCommand.Of(request with { EnableOutboundNat = false, NoOutboundNat = false }));
        }

        if (request.VlanId is < 0 or > 4094)
        {
            throw Invalid($"vlan-id must be between 0 and 4094", $"vlan-id: {request.VlanId}");
        }

        if (type == NetworkType.Vxlan && request.VlanId != 0)
        {
            throw Invalid("a vxlan network takes no vlan-id: its frames travel inside UDP", $"vlan-id: {request.VlanId}", KctlCommand.Of(request with { VlanId = 0 }));
        }

        bool hasGateway = !string.IsNullOrWhiteSpace(request.GatewayIp);
        if (!hasGateway && request.AllNodes != true)
        {
            CreateNetworkRequest rest = request with { InternalNetmask = null };
            throw type == NetworkType.Bridge && request is { EnableOutboundNat: false, Uplink: not NetworkSpec.NoUplink }
                ? Invalid("gateway-ip is required", "a bridge network on all nodes finds it by itself", KctlCommand.Of(LanRequest.OnAllNodes(rest)))
                : new NetworkConflictException(ErrorCode.InvalidArgument, "gateway-ip is required", [], OtherSubnets.Changes(DefaultPrefix));
        }

        (uint gateway, int prefix) = hasGateway ? Gateway(request, request.GatewayIp!.Trim(), request.InternalNetmask) : (0u, UnknownPrefix);
        bool isOnVlan = type == NetworkType.Nat && request.VlanId != 0;
        (IPAddress? external, int externalPrefix) = External(request, isOnVlan);
        uint mask = Ipv4.Mask(prefix);
        if (hasGateway && ((gateway & ~mask) == 0 || (gateway & ~mask) == ~mask))
        {
            throw Invalid(
                "gateway-ip is the network or broadcast address of its subnet",
                $"gateway-ip: {Ipv4.ToAddress(gateway)}/{prefix}");
        }

        if (hasGateway && (gateway >> 28 >= 0xe || gateway >> 24 is 0 or 127))
        {
            throw Invalid("gateway-ip is not an address that a host can have", $"gateway-ip: {Ipv4.ToAddress(gateway)}");
        }

        string? target = string.IsNullOrWhiteSpace(request.TargetNode) ? null : request.TargetNode.Trim();
        string? uplink = Uplink(request.Uplink);
        if (uplink is not null && (type == NetworkType.Vxlan || (type == NetworkType.Nat && request.VlanId == 0)))
        {
            throw Invalid($"a {NetworkSpec.NameOf(type)} network {(type == NetworkType.Nat ? "without vlan-id " : "")}takes no uplink", $"uplink: {uplink}", KctlCommand.Of(request with { Uplink = null }));
        }

        PortRules ports = PublishText.Parse(request.Publish ?? [], request.AllowedTcpPorts ?? [], request.AllowedUdpPorts ?? []);
        if (!ports.Rules.IsEmpty)
        {
            CheckPorts(request, type, ports);
        }

        ImmutableArray<string> exclude = request.Exclude is { IsDefaultOrEmpty: false } given ? given : [];
        AddressReuse reuse = Reuse(request.AddressReuse);
        Adoption adoption = AdoptionOf(request.Adopt);
        Encryption encryption = string.IsNullOrWhiteSpace(request.Encryption) ? Encryption.None : EncryptionOf(request.Encryption);
        int reserve = request.EmergencyReserve ?? 0;
        if (reserve is < 0 or > NetworkSpec.EmergencyReserveMax)
        {
            throw Invalid($"emergency-reserve must be between 0 and {NetworkSpec.EmergencyReserveMax}: this is the number for each node", $"emergency-reserve: {reserve}");
        }

        (string Field, string? Value, string Reason, CreateNetworkRequest Instead)[] onlyOverlays =
        [
            ("exclude", exclude.IsEmpty ? null : Shown(exclude[0] ?? ""), "the cluster does not assign the addresses", request with { Exclude = null }),
            ("address-reuse", reuse == AddressReuse.Never ? null : NetworkSpec.NameOf(reuse), "the cluster does not assign the addresses", request with { AddressReuse = null }),
            ("isolated", request.Isolated == true ? "true" : null, "guests can be reached from their own host only", request with { Type = "vxlan" }),
            ("adopt", adoption == Adoption.Any ? null : NetworkSpec.NameOf(adoption), "devices of other programs work without it", request with { Adopt = null }),
            ("emergency-reserve", reserve == 0 ? null : $"{reserve}", "guests get their addresses without a quorum", request with { EmergencyReserve = null }),
            ("encryption", encryption == Encryption.None ? null : NetworkSpec.NameOf(encryption), "frames leave the host unchanged", request with { Type = "vxlan" }),
        ];
        if (type != NetworkType.Vxlan && Array.Find(onlyOverlays, o => o.Value is not null) is { Field: { } field } wrong)
        {
            throw Invalid($"only a vxlan network takes {field}: on other networks {wrong.Reason}", $"{field}: {wrong.Value}", KctlCommand.Of(wrong.Instead));
        }

        if (request.PublicAccess == true && (type != NetworkType.Vxlan || request.Isolated == true))
        {
            throw Invalid(
                "only a vxlan or routed network that is not isolated takes public-access",
                next: KctlCommand.Of(request with { PublicAccess = null }));
        }

        if (type == NetworkType.Bridge && request.Dhcp == true)
        {
            throw Invalid("a bridge network has no DHCP server of Kcore: its guests use the one of the uplink's network", next: KctlCommand.Of(request with { Dhcp = null }));
        }

        if (type == NetworkType.Bridge && request.EnableOutboundNat && (uplink != NetworkSpec.NoUplink || request.VlanId != 0))
        {
            throw Invalid(
                "a bridge network with an uplink has no outbound NAT: its guests are on the uplink's own network",
                "with --uplink none, guests are in no LAN and can have outbound NAT",
                KctlCommand.Of(uplink is null && request.VlanId == 0
                    ? request with { Uplink = NetworkSpec.NoUplink } : request with { EnableOutboundNat = false }));
        }

        if (type == NetworkType.Nat && request.NoOutboundNat)
        {
            throw Invalid("a nat network always has outbound NAT", "a vxlan or bridge network can be without it", KctlCommand.Of(request with { Type = "vxlan" }));
        }

        var spec = new NetworkSpec
        {
            Type = type,
            Gateway = Ipv4.ToAddress(gateway),
            PrefixLength = prefix,
            ExternalIp = external,
            ExternalPrefix = externalPrefix,
            VlanId = request.VlanId,
            OutboundNat = type == NetworkType.Bridge ? request.EnableOutboundNat : !request.NoOutboundNat,
            TargetNode = target,
            Uplink = uplink,
            AllNodes = request.AllNodes == true,
            Ports = ports,
            Encryption = encryption,
            Reuse = reuse,
            EmergencyReserve = reserve,
            Isolated = request.Isolated == true,
            PublicAccess = type == NetworkType.Vxlan ? PublicAccessOf(request) : PublicAccess.Unset,
            Dhcp = type == NetworkType.Vxlan && request.Dhcp == true,
            Adoption = adoption,
            Prefix6 = Ipv6Request.PrefixOf(request, type),
        };
        if (MeshPool.Overlaps(spec.Subnet))
        {
            throw Invalid($"{MeshPool.Text} is reserved for the tunnel addresses of encrypted networks", $"subnet: {spec.Subnet}");
        }

        spec = spec with { Excluded = ExcludeText.Parse(exclude, spec.Subnet, spec.Gateway), VlanRouter = VlanRequest.RouterOf(request, spec) };
        CheckReserve(request, spec);
        return (name, spec);
    }

    /// <summary>The reverse of <see cref="Check"/>: returns the request that creates a network with this specification.</summary>
    /// <param name="targetNode">Name of the node that has the network. Null for an overlay on all nodes.</param>
    public static CreateNetworkRequest Of(string name, NetworkSpec spec, string? targetNode) => spec.IsRouted ? RoutedRequest.Of(name, spec, targetNode) : new()
    {
        Name = name,
        Type = spec.TypeName,
        AllNodes = spec.AllNodes ? true : null,
        GatewayIp = spec.HasGateway ? spec.Gateway.ToString() : null,
        InternalNetmask = spec.HasGateway ? spec.Netmask : null,
        ExternalIp = spec.ExternalIp is null ? null : spec.ExternalPrefix == 0 ? spec.ExternalIp.ToString() : $"{spec.ExternalIp}/{spec.ExternalPrefix}",
        VlanId = spec.VlanId,
        VlanRouter = spec.VlanRouter?.ToString(),
        EnableOutboundNat = spec.OutboundNat,
        NoOutboundNat = !spec.OutboundNat,
        TargetNode = targetNode,
        Uplink = spec.Uplink,
        Publish = NullIfEmpty<string>([.. spec.Ports.Rules.Where(r => r.Nic is not null).Select(r => r.ToString())]),
        AllowedTcpPorts = NullIfEmpty(spec.Ports.Allowed(TransportProtocol.Tcp)),
        AllowedUdpPorts = NullIfEmpty(spec.Ports.Allowed(TransportProtocol.Udp)),
        Exclude = NullIfEmpty<string>([.. spec.Excluded.Ranges.Select(r => r.ToString())]),
        Encryption = spec.Type == NetworkType.Vxlan ? spec.EncryptionName : null,
        AddressReuse = spec.Reuse == AddressReuse.Never ? null : NetworkSpec.NameOf(spec.Reuse),
        EmergencyReserve = spec.EmergencyReserve == 0 ? null : spec.EmergencyReserve,
        Isolated = spec.Isolated ? true : null,
        PublicAccess = spec.PublicAccess == PublicAccess.Open ? true : null,
        Dhcp = spec.Dhcp ? true : null,
        Adopt = spec.Adoption == Adoption.Any ? null : NetworkSpec.NameOf(spec.Adoption),
        Ipv6 = spec.Prefix6 is null ? null : true,
        Ipv6Prefix = Ipv6Request.TextOf(spec.Prefix6),
    };

    public static PublicAccess PublicAccessOf(CreateNetworkRequest request) =>
        request.PublicAccess == true ? PublicAccess.Open : PublicAccess.Closed;

    private static ImmutableArray<T>? NullIfEmpty<T>(ImmutableArray<T> list) => list.IsEmpty ? null : list;

    /// <exception cref="RefusedException">InvalidArgument, with the possible values.</exception>
    public static Encryption EncryptionOf(string text) => NetworkSpec.EncryptionOf(text.Trim().ToLowerInvariant())
        ?? throw Invalid("encryption must be one of none, wireguard", $"encryption: {Shown(text)}");

    private static void CheckPorts(CreateNetworkRequest request, NetworkType type, PortRules ports)
    {
        if (type == NetworkType.Bridge)
        {
            throw Invalid(
                "a bridge network forwards no ports: its guests are reached at their own addresses",
                $"publish: {ports.Text}",
                KctlCommand.Of(request with { Publish = null }));
        }

        if (type == NetworkType.Vxlan && ports.Rules.FirstOrDefault(r => r.Nic is null) is { } open)
        {
            throw Invalid("only a nat network takes allowedTcpPorts and allowedUdpPorts", $"publish names the guest: {open.Port}:NIC:{open.Port}/{open.ProtocolName}");
        }

        if (type == NetworkType.Vxlan && request.Isolated == true)
        {
            throw Invalid(
                "an isolated network forwards no ports: hosts do not pass packets on to its guests",
                $"publish: {ports.Text}",
                KctlCommand.Of(request with { Isolated = null }));
        }

        if (type == NetworkType.Nat && ports.Rules.FirstOrDefault(r => r.Host is not null) is { } rule)
        {
            throw Invalid("a nat network is on one host, so its port rules name none", $"publish: {rule}", KctlCommand.Of(request with { Publish = [.. ports.Rules.Select(r => (r with { Host = null }).ToString())] }));
        }
    }

    /// <summary>All nodes together can reserve at most half of the addresses, so a larger reserve for a single node is impossible.</summary>
    private static void CheckReserve(CreateNetworkRequest request, NetworkSpec spec)
    {
        uint gateway = Ipv4.ToNumber(spec.Gateway);
        uint network = Ipv4.ToNumber(spec.Subnet.BaseAddress), broadcast = network | (uint.MaxValue >> spec.PrefixLength);
        long size = (1L << (32 - spec.PrefixLength)) - 2 - spec.Excluded.Addresses()
            .Select(Ipv4.ToNumber)
            .Append(gateway)
            .Where(a => a != network && a != broadcast)
            .Distinct()
            .Count();
        if (spec.EmergencyReserve > size / 2)
        {
            throw Errors.Invalid(
                $"emergency-reserve {spec.EmergencyReserve} for each node is more than half of the {size} addresses guests can get",
                KctlCommand.Of(request with { EmergencyReserve = (int)(size / 2) }),
                $"subnet: {spec.Subnet}",
                "a larger subnet can have a larger reserve",
                "the reserves of all nodes together are at most half of the addresses");
        }
    }

    /// <summary>Parses the external address. Its prefix length counts only on a VLAN, where Kcore assigns the address. The default is 24.</summary>
    private static (IPAddress? Address, int Prefix) External(CreateNetworkRequest request, bool isOnVlan)
    {
        if (request.ExternalIp is not { } text || string.IsNullOrWhiteSpace(text))
        {
            return (null, 0);
        }

        string[] parts = text.Trim().Split('/', 2);
        IPAddress address = Address("external-ip", parts[0]);
        int prefix = parts.Length > 1 ? Prefix("external-ip", text.Trim(), parts[1], KctlCommand.Of(request with { ExternalIp = $"{address}/{DefaultPrefix}" })) : DefaultPrefix;
        return (address, isOnVlan && !address.Equals(IPAddress.Any) ? prefix : 0);
    }

    private static string? Uplink(string? text) =>
        string.IsNullOrWhiteSpace(text) ? null
        : DeviceName.IsUsable(text.Trim()) ? text.Trim()
        : throw Invalid($"uplink must be a device name of 1 to {DeviceName.MaxLength} letters, digits, '.', '-' or '_'", $"uplink: {Shown(text)}");

    private static NetworkType Type(string? text) => (text ?? "nat").Trim().ToLowerInvariant() switch
    {
        "" or "nat" => NetworkType.Nat,
        "bridge" => NetworkType.Bridge,
        "vxlan" or "overlay" => NetworkType.Vxlan,
        _ => throw Invalid("type must be one of nat, bridge, vxlan, routed", $"type: {Shown(text!)}"),
    };

    private static Adoption AdoptionOf(string? text) => (text ?? "").Trim().ToLowerInvariant() switch
    {
        "" or "any" => Adoption.Any,
        "reserved" => Adoption.Reserved,
        "off" or "none" => Adoption.Off,
        _ => throw Invalid("adopt must be one of any, reserved, off", $"adopt: {Shown(text!)}"),
    };

    private static AddressReuse Reuse(string? text) => (text ?? "").Trim().ToLowerInvariant() switch
    {
        "" or "never" => AddressReuse.Never,
        "quarantine" => AddressReuse.Quarantine,
        _ => throw Invalid("address-reuse must be one of never, quarantine", $"address-reuse: {Shown(text!)}"),
    };

    /// <summary>Parses the gateway and the netmask. The prefix length can be part of either, as in <c>10.250.0.1/24</c>.</summary>
    private static (uint Gateway, int Prefix) Gateway(CreateNetworkRequest request, string text, string? netmask)
    {
        string[] parts = text.Split('/', 2);
        uint gateway = Ipv4.ToNumber(Address("gateway-ip", parts[0]));
        Remedy? next = With(DefaultPrefix);
        int? own = parts.Length > 1 ? Prefix("gateway-ip", text, parts[1], next) : null;
        int? given = string.IsNullOrWhiteSpace(netmask) ? null : Prefix("internal-netmask", netmask.Trim(), netmask.Trim(), next);
        return own is null || given is null || own == given
            ? (gateway, own ?? given ?? DefaultPrefix)
            : throw Invalid(
                $"gateway-ip and internal-netmask contradict each other: /{own} and /{given}",
                $"gateway-ip: {Shown(text)}, internal-netmask: {Shown(netmask!.Trim())}",
                With(own.Value));

        Remedy? With(int prefix) =>
            KctlCommand.Of(request with { GatewayIp = $"{Ipv4.ToAddress(gateway)}/{prefix}", InternalNetmask = null });
    }

    /// <summary>Parses a netmask: <c>255.255.255.0</c>, <c>24</c> or <c>/24</c>.</summary>
    /// <param name="value">The complete value of the field, for error messages.</param>
    private static int Prefix(string field, string value, string netmask, Remedy? next)
    {
        string digits = netmask.StartsWith('/') ? netmask[1..].Trim() : netmask;
        int ones;
        if (digits.Length is 1 or 2 && digits.All(char.IsAsciiDigit))
        {
            ones = int.Parse(digits, CultureInfo.InvariantCulture);
        }
        else if (Ipv4Text.TryParse(netmask, out IPAddress? dotted))
        {
            uint mask = Ipv4.ToNumber(dotted);
            ones = BitOperations.PopCount(mask);
            if (ones < 32 && mask << ones != 0)
            {
                throw Invalid($"{field} is not contiguous: the ones of a netmask must come before its zeros", $"{field}: {value}", next);
            }
        }
        else
        {
            throw Invalid($"{field} has no valid netmask: 255.255.255.0, 24 and /24 are valid", $"{field}: {Shown(value)}", next);
        }

        return ones is >= 8 and <= 30
            ? ones
            : throw Invalid($"{field} is not supported: 255.0.0.0 (/8) to 255.255.255.252 (/30) are", $"{field}: {value} (/{ones})", next);
    }

    private static IPAddress Address(string field, string text) => Ipv4Text.TryParse(text.Trim(), out IPAddress? address)
        ? address
        : throw Invalid($"{field} is not an IPv4 address", $"{field}: {Shown(text.Trim())}");

    private static string Shown(string text) => text.Length <= 64 ? text : text[..64] + "…";

    private static RefusedException Invalid(string message, string? detail = null, Remedy? next = null) =>
        Errors.Invalid(message, next, detail is null ? [] : [detail]);
}
