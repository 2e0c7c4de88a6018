using System.Collections.Immutable;
using System.Globalization;
using System.Net;
using System.Net.NetworkInformation;
using System.Net.Sockets;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Naming;
using Kcore.Daemon.Dataplane.Entries;
using Kcore.Daemon.Dataplane.Mesh;
using Kcore.Daemon.Dataplane.Probes.Tunnels;
using Kcore.Daemon.Dataplane.Routing;

namespace Kcore.Daemon.Dataplane.Desired;

/// <summary>
/// Builds the desired state from an intent. The result depends only on the intent. Contradictions in the intent and values that the kernel would not accept
/// become refusals, not exceptions.
/// </summary>
internal sealed partial class DesiredStateBuilder
{
    private readonly NodeIntent _self;
    private readonly MeshIntent? _mesh;
    private readonly int _mtu;
    private readonly int _encryptedMtu;
    private readonly HashSet<string> _devices = new(StringComparer.Ordinal);
    private readonly HashSet<uint> _vnis = [];

    // The objects of the network that is being built.
    private readonly List<Wanted<Link>> _links = [];
    private readonly List<Wanted<KernelEntry>> _entries = [];
    private readonly List<Wanted<PortFlags>> _ports = [];
    private readonly List<Wanted<InterfaceAddress>> _addresses = [];
    private readonly List<Wanted<UplinkPort>> _uplinks = [];
    private readonly List<Wanted<TunnelEntry>> _tunnelEntries = [];
    private readonly List<Wanted<BridgeEntry>> _bridgeEntries = [];
    private readonly List<Wanted<Neighbour>> _neighbours = [];
    private readonly List<Wanted<GuestInterface>> _guests = [];
    private readonly List<Wanted<Sysctl>> _sysctls = [];
    private readonly List<Wanted<RemoteRoute>> _routes = [];
    private readonly List<IPAddress> _here = [];
    private readonly List<Refusal> _refusals = [];
    private readonly List<string> _spared = [];
    private readonly List<PublishedPort> _openPorts = [];
    private NftContribution? _nft;

    // The networks of an earlier result for the same node, by name.
    private readonly Dictionary<string, WantedNetwork> _last = new(StringComparer.Ordinal);

    // False if other nodes route now. Only the NICs of the earlier result are still valid then.
    private bool _hasSameRouters = true;

    // True if the objects of the network that is being built do not depend on other networks.
    private bool _isAlone;

    /// <param name="routers">See <see cref="DesiredState.Routers"/>.</param>
    private DesiredStateBuilder(
        NodeIntent self, MeshIntent? mesh, TransitIntent? transit, IReadOnlyDictionary<IPAddress, TransitPeer> routers)
    {
        _self = self;
        _mesh = mesh;
        _transit = transit;
        _routers = routers;
        _encryptedMtu = self.GuestMtu(isEncrypted: true);
        _mtu = self.GuestMtu(isEncrypted: false);
    }

    /// <param name="last">An earlier result. Its objects for unchanged overlays are used again.</param>
    public static DesiredState From(DataplaneIntent intent, DesiredState? last = null) =>
        (last is null ? null : WithChangedOverlays(intent, last)) ?? Build(intent, last);

