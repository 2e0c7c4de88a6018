using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using Kcore.Contracts;
using Kcore.Tofu.Schemas;

namespace Kcore.Tofu.Resources;

/// <summary>The attributes of <c>kcore_network</c>: the fields of a manifest, except that the netmask is a part of the gateway.</summary>
internal static class NetworkSchema
{
    public static Block Network { get; } = new(
    [
        new Field("id", new Shape.Text(), "The name, or `NAME@NODE` for a `nat` or `bridge` network of one node.").ReadOnly(),
        Spec.Attribute("name", "The name of the network.").Required().Replacing(),
        .. NetworkField.All.Where(row => row.IsInManifests && row.Member != "internalNetmask").Select(AttributeOf),
    ]);

    private static JsonTypeInfo<CreateNetworkRequest> Spec => ApiJson.Default.CreateNetworkRequest;

    private static Field AttributeOf(NetworkField row)
    {
        Field attribute = Described(row, JsonNamingPolicy.SnakeCaseLower.ConvertName(row.Member));
        return row.Change switch
        {
            NetworkFieldChange.Fixed => attribute.Replacing(),
            NetworkFieldChange.ChangeableInLan => attribute.Replacing((prior, _) => prior["all_nodes"] is not Value.Flag { Content: true }),
            _ => attribute,
        };
    }

    /// <summary>An attribute needs a line here only for a text, a default or a spelling of its own.</summary>
    private static Field Described(NetworkField row, string name)
    {
        return name switch
        {
            "type" => With("`nat`, `bridge`, `vxlan` or `routed`.").Or("nat").Spelled(TypeOf),
            "all_nodes" => With("`bridge`: one network on every server."),
            "gateway_ip" => With(
                "The gateway with the prefix length, such as `10.88.0.1/16` (default `/24`). With `all_nodes`, it changes in place.")
                .Chosen().Spelled(WithPrefix),
            "node_prefix" => With("`routed`: the prefix length of a node's subnet.").Chosen(),
            "vlan_id" => With("The VLAN on the uplink.").Or(0),
            "vlan_router" => With("`nat` with `vlan_id`: the router in the VLAN."),
            "enable_outbound_nat" => With("Whether outgoing connections use the address of the host. The default is false for `bridge`.")
                .Or("type", type => TypeOf(type.AsText ?? "") != "bridge"),
            "target_node" => With("The name of the node of a `nat` or `bridge` network, or of the only node of a `vxlan` network.")
                .Chosen(),
            "uplink" => With("The NIC or bridge of the host to connect to. `none` connects only the guests."),
            "node_uplinks" => With("With `all_nodes`: the uplinks of single nodes."),
            "publish" => With("Forwarded ports of containers and floating addresses: `HOSTPORT:NIC:GUESTPORT[/udp]`. VMs have their own.")
                .Unordered().Spelled(PortRule.WithProtocol).Rewritten(),
            "allowed_tcp_ports" => With("`nat`: TCP ports that are forwarded unchanged to the only NIC.").Unordered(),
            "allowed_udp_ports" => With("`nat`: UDP ports that are forwarded unchanged to the only NIC.").Unordered(),
            "exclude" => With("`vxlan`: addresses `A` and ranges `A-B` that are never assigned.").Unordered(),
            "encryption" => With("`vxlan`: `none` or `wireguard`. `routed`: `none`. Only `none` allows clear text on public addresses.")
                .Chosen().IgnoringCase(),
            "address_reuse" => With("`vxlan`: `never` or `quarantine`.").Or("never").IgnoringCase(),
            "emergency_reserve" => With("`vxlan`: how many addresses each node can assign without a quorum.").Or(0),
            "dhcp" => With("`vxlan`: assigns addresses by DHCP. A `nat` network always does, and refuses `false`.").Checked(DhcpFault),
            "adopt" => With("`vxlan`: which devices of other programs become NICs: `any`, `reserved` or `off`.").Or("any").IgnoringCase(),
            "ipv6" => With("Gives guests an IPv6 address in addition. `ipv6_prefix` implies it.")
                .Or("ipv6_prefix", prefix => !prefix.IsNull),
            "ipv6_prefix" => With("The IPv6 prefix, such as `2001:db8:5:1::/64`.").IgnoringCase().Rewritten(),
            _ => With($"{row.Help}."),
        };

        Field With(string description) => Spec.Attribute(name, description);
    }

    /// <summary>The daemon cannot refuse this, because false is the default of the attribute, and so is not sent.</summary>
    private static string? DhcpFault(Value dhcp, Value network)
    {
        bool hasServer = !network["type"].IsUnknown && TypeOf(network["type"].AsText?.Trim() ?? "") switch
        {
            "" or "nat" => true,
            "bridge" => network["enable_outbound_nat"] is Value.Flag { Content: true },
            _ => false,
        };
        return hasServer && dhcp is Value.Flag { Content: false }
            ? "cannot be false, because this network always has a DHCP server: remove the attribute, or use the type vxlan"
            : null;
    }

    private static string TypeOf(string word) => word.Equals("overlay", StringComparison.OrdinalIgnoreCase) ? "vxlan" : word.ToLowerInvariant();

    private static string WithPrefix(string gateway) => gateway.Contains('/', StringComparison.Ordinal) ? gateway : $"{gateway}/24";
}
