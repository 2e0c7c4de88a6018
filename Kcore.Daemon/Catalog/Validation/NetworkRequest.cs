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
        if (request.EnableOutboundNat && request.NoOutboundNat)
        {
            throw Invalid(
                "--enable-outbound-nat and --no-outbound-nat exclude each other",
                "outbound NAT is on unless the type is bridge",
                KctlCommand.Of(request with { EnableOutboundNat = false, NoOutboundNat = false }));
        }

        if (string.Equals(request.Type?.Trim(), NetworkSpec.RoutedName, StringComparison.OrdinalIgnoreCase))
        {
            return (name, RoutedRequest.Check(name, request));
        }

        NetworkType type = Type(request.Type);
        CheckFieldsOf(NetworkSetting.TypeOf(type), request);
        bool hasGateway = !string.IsNullOrWhiteSpace(request.GatewayIp);
        if (!hasGateway && request.AllNodes != true)
        {
            CreateNetworkRequest rest = request with { InternalNetmask = null };
            throw type == NetworkType.Bridge && request is { EnableOutboundNat: false, Uplink: not NetworkSpec.NoUplink }
                ? Invalid("gateway-ip is required", "a bridge network on all nodes finds it by itself", KctlCommand.Of(LanRequest.OnAllNodes(rest)))
                : new NetworkConflictException(ErrorCode.InvalidArgument, "gateway-ip is required", [], OtherSubnets.Changes(DefaultPrefix));
        }

        (uint gateway, int prefix) = hasGateway ? Gateway(request, request.GatewayIp!.Trim(), request.InternalNetmask) : (0u, UnknownPrefix);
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

        var bare = new NetworkSpec { Type = type, Gateway = Ipv4.ToAddress(gateway), PrefixLength = prefix, OutboundNat = true };
        if (MeshPool.Overlaps(bare.Subnet))
        {
            throw Invalid($"{MeshPool.Text} is reserved for the tunnel addresses of encrypted networks", $"subnet: {bare.Subnet}");
        }

        NetworkSpec spec = NetworkSetting.Wanted(bare, request);
        CheckCombinations(request, spec);
        CheckPorts(request, spec);
        CheckReserve(request, spec);
        return (name, spec);
    }

    /// <summary>The reverse of <see cref="Check"/>: returns the request that creates a network with this specification.</summary>
    /// <param name="targetNode">Name of the node that has the network. Null for an overlay on all nodes.</param>
    public static CreateNetworkRequest Of(string name, NetworkSpec spec, string? targetNode) =>
        NetworkSetting.RequestFor(name, spec with { TargetNode = targetNode });

    /// <summary>Returns the request that describes a network after a change.</summary>
    /// <exception cref="RefusedException">The change has an invalid port rule.</exception>
    public static CreateNetworkRequest Changed(CreateNetworkRequest present, ChangeNetworkRequest change)
    {
        CreateNetworkRequest kept = change.Ipv6 == false ? present with { Ipv6Prefix = null } : present;
        CreateNetworkRequest changed = NetworkField.With(kept, change);
        return changed with
        {
            Publish = [.. (present.Publish ?? []).Except(Rules(change.Unpublish)).Union(Rules(change.Publish))],
            NoOutboundNat = !changed.EnableOutboundNat,
        };

        static IEnumerable<string> Rules(ImmutableArray<string>? texts) =>
            PublishText.Parse(texts ?? [], [], []).Rules.Select(rule => rule.ToString());
    }

    /// <summary>Returns the name of a field in errors: its flag without the dashes, or its name in manifests.</summary>
    public static string NameOf(NetworkField field) => field.Flag?.TrimStart('-') ?? field.Member;

    /// <exception cref="RefusedException">InvalidArgument, with the possible values.</exception>
    public static Encryption EncryptionOf(string text) => NetworkSpec.EncryptionOf(text.Trim().ToLowerInvariant())
        ?? throw Invalid("encryption must be one of none, wireguard", $"encryption: {Shown(text)}");

    /// <summary>Reads the external address. Its prefix length counts only on a VLAN, where Kcore assigns the address.</summary>
    public static NetworkSpec WithExternalIp(NetworkSpec spec, CreateNetworkRequest request)
    {
        if (string.IsNullOrWhiteSpace(request.ExternalIp))
        {
            return spec;
        }

        string text = request.ExternalIp.Trim();
        string[] parts = text.Split('/', 2);
        IPAddress address = Address("external-ip", parts[0]);
        int prefix = parts.Length > 1
            ? Prefix("external-ip", text, parts[1], KctlCommand.Of(request with { ExternalIp = $"{address}/{DefaultPrefix}" }))
            : DefaultPrefix;
        bool isAssigned = spec.Type == NetworkType.Nat && request.VlanId != 0 && !address.Equals(IPAddress.Any);
        return spec with { ExternalIp = address, ExternalPrefix = isAssigned ? prefix : 0 };
    }

    public static string? UplinkOf(string? text)
    {
        if (string.IsNullOrWhiteSpace(text))
        {
            return null;
        }

        return DeviceName.IsUsable(text.Trim()) ? text.Trim() : throw Invalid(
            $"uplink must be a device name of 1 to {DeviceName.MaxLength} letters, digits, '.', '-' or '_'", $"uplink: {Shown(text)}");
    }

    /// <summary>Shortens a value for an error.</summary>
    public static string Shown(string text) => text.Length <= 64 ? text : text[..64] + "…";

    /// <summary>Refuses the fields that a type does not take.</summary>
    private static void CheckFieldsOf(NetworkTypes type, CreateNetworkRequest request)
    {
        foreach (NetworkField row in NetworkField.All.Where(row => !row.Types.HasFlag(type)))
        {
            string? value = row.WordsIn(request).FirstOrDefault();
            if (value is null || string.Equals(value, row.Neutral, StringComparison.OrdinalIgnoreCase))
            {
                continue;
            }

            string takers = row.Types.ToString().ToLowerInvariant().Replace(", ", " or ", StringComparison.Ordinal);
            string reason = row.Reason is null ? "" : $": {row.Reason}";
            CreateNetworkRequest instead = row.SuggestedType is { } other
                ? NetworkField.Restricted(request with { Type = other.ToString().ToLowerInvariant() }, other)
                : NetworkField.Restricted(request, type);
            throw Invalid(
                $"only a {takers} network takes {NameOf(row)}{reason}", $"{NameOf(row)}: {Shown(value)}", KctlCommand.Of(instead));
        }
    }

    /// <summary>Refuses the settings that exclude each other.</summary>
    private static void CheckCombinations(CreateNetworkRequest request, NetworkSpec spec)
    {
        if (spec is { Type: NetworkType.Nat, VlanId: 0, Uplink: not null })
        {
            throw Invalid(
                "a nat network without vlan-id takes no uplink", $"uplink: {spec.Uplink}", KctlCommand.Of(request with { Uplink = null }));
        }

        if (spec is { PublicAccess: PublicAccess.Open, Isolated: true })
        {
            throw Invalid(
                "only a vxlan or routed network that is not isolated takes public-access",
                next: KctlCommand.Of(request with { PublicAccess = null }));
        }

        if (spec is { Type: NetworkType.Bridge, OutboundNat: true } && (spec.Uplink != NetworkSpec.NoUplink || spec.VlanId != 0))
        {
            throw Invalid(
                "a bridge network with an uplink has no outbound NAT: its guests are on the uplink's own network",
                "with --uplink none, guests are in no LAN and can have outbound NAT",
                KctlCommand.Of(spec is { Uplink: null, VlanId: 0 }
                    ? request with { Uplink = NetworkSpec.NoUplink } : request with { EnableOutboundNat = false }));
        }

        if (spec is { Type: NetworkType.Nat, OutboundNat: false })
        {
            throw Invalid(
                "a nat network always has outbound NAT",
                "a vxlan or bridge network can be without it",
                KctlCommand.Of(request with { Type = "vxlan" }));
        }

        if (spec.IsTranslated && request.Dhcp == false)
        {
            throw Invalid(
                $"a {(spec.Type == NetworkType.Nat ? "nat network" : "bridge network with outbound NAT")} always has a DHCP server",
                "a vxlan network can be without one",
                KctlCommand.Of(NetworkField.Restricted(request with { Type = "vxlan" }, NetworkTypes.Vxlan)));
        }
    }

    private static void CheckPorts(CreateNetworkRequest request, NetworkSpec spec)
    {
        PortRules ports = spec.Ports;
        if (spec.Isolated && !ports.Rules.IsEmpty)
        {
            throw Invalid(
                "an isolated network forwards no ports: hosts do not pass packets on to its guests",
                $"publish: {ports.Text}",
                KctlCommand.Of(request with { Isolated = null }));
        }

        if (spec.Type == NetworkType.Nat && ports.Rules.FirstOrDefault(r => r.Host is not null) is { } rule)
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

    private static NetworkType Type(string? text) => (text ?? "nat").Trim().ToLowerInvariant() switch
    {
        "" or "nat" => NetworkType.Nat,
        "bridge" => NetworkType.Bridge,
        "vxlan" or "overlay" => NetworkType.Vxlan,
        _ => throw Invalid("type must be one of nat, bridge, vxlan, routed", $"type: {Shown(text!)}"),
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

    private static RefusedException Invalid(string message, string? detail = null, Remedy? next = null) =>
        Errors.Invalid(message, next, detail is null ? [] : [detail]);
}