    private static DesiredState Build(DataplaneIntent intent, DesiredState? last)
    {
        DesiredStateBuilder builder = new(intent.Self, intent.Mesh, intent.Transit, RoutersOf(intent.Transit));
        (NodeIntent, IPAddress?, TransitIntent?) node = (intent.Self with { DeletionsHeldBack = null }, intent.Mesh?.Address, intent.Transit);
        Dictionary<OverlayIntent, WantedNetwork> known = new(ReferenceEqualityComparer.Instance);
        builder._hasSameRouters = last?.Node == node;
        foreach (WantedNetwork network in last is not null && last.IsForSameNode(node) ? last.Networks : [])
        {
            if (network.Of is { } overlay)
            {
                known[overlay] = network;
                builder._last.TryAdd(overlay.Name, network);
            }
        }

        ImmutableArray<WantedNetwork>.Builder networks = ImmutableArray.CreateBuilder<WantedNetwork>();
        if (!intent.Self.VxlanDisabled)
        {
            foreach (OverlayIntent overlay in intent.Overlays.OrderBy(o => o.Name, StringComparer.Ordinal))
            {
                WantedNetwork? same = builder._hasSameRouters ? known.GetValueOrDefault(overlay) : null;
                networks.Add(same is not null && builder.CanKeep(overlay, same) ? same : builder.Add(overlay));
            }

            foreach (RoutedIntent routed in intent.Routed.OrderBy(r => r.Name, StringComparer.Ordinal))
            {
                networks.Add(builder.AddRouted(routed));
            }

            if (intent.Transit is { } transit)
            {
                networks.Add(builder.AddTransit(transit));
            }
        }

        foreach (LocalNetworkIntent network in intent.Locals.OrderBy(n => n.Name, StringComparer.Ordinal))
        {
            builder.AddLocal(network, intent);
            networks.Add(builder.Take());
        }

        if (!intent.ClusterPorts.IsEmpty)
        {
            networks.Add(builder.AddClusterPorts(intent.ClusterPorts));
        }

        networks.AddRange(intent.Self.Links is [] ? Array.Empty<WantedNetwork>() : [builder.AddLinks()]);
        if (intent.Self.Mesh is not null)
        {
            networks.Add(builder.AddRelay());
        }

        if (intent.Self.PublicNics.Count > 0)
        {
            // A public NIC needs rules also on a node without networks, such as a witness.
            builder._nft = new NftContribution("(host)", []);
            networks.Add(builder.Take());
        }

        networks.AddRange(builder.AddUnreachableRoutes(intent));
        return new DesiredState
        {
            Of = intent,
            Node = node,
            Routers = builder._routers,
            Networks = networks.DrainToImmutable(),
            NftShared =
            [
                .. intent.VtepMembers.Concat(intent.Mesh is null ? [] : intent.Mesh.Peers.Select(p => p.Address)).Select(Plain)
                    .Select(v => (v.AddressFamily == AddressFamily.InterNetworkV6 ? "inet vteps6" : "inet vteps4", v.ToString())),
                (NftSkeleton.Vnis, PathPacket.Vni.ToString(CultureInfo.InvariantCulture)),
                .. TunnelSourceFilter.Elements(intent),
                .. ArpFilter.Elements(intent.Self),
            ],
            NftHost =
                [.. NodeAddresses.Elements(intent.NodeAddresses), .. EntranceFilter.Elements(intent), .. ExitFilter.Elements(intent.Self)],
            NftGroups = intent.Groups.Shared,
            DeletionsHeldBack = intent.Self.DeletionsHeldBack,
        };
    }

    private WantedNetwork AddClusterPorts(ImmutableArray<ClusterPortIntent> ports)
    {
        _sysctls.Add(new(new Sysctl(Sysctl.Forwarding, "1", null), new Origin(ClusterPortIntent.Name, null, "the address of the cluster forwards ports")));
        _nft = new NftContribution(ClusterPortIntent.Name, [.. ports.SelectMany(p => p.Elements)]);
        return Take();
    }

    /// <summary>Returns true if no other network has taken the VNI or the device names, and reserves them.</summary>
    private bool CanKeep(OverlayIntent overlay, WantedNetwork made)
    {
        if (_vnis.Contains(overlay.Vni) || Devices().Any(_devices.Contains) || made.Published.Any(p => _published.Contains(p.Key)))
        {
            return false;
        }

        _vnis.Add(overlay.Vni);
        _devices.UnionWith(Devices());
        _published.UnionWith(made.Published.Select(p => p.Key));
        return true;

        IEnumerable<string> Devices() => made.Links.Select(l => l.Value.Name).Concat(made.Nics.Select(n => n.Nic!.Device));
    }

