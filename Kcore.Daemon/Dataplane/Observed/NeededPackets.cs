using System.Collections.Immutable;
using System.Globalization;
using System.Net;
using System.Net.Sockets;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Dataplane.Entries;
using Kcore.Daemon.Dataplane.Firewalls;
using Kcore.Daemon.Dataplane.Mesh;
using Kcore.Daemon.Dataplane.Routing;

namespace Kcore.Daemon.Dataplane.Observed;

/// <summary>A packet that must pass the host's firewall.</summary>
/// <param name="Traffic">A description of the packet, for display.</param>
/// <param name="Hooks">The netfilter hooks that the packet passes.</param>
internal sealed record NeededPacket(string Traffic, string[] Hooks, ProbePacket Packet)
{
    /// <summary>The bridge whose guests are affected if the packet is dropped. Null if all are affected.</summary>
    public string? Bridge { get; init; }

    /// <summary>The device that leads to the guest of a published port: its bridge, or the tunnel to its host.</summary>
    public string? Via { get; init; }

    /// <summary>The bridge also carries the packets of a LAN, so a rule may allow only those that stay on it.</summary>
    public bool IsOnLan { get; init; }

    /// <summary>The only nftables family whose chains see the packet. Null for the IP families.</summary>
    public string? Family { get; init; }

    /// <summary>Packets of one group are usually dropped by the same rule. That rule is then reported only for the first of them.</summary>
    public string? Group { get; init; }

    /// <summary>The device of a further link, if the packet takes it instead of the advertised device.</summary>
    public string? Link { get; init; }

    /// <summary>The addresses of the other hosts, to which the rule for this packet is limited. Null if it names no address.</summary>
    public IPNetwork? Peers { get; init; }

    /// <summary>The packet goes to a port between nodes. Its rule comes from <see cref="NodePorts"/>.</summary>
    public bool IsBetweenNodes { get; init; }

    /// <summary>The packet belongs to a tunnel between nodes.</summary>
    public bool IsTunnel { get; init; }
}

/// <summary>Determines which packets the networks of Kcore need, as the firewall of this host sees them.</summary>
internal static class NeededPackets
{
    /// <summary>The largest number of published ports per network that are checked individually.</summary>
    private const int Max = 64;

    public static string[] Arriving { get; } = ["prerouting", "input"];

    public static string[] Leaving { get; } = ["output", "postrouting"];

    /// <param name="tables">The tables of Kcore. Null while this node has no network.</param>
    public static IEnumerable<NeededPacket> Of(NftTables? tables, bool bridgedPasses, DesiredState? desired) =>
    [
        .. desired is null ? [] : Daemons(desired).SelectMany(packet => OnAllLinks(packet, desired)),
        .. desired?.Node.Self is { Mesh: not null } self ? InMesh(self) : [],
        .. tables is null ? [] : Networks(tables, bridgedPasses, desired),
        .. bridgedPasses && desired?.Of is { } intent ? Lans(intent) : [],
    ];

    /// <summary>Other nodes can have any address outside of the mesh, so only the port is known.</summary>
    private static IEnumerable<NeededPacket> InMesh(NodeIntent self)
    {
        const string Device = MeshAddresses.Device;
        string name = string.Create(CultureInfo.InvariantCulture, $"(UDP {self.WireguardPort})");
        ProbePacket outer = new(null, null, "udp", self.WireguardPort, "new") { V6 = IPAddress.IsLoopback(self.HostAddress) };
        string? card = outer.V6 ? null : self.HostInterface;
        yield return new($"packets of the mesh from other hosts {name}", Arriving, outer with { In = card });
        yield return new($"packets of the mesh to other hosts {name}", Leaving, outer with { Out = card, SourcePort = self.WireguardPort });
        yield return new("packets that other nodes relay to this one", Arriving, outer with { In = Device, V6 = false });
        yield return new("packets that this node relays in the mesh", ["forward"], outer with { In = Device, Out = Device, V6 = false });
        ProbePacket stream = new(null, null, "tcp", self.ClusterPorts?.Log, "new");
        yield return new("connections of other nodes through the mesh", Arriving, stream with { In = Device });
        yield return new("connections to other nodes through the mesh", Leaving, stream with { Out = Device });
    }

    /// <summary>The frames of bridge networks, whoever has created the bridge.</summary>
    private static IEnumerable<NeededPacket> Lans(DataplaneIntent intent) =>
        from network in intent.Locals
        where network is { Nat: null, Conflict: null }
        from v6 in (bool[])[false, true]
        let packet = new ProbePacket(network.Bridge, network.Bridge, null, null, "new") { V6 = v6 }
        select new NeededPacket($"guests of {network.Bridge} to their LAN{(v6 ? " (IPv6)" : "")}", ["forward"], packet)
        {
            Bridge = network.Bridge,
            Group = "lan",
            IsOnLan = true,
        };

