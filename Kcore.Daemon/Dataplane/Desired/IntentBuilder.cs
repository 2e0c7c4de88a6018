using System.Collections.Immutable;
using System.Net;
using Kcore.Contracts;
using Kcore.Daemon.Attachments;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Groups;
using Kcore.Daemon.Catalog.Naming;
using Kcore.Daemon.Catalog.Networks;
using Kcore.Daemon.Catalog.Validation;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Daemon.Dataplane.Floating;
using Kcore.Daemon.Dataplane.HostNics;
using Kcore.Daemon.Dataplane.Hosts;
using Kcore.Daemon.Dataplane.Mesh;
using Kcore.Daemon.Dataplane.Routing;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;

namespace Kcore.Daemon.Dataplane.Desired;

/// <summary>
/// Builds the intent for this node's kernel from the catalog, the leases and the membership. Repeated calls return the same object for every overlay that has
/// not changed. Not thread-safe.
/// </summary>
internal sealed class IntentBuilder
{
    private Dictionary<NetworkUid, Built> _overlays = [];
    private Dictionary<string, (Network Network, RoutedIntent Intent)> _routed = [];
    private (CatalogSnapshot Catalog, Underlay Underlay, HostObservations Hosts, OtherNodes Nodes, MeshIntent? Mesh)? _last;
    private RemoteNics _remote = RemoteNics.None;
    private GroupIntent _groups = GroupIntent.None;
    private ValueList<IPAddress> _addresses = [];

    /// <summary>Returns why this host cannot have a network with an IPv6 prefix, or null.</summary>
    public Func<IPNetwork, string?> ObstacleTo { get; init; } = _ => null;

    /// <summary>True if the host may forward between its cards.</summary>
    public bool IsRouter { get; init; }

    /// <summary>An overlay and what its NICs were built from.</summary>
    /// <param name="Nics">The intent of each record. Null for a NIC that is not here or has no address. While a record does not change, its intent stays the same object.</param>
    /// <param name="HasPrepared">True if NICs are or were prepared for a move. Whether they are here depends on the leases as well.</param>
    private sealed record Built(
        Network Network, OverlayIntent Intent, ImmutableArray<AttachmentRecord> Records, LocalNicIntent?[] Nics, bool HasPrepared);

    /// <summary>What all overlays of one intent are built from.</summary>
    /// <param name="Changed">The NICs whose entries in <paramref name="Remote"/> may have changed.</param>
    private sealed record Sources(
        NodeIntent Node, OtherNodes Nodes, RemoteNics Remote, ILookup<NetworkUid, NicKey> Changed, bool HasSameGroups);