    private WantedNetwork Add(OverlayIntent overlay)
    {
        if (Impossible(overlay) is { } reason)
        {
            _refusals.Add(new Refusal(overlay.Name, null, Blocks: true, "network", overlay.Bridge, reason) { IsPending = overlay.Encrypted && _mesh is null });
            _spared.AddRange([overlay.Bridge, overlay.VxlanDevice, .. overlay.LocalNics.Select(n => n.Device)]);
            _nft = RulesOfRefused(overlay.Name, overlay.LocalNics);
            return Take() with { Overlap = overlay.Overlap };
        }

        _isAlone = true;
        _vnis.Add(overlay.Vni);
        _devices.Add(overlay.Bridge);
        _devices.Add(overlay.VxlanDevice);
        ImmutableArray<WantedNetwork> nics = AddNics(overlay, _last.GetValueOrDefault(overlay.Name), [], []);
        AddOverlay(overlay);
        WantedNetwork own = Take() with { Overlap = overlay.Overlap };
        _published.UnionWith(own.Published.Select(p => p.Key));
        return WithRemote(own, overlay, nics) with { Of = _isAlone ? overlay : null };
    }

    /// <summary>Returns the objects that were added since the last call, as one network.</summary>
    private WantedNetwork Take()
    {
        WantedNetwork network = new()
        {
            Links = All(_links),
            Entries = All(_entries),
            Ports = All(_ports),
            Addresses = All(_addresses),
            Uplinks = All(_uplinks),
            TunnelEntries = All(_tunnelEntries),
            BridgeEntries = All(_bridgeEntries),
            Neighbours = All(_neighbours),
            Guests = All(_guests),
            Sysctls = All(_sysctls),
            Routes = All(_routes),
            GuestsHere = All(_here),
            Nft = _nft,
            Published = All(_openPorts),
            Refusals = All(_refusals),
            SparedDevices = All(_spared),
        };
        _nft = null;
        return network;

        static ImmutableArray<T> All<T>(List<T> added)
        {
            ImmutableArray<T> all = [.. added];
            added.Clear();
            return all;
        }
    }

    /// <summary>Removes the zone and converts IPv4-mapped IPv6 addresses, because nft accepts neither in set elements.</summary>
    private static IPAddress Plain(IPAddress address) =>
        address.IsIPv4MappedToIPv6 ? address.MapToIPv4() : new IPAddress(address.GetAddressBytes());

    /// <summary>Adds what the network needs apart from its NICs and its peers.</summary>
    private void AddOverlay(OverlayIntent overlay)
    {
        Origin origin = new(overlay.Name, null, $"network {overlay.Name} is on this node");
        int mtu = overlay.Encrypted ? _encryptedMtu : _mtu;
        PhysicalAddress gatewayMac = KernelFacts.GatewayMac(overlay.Vni);
        string alias = KernelFacts.Alias($"net={overlay.Name} uid={overlay.Uid:x32}");
        _links.Add(new(new Link.Bridge(overlay.Bridge, mtu, Up: true, alias, gatewayMac) { HasIpv6 = overlay.Prefix6 is not null }, origin));
        AddTunnel(overlay.VxlanDevice, overlay.Vni, mtu, alias, LocalEnd(overlay), overlay.Bridge, origin);
        AddLongName(overlay.Name, overlay.Bridge, origin);
        _ports.Add(new(new PortFlags(overlay.VxlanDevice, Learning: false, Locked: false, NeighSuppress: !Announces(overlay)), origin));
        _addresses.Add(new(new InterfaceAddress(overlay.Bridge, overlay.Gateway, overlay.PrefixLength), origin));
        AddSysctls(overlay.Name, overlay.Bridge, overlay.OutboundNat, overlay.Prefix6, origin);
        SilenceIPv6(overlay.VxlanDevice, origin);
        if (IsRouted(overlay))
        {
            AddOwnRoute(overlay, origin);
        }

        AddIpv6(overlay, origin);
        _here.AddRange(overlay.Floating.Where(f => f.Vtep is null).Select(f => f.Address));
        AddNft(overlay, gatewayMac);
    }

