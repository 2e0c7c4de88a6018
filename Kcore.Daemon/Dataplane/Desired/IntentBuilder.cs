using System.Collections.Immutable;
using System.Net;
using Kcore.Contracts;
using Kcore.Daemon.Attachments;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Groups;
using Kcore.Daemon.Catalog.Naming;
using Kcore.Daemon.Catalog.Networks;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Daemon.Dataplane.Cards;
using Kcore.Daemon.Dataplane.Floating;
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
    private Dictionary<NodeId, HostWay> _ways = [];
    private NodeId[] _absent = [];
    private CatalogView _view = CatalogView.Empty;
    private GroupIntent _groups = GroupIntent.None;

    /// <summary>Returns why this host cannot have a network with an IPv6 prefix, or null.</summary>
    public Func<IPNetwork, string?> ObstacleTo { get; init; } = _ => null;

    /// <summary>True if the host may forward between its cards.</summary>
    public bool IsRouter { get; init; }

    /// <summary>An overlay and what its NICs were built from.</summary>
    /// <param name="Nics">The intent of each record. Null for a NIC that is not here or has no address. While a record does not change, its intent stays the same object.</param>
    /// <param name="HasPrepared">True if NICs are or were prepared for a move. Whether they are here depends on the leases as well.</param>
    /// <param name="HasRemote">True if other nodes have NICs on the network.</param>
    /// <param name="Unaware">The absent nodes that have not reported on the network.</param>
    private sealed record Built(
        Network Network, OverlayIntent Intent, ImmutableArray<AttachmentRecord> Records, LocalNicIntent?[] Nics, bool HasPrepared,
        bool HasRemote, NodeId[] Unaware);

    /// <summary>How frames reach another node.</summary>
    /// <param name="Fact">The facts that the node published.</param>
    /// <param name="Secret">The node's address in the encrypted mesh. Null while it cannot be reached there.</param>
    private sealed record HostWay(NodeFact Fact, IPAddress? Secret);

    public DataplaneIntent Next(
        LocalNode self, Underlay underlay, string? gatewayInterface, CatalogSnapshot catalog, AttachmentSet attachments, string? deletionsHeldBack,
        Func<string, int?> mtuOf, HostObservations hosts, ImmutableDictionary<NetworkUid, UplinkChoice>? uplinks = null)
    {
        CatalogView view = catalog.View;
        Dictionary<NodeId, HostWay> ways = Ways(self.Id, catalog, hosts);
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
            SeparateCards = IsRouter || underlay.Cards.Names.Length < 2 ? [] : underlay.Cards.Names,
            LanInterface = gatewayInterface is null && underlay.Advertised.Interface != egress ? underlay.Advertised.Interface : null,
            UnderlayMtu = PathMtu.Limit(underlay.Mtu, view),
            HasPathMtu = PathMtu.Of(view) < underlay.Mtu,
            VxlanDisabled = self.VxlanDisabled,
            WireguardPort = self.WireguardPort,
            ClusterPorts = (self.GossipPort, self.RaftPort),
            DeletionsHeldBack = deletionsHeldBack,
        };
        var groups = GroupIntent.Of(view, self.Id, node.HostAddress, attachments.All.Select(a => a.Name));
        bool sameGroups = groups.HasSameFilters(_groups);
        _groups = groups == _groups ? _groups : groups;
        _absent = [.. ways.Keys.Where(n => catalog.Gossip.Members.Find(n) is not { IsActive: true })];
        HashSet<NetworkUid> leased = WithOtherLeases(_view, view);
        Built[] built =
        [
            .. view.Networks.Values
                .Where(n => !self.VxlanDisabled && IsBridged(n, self.Id))
                .Select(n => Overlay(n, node, catalog, attachments.On(n.Uid), ways, sameGroups, sameLeases: !leased.Contains(n.Uid)))
                .Select(b => WithPorts(b, self.Id, underlay, catalog)),
        ];
        ImmutableArray<OverlayIntent> overlays = [.. built.Select(b => b.Intent)];
        (_ways, _view) = (ways, view);
        _overlays = built.DistinctBy(b => b.Network.Uid).ToDictionary(b => b.Network.Uid);
        bool encrypted = overlays.Any(o => o.Encrypted);
        ImmutableArray<RoutedIntent> routed = self.VxlanDisabled
            ? []
            : [.. view.Networks.Values.Where(n => n.Spec.IsRouted && IsHere(n, self.Id)).Select(n => Routed(n, node, view))];
        bool hasIpv6 = overlays.Any(o => o is { Isolated: false, Prefix6: not null }) || routed.Any(r => r.Prefix6 is not null);
        DataplaneIntent intent = new(
            node,
            overlays,
            [
                .. view.Nodes
                    .Where(n => n.Key != self.Id && HasNotLeft(n.Key, catalog))
                    .Select(n => n.Value.Vtep)
                    .Distinct()
                    .OrderBy(a => a.ToString(), StringComparer.Ordinal),
            ])
        {
            Mesh = encrypted ? MeshIntents.Of(self, underlay, catalog, n => HasNotLeft(n, catalog)) : null,
            Routed = routed,
            Transit = !routed.IsEmpty || overlays.Any(o => !o.Isolated) ? Transit(self.Id, view, ways, hasIpv6) : null,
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

    private Built Overlay(
        Network network, NodeIntent node, CatalogSnapshot catalog, ImmutableArray<AttachmentRecord> records,
        Dictionary<NodeId, HostWay> ways, bool sameGroups, bool sameLeases)
    {
        NodeId self = node.Uid;
        Built? last = _overlays.TryGetValue(network.Uid, out Built? known) && known.Network == network ? known : null;
        OverlayIntent? before = last?.Intent;
        uint vni = before?.Vni ?? DerivedNames.Vni(network.Name);
        (IPNetwork? prefix, string? obstacle) = Prefix6(network, node, before);
        bool samePrefix = before?.Prefix6 == prefix;
        NodeId[] unaware = _absent is [] ? [] : [.. _absent.Except(catalog.View.ParticipantsOf(network.Uid).Select(p => p.Node))];
        bool samePeers = last is not null && ways == _ways && unaware.SequenceEqual(last.Unaware);
        ImmutableArray<HostedNic> nics = catalog.View.NicsOf(network.Uid);
        bool hasRemote = last is not null && nics == _view.NicsOf(network.Uid) ? last.HasRemote : nics.Any(n => n.Node != self);
        bool sameNics = before is not null && samePrefix && ways == _ways && nics == _view.NicsOf(network.Uid)
            && (sameLeases || !hasRemote);

        // If nothing else has changed, the intent of a NIC depends only on its record.
        bool sameRules = sameGroups && samePrefix && last is { HasPrepared: false } && catalog.View.Moves == _view.Moves
            && catalog.View.Floating == _view.Floating;
        bool sameLocals = sameRules && last!.Records == records;
        bool hasPrepared = false;
        LocalNicIntent?[] here = sameLocals ? last!.Nics : LocalNics(records, network, prefix, last, sameRules, catalog.View, self, out hasPrepared);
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
            IsClosed = network.Spec.PublicAccess == PublicAccess.Closed,
            Dhcp = network.Spec.Dhcp,
            Prefix6 = prefix,
            Obstacle6 = obstacle,
            WithoutKey = [.. WithoutKey(network, self, catalog)],
            Peers = samePeers ? before!.Peers : [.. Peers(network, ways, unaware)],
            RemoteNics = sameNics ? before!.RemoteNics : hasRemote ? [.. RemoteNics(network, prefix, catalog.View, ways)] : [],
            Floating = catalog.View.Floating.IsEmpty ? [] : [.. FloatingAddresses(network, self, catalog.View, ways)],
            LocalNics = sameLocals ? before!.LocalNics : [.. Array.FindAll(here, n => n is not null)!],
            Published = before?.Published ?? [],
        };

        // All other properties depend only on the network, which is the same.
        OverlayIntent intent = before is not null && samePrefix && before.Obstacle6 == obstacle && IntentComparison.HaveSameLists(before, now) ? before : now;
        if (sameLocals && samePeers && ReferenceEquals(intent, before) && hasRemote == last!.HasRemote)
        {
            return last;
        }

        // A changed record can lead to an equal intent, which must stay the same object.
        int next = 0;
        here = ReferenceEquals(intent, now) ? here : Array.ConvertAll(here, n => n is null ? null : intent.LocalNics[next++]);
        return new Built(network, intent, records, here, hasPrepared, hasRemote, unaware);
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
        ImmutableArray<PublishedPort> ports =
        [
            .. from rule in isOfOther ? [] : PortChecks.On(spec, self, catalog)
               let local = built.Intent.LocalNics.FirstOrDefault(n => n.Name == rule.Nic)
               let remote = local?.Address is null ? built.Intent.RemoteNics.FirstOrDefault(n => n.Name == rule.Nic) : null
               let target = local?.Address ?? remote?.Address ?? built.Intent.Floating.FirstOrDefault(f => f.Address.Equals(rule.Floating))?.Address
               where target is not null
               from port in PublishedPort.Of(rule, spec, underlay, target, remote is null ? local?.Used6 : remote.Used6)
               select port,
        ];
        return built.Intent.Published.SequenceEqual(ports) ? built : built with { Intent = built.Intent with { Published = ports } };
    }

    /// <summary>Other programs give addresses of the prefix to their bridges, so an address of the host is no obstacle.</summary>
    private static RoutedIntent Routed(Network network, NodeIntent node, CatalogView view)
    {
        string? obstacle = network.Prefix6 is null ? null : ObstacleOf(node, isEncrypted: false) ?? (HostSubnets.HasIpv6 ? null : HostSubnets.NoIpv6);
        return RoutedIntent.Of(network, view, node.Uid) with { Prefix6 = obstacle is null ? network.Prefix6 : null, Obstacle6 = obstacle };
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

    /// <summary>
    /// Returns the peers ordered by node id. A peer stays while its daemon is suspected or dead. It is removed only if the member has left, or if its host does
    /// not answer either. An active node is a peer before it has reported on the network, so that one pass completes a new overlay.
    /// </summary>
    /// <param name="unaware">Their kernels may still have a deleted network with the same VNI, and its guests.</param>
    private static IEnumerable<PeerIntent> Peers(Network network, Dictionary<NodeId, HostWay> ways, NodeId[] unaware) =>
        from way in ways
        let vtep = Endpoint(network, way.Value)
        where vtep is not null && network.Spec.Nodes.Contains(way.Key) && !unaware.Contains(way.Key)
        orderby way.Key
        select new PeerIntent(vtep, way.Value.Fact.Name, way.Key);

    /// <summary>Returns the networks whose leases differ between two views.</summary>
    private static HashSet<NetworkUid> WithOtherLeases(CatalogView before, CatalogView now)
    {
        var change = new ListChange<LeaseFact>(LeasesOf(before), LeasesOf(now));
        LeaseFact[] changed = [.. change.Old, .. change.New];
        return [.. changed.Select(lease => lease.Network)];

        static ImmutableArray<LeaseFact> LeasesOf(CatalogView view) => view.Origins.GetValueOrDefault(NodeId.Raft)?.Leases ?? [];
    }

    private static IEnumerable<RemoteNicIntent> RemoteNics(Network network, IPNetwork? prefix, CatalogView view, Dictionary<NodeId, HostWay> ways)
    {
        foreach (HostedNic nic in view.NicsOf(network.Uid))
        {
            if (!ways.TryGetValue(nic.Node, out HostWay? way))
            {
                continue;
            }

            // The lease determines the address of the NIC. Until it has arrived here, use the address that the NIC's node published.
            IPAddress? address = view.Leases.TryGetValue(nic.Fact.AttachmentId, out LeaseFact? lease) ? lease.Address : nic.Fact.Address;
            if (address is not null && Endpoint(network, way) is { } vtep)
            {
                yield return new RemoteNicIntent(nic.Fact.Name, nic.Fact.Mac, address, vtep, way.Fact.Name)
                {
                    Address6 = prefix is { } six && nic.Fact.HasIpv6 ? Ipv6.AddressOf(six, address) : null,
                    NeverUsedIpv6 = nic.Fact.NeverUsedIpv6,
                    Aliases = nic.Fact.Aliases,
                };
            }
        }
    }

    private static IEnumerable<FloatingIntent> FloatingAddresses(Network network, NodeId self, CatalogView view, Dictionary<NodeId, HostWay> ways) =>
        from floating in view.FloatingOf(network.Uid)
        let vtep = ways.TryGetValue(floating.Node, out HostWay? way) ? Endpoint(network, way) : null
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
            NicFilter? filter = _groups.FilterOf(record.Name, open, Ipv6.BothOf(prefix, network.Spec.Gateway));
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
        Vlans = network.Spec.AllNodes ? record.Vlans : null,
        Aliases = record.Aliases,
        AsksHostServers = record is { Port: not null, Rest: not null },
        Move = isArriving ? record.PreparedFor : null,
        Filter = filter,
    };

    public static NicAttachment Attachment(AttachmentRecord record) =>
        record.Port is { } port ? new NicAttachment.Adopted(port)
        : record.Netns is null ? new NicAttachment.Tap(IsMultiQueue: record.Queues > 1)
        : new NicAttachment.Netns(record.Netns, record.Ifname!, record.NetnsIdentity);

    public static bool IsEncrypted(Network network) => network.Spec.Encryption == Encryption.Wireguard;

    /// <summary>Returns the tunnel address for frames to a node. For an encrypted network this is never the node's address on the underlay.</summary>
    private static IPAddress? Endpoint(Network network, HostWay way) => IsEncrypted(network) ? way.Secret : way.Fact.Vtep;

    /// <summary>Returns the names of nodes in an encrypted network that have no key or no address in the mesh yet.</summary>
    public static IEnumerable<string> WithoutKey(Network network, NodeId self, CatalogSnapshot catalog) => !IsEncrypted(network)
        ? []
        : catalog.View.ParticipantsOf(network.Uid)
            .Where(p => p.Node != self && HasNotLeft(p.Node, catalog) && MeshIntents.AddressOf(p.Node, catalog.View) is null)
            .Select(p => catalog.View.Nodes.TryGetValue(p.Node, out NodeFact? fact) && !fact.VxlanDisabled ? fact.Name : null)
            .OfType<string>();

    /// <summary>Returns null until the log has assigned an address in the transit network to this node.</summary>
    private static TransitIntent? Transit(NodeId self, CatalogView view, Dictionary<NodeId, HostWay> ways, bool hasIpv6)
    {
        if (!view.Mesh.TryGetValue(self, out IPAddress? own) || view.TransitRange is not { } range)
        {
            return null;
        }

        return new TransitIntent(
            TransitRange.AddressOf(range, own),
            [
                .. ways
                    .Where(w => w.Value.Fact.Has(Feature.Routing) && view.Mesh.ContainsKey(w.Key))
                    .OrderBy(w => w.Key)
                    .Select(w => new TransitPeer(w.Value.Fact.Name, w.Key, TransitRange.AddressOf(range, view.Mesh[w.Key]), w.Value.Fact.Vtep, w.Value.Secret)),
            ])
        {
            HasIpv6 = hasIpv6,
            Obstacle = view.AllNetworks.FirstOrDefault(n => n.Spec.Type != NetworkType.Bridge && HostSubnets.Overlap(n.Spec.Subnet, range)) is { } network
                ? $"the address range {range} of the nodes overlaps {network.Spec.Subnet} of network '{network.Name}'"
                : null,
        };
    }

    /// <summary>Returns the nodes to which frames may be sent. Returns the same object as last time if nothing has changed.</summary>
    private Dictionary<NodeId, HostWay> Ways(NodeId self, CatalogSnapshot catalog, HostObservations hosts)
    {
        Dictionary<NodeId, HostWay> ways = [];
        foreach ((NodeId node, NodeFact fact) in catalog.View.Nodes)
        {
            if (node != self && !fact.VxlanDisabled && HasNotLeft(node, catalog) && !hosts.IsGone(node))
            {
                ways[node] = new HostWay(fact, MeshIntents.AddressOf(node, catalog.View));
            }
        }

        return ways.Count == _ways.Count && ways.All(w => _ways.TryGetValue(w.Key, out HostWay? before) && before == w.Value) ? _ways : ways;
    }

    private static bool HasNotLeft(NodeId node, CatalogSnapshot catalog) => catalog.Gossip.Members.Find(node) is not { Status: MemberStatus.Left };
}