    private static IEnumerable<NeededPacket> Networks(NftTables tables, bool bridgedPasses, DesiredState? desired) =>
    [
        .. Tunnels(tables, desired).Concat(Guests(tables, bridgedPasses, desired)).SelectMany(packet => OnAllLinks(packet, desired)),
        new("frames of all our bridges", ["prerouting", "forward", "postrouting"], new(null, null, null, null, "untracked")) { Family = NftSkeleton.Bridge },
    ];

    /// <summary>Returns a packet. If it uses the advertised device, also returns the same one on the device of each link.</summary>
    private static IEnumerable<NeededPacket> OnAllLinks(NeededPacket needed, DesiredState? desired) =>
    [
        needed,
        .. from device in desired?.Node.Self?.PeerDevices.Skip(1) ?? []
           let packet = needed.Packet
           where !packet.V6 && (packet.In ?? packet.Out) == desired?.Node.Self?.UnderlayInterface
           let moved = packet.In is null ? packet with { Out = device } : packet with { In = device }
           let traffic = $"{needed.Traffic} on {device}"
           select needed with { Traffic = traffic, Packet = moved, Group = needed.Group ?? needed.Traffic, Link = device },
    ];

    /// <summary>The traffic between the daemons, which uses the advertised IPv4 addresses. The ports are those configured on this node.</summary>
    private static IEnumerable<NeededPacket> Daemons(DesiredState desired)
    {
        ImmutableArray<AddressRange> nodes = Ranges(Addresses(desired.NftShared.Where(e => e.Set == "inet vteps4").Select(e => e.Element)).Where(n => !MeshPool.Contains(n)));
        if (nodes.IsEmpty || desired.Node.Self?.ClusterPorts is not var (gossip, log))
        {
            yield break;
        }

        (string, string, ushort)[] kinds = [("gossip", "udp", gossip), ("gossip streams", "tcp", gossip), ("streams of the Raft log", "tcp", log)];
        foreach ((string traffic, string protocol, ushort port) in kinds)
        {
            string name = $"{traffic} from other nodes ({new NodePort(protocol, port)})";
            ProbePacket packet = new(desired.Node.Self.UnderlayInterface, null, protocol, port, "new") { From = nodes };
            yield return new(name, Arriving, packet) { IsBetweenNodes = true };
        }
    }

    private static IEnumerable<NeededPacket> Tunnels(NftTables tables, DesiredState? desired)
    {
        IPAddress[] nodes = [.. Addresses(Elements(tables, "inet vteps4"))];
        ImmutableArray<AddressRange> outside = Ranges(nodes.Where(n => !MeshPool.Contains(n))), inside = Ranges(nodes.Where(MeshPool.Contains));
        string? device = desired?.Node.Self?.UnderlayInterface;
        bool v6 = nodes.Length == 0 && !Elements(tables, "inet vteps6").IsEmpty;
        if (!Elements(tables, NftSkeleton.Tunnels).IsEmpty)
        {
            ProbePacket tunnel = new(null, null, "udp", KernelFacts.VxlanPort, "untracked") { V6 = v6 };
            yield return Outer("tunnel packets from other nodes (UDP 4789)", Arriving, tunnel with { In = device, From = outside });
            yield return Outer("tunnel packets to other nodes (UDP 4789)", Leaving, tunnel with { Out = device, To = outside });
        }

        if (!Elements(tables, NftSkeleton.SecretVnis).IsEmpty && desired?.Node.Self?.Mesh is null)
        {
            ushort port = desired?.Node.Self?.WireguardPort ?? MeshIntent.Port;
            string name = string.Create(CultureInfo.InvariantCulture, $"(UDP {port})");
            ProbePacket secret = new(null, null, "udp", port, "new") { V6 = v6 };
            yield return Outer($"WireGuard packets from other nodes {name}", Arriving, secret with { In = device, From = outside });
            yield return Outer($"WireGuard packets to other nodes {name}", Leaving, secret with { Out = device, To = outside });

            // After decryption the packets pass the firewall again, with the addresses of the mesh.
            ProbePacket clear = new(null, null, "udp", KernelFacts.VxlanPort, "untracked");
            ProbePacket decrypted = clear with { In = MeshIntent.Device, From = inside };
            yield return new("decrypted packets of encrypted networks from other nodes", Arriving, decrypted);
            yield return new("packets of encrypted networks to other nodes", Leaving, clear with { Out = MeshIntent.Device, To = inside });
        }

        static NeededPacket Outer(string traffic, string[] hooks, ProbePacket packet) =>
            new(traffic, hooks, packet) { IsBetweenNodes = !packet.V6, IsTunnel = true };
    }

