using System.Collections.Immutable;
using Kcore.Client;
using Kcore.Contracts;

namespace Kcore.Ctl.Output;

internal static class NetworkText
{
    private static readonly ImmutableArray<Column> Columns =
    [
        new("NAME"), new("TYPE"), new("GATEWAY"), new("NETMASK"),
        new("VLAN", Right: true), new("OVERLAY"), new("BRIDGE"), new("NODES"),
    ];

    public static void WriteList(TextWriter output, ImmutableArray<NetworkSummary> networks, bool wide)
    {
        if (networks.IsEmpty)
        {
            output.WriteLine("There are no custom networks. Create one: kctl create network NAME --gateway-ip A.B.C.D");
            return;
        }

        Table.Write(
            output,
            wide ? [.. Columns, new Column("CONFLICT")] : Columns,
            networks.OrderBy(n => n.Name, StringComparer.Ordinal).Select(n => Row(n, wide)));
    }

    public static void WriteDetail(TextWriter output, NetworkDetail network)
    {
        Labels labels = new Labels()
            .Add("Name", network.Name)
            .Add("Type", network.Type)
            .Add("Overlay", network.Overlay ? "yes" : "no")
            .Add("Bridge", network.Bridge)
            .Add("Gateway IP", network.GatewayIp)
            .Add("Internal netmask", network.InternalNetmask)
            .Add("Network CIDR", network.NetworkCidr)
            .Add("VLAN", network.Vlan == 0 ? "-" : $"{network.Vlan}")
            .Add("Outbound NAT", network.OutboundNat ? "enabled" : "disabled")
            .Add("Allowed TCP ports", Ports(network.AllowedTcpPorts))
            .Add("Allowed UDP ports", Ports(network.AllowedUdpPorts));
        if (network.AllNodes == true)
        {
            labels.Add("All nodes", "yes");
        }

        if (network.Ipv6Cidr is { } prefix)
        {
            labels.Add("IPv6 prefix", prefix).Add("IPv6 gateway", network.Ipv6Gateway ?? "-");
        }

        if (network.Uplink is { } uplink)
        {
            labels.Add("Uplink", network.VlanDevice is { } vlan ? $"{vlan} on {uplink}" : uplink);
        }

        if (network is { Type: "nat", Vlan: not 0 })
        {
            labels.Add("VLAN router", network.VlanRouter ?? "none: guests reach the outside by the default route of the host");
        }

        if (!network.Published.OrEmpty().IsEmpty)
        {
            labels.Add("Forwarded ports", $"{network.Published.Length}")
                .Indent(network.Published.SelectMany(p => PortText.Lines(p, network.PublishedUrls?.FirstOrDefault(u => u.Port == p)?.Urls)));
        }

        if (!network.FloatingAddresses.OrEmpty().IsEmpty)
        {
            labels.Add("Floating addresses", $"{network.FloatingAddresses.Length}").Indent(network.FloatingAddresses.Select(FloatingLine));
        }

        if (network.DhcpRange is { } range)
        {
            labels.Add("DHCP range", range);
        }

        if (network.Overlay)
        {
            labels.Add("VNI", network.Vni is { } vni ? $"{vni}" : "-").Add("VXLAN device", network.VxlanDevice ?? "-");
        }

        if (network.Type == "routed")
        {
            labels.Add("Subnet of this node", network.NodeSubnet is { } subnet ? $"{subnet}{(network.NodeIpv6Subnet is { } second ? $", {second}" : "")}" : "none yet");
        }

        if (network.Encryption is { } encryption and not "none")
        {
            labels.Add("Encryption", encryption);
        }

        foreach (NetworkField row in NetworkField.All)
        {
            if (row.Label is { } label && TextOf(row, network) is { } text)
            {
                labels.Add(label, text);
            }
        }

        if (network.Domain is { } domain)
        {
            labels.Add("Domain", domain);
        }

        if (network.Mtu is { } mtu)
        {
            labels.Add("MTU", $"{mtu}");
        }

        if (network is { Type: "routed", Addresses: { } subnets })
        {
            labels.Add("Used subnets", $"{subnets.Used} of {subnets.Size}");
        }
        else if (network.Addresses is { } pool)
        {
            labels.Add("Next address", pool.Next ?? "none left")
                .Add("Used addresses", $"{pool.Used} of {pool.Size}")
                .Add("Free addresses", $"{pool.Free}");
            if (network.AddressReuse is { } reuse)
            {
                labels.Add("Address reuse", reuse);
            }

            if (pool.Released > 0)
            {
                labels.Add("Released addresses", $"{pool.Released}, not assigned again (kctl network reclaim {network.Name})");
            }

            if (pool.Resting > 0)
            {
                labels.Add("Resting addresses", $"{pool.Resting}");
            }

            if (network.EmergencyReserve is { } reserve and > 0)
            {
                labels.Add("Emergency reserve", $"{reserve} for each node, {pool.Parked} parked");
            }
        }

        ImmutableArray<NetworkNode> nodes = network.Nodes.OrEmpty();
        string ready = network.ReadyNodes < nodes.Length ? $", ready on {network.ReadyNodes}" : "";
        labels.Add("Nodes", $"{nodes.Length} participating{ready}").Indent(nodes.Select(n => NodeLine(network, n)));
        if (!network.Conflicts.OrEmpty().IsEmpty)
        {
            labels.Add("Conflicts", $"{network.Conflicts.Length}").Indent(network.Conflicts);
        }

        labels.Write(output);
    }

    public static string NodeLine(NetworkDetail network, NetworkNode node)
    {
        string place = node.Subnet is { } subnet ? $" (subnet: {subnet})"
            : node.Uplink is { } uplink ? $" (uplink: {uplink})"
            : network.Overlay ? $" (vtep: {node.Vtep ?? "unknown"})"
            : (node.External ?? network.ExternalIp) is { } external ? $" (external: {external})"
            : "";
        string health = node.Health == "alive" ? "" : $", node is {node.Health}";
        string reason = node.Reason is null ? "" : $": {node.Reason}";
        string warning = node.Warning is null ? "" : $"; {node.Warning}";
        return $"{node.Node}{place} {node.State}{health}{reason}{warning}";
    }

    private static string? TextOf(NetworkField row, NetworkDetail network) => row.ValueIn(network) switch
    {
        null => null,
        true => "yes",
        false => row.OffText,
        var value => $"{value}",
    };

    private static string FloatingLine(FloatingAddressInfo floating) =>
        $"{floating.Address} at {floating.Nic} on {floating.Node}{(floating.Health == "alive" ? "" : $", node is {floating.Health}")}"
        + (floating.AssignedTo is { } nic ? $"; not routed, because NIC {nic} has got this address" : "");

    private static ImmutableArray<string> Row(NetworkSummary n, bool wide)
    {
        ImmutableArray<string> row =
        [
            n.Name ?? "", n.Type ?? "", n.GatewayIp ?? "", n.InternalNetmask ?? "",
            n.Vlan == 0 ? "-" : $"{n.Vlan}", n.Overlay ? "yes" : "no", n.Bridge ?? "", $"{n.Nodes}",
        ];
        return wide ? [.. row, n.Conflict ?? ""] : row;
    }

    private static string Ports(ImmutableArray<int> ports) =>
        ports.OrEmpty().IsEmpty ? "(none)" : string.Join(", ", ports);
}
