using Kcore.Contracts;

namespace Kcore.Transfers.Manifests;

/// <summary>
/// Reads manifests of <c>kind: Network</c>. The fields correspond to the flags of <c>kctl create network</c>. The daemon validates the values.
/// </summary>
internal static class NetworkManifest
{
    public static CreateNetworkRequest Read(string name, Fields spec)
    {
        string? type = spec.Text("type", "networkType");
        bool? outboundNat = spec.Flag("enableOutboundNat");
        var request = new CreateNetworkRequest
        {
            Name = name,
            Type = type,
            AllNodes = spec.Flag("allNodes"),
            ExternalIp = spec.Text("externalIp"),
            GatewayIp = spec.Text("gatewayIp"),
            InternalNetmask = spec.Text("internalNetmask", "netmask"),
            VlanId = spec.Number("vlanId") ?? 0,
            VlanRouter = spec.Text("vlanRouter"),
            EnableOutboundNat = outboundNat == true,
            NoOutboundNat = outboundNat == false,
            TargetNode = spec.Text("targetNode"),
            Uplink = spec.Text("uplink"),
            NodeUplinks = spec.Labels("nodeUplinks"),
            Publish = spec.Texts("publish"),
            Exclude = spec.Texts("exclude"),
            Encryption = spec.Text("encryption"),
            AddressReuse = spec.Text("addressReuse"),
            EmergencyReserve = spec.Number("emergencyReserve"),
            Isolated = spec.Flag("isolated"),
            PublicAccess = spec.Flag("publicAccess"),
            Dhcp = spec.Flag("dhcp"),
            Adopt = spec.Text("adopt"),
            Ipv6 = spec.Flag("ipv6"),
            Ipv6Prefix = spec.Text("ipv6Prefix"),
            PodCidr = spec.Text("podCidr"),
            NodePrefix = spec.Number("nodePrefix"),
            AllowedTcpPorts = spec.Numbers("allowedTcpPorts"),
            AllowedUdpPorts = spec.Numbers("allowedUdpPorts"),
        };
        spec.End();
        return request;
    }
}