    public DataplaneIntent Next(
        LocalNode self, Underlay underlay, string? gatewayInterface, CatalogSnapshot catalog, AttachmentSet attachments, string? deletionsHeldBack,
        Func<string, int?> mtuOf, HostObservations hosts, ImmutableDictionary<NetworkUid, UplinkChoice>? uplinks = null)
    {
        CatalogView view = catalog.View;
        bool hasSameNodes = _last is { } last && last.Underlay == underlay && last.Hosts.States == hosts.States
            && !Subscription.AllButGuests.Concerns(last.Catalog, catalog);
        OtherNodes nodes = hasSameNodes ? _last!.Value.Nodes : new OtherNodes(self.Id, catalog, hosts, _last?.Nodes);
        string egress = gatewayInterface ?? underlay.Egress;
        NodeIntent node = new()
        {
            Name = self.Name,
            Uid = self.Id,
            Vtep = underlay.NodeAddress,
            UnderlayInterface = underlay.NodeDevice,
            Mesh = underlay.Mesh,
            AddressBesideMesh = underlay.IsInMesh ? underlay.Advertised.Address : null,
            HostInterface = underlay.Advertised.Interface,
            Links = underlay.Links,
            BesideUnderlay = underlay.IsInMesh ? [] : underlay.Cards.BesideAdvertised,
            PublicNics = underlay.Exposure.PublicNics,
            EgressInterface = egress,
            MissingGateway = underlay.MissingGateway,
            DefaultRouteDevice = underlay.DefaultRouteDevice,
            Cards = [.. underlay.Cards.Names],
            IsRouter = IsRouter,
            InnerDevices = underlay.InnerDevices,
            HostSubnet = underlay.Subnet,
            LanInterface = gatewayInterface is null && underlay.Advertised.Interface != egress ? underlay.Advertised.Interface : null,
            UnderlayMtu = PathMtu.Limit(underlay.Mtu, view),
            HasPathMtu = PathMtu.Of(view) < underlay.Mtu,
            VxlanDisabled = self.VxlanDisabled,
            WireguardPort = self.WireguardPort,
            ClusterPorts = (self.GossipPort, self.RaftPort),
            DeletionsHeldBack = deletionsHeldBack,
        };
        GroupIntent groups = GroupIntent.Of(view, self.Id, node.HostAddress, attachments.All.Select(a => a.Grouped)) with
        {
            OpensForwardedPorts = !view.Groups.IsEmpty && catalog.AnyLacks(Feature.ForwardedPortRules),
        };
        _addresses = hasSameNodes ? _addresses : NodeAddresses.Of(self.Id, underlay, catalog);
        bool sameGroups = groups.HasSameFilters(_groups);
        _groups = groups == _groups ? _groups : groups;
        var remote = new RemoteNics(view, nodes.Ways);
        var sources = new Sources(node, nodes, remote, remote.ChangesSince(_remote), sameGroups);
        Built[] built =
        [
            .. view.Networks.Values
                .Where(n => !self.VxlanDisabled && IsBridged(n, self.Id) && !nodes.WaitsForMesh(n))
                .Select(n => Overlay(n, attachments.On(n.Uid), sources))
                .Select(b => WithPorts(b, self.Id, underlay, catalog)),
        ];
        ImmutableArray<OverlayIntent> overlays = [.. built.Select(b => b.Intent)];
        _overlays = built.DistinctBy(b => b.Network.Uid).ToDictionary(b => b.Network.Uid);
        ImmutableArray<RoutedIntent> routed = self.VxlanDisabled ? [] : RoutedNetworks(node, view, nodes);
        bool hasIpv6 = overlays.Any(o => o is { Isolated: false, Prefix6: not null }) || routed.Any(r => r.Prefix6 is not null);
        MeshIntent? mesh = hasSameNodes ? _last!.Value.Mesh : null;
        if (mesh is null && overlays.Any(o => o.Encrypted))
        {
            mesh = MeshIntents.Of(self, underlay, catalog, n => OtherNodes.HasNotLeft(n, catalog));
        }

        (_remote, _last) = (remote, (catalog, underlay, hosts, nodes, mesh));
        DataplaneIntent intent = new(node, overlays, nodes.Vteps)
        {
            NodeAddresses = _addresses,
            ClusterHasTunnels = view.Networks.Values.Any(IsMaterialised),
            Mesh = mesh,
            Routed = routed,
            Transit = !routed.IsEmpty || overlays.Any(o => !o.Isolated) ? Transit(self.Id, view, nodes, hasIpv6) : null,
            Groups = _groups,
            StillAtSource = [.. view.Moves.Where(m => m.Nic.To == self.Id && IsStillAtSource(m, view)).Select(m => m.Nic.Mac)],
            Locals = new LocalIntents(self, underlay, node, view, attachments, _groups, mtuOf, uplinks ?? []).Build(),
        };
        return intent with { ClusterPorts = ClusterPortIntent.Of(intent, catalog) };
    }

    private static bool IsStillAtSource(MoveFact move, CatalogView view) =>
        move is { IsPending: false, SourceKnows: false } && view.NetworksByUid.GetValueOrDefault(move.Nic.Network) is { IsOverlay: false };

    /// <summary>
    /// Updates an intent if the catalog, the underlay, the attachments and the hosts have not changed. Only the remaining inputs are evaluated. The overlays
    /// are skipped, because those with many peers and NICs take most of the time.
    /// </summary>
    public static DataplaneIntent Renew(
        DataplaneIntent last, LocalNode self, Underlay underlay, CatalogSnapshot catalog, AttachmentSet attachments, string? deletionsHeldBack,
        Func<string, int?> mtuOf, ImmutableDictionary<NetworkUid, UplinkChoice>? uplinks = null) => last with
        {
            Self = last.Self with { DeletionsHeldBack = deletionsHeldBack },
            Locals = new LocalIntents(self, underlay, last.Self, catalog.View, attachments, last.Groups, mtuOf, uplinks ?? []).Build(),
        };

    /// <summary>Returns an intent without networks and peers, which removes everything of Kcore from the host.</summary>
    public static DataplaneIntent Nothing(LocalNode self, Underlay underlay, string? gatewayInterface) => new(
        new NodeIntent
        {
            Name = self.Name,
            Uid = self.Id,
            Vtep = underlay.Advertised.Address,
            EgressInterface = gatewayInterface ?? underlay.Egress,
            UnderlayMtu = underlay.Mtu,
            VxlanDisabled = self.VxlanDisabled,
        },
        [],
        []);

