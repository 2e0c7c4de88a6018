using System.Globalization;
using System.Net;
using System.Net.Sockets;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Daemon.Cluster.Discovery;
using Kcore.Daemon.Dataplane.Observed;

namespace Kcore.Daemon.Dataplane.Firewalls;

/// <summary>A port at which nodes receive packets from each other.</summary>
/// <param name="Protocol">"udp" or "tcp".</param>
internal sealed record NodePort(string Protocol, int Number)
{
    public override string ToString() => string.Create(CultureInfo.InvariantCulture, $"{Protocol.ToUpperInvariant()} {Number}");
}

/// <summary>
/// Determines on which devices and for which addresses the host's firewall must open the ports between nodes and for HTTPS. Pure.
/// A private NIC admits its subnet, because a new node is unknown until it has joined. A public NIC admits only known hosts.
/// </summary>
/// <param name="ClusterPorts">The ports of gossip and of the Raft log.</param>
internal sealed record NodePorts(Underlay Underlay, ValueList<NodePort> ClusterPorts)
{
    private static readonly IPNetwork _mdnsGroup = IPNetwork.Parse("224.0.0.251/32");

    /// <summary>The ports of the tunnels that this node has now.</summary>
    public ValueList<NodePort> TunnelPorts { get; init; } = [];

    /// <summary>The other nodes: the address of each host, and the advertised one, which differs in the mesh.</summary>
    public ValueList<(IPAddress Host, IPAddress Advertised)> Members { get; init; } = [];

    /// <summary>The hosts that this node asks for a join, or that it has invited.</summary>
    public ValueList<IPAddress> Contacts { get; init; } = [];

    public bool UsesMdns { get; init; }

    /// <summary>The WireGuard port, while hosts with unknown addresses may call it for a join. Otherwise null.</summary>
    public int? MeshPort { get; init; }

    /// <summary>The NICs whose address moves to a bridge at each boot. Both devices get the same rules.</summary>
    public ValueList<(string Bridge, string Card)> Bridges { get; init; } = [];

    /// <summary>See <see cref="ServedHttps.Port"/>.</summary>
    public int? HttpsPort { get; init; }

    /// <summary>The address of the cluster, which this node may get at any time.</summary>
    public IPAddress? ClusterAddress { get; init; }

    private sealed record Opening(string Device, IPNetwork Peers, NodePort Port);

    /// <param name="deviceTo">Returns the device of the route to an address, or null.</param>
    public IEnumerable<NeededPacket> Packets(IReadOnlyList<HostInterface> interfaces, Func<IPAddress, string?> deviceTo)
    {
        (string Device, IPNetwork Subnet)[] lans = [.. Lans(interfaces)];
        IEnumerable<Opening> openings = Openings(lans, deviceTo).SelectMany(WithCounterpart).Distinct();
        return
        [
            .. openings.SelectMany(opening => (NeededPacket[])[Arriving(opening), Leaving(opening)]),
            .. OfMesh(),
            .. OfHttps(interfaces).SelectMany(WithCounterpart).Distinct().Select(Arriving),
        ];
    }

    /// <summary>
    /// A private NIC admits only its subnets, because a router may forward the internet to its address. The rules name no destination, so
    /// they also cover the address of the cluster.
    /// </summary>
    private IEnumerable<Opening> OfHttps(IReadOnlyList<HostInterface> interfaces)
    {
        if (HttpsPort is not { } port)
        {
            return [];
        }

        return
            from device in interfaces
            where device.Kind != InterfaceKind.Loopback && !Underlay.Exposure.PublicNics.Contains(device.Name)
            from subnet in device.Subnets
            where LeadsToUsers(device, subnet) && !HostCards.IsLinkLocal(subnet.BaseAddress)
            select new Opening(device.Name, subnet, new NodePort("tcp", port));
    }

    /// <summary>The VLAN device of a nat network is a card too, but Kcore has created it only for guests.</summary>
    private bool LeadsToUsers(HostInterface device, IPNetwork subnet)
    {
        bool mayGetAddress = ClusterAddress is not null && subnet.Contains(ClusterAddress);
        bool isCard = Underlay.Cards.Names.Contains(device.Name);
        return device.Name == Underlay.Advertised.Interface || (!device.IsOwn && (isCard || mayGetAddress));
    }

    /// <summary>A node that is alone follows the first other one into any of its networks, so it opens all private ones.</summary>
    private IEnumerable<(string Device, IPNetwork Subnet)> Lans(IReadOnlyList<HostInterface> interfaces) =>
        from device in interfaces
        where device.Name == Underlay.Advertised.Interface || Underlay.Cards.Names.Contains(device.Name)
        where Underlay.HasHostAddress && !Underlay.Exposure.PublicNics.Contains(device.Name)
        from subnet in device.Subnets
        where Members is [] || subnet.Contains(Underlay.Advertised.Address)
        select (device.Name, subnet);