    /// <summary>
    /// True if a guest on this node may announce a floating address (VRRP). A port with neigh_suppress does not pass gratuitous ARP on, so guests of other nodes
    /// would keep the old MAC until their ARP entry expires.
    /// </summary>
    private static bool Announces(OverlayIntent overlay) => overlay.LocalNics.Any(n => n.AllowSpoofing);

    private void AddTunnel(string device, uint vni, int mtu, string alias, IPAddress local, string? master, Origin origin) => _links.Add(new(
        new Link.Vxlan(device, mtu, Up: true, alias, KernelFacts.TunnelMac(_self.Uid, vni), vni, KernelFacts.VxlanPort, local, Learning: false, master), origin));

    private IPAddress LocalEnd(OverlayIntent overlay) => overlay.Encrypted ? _mesh!.Address : _self.Vtep;

    private string? Impossible(OverlayIntent overlay)
    {
        int bits = overlay.Gateway.GetAddressBytes().Length * 8;
        return (overlay, this) switch
        {
            _ when !DeviceName.IsUsable(overlay.Bridge) => $"\"{overlay.Bridge}\" cannot be a device name",
            _ when !DeviceName.IsUsable(overlay.VxlanDevice) => $"\"{overlay.VxlanDevice}\" cannot be a device name",
            _ when overlay.Vni is 0 or > 0xff_ffff => $"VNI {overlay.Vni} is outside 1..16777215",
            _ when overlay.PrefixLength < 1 || overlay.PrefixLength > bits => $"prefix length {overlay.PrefixLength} is outside 1..{bits}",
            _ when overlay.Encrypted && _mesh is null => "the Raft log has not assigned an address in the encrypted mesh to this node yet",
            _ when overlay.Encrypted && MeshPool.Contains(Plain(_self.Vtep)) => $"this node's address {_self.Vtep} lies in {MeshPool.Text}, which is kept for the encrypted mesh",
            _ when _vnis.Contains(overlay.Vni) => $"VNI {overlay.Vni} is used by another network of this node",
            _ when _devices.Contains(overlay.Bridge) || _devices.Contains(overlay.VxlanDevice) || overlay.Bridge == overlay.VxlanDevice =>
                $"device {overlay.Bridge} or {overlay.VxlanDevice} is used by another network of this node",
            _ => null,
        };
    }

    /// <summary>Adds the full name of the bridge as an alternative name if it was too long for a device name. Alternative names can have 127 bytes.</summary>
    private void AddLongName(string network, string bridge, Origin origin)
    {
        string name = $"kbr-{network}";
        if (name != bridge && name.Length <= 127 && name.All(c => char.IsAsciiLetterOrDigit(c) || c is '.' or '-' or '_'))
        {
            _entries.Add(new(new AltName(bridge, name), origin));
        }
    }

    private void AddSysctls(string network, string bridge, bool outboundNat, IPNetwork? prefix, Origin origin)
    {
        if (outboundNat)
        {
            // Add the setting for each network, so that it stays wanted if one of the networks is left alone.
            _sysctls.Add(new(new Sysctl(Sysctl.Forwarding, "1", null), origin with { Reason = $"network {network} has outbound NAT" }));
        }

        // Use loose reverse path filtering, because answers to a guest's packet may use another device.
        _sysctls.Add(new(new Sysctl($"net/ipv4/conf/{bridge}/rp_filter", "2", bridge), origin));
        // Answer ARP requests only for addresses of this bridge, not for other addresses of the host.
        _sysctls.Add(new(new Sysctl($"net/ipv4/conf/{bridge}/arp_ignore", "1", bridge), origin));
        if (prefix is null)
        {
            SilenceIPv6(bridge, origin);
        }
        else
        {
            EnableIpv6(bridge, origin);
        }
    }

    /// <summary>
    /// Disables IPv6 of the host on the device. The host does not need it there, and its router and multicast messages would be flooded to every peer.
    /// </summary>
    private void SilenceIPv6(string device, Origin origin) =>
        _sysctls.Add(new(new Sysctl($"net/ipv6/conf/{device}/disable_ipv6", "1", device), origin));
}