    /// <summary>True if the overlay should exist on this node, provided that VXLAN is enabled there.</summary>
    public static bool IsHere(Network network, NodeId self) => IsMaterialised(network) && network.Spec.Nodes.Contains(self);

    private static bool IsBridged(Network network, NodeId self) => !network.Spec.IsRouted && IsHere(network, self);

    public static bool IsMaterialised(Network network) => network.Spec.Type == NetworkType.Vxlan && network.Conflict is null;

    private Built Overlay(Network network, ImmutableArray<AttachmentRecord> records, Sources sources)
    {
        (NodeIntent node, NodeId self, CatalogView view) = (sources.Node, sources.Node.Uid, sources.Remote.View);
        Built? last = _overlays.TryGetValue(network.Uid, out Built? known) && known.Network == network ? known : null;
        OverlayIntent? before = last?.Intent;
        uint vni = before?.Vni ?? DerivedNames.Vni(network.Name);
        (IPNetwork? prefix, string? obstacle) = Prefix6(network, node, before);
        bool samePrefix = before?.Prefix6 == prefix;
        RemoteNicTable remote = before is not null && samePrefix
            ? sources.Remote.Update(before.RemoteNics, _remote, sources.Changed[network.Uid], network, prefix)
            : sources.Remote.Of(network, prefix);

        // If nothing else has changed, the intent of a NIC depends only on its record.
        bool sameRules = sources.HasSameGroups && samePrefix && last is { HasPrepared: false } && view.Moves == _remote.View.Moves
            && view.Floating == _remote.View.Floating;
        bool sameLocals = sameRules && last!.Records == records;
        bool hasPrepared = false;
        LocalNicIntent?[] here =
            sameLocals ? last!.Nics : LocalNics(records, network, prefix, last, sameRules, view, self, out hasPrepared);
        OverlayIntent now = new()
        {
            Name = network.Name,
            Uid = network.Uid,
            Vni = vni,
            Bridge = before?.Bridge ?? DerivedNames.Bridge(network.Name),
            VxlanDevice = before?.VxlanDevice ?? DerivedNames.VxlanDevice(vni),
            Gateway = network.Spec.Gateway,
            PrefixLength = network.Spec.PrefixLength,
            OutboundNat = network.Spec.OutboundNat,
            Encrypted = IsEncrypted(network),
            Overlap = network.Overlap,
            Isolated = network.Spec.Isolated,
            IsClosed = !network.Spec.AllowsPublicAccess,
            Dhcp = network.Spec.Dhcp,
            Prefix6 = prefix,
            Obstacle6 = obstacle,
            WithoutKey = sources.Nodes.WithoutKey(network),
            Peers = sources.Nodes.PeersOf(network),
            RemoteNics = remote,
            Floating = view.Floating.IsEmpty ? [] : [.. FloatingAddresses(network, self, view, sources.Nodes.Ways)],
            LocalNics = sameLocals ? before!.LocalNics : [.. Array.FindAll(here, n => n is not null)!],
            Published = before?.Published ?? [],
        };

        // All other properties depend only on the network, which is the same.
        OverlayIntent intent = before is not null && samePrefix && before.Obstacle6 == obstacle && IntentComparison.HaveSameLists(before, now) ? before : now;
        if (sameLocals && ReferenceEquals(intent, before))
        {
            return last!;
        }

        // A changed record can lead to an equal intent, which must stay the same object.
        int next = 0;
        here = ReferenceEquals(intent, now) ? here : Array.ConvertAll(here, n => n is null ? null : intent.LocalNics[next++]);
        return new Built(network, intent, records, here, hasPrepared);
    }

    /// <summary>Adds the ports that this node publishes. A rule whose NIC is not attached is skipped, so packets to its port go to the host itself.</summary>
    private static Built WithPorts(Built built, NodeId self, Underlay underlay, CatalogSnapshot catalog)
    {
        NetworkSpec spec = built.Network.Spec;
        if (spec.Ports.Rules.IsEmpty)
        {
            return built;
        }

        // Packets to the address of another node must reach that node, because a program there can have the port. A floating address belongs to no node.
        IPAddress own = underlay.Advertised.Address, external = PublishedPort.ExternalOf(spec, own);
        bool isOfOther = !external.Equals(own) && catalog.View.Nodes.Any(n => n.Key != self && n.Value.HostAddress.Equals(external));
        RuleParties parties = new(catalog.View, self);
        ImmutableArray<PublishedPort> ports =
        [
            .. from rule in isOfOther ? [] : PortChecks.On(spec, self, catalog)
               let local = built.Intent.LocalNics.FirstOrDefault(n => n.Name == rule.Nic)
               let remote = local?.Address is null ? built.Intent.RemoteNics.Named(rule.Nic ?? "").FirstOrDefault() : null
               let floating = built.Intent.Floating.FirstOrDefault(f => f.Address.Equals(rule.Floating))
               let target = local?.Address ?? remote?.Address ?? floating?.Address
               where target is not null
               let guest = local?.Grouped ?? GroupedNic.Named(floating?.Holder ?? rule.Nic!, catalog.View)
               let guard = PortGuard.Of(guest, rule, catalog.View, parties)
               from port in PublishedPort.Of(rule, spec, underlay, target, remote is null ? local?.Used6 : remote.Used6)
               select port with { Guard = guard },
        ];
        return built.Intent.Published.SequenceEqual(ports) ? built : built with { Intent = built.Intent with { Published = ports } };
    }

