using System.Net;
using Kcore.Contracts;
using Kcore.Daemon.Catalog.Facts;
using static Kcore.Daemon.Catalog.Errors;

namespace Kcore.Daemon.Catalog.Validation;

/// <summary>Converts the request for a routed network into its specification. The checks use nothing but the request.</summary>
internal static class RoutedRequest
{
    public const string Example = "10.244.0.0/16";

    private const int DefaultNodePrefix = 24;

    /// <exception cref="RefusedException">InvalidArgument, naming the field.</exception>
    public static NetworkSpec Check(string name, CreateNetworkRequest request)
    {
        (string Field, bool IsGiven)[] others =
        [
            ("gateway-ip", request.GatewayIp is not null), ("internal-netmask", request.InternalNetmask is not null), ("external-ip", request.ExternalIp is not null),
            ("vlan-id", request.VlanId != 0), ("uplink", request.Uplink is not null), ("publish", request.Publish is { IsDefaultOrEmpty: false }),
            ("exclude", request.Exclude is { IsDefaultOrEmpty: false }), ("address-reuse", request.AddressReuse is not null),
            ("vlan-router", request.VlanRouter is not null),
            ("emergency-reserve", request.EmergencyReserve is not null), ("isolated", request.Isolated == true), ("dhcp", request.Dhcp == true), ("adopt", request.Adopt is not null),
            ("allowedTcpPorts", request.AllowedTcpPorts is { IsDefaultOrEmpty: false }), ("allowedUdpPorts", request.AllowedUdpPorts is { IsDefaultOrEmpty: false }),
        ];
        if (others.FirstOrDefault(o => o.IsGiven) is { Field: { } field })
        {
            throw Invalid($"a routed network takes no {field}: each node has a subnet of its own", Command(name));
        }

        if (request.Encryption is not null and not "none")
        {
            throw Invalid(
                "a routed network cannot be encrypted: its containers talk in clear text between hosts", Command(name), "only vxlan networks have encryption");
        }

        if (!IPNetwork.TryParse(request.PodCidr?.Trim() ?? "", out IPNetwork range) || range.BaseAddress.GetAddressBytes().Length != 4)
        {
            throw Invalid($"pod-cidr must be an IPv4 range such as {Example}, without host bits", Command(name), $"pod-cidr: {request.PodCidr ?? "(missing)"}");
        }

        int nodePrefix = request.NodePrefix ?? Math.Max(DefaultNodePrefix, range.PrefixLength + 1);
        if (range.PrefixLength < 8 || !NodeSubnets.IsPossible(range.PrefixLength, nodePrefix))
        {
            throw Invalid(
                $"a range of /{range.PrefixLength} cannot be divided into subnets of /{nodePrefix}", Command(name), "the range is /8 to /29, and has 2 to 4,096 subnets of at most /30");
        }

        // The gateway of the address pool is never assigned. The last address of the range is no address of a subnet's node.
        uint last = Ipv4.ToNumber(range.BaseAddress) | (uint.MaxValue >> range.PrefixLength);
        return new NetworkSpec
        {
            Type = NetworkType.Vxlan,
            Gateway = Ipv4.ToAddress(last - 1),
            PrefixLength = range.PrefixLength,
            NodePrefix = nodePrefix,
            OutboundNat = !request.NoOutboundNat,
            TargetNode = string.IsNullOrWhiteSpace(request.TargetNode) ? null : request.TargetNode.Trim(),

            // After a node was removed, its containers may still run. Its subnet is not assigned again before an operator confirms that they are gone.
            Reuse = AddressReuse.Quarantine,
            Adoption = Adoption.Off,
            PublicAccess = NetworkRequest.PublicAccessOf(request),
            Prefix6 = Ipv6Request.PrefixOf(request, NetworkType.Vxlan),
        };
    }

    private static Remedy Command(string name) => Remedy.Declare($"kctl create network {name} --type routed --pod-cidr 10.244.0.0/16");

    /// <summary>The reverse of <see cref="Check"/>.</summary>
    public static CreateNetworkRequest Of(string name, NetworkSpec spec, string? targetNode) => new()
    {
        Name = name,
        Type = NetworkSpec.RoutedName,
        PodCidr = spec.Subnet.ToString(),
        NodePrefix = spec.NodePrefix,
        EnableOutboundNat = spec.OutboundNat,
        NoOutboundNat = !spec.OutboundNat,
        TargetNode = targetNode,
        PublicAccess = spec.PublicAccess == PublicAccess.Open ? true : null,
        Ipv6 = spec.Prefix6 is null ? null : true,
        Ipv6Prefix = Ipv6Request.TextOf(spec.Prefix6),
    };
}
