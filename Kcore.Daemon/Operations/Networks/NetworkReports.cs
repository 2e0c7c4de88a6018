using System.Collections.Immutable;
using System.Globalization;
using System.Net;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Naming;
using Kcore.Daemon.Catalog.Networks;
using Kcore.Daemon.Catalog.Validation;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Daemon.Cluster.Founding;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Dataplane.Facts;
using Kcore.Daemon.Dataplane.Hosts;
using Kcore.Daemon.Dataplane.Mesh;
using Kcore.Daemon.Dataplane.Probes.Tunnels;
using Kcore.Daemon.Dataplane.Routing;
using Kcore.Daemon.Hosting;
using Kcore.Daemon.Nics;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;

namespace Kcore.Daemon.Operations.Networks;

/// <summary>Reports networks for <c>kctl</c>, from the local catalog.</summary>
internal sealed class NetworkReports(
    LocalNode self, CatalogHub catalog, Published<Underlay> underlay, PathObservationSets paths, DataplaneReports kernel,
    DataplaneOptions options, ClusterLoop cluster)
{
    private const string UnknownState = "Unknown";

    /// <summary>Returns one row per name. Several nodes may each have a local network with the same name; <c>describe</c> shows them separately.</summary>
    /// <param name="all">Includes the network <c>default</c>, which every node has for itself.</param>
    /// <param name="each">Returns a row for each of these networks, except for <c>default</c>.</param>
    public ImmutableArray<NetworkSummary> List(bool all, bool each = false)
    {
        CatalogSnapshot now = catalog.Current.Current;
        return
        [
            .. now.View.AllNetworks
                .Where(n => all || n.Name != NetworkService.DefaultName)
                .GroupBy(n => (n.Name, Home: each && n.Name != NetworkService.DefaultName ? n.Home : null))
                .Select(same => Summarise([.. same.OrderBy(n => n.Home is null || n.Home == self.Id ? 0 : 1)], now))
                .OrderBy(row => row.Name, StringComparer.Ordinal).ThenBy(row => row.Node, StringComparer.Ordinal),
        ];
    }

    public ImmutableArray<ForwardedPort> Ports() => [.. ForwardedPorts.In(catalog.Current.Current)];

    /// <summary>
    /// Returns one row for each request that is needed to create all networks again. A name has several rows if several nodes have a local network with this
    /// name, or if an overlay exists on several selected nodes only.
    /// </summary>
    public ImmutableArray<NetworkSummary> Specs()
    {
        CatalogSnapshot now = catalog.Current.Current;
        return
        [
            .. from network in now.View.AllNetworks
               where network.Name != NetworkService.DefaultName
               from node in network.Home is { } home ? [home] : network.Spec.Nodes.Only.IsEmpty ? (NodeId?[])[null] : network.Spec.Nodes.Only.Select(n => (NodeId?)n)
               let place = node is { } id ? now.NameOf(id) : null
               orderby network.Name, place
               select Summarise([network], now)
                   with { Spec = NetworkService.RequestOf(network.Name, PortChecks.Named(network.Spec, now), place, now) },
        ];
    }

    /// <param name="same">Networks of one name. The first one gives the settings.</param>
    private NetworkSummary Summarise(Network[] same, CatalogSnapshot now)
    {
        string[] states = [.. same.SelectMany(network => Members(network, now)).Select(part => PresentStateOf(part.Node, part.Fact, now))];
        return Summarise(same[0], states.Length, now) with
        {
            Node = same is [{ Home: NodeId home }] ? now.NameOf(home) : null,
            ReadyNodes = states.Count(state => state == nameof(ObjectState.Ready)),
            Nics = same.Sum(network => now.View.NicsOf(network.Uid).Count()),
            CanForwardPorts = same[0].Name != NetworkService.DefaultName
                && same[0].Spec is { Type: NetworkType.Nat } or { Type: NetworkType.Vxlan, IsRouted: false, Isolated: false },
        };
    }

    private static string PresentStateOf(NodeId node, ParticipationFact fact, CatalogSnapshot now) =>
        now.MemberOf(node)?.Status == MemberStatus.Dead ? UnknownState : fact.State.ToString();

    private static string StateOf(string?[] states) => states switch
    {
        _ when states.Contains(nameof(ObjectState.Failed)) => nameof(ObjectState.Failed),
        _ when states is [] || states.Contains(nameof(ObjectState.Pending)) => nameof(ObjectState.Pending),
        _ => states.Contains(UnknownState) ? "Degraded" : nameof(ObjectState.Ready),
    };

    private NetworkSummary Summarise(Network network, int nodes, CatalogSnapshot now) => new(
        network.Name,
        network.Spec.TypeName,
        Gateway(network, now)?.ToString() ?? "-",
        network.Spec.HasGateway ? network.Spec.Netmask : "-",
        network.Spec.VlanId,
        network.Spec.Type == NetworkType.Vxlan,
        network.Spec.IsRouted ? ContainerBridge.NameOf(network.Name)
            : (network.Spec.AllNodes ? now.View.PartOf(network.Uid, self.Id)?.Connection?.Bridge : null) ?? DerivedNames.Bridge(network.Name),
        nodes,
        network.Fault)
    {
        AllNodes = network.Spec.AllNodes ? true : null,
        Dhcp = network.Spec is { Type: NetworkType.Vxlan, IsRouted: false } ? network.Spec.Dhcp : null,
    };

    /// <summary>
    /// Selects the copy of a network on a node. Only nodes that have a copy are considered, so a name that several nodes share can still be unambiguous.
    /// </summary>
    private static Network? OnNode(ImmutableArray<Network> copies, string nameOrId, CatalogSnapshot now)
    {
        NodeId? home = NodeNames.Meant(nameOrId, copies.Where(n => n.Home is not null).Select(n => (n.Home!.Value, now.NameOf(n.Home.Value))), now.Gossip);
        return copies.FirstOrDefault(n => n.Home is null || n.Home == home);
    }

    /// <param name="targetNode">
    /// Selects the network of this node if several nodes have a local network with this name. Null selects the local one and lists the nodes of all.
    /// </param>
    public NetworkDetail Describe(string name, string? targetNode)
    {
        CatalogSnapshot now = catalog.Current.Current;
        ImmutableArray<Network> copies = now.View.Copies(name.Trim(), self.Id);
        Network network = string.IsNullOrWhiteSpace(targetNode)
            ? copies[0]
            : OnNode(copies, targetNode.Trim(), now) ?? throw Errors.NotFound(
                $"network '{copies[0].Name}' is not on node '{targetNode.Trim()}'", Remedy.ShowNetwork(copies[0].Name));
        if (now.ImpliedParticipants(network).Any())
        {
            // The caller probably waits for the missing reports.
            cluster.HurryViews();
        }

        NetworkSpec spec = network.Spec;
        bool overlay = spec.Type == NetworkType.Vxlan;
        bool hasDomain = spec is not ({ Type: NetworkType.Bridge, OutboundNat: false } or { IsRouted: true });
        uint vni = spec.IsRouted ? TransitIntent.Vni : DerivedNames.Vni(network.Name);
        now.View.Pools.TryGetValue(network.Uid, out PoolFact? pool);
        Underlay link = underlay.Current;
        NodeId shown = network.Home ?? (spec.AllNodes && !string.IsNullOrWhiteSpace(targetNode) ? now.FindNode(targetNode.Trim()) : null) ?? self.Id;
        LanConnection? connection = now.View.PartOf(network.Uid, shown)?.Connection;
        string? parent = spec.Uplink == NetworkSpec.NoUplink ? link.Advertised.Interface
            : connection?.Uplink ?? spec.UplinkOf(shown)
                ?? (network.Home != self.Id ? null : link.Gateway ?? options.GatewayInterface ?? link.Advertised.Interface);
        ImmutableArray<PublishedUrls> ports = [.. Published(network, now)];
        var detail = new NetworkDetail
        {
            Name = network.Name,
            Uid = network.Uid.ToString(),
            Type = spec.TypeName,
            Overlay = overlay,
            AllNodes = spec.AllNodes ? true : null,
            Bridge = spec.IsRouted ? ContainerBridge.NameOf(network.Name)
                : network.Home == self.Id ? LocalIntents.BridgeOf(network)
                : connection?.Bridge ?? DerivedNames.Bridge(network.Name),
            GatewayIp = Gateway(network, now)?.ToString() ?? "-",
            InternalNetmask = spec.HasGateway ? spec.Netmask : "-",
            NetworkCidr = spec.HasGateway ? spec.Subnet.ToString() : "-",
            Vlan = spec.VlanId,
            OutboundNat = spec.OutboundNat,
            AllowedTcpPorts = spec.Ports.Allowed(TransportProtocol.Tcp),
            AllowedUdpPorts = spec.Ports.Allowed(TransportProtocol.Udp),
            ExternalIp = spec.ExternalIp?.ToString(),
            Uplink = (spec.Type == NetworkType.Bridge && spec.Uplink != NetworkSpec.NoUplink) || spec.VlanId != 0 ? parent : null,
            VlanDevice = spec.VlanId != 0 && parent is not null ? DerivedNames.VlanDevice(parent, spec.VlanId) : null,
            VlanRouter = spec.VlanRouter?.ToString(),
            Published = [.. ports.Select(p => p.Port)],
            PublishedUrls = ports.IsEmpty ? null : ports,
            FloatingAddresses =
            [
                .. from copy in string.IsNullOrWhiteSpace(targetNode) ? copies : [network]
                   from floating in now.View.Floating
                   where floating.Claim.Network == copy.Uid
                   select new FloatingAddressInfo(
                       floating.Address.ToString(), floating.Holder, now.NameOf(floating.Node), now.StatusOf(floating.Node), floating.AssignedTo),
            ],
            DhcpRange = spec.IsTranslated && GuestRange.Of(spec) is var range ? $"{range.First} - {range.Last}" : null,
            Vni = overlay ? (int)vni : null,
            VxlanDevice = overlay ? DerivedNames.VxlanDevice(vni) : null,
            Encryption = overlay ? NetworkSpec.NameOf(spec.EncryptionInEffect) : null,
            Mtu = spec.AllNodes ? connection?.Mtu : Mtu(network, parent, link, now),
            Ipv6Cidr = network.Prefix6?.ToString(),
            Ipv6Gateway = network.Prefix6 is { } prefix && Gateway(network, now) is { } gateway ? Ipv6.AddressOf(prefix, gateway).ToString() : null,
            Domain = hasDomain ? DerivedNames.Domain(network.Name) : null,
            SearchDomains = hasDomain && ResolvConf.Read().GuestSearch is [_, ..] search ? search : null,
            NodeSubnet = SubnetOf(network, self.Id, now)?.ToString(),
            NodeIpv6Subnet = Subnet6Of(network, Mtu(network, parent, link, now), now)?.ToString(),
            NodeSubnetUser = SubnetOf(network, self.Id, now) is { } own ? SubnetLoop.UserOf(own) : null,
            Addresses = spec.IsTranslated ? AddressReports.LocalUsage(network, now)
                : pool is null ? null
                : spec.IsRouted ? SubnetUsage(network, now)
                : new PoolUsage(pool.Size, pool.Used, pool.Free, pool.Next?.ToString(), pool.Resting, pool.Parked),
            Nodes =
            [
                .. (string.IsNullOrWhiteSpace(targetNode) ? copies : [network])
                    .SelectMany(copy => Members(copy, now)
                        .Select(m => Describe(copy, m.Node, WithMeshWait(m.Fact, copy, m.Node, now), now)))
                    .OrderBy(n => n.NodeId, StringComparer.Ordinal),
            ],
            Conflicts = [.. copies.SelectMany(n => n.Fault is { } lost ? n.Losers.Insert(0, lost) : n.Losers)],
        };
        string?[] states = [.. detail.Nodes.Select(node => node.PresentState)];
        return NetworkSetting.AddTo(detail, spec) with
        {
            Node = network.Home is null ? null : now.NameOf(network.Home.Value),
            State = StateOf(states),
            ReadyNodes = states.Count(state => state == nameof(ObjectState.Ready)),
            Changeable = ChangeableSettings.Of(network),
        };
    }

    /// <summary>In a routed network, each node is the gateway of its own subnet. Null while this node has none.</summary>
    private IPAddress? Gateway(Network network, CatalogSnapshot now) =>
        network.Spec.IsRouted ? now.View.Leases.Values.FirstOrDefault(l => l.Network == network.Uid && l.Node == self.Id)?.Address
        : network.Spec.HasGateway ? network.Spec.Gateway
        : null;

    /// <summary>Counts the subnets of a routed network. The addresses of containers are known only to the plugin on their host.</summary>
    private static PoolUsage SubnetUsage(Network network, CatalogSnapshot now)
    {
        HashSet<IPAddress> taken = [.. now.View.Leases.Values.Where(l => l.Network == network.Uid).Select(l => l.Address)];
        int size = NodeSubnets.Count(network.Spec);
        return new PoolUsage(size, taken.Count, size - taken.Count, NodeSubnets.Free(network.Spec, taken, rank: 0)?.ToString());
    }

    /// <summary>Returns the subnet of a node in a routed network. Null in other networks, and before the node has one.</summary>
    private static IPNetwork? SubnetOf(Network network, NodeId node, CatalogSnapshot now) =>
        network.Spec.IsRouted && now.View.Leases.Values.FirstOrDefault(l => l.Network == network.Uid && l.Node == node) is { } lease ? NodeSubnets.Of(network.Spec, lease.Address) : null;

    /// <summary>Returns the IPv6 subnet of this node in a routed network. Null if this host cannot have IPv6 there.</summary>
    private IPNetwork? Subnet6Of(Network network, int? mtu, CatalogSnapshot now) =>
        network.Prefix6 is { } prefix && mtu >= Ipv6.MtuMin && HostSubnets.HasIpv6 && SubnetOf(network, self.Id, now) is { } subnet ? NodeSubnets.Ipv6Of(prefix, subnet) : null;

    private static IEnumerable<PublishedUrls> Published(Network network, CatalogSnapshot now)
    {
        // A vxlan network publishes a port at the address of every host, or of the host that the rule names.
        IPAddress? external = network.Home is { } home ? LocalNetworkChecks.ExternalOf(network.Spec, home, now.View) : network.Spec.ExternalIp;
        return PortChecks.Named(network.Spec, now).Ports.Rules.Where(r => r.Nic is not null).Select(r => new PublishedUrls(
            string.Create(
                CultureInfo.InvariantCulture,
                $"{r.Host ?? external?.ToString() ?? (network.Home is null ? "*" : "?")}:{r.Port}/{r.ProtocolName} -> {r.Nic}:{r.TargetPort}"),
            PortUrls.Of(r, network, now)));
    }

    /// <summary>The MTU that guests get; null if unknown. Of the devices on another node, only the MTU of its underlay is known.</summary>
    private int? Mtu(Network network, string? parent, Underlay link, CatalogSnapshot now) => network switch
    {
        { Home: null } =>
            KernelFacts.GuestMtu(PathMtu.Limit(link.Mtu, now.View), link.NodeAddress, IntentBuilder.IsEncrypted(network), link.IsInMesh),
        { Home: { } home } when home == self.Id => parent == link.Advertised.Interface ? link.Mtu : UnderlayWatch.MtuOf(parent!) ?? link.Mtu,
        { Home: { } home, Spec.Type: NetworkType.Nat } when now.View.Nodes.TryGetValue(home, out NodeFact? host) => host.UnderlayMtu,
        _ => null,
    };

    /// <summary>A node that waits for the mesh reports nothing, so the reason comes from the catalog.</summary>
    private ParticipationFact WithMeshWait(ParticipationFact fact, Network network, NodeId node, CatalogSnapshot now)
    {
        if (now.View.PartOf(network.Uid, node) is not null || MeshNeed.UnmetFor(network.Name, network.Spec, now) is null)
        {
            return fact;
        }

        MeshObstacle? obstacle = MeshObstacle.ToSwitchingByItself(now, self.WireguardPort);
        return fact with { Reason = obstacle is null ? "waits until the mesh is on" : $"waits for the mesh, but {obstacle.Cause}" };
    }

    private NetworkNode Describe(Network network, NodeId node, ParticipationFact fact, CatalogSnapshot now) => new(
        now.NameOf(node),
        node.ToString(),
        !network.IsOverlay ? null
            : IntentBuilder.IsEncrypted(network) ? MeshIntents.AddressOf(node, now.View)?.ToString()
            : now.View.Nodes.TryGetValue(node, out NodeFact? host) ? host.Vtep.ToString() : null,
        fact.State.ToString(),
        fact.Reason,
        now.StatusOf(node),
        network.Home is not null && network.Spec.Type == NetworkType.Nat ? LocalNetworkChecks.ExternalOf(network.Spec, node, now.View)?.ToString() : null,
        node == self.Id ? FirewallWarning(network)
            : network.IsOverlay && (IntentBuilder.IsEncrypted(network) ? paths.Mesh : paths.Direct).Current.Of(node) is { } sight
                ? PathFinding.Of(now.NameOf(node), sight, underlay.Current)?.What
            : null)
    {
        PresentState = PresentStateOf(node, fact, now),
        Subnet = SubnetOf(network, node, now)?.ToString(),
        Uplink = network.Spec.AllNodes ? fact.Connection?.Uplink : null,
    };

    /// <summary>Lists firewall rules of other programs on this host that drop traffic which the network needs.</summary>
    private string? FirewallWarning(Network network)
    {
        string bridge = DerivedNames.Bridge(network.Name);
        string[] blocks =
        [
            .. kernel.Status.Current.Blocks
                .Where(b => b.Bridge is { } hit ? hit == bridge : network.IsOverlay || b.Family == NftSkeleton.Bridge)
                .Select(b => b.ToString()),
        ];
        return blocks.Length == 0 ? null : string.Join("; ", blocks);
    }

    /// <summary>
    /// The nodes that take part in a network, whether they are healthy or not. Nodes that left the cluster are excluded, and for overlays also nodes with VXLAN
    /// disabled.
    /// </summary>
    private static IEnumerable<(NodeId Node, ParticipationFact Fact)> Members(Network network, CatalogSnapshot now) =>
        now.View.ParticipantsOf(network.Uid).Where(p =>
            now.Gossip.Members.Find(p.Node) is not { Status: MemberStatus.Left }
            && (network.Spec.AllNodes ? !now.IsWitness(p.Node)
                : network.Home is null
                ? !(now.View.Nodes.TryGetValue(p.Node, out NodeFact? host) && host.VxlanDisabled)
                : p.Node == network.Home))
        .Concat(now.ImpliedParticipants(network).Select(node => (node, new ParticipationFact(network.Uid, ObjectState.Pending, null))));
}