    private static IEnumerable<NeededPacket> Guests(NftTables tables, bool bridgedPasses, DesiredState? desired)
    {
        string[] exits = [.. Elements(tables, NftSkeleton.Nat4).IsEmpty ? [] : Elements(tables, "inet egress")];
        Dictionary<string, WantedNetwork> networks = (desired?.Networks ?? []).Where(n => !n.Links.IsEmpty).DistinctBy(n => n.Links[0].Value.Name).ToDictionary(n => n.Links[0].Value.Name, StringComparer.Ordinal);
        HashSet<string> routed = [.. (desired?.Networks ?? []).Where(n => !n.Routes.IsEmpty && !n.Links.IsEmpty).Select(n => n.Links[0].Value.Name)];
        foreach (string bridge in Elements(tables, "inet bridges"))
        {
            WantedNetwork? network = networks.GetValueOrDefault(bridge);
            InterfaceAddress? gateway = network is { Addresses: [{ Value: var address }, ..] } ? address : null;
            ImmutableArray<AddressRange> guests = gateway is not null && AddressMatch.Range(gateway.Local, gateway.PrefixLength) is { } subnet ? [subnet] : [];
            bool hasIpv6 = network?.Addresses.Any(a => a.Value.Local.AddressFamily == AddressFamily.InterNetworkV6) == true;
            foreach (NeededPacket packet in Forwarded(bridge, exits, routed.Contains(bridge), guests))
            {
                yield return packet;
                if (hasIpv6)
                {
                    // With this group, a rule that drops both packets is reported once.
                    ProbePacket second = packet.Packet with { V6 = true, From = [], To = [] };
                    yield return packet with { Traffic = $"{packet.Traffic} (IPv6)", Group = packet.Group ?? packet.Traffic, Packet = second };
                }
            }

            ProbePacket asked = new(bridge, null, "icmp", null, "new") { From = guests, To = gateway is null ? [] : Ranges([gateway.Local]) };
            yield return new($"guests of {bridge} to their gateway", ["input"], asked) { Bridge = bridge, Group = "gateway" };
            yield return new($"DNS questions of guests of {bridge} (UDP 53)", ["input"], asked with { Protocol = "udp", DestinationPort = 53 }) { Bridge = bridge, Group = "gateway" };
            if (gateway is not null && network is { Nft: { } nft } && (network.Of is { Dhcp: true } || !nft.Elements.Any(e => e.Set == NftSkeleton.Tunnels)))
            {
                // A guest that sends a DHCP request has no address yet (RFC 2131 §4.1).
                ProbePacket dhcp = new(bridge, null, "udp", 67, "new") { From = Ranges([IPAddress.Any]), To = Ranges([IPAddress.Broadcast]) };
                yield return new($"DHCP requests of guests of {bridge} (UDP 67)", ["input"], dhcp) { Bridge = bridge, Group = "gateway" };
            }

            if (bridgedPasses)
            {
                yield return new($"guests of {bridge} among themselves", ["forward"], new(bridge, bridge, null, null, "new") { From = guests, To = guests }) { Bridge = bridge };
            }

            foreach (PublishedPort port in (network?.Published ?? []).Take(Max))
            {
                // The guest can be on another host.
                string to = network!.Routes.Select(r => r.Value).FirstOrDefault(r => r.Destination.Equals(new IPNetwork(port.Target, port.IsIpv6 ? 128 : 32)))?.Device ?? bridge;
                foreach (string device in exits)
                {
                    ProbePacket call = new(device, to, port.ProtocolName, port.TargetPort, "new") { V6 = port.IsIpv6, To = Ranges([port.Target]), IsPublished = true };
                    yield return new($"port {port.Port}/{port.ProtocolName} of {port.External}, forwarded to a guest of {bridge}", ["forward"], call)
                    {
                        Bridge = bridge,
                        Group = "published",
                        Via = to,
                    };
                    if (to != bridge)
                    {
                        ProbePacket answer = new(to, device, null, null, "established") { V6 = call.V6, From = call.To };
                        yield return new($"answers of remote guests of {bridge}", ["forward"], answer) { Bridge = bridge, Via = to };
                    }
                }
            }
        }
    }

    /// <summary>The packets of guests that this host forwards.</summary>
    private static IEnumerable<NeededPacket> Forwarded(string bridge, string[] exits, bool isRouted, ImmutableArray<AddressRange> guests)
    {
        foreach (string device in exits)
        {
            yield return new($"guests of {bridge} to the outside", ["forward"], new(bridge, device, null, null, "new") { From = guests }) { Bridge = bridge };
            yield return new($"answers from the outside to guests of {bridge}", ["forward"], new(device, bridge, null, null, "established") { To = guests }) { Bridge = bridge };
        }

        if (isRouted)
        {
            yield return new($"guests of {bridge} to guests of other hosts", ["forward"], new(bridge, TransitIntent.Device, null, null, "new") { From = guests }) { Bridge = bridge, Group = "routed" };
            yield return new($"guests of other hosts to guests of {bridge}", ["forward"], new(TransitIntent.Device, bridge, null, null, "new") { To = guests }) { Bridge = bridge, Group = "routed" };
        }
    }

    private static IEnumerable<IPAddress> Addresses(IEnumerable<string> elements) =>
        elements.Select(e => IPAddress.TryParse(e, out IPAddress? address) ? address : null).OfType<IPAddress>();

    private static ImmutableArray<AddressRange> Ranges(IEnumerable<IPAddress> addresses) => [.. addresses.Select(a => AddressMatch.Range(a)).OfType<AddressRange>()];

    private static ImmutableSortedSet<string> Elements(NftTables tables, string set) => tables.Elements.GetValueOrDefault(set) ?? [];
}
