using System.CommandLine;
using System.Text.Json;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Ctl.Output;

namespace Kcore.Ctl.Commands;

internal static class CreateNetwork
{
    public static Command Build(Func<ParseResult, Session> open)
    {
        Argument<string?> name = NameArgument.Create("1 to 63 letters, digits, '-' and '_'");
        var type = new Option<string?>("--type")
        {
            Description = "nat (default): guests of one node, behind its address; bridge: guests in the LAN of a host NIC; vxlan (or overlay): "
                + "guests of all nodes; routed: containers of all nodes",
            HelpName = "TYPE",
        };
        var allNodes = new Option<bool>("--all-nodes")
        {
            Description = "bridge: one network on every server, so that its VMs can migrate and be protected. Finds NIC and gateway by itself",
        };
        var externalIp = new Option<string?>("--external-ip") { Description = "address of the host that outgoing connections of guests use", HelpName = "IPV4" };
        var gatewayIp = new Option<string?>("--gateway-ip") { Description = "gateway of the guests, with the size of the network, such as 10.250.0.1/24", HelpName = "IPV4[/LENGTH]" };
        var netmask = new Option<string?>("--internal-netmask") { Description = "255.255.255.0 (default), 24 or /24; not needed if --gateway-ip has it", HelpName = "MASK" };
        var vlan = new Option<int>("--vlan-id") { Description = "VLAN ID on the uplink (default: no VLAN)", HelpName = "ID" };
        var router = new Option<string?>("--vlan-router")
        {
            Description = "nat with --vlan-id: the router in the VLAN, through which guests reach the outside (default: they use the host's default route)",
            HelpName = "IPV4",
        };
        var enableNat = new Option<bool>("--enable-outbound-nat") { Description = "guests use the address of the host for outgoing connections (default, except for bridge)" };
        var noNat = new Option<bool>("--no-outbound-nat") { Description = "guests keep their own address for outgoing connections" };
        var target = new Option<string?>("--target-node") { Description = "nat and bridge: the node of the network (default: this one)", HelpName = "NODE" };
        var uplink = new Option<string?>("--uplink")
        {
            Description = "host NIC or existing bridge to connect to; none connects only the guests",
            HelpName = "IFACE",
        };
        var moveIp = new Option<bool>("--move-host-ip")
        {
            Description = "bridge: move the host's NIC and address to the bridge. Undone after 60 s without kctl confirm",
        };
        var publish = new Option<string[]>("--publish") { Description = "forward a port of the host to a guest: HOSTPORT:NIC:GUESTPORT[/udp]; repeatable", HelpName = "RULE" };
        var exclude = new Option<string[]>("--exclude") { Description = "vxlan: addresses that are never assigned: A or A-B; repeatable", HelpName = "RANGE" };
        var encryption = new Option<string?>("--encryption")
        {
            Description = "vxlan: none or wireguard (default: the setting of the cluster, otherwise wireguard on public addresses)",
            HelpName = "HOW",
        };
        var reuse = new Option<string?>("--address-reuse") { Description = "vxlan: addresses of deleted guests are assigned again never (default), or after 10 minutes if no other is free (quarantine)", HelpName = "RULE" };
        var reserve = new Option<int?>("--emergency-reserve") { Description = "vxlan: addresses reserved for each node, so that guests can start while most voters are down (default 0)", HelpName = "COUNT" };
        var isolated = new Option<bool>("--isolated") { Description = "vxlan: block traffic to and from other networks and hosts" };
        var publicAccess = new Option<bool>("--public-access")
        {
            Description = "vxlan and routed: guests are reachable through public NICs of the hosts, not only by forwarded ports",
        };
        var dhcp = new Option<bool>("--dhcp") { Description = "vxlan: assign addresses by DHCP, for guests without cloud-init" };
        var adopt = new Option<string?>("--adopt") { Description = "vxlan: accept guests of libvirt, Incus and LXC: any (default), only those with a reserved MAC (reserved), or none (off)", HelpName = "WHICH" };
        var ipv6 = new Option<bool>("--ipv6") { Description = "vxlan, nat and routed: guests have an IPv6 address in addition" };
        var ipv6Prefix = new Option<string?>("--ipv6-prefix") { Description = "like --ipv6, with a prefix that your router sends to the hosts", HelpName = "PREFIX/64" };
        var podCidr = new Option<string?>("--pod-cidr") { Description = "routed: address range for containers. Each node gets a part of it", HelpName = "RANGE" };
        var nodePrefix = new Option<int?>("--node-prefix") { Description = "routed: prefix length of the subnet of a node (default 24)", HelpName = "LENGTH" };
        var wait = new Option<bool>("--wait") { Description = "wait until the network is ready on all reachable nodes" };
        var timeout = new Option<string?>("--timeout") { Description = "limit for --wait, such as 90s or 5m (default 60s)", HelpName = "DURATION" };
        var command = new CommandWithExamples(
            "network",
            "Create a network for guests, on all nodes (vxlan, or bridge with --all-nodes) or on one (nat, bridge).",
            "kctl create network lab --gateway-ip 10.40.0.1/24",
            "kctl create network private --type vxlan --gateway-ip 10.250.0.1/24 --wait",
            "kctl create network lan --type bridge --all-nodes --wait")
        {
            name, type, allNodes, externalIp, gatewayIp, netmask, vlan, router, enableNat, noNat, target, uplink, moveIp, publish, exclude, reuse, reserve,
            encryption, isolated, publicAccess, dhcp, adopt, ipv6, ipv6Prefix, podCidr, nodePrefix, wait, timeout,
        };
        command.SetAction(parsed => (int)Run(
            open(parsed),
            new CreateNetworkRequest
            {
                Name = parsed.Required(name),
                Type = parsed.GetValue(type),
                AllNodes = parsed.GetValue(allNodes) ? true : null,
                ExternalIp = parsed.GetValue(externalIp),
                GatewayIp = parsed.GetValue(gatewayIp),
                InternalNetmask = parsed.GetValue(netmask),
                VlanId = parsed.GetValue(vlan),
                VlanRouter = parsed.GetValue(router),
                EnableOutboundNat = parsed.GetValue(enableNat),
                NoOutboundNat = parsed.GetValue(noNat),
                TargetNode = parsed.GetValue(target),
                Uplink = parsed.GetValue(uplink),
                MoveHostIp = parsed.GetValue(moveIp) ? true : null,
                Publish = parsed.GetValue(publish) is { Length: > 0 } rules ? [.. rules] : null,
                Encryption = parsed.GetValue(encryption),
                AddressReuse = parsed.GetValue(reuse),
                EmergencyReserve = parsed.GetValue(reserve),
                Isolated = parsed.GetValue(isolated) ? true : null,
                PublicAccess = parsed.GetValue(publicAccess) ? true : null,
                Dhcp = parsed.GetValue(dhcp) ? true : null,
                Adopt = parsed.GetValue(adopt),
                Ipv6 = parsed.GetValue(ipv6) ? true : null,
                Ipv6Prefix = parsed.GetValue(ipv6Prefix),
                PodCidr = parsed.GetValue(podCidr),
                NodePrefix = parsed.GetValue(nodePrefix),
                Exclude = parsed.GetValue(exclude) is { Length: > 0 } ranges ? [.. ranges] : null,
            },
            parsed.GetValue(wait) ? Durations.Parse(parsed.GetValue(timeout) ?? "60s") : null));
        return command;
    }