    private ImmutableArray<RoutedIntent> RoutedNetworks(NodeIntent node, CatalogView view, OtherNodes nodes)
    {
        Network[] networks = [.. view.Networks.Values.Where(n => n.Spec.IsRouted && IsHere(n, node.Uid) && !nodes.WaitsForMesh(n))];
        HashSet<NetworkUid?> leased = networks.Length == 0 ? [] :
            [.. view.Leases.ChangesSince(_remote.View.Leases).SelectMany(lease => new[] { lease.Old?.Network, lease.New?.Network })];
        _routed = networks.ToDictionary(n => n.Name, n => (n, SubnetsOf(n)), StringComparer.Ordinal);
        return [.. _routed.Values.Select(routed => WithPrefix(routed.Intent, routed.Network, node))];

        RoutedIntent SubnetsOf(Network network)
        {
            (Network? known, RoutedIntent intent) = _routed.GetValueOrDefault(network.Name);
            return known == network && !leased.Contains(network.Uid) ? intent : RoutedIntent.Of(network, view, node.Uid);
        }
    }

    /// <summary>Other programs give addresses of the prefix to their bridges, so an address of the host is no obstacle.</summary>
    private static RoutedIntent WithPrefix(RoutedIntent routed, Network network, NodeIntent node)
    {
        string? obstacle = network.Prefix6 is null ? null : ObstacleOf(node, isEncrypted: false) ?? (HostSubnets.HasIpv6 ? null : HostSubnets.NoIpv6);
        return routed with { Prefix6 = obstacle is null ? network.Prefix6 : null, Obstacle6 = obstacle };
    }

    /// <summary>Returns why guests cannot have IPv6 because of the MTU of the host, or null.</summary>
    private static string? ObstacleOf(NodeIntent node, bool isEncrypted)
    {
        int mtu = node.GuestMtu(isEncrypted);
        string cause = node.HasPathMtu ? "the path-mtu of the cluster" : $"the MTU of {node.HostInterface}";
        return mtu < Ipv6.MtuMin ? $"{cause} ({node.UnderlayMtu}) leaves {mtu} for guests, and IPv6 needs {Ipv6.MtuMin}" : null;
    }

    /// <summary>Returns the IPv6 prefix of a network. Null without IPv6, and if this host cannot have it.</summary>
    private (IPNetwork? Prefix, string? Obstacle) Prefix6(Network network, NodeIntent node, OverlayIntent? before)
    {
        if (network.Prefix6 is not { } prefix)
        {
            return (null, null);
        }

        string? obstacle = ObstacleOf(node, IsEncrypted(network)) ?? (before?.Prefix6 == prefix ? null : ObstacleTo(prefix));
        return obstacle is null ? (prefix, null) : (null, obstacle);
    }

    private static IEnumerable<FloatingIntent> FloatingAddresses(
        Network network, NodeId self, CatalogView view, KeyedTable<NodeId, HostWay> ways) =>
        from floating in view.FloatingOf(network.Uid)
        let vtep = ways.Find(floating.Node)?.EndpointFor(network)
        where vtep is not null || floating.Node == self
        select new FloatingIntent(floating.Address, floating.Holder, vtep);

