using System.Text.Json.Serialization.Metadata;
using Kcore.Contracts;
using Kcore.Tofu.Schemas;

namespace Kcore.Tofu.Resources;

/// <summary>The attributes of <c>kcore_network</c>.</summary>
internal static class NetworkSchema
{
    public static Block Network { get; } = new(
        new Field("id", new Shape.Text(), "The name, or `NAME@NODE` for a `nat` or `bridge` network of one node.").ReadOnly(),
        Spec.Attribute("name", "The name of the network.").Required().Replacing(),
        Spec.Attribute("type", "`nat`, `bridge`, `vxlan` or `routed`.").Or("nat").Spelled(TypeOf).Replacing(),
        Spec.Attribute("all_nodes", "`bridge`: one network on every server.").Replacing(),
        Spec.Attribute("target_node", "The name of the node of a `nat` or `bridge` network, or of the only node of a `vxlan` network.")
            .Chosen().Replacing(),
        Spec.Attribute("gateway_ip", "The gateway with the prefix length, such as `10.88.0.1/16` (default `/24`). With `all_nodes`, it changes in place.")
            .Chosen().Spelled(WithPrefix).Replacing((prior, _) => prior["all_nodes"] is not Value.Flag { Content: true }),
        Spec.Attribute("uplink", "The NIC or bridge of the host to connect to. `none` connects only the guests."),
        Spec.Attribute("node_uplinks", "With `all_nodes`: the uplinks of single nodes."),
        Spec.Attribute("vlan_id", "The VLAN on the uplink.").Or(0).Replacing(),
        Spec.Attribute("vlan_router", "`nat` with `vlan_id`: the router in the VLAN."),
        Spec.Attribute("external_ip", "The address of the host that outgoing connections use."),
        Spec.Attribute("enable_outbound_nat", "Whether outgoing connections use the address of the host. The default is false for `bridge`.")
            .Or("type", type => TypeOf(type.AsText ?? "") != "bridge"),
        Spec.Attribute("publish", "Forwarded ports of containers and floating addresses: `HOSTPORT:NIC:GUESTPORT[/udp]`. VMs have their own.")
            .Unordered().Spelled(PortRule.WithProtocol).Rewritten(),
        Spec.Attribute("allowed_tcp_ports", "`nat`: TCP ports that are forwarded unchanged to the only NIC.").Unordered(),
        Spec.Attribute("allowed_udp_ports", "`nat`: UDP ports that are forwarded unchanged to the only NIC.").Unordered(),
        Spec.Attribute("isolated", "`vxlan`: blocks traffic to and from other networks and hosts."),
        Spec.Attribute("public_access", "`vxlan` and `routed`: guests are reachable through public NICs, not only by forwarded ports."),
        Spec.Attribute("encryption", "`vxlan`: `none` or `wireguard`.").Chosen().IgnoringCase(),
        Spec.Attribute("dhcp", "`vxlan`: assigns addresses by DHCP."),
        Spec.Attribute("adopt", "`vxlan`: which devices of other programs become NICs: `any`, `reserved` or `off`.").Or("any").IgnoringCase(),
        Spec.Attribute("exclude", "`vxlan`: addresses `A` and ranges `A-B` that are never assigned.").Unordered().Replacing(),
        Spec.Attribute("address_reuse", "`vxlan`: `never` or `quarantine`.").Or("never").IgnoringCase().Replacing(),
        Spec.Attribute("emergency_reserve", "`vxlan`: how many addresses each node can assign without a quorum.").Or(0).Replacing(),
        Spec.Attribute("ipv6", "Gives guests an IPv6 address in addition. `ipv6_prefix` implies it.").Or("ipv6_prefix", prefix => !prefix.IsNull),
        Spec.Attribute("ipv6_prefix", "The IPv6 prefix, such as `2001:db8:5:1::/64`.").IgnoringCase().Rewritten(),
        Spec.Attribute("pod_cidr", "`routed`: the range of all subnets.").Replacing(),
        Spec.Attribute("node_prefix", "`routed`: the prefix length of a node's subnet.").Chosen().Replacing());

    private static JsonTypeInfo<CreateNetworkRequest> Spec => ApiJson.Default.CreateNetworkRequest;

    private static string TypeOf(string word) => word.Equals("overlay", StringComparison.OrdinalIgnoreCase) ? "vxlan" : word.ToLowerInvariant();

    private static string WithPrefix(string gateway) => gateway.Contains('/', StringComparison.Ordinal) ? gateway : $"{gateway}/24";
}