    private List<Opening> Openings((string Device, IPNetwork Subnet)[] lans, Func<IPAddress, string?> deviceTo)
    {
        // In the mesh, tunnels use its device or a link.
        NodePort[] allPorts = [.. ClusterPorts, .. TunnelPorts];
        NodePort[] hostPorts = Underlay.IsInMesh || Members is [] ? [.. ClusterPorts] : allPorts;
        List<Opening> openings = [];
        foreach ((string device, IPNetwork subnet) in lans)
        {
            bool isAdvertised = !Underlay.IsInMesh && subnet.Contains(Underlay.Advertised.Address);
            Open(device, subnet, isAdvertised ? allPorts : hostPorts);
            Open(device, subnet, UsesMdns ? [new NodePort("udp", MdnsSocket.Port)] : []);
        }

        foreach (IPAddress host in Members.Select(member => member.Host).Where(IsOutside))
        {
            OpenFor(host, hostPorts, Underlay.Advertised.Interface, deviceTo(host));
        }

        foreach (IPAddress host in Contacts.Where(IsOutside))
        {
            OpenFor(host, ClusterPorts, deviceTo(host));
        }

        // The packets on a link have the advertised addresses.
        foreach (LinkEnd link in Underlay.Links)
        {
            foreach (IPAddress node in Members.Select(member => member.Advertised).Where(IsRemoteIpv4))
            {
                Open(link.Device, SubnetOf(node) ?? new IPNetwork(node, 32), allPorts);
            }
        }

        return openings;

        IPNetwork? SubnetOf(IPAddress host) =>
            lans.Where(lan => lan.Subnet.Contains(host)).Select(lan => (IPNetwork?)lan.Subnet).FirstOrDefault();

        bool IsOutside(IPAddress host) => IsRemoteIpv4(host) && SubnetOf(host) is null;

        void Open(string device, IPNetwork peers, IEnumerable<NodePort> ports) =>
            openings.AddRange(ports.Select(port => new Opening(device, peers, port)));

        // A private address on a public NIC belongs to a stranger, for example if the node with this address is behind NAT.
        void OpenFor(IPAddress host, IReadOnlyList<NodePort> ports, params string?[] devices)
        {
            foreach (string device in devices.OfType<string>())
            {
                if (device != "lo" && (AddressScope.IsPublic(host) || !Underlay.Exposure.PublicNics.Contains(device)))
                {
                    Open(device, new IPNetwork(host, 32), ports);
                }
            }
        }
    }

    private static bool IsRemoteIpv4(IPAddress address) =>
        address.AddressFamily == AddressFamily.InterNetwork && !IPAddress.IsLoopback(address) && !address.Equals(IPAddress.Any);

    private IEnumerable<Opening> WithCounterpart(Opening opening) => Bridges
        .Where(pair => pair.Bridge == opening.Device || pair.Card == opening.Device)
        .SelectMany(pair => (string[])[pair.Bridge, pair.Card])
        .Prepend(opening.Device)
        .Select(device => opening with { Device = device });

    /// <summary>The example comes from the first address of the subnet, because a rule for a single host must not count for all.</summary>
    private static NeededPacket Arriving(Opening opening)
    {
        ProbePacket packet = new(opening.Device, null, opening.Port.Protocol, opening.Port.Number, "new")
        {
            From = [AddressMatch.Range(opening.Peers.BaseAddress)!.Value],
            NeedsNamedPort = true,
        };
        return new($"{opening.Port} from {opening.Peers} on {opening.Device}", NeededPackets.Arriving, packet) { Peers = opening.Peers };
    }

    private static NeededPacket Leaving(Opening opening)
    {
        IPNetwork peers = opening.Port is { Protocol: "udp", Number: MdnsSocket.Port } ? _mdnsGroup : opening.Peers;
        ProbePacket packet = new(null, opening.Device, opening.Port.Protocol, opening.Port.Number, "new")
        {
            To = [AddressMatch.Range(peers.BaseAddress)!.Value],
            NeedsNamedPort = true,
        };
        return new($"{opening.Port} to {peers} on {opening.Device}", NeededPackets.Leaving, packet) { Peers = peers };
    }

    /// <summary>A node that joins through the mesh needs these packets before it has any network.</summary>
    private IEnumerable<NeededPacket> OfMesh()
    {
        if (MeshPort is not null)
        {
            string? card = Underlay.HasHostAddress ? Underlay.Advertised.Interface : null;
            ProbePacket call = new(null, null, "udp", MeshPort, "new") { V6 = !Underlay.HasHostAddress };
            yield return new("calls of other hosts for a join", NeededPackets.Arriving, call with { In = card });
            yield return new("calls to other hosts for a join", NeededPackets.Leaving, call with { Out = card, SourcePort = MeshPort });
        }

        if (Underlay.Mesh is not null)
        {
            ProbePacket stream = new(MeshAddresses.Device, null, ClusterPorts[0].Protocol, ClusterPorts[0].Number, "new");
            yield return new("connections of other nodes through the mesh", NeededPackets.Arriving, stream);
            ProbePacket outgoing = stream with { In = null, Out = MeshAddresses.Device };
            yield return new("connections to other nodes through the mesh", NeededPackets.Leaving, outgoing);
        }
    }
}