    /// <param name="last">The last result for the same network. Null if the network has changed.</param>
    /// <param name="sameRules">Whether the intents of unchanged records are still valid. There can be thousands.</param>
    private LocalNicIntent?[] LocalNics(
        ImmutableArray<AttachmentRecord> records, Network network, IPNetwork? prefix, Built? last, bool sameRules, CatalogView view, NodeId self, out bool hasPrepared)
    {
        Dictionary<AttachmentRecord, LocalNicIntent?> known = new(ReferenceEqualityComparer.Instance);
        for (int i = 0; !sameRules && i < last?.Records.Length; i++)
        {
            known[last.Records[i]] = last.Nics[i];
        }

        bool anyPrepared = false;
        LocalNicIntent?[] nics = new ListChange<AttachmentRecord>(sameRules ? last!.Records : [], records).Renew<LocalNicIntent?>(sameRules ? last!.Nics : [], record =>
        {
            anyPrepared |= record.PreparedFor is not null;
            if (record.Address is null || !record.IsHere(view, self))
            {
                return null;
            }

            bool arriving = record.IsArriving(view, self);
            IEnumerable<PortRange> open = PublishedPort.OpenAt(record.Name, network.Spec.Ports).Concat(FloatingIntent.OpenAt(record, network, view));
            NicFilter? filter = _groups.FilterOf(record.Grouped, open, Ipv6.BothOf(prefix, network.Spec.Gateway));
            return known.GetValueOrDefault(record) is { } same && last!.Intent.Prefix6 == prefix && same.Arriving == arriving && same.Filter == filter
                ? same
                : LocalNic(record, network, prefix, arriving, filter);
        });
        hasPrepared = anyPrepared;
        return nics;
    }

    public static LocalNicIntent LocalNic(AttachmentRecord record, Network network, IPNetwork? prefix, bool isArriving, NicFilter? filter) => new()
    {
        Name = record.Name,
        AttachmentId = record.Key,
        Mac = record.Mac,
        Address = record.Address,
        PrefixLength = network.Spec.PrefixLength,
        Gateway = network.Spec.Gateway,
        Address6 = prefix is { } six && record.Address is { } address ? Ipv6.AddressOf(six, address) : null,
        Gateway6 = prefix is { } own && record.Address is not null ? Ipv6.AddressOf(own, network.Spec.Gateway) : null,
        LacksIpv6 = prefix is null && network.Prefix6 is not null && record.Address is not null,
        UsesIpv6 = record.UsesAddressIn(prefix),
        Device = record.Device,
        Attachment = Attachment(record),
        AllowSpoofing = record.AllowSpoofing,
        Vlans = TrunkRules.FiltersTags(network.Spec) ? record.Vlans : null,
        Aliases = record.Aliases,
        AsksHostServers = record is { Port: not null, Rest: not null },
        Move = isArriving ? record.PreparedFor : null,
        InheritedGroups = record.InheritedGroups,
        Filter = filter,

        // libvirt and Incus limit the bandwidth of their devices with a queue of the kind ingress, which a gate would keep out.
        HasGate = (filter is not null || network.Spec.Isolated) && record is not { Port: not null, Rest: null },
    };

    public static NicAttachment Attachment(AttachmentRecord record) =>
        record.Port is { } port ? new NicAttachment.Adopted(port)
        : record.Netns is null ? new NicAttachment.Tap(IsMultiQueue: record.Queues > 1, record.TapOwner)
        : new NicAttachment.Netns(record.Netns, record.Ifname!, record.NetnsIdentity);

    public static bool IsEncrypted(Network network) => network.Spec.Encryption == Encryption.Wireguard;

    /// <summary>Returns the names of nodes in an encrypted network that have no key or no address in the mesh yet.</summary>
    public static IEnumerable<string> WithoutKey(Network network, NodeId self, CatalogSnapshot catalog) => !IsEncrypted(network)
        ? []
        : catalog.View.ParticipantsOf(network.Uid)
            .Where(p => p.Node != self && OtherNodes.HasNotLeft(p.Node, catalog) && MeshIntents.AddressOf(p.Node, catalog.View) is null)
            .Select(p => catalog.View.Nodes.TryGetValue(p.Node, out NodeFact? fact) && !fact.VxlanDisabled ? fact.Name : null)
            .OfType<string>();

    /// <summary>Returns null until the log has assigned an address in the transit network to this node.</summary>
    private static TransitIntent? Transit(NodeId self, CatalogView view, OtherNodes nodes, bool hasIpv6)
    {
        if (!view.Mesh.TryGetValue(self, out IPAddress? own) || view.TransitRange is not { } range)
        {
            return null;
        }

        return new TransitIntent(TransitRange.AddressOf(range, own), nodes.RoutersIn(range))
        {
            HasIpv6 = hasIpv6,
            Obstacle = view.AllNetworks.FirstOrDefault(n => n.Spec.Type != NetworkType.Bridge && HostSubnets.Overlap(n.Spec.Subnet, range)) is { } network
                ? $"the address range {range} of the nodes overlaps {network.Spec.Subnet} of network '{network.Name}'"
                : null,
        };
    }
}