    private static ExitCode Run(Session session, CreateNetworkRequest request, TimeSpan? wait)
    {
        Reply<ChangeReceipt> body = session.Client.CreateNetwork(request);
        if (session.IsText || wait is null)
        {
            session.PrintReceipt(body);
            session.Out.Flush();
        }

        if (wait is not { } timeout)
        {
            return ExitCode.Done;
        }

        ReadyWait.Outcome outcome = Wait(session, request, body.Value).Run(timeout);
        if (session.IsText)
        {
            foreach (NetworkNode node in outcome.Network.Nodes.OrEmpty())
            {
                session.Out.WriteLine($"  {Printable.Of(NetworkText.NodeLine(outcome.Network, node))}");
            }
        }
        else if (session.Format == OutputFormat.Name)
        {
            session.PrintReceipt(body);
        }
        else
        {
            session.PrintDocument(WithNodes(body.Json, outcome.Body));
        }

        return outcome.Partial ? ExitCode.Partial : ExitCode.Done;
    }

    public static ReadyWait Wait(Session session, CreateNetworkRequest request, ChangeReceipt receipt)
    {
        // Other nodes may have a network with the same name. The receipt names the node of this one.
        bool isShared = request.AllNodes == true || (request.Type ?? "").Trim().ToLowerInvariant() is "vxlan" or "overlay" or "routed";
        return new ReadyWait(session, request.Name, isShared ? null : receipt.Node, everywhere: string.IsNullOrWhiteSpace(request.TargetNode));
    }

    /// <summary>Adds the nodes from the description to the receipt, so that the output is a single document.</summary>
    private static byte[] WithNodes(byte[] receipt, byte[] detail)
    {
        using JsonDocument head = JsonText.Parse(receipt);
        using JsonDocument rest = JsonText.Parse(detail);
        using var buffer = new MemoryStream();
        using (var writer = new Utf8JsonWriter(buffer))
        {
            writer.WriteStartObject();
            foreach (JsonProperty property in head.RootElement.EnumerateObject())
            {
                property.WriteTo(writer);
            }

            writer.WritePropertyName("nodes");
            rest.RootElement.GetProperty("nodes").WriteTo(writer);
            writer.WriteEndObject();
        }

        return buffer.ToArray();
    }
}
