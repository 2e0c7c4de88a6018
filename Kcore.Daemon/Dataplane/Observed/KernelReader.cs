using System.Collections.Frozen;
using System.Collections.Immutable;
using System.Globalization;
using System.Net;
using System.Net.NetworkInformation;
using System.Net.Sockets;
using Kcore.Daemon.Attachments;
using Kcore.Daemon.Catalog.Naming;
using Kcore.Daemon.Dataplane.Apply;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Dataplane.Entries;
using Kcore.Daemon.Dataplane.Hosts;
using Kcore.Daemon.Dataplane.Mesh;
using Kcore.Daemon.Dataplane.Routing;
using Kcore.Daemon.Programs;
using Kcore.Netlink;
using Kcore.Netlink.Route;

namespace Kcore.Daemon.Dataplane.Observed;

/// <summary>Kernel dumps → observed state. Reads only.</summary>
internal sealed partial class KernelReader(
    HomeNamespace home, RouteSocket socket, SysctlFiles sysctls, UplinkJournal uplinks, TimeProvider time, CheckedSubnets? subnets = null)
{
    private const string BridgeNetfilter = "net/bridge/bridge-nf-call-iptables";

    private readonly ForwardingReader _forwarding = new(socket);
    private readonly TakenPortReader _takenPorts = new(home, time);

    private IReadOnlyDictionary<int, LinkEntries> _neighbours4 = new Dictionary<int, LinkEntries>();
    private IReadOnlyDictionary<int, LinkEntries> _neighbours6 = new Dictionary<int, LinkEntries>();
    private Dictionary<int, KnownNeighbours> _neighbours = [];

    // The senders behind ports of other programs, by the identity of the port. The bridge forgets them after five minutes, and the entry of a guest that was on
    // another node before is corrected immediately.
    private Dictionary<string, ImmutableArray<PhysicalAddress>> _heard = [];

    private RouteTable _main = RouteTable.Empty;
    private RouteTable _local = RouteTable.Empty;
    private RouteTable _secret = RouteTable.Empty;

    // The devices of the remote routes. The name is null if the device does not belong to Kcore.
    private (int Index, string? Name)[] _routeDevices = [];
    private ImmutableArray<RouteInfo> _hostRoutes = [];
    private ImmutableArray<RemoteRoute> _remoteRoutes = [];
    private ImmutableArray<UnreachableRoute> _unreachable = [];

    // Empty while no network has IPv6. Then the kernel is not asked for them.
    private ImmutableArray<RemoteRoute> _remoteRoutes6 = [];
    private RouteTable _main6 = RouteTable.Empty;
    private RouteTable _secret6 = RouteTable.Empty;

    private sealed record KnownNeighbours(string Device, LinkEntries V4, LinkEntries V6, ImmutableArray<Neighbour> Ours);

    /// <param name="desired">Determines which settings and guests are read. It has no other influence.</param>
    /// <param name="nft">The tables of Kcore. The caller reads them only if they may have changed.</param>
    /// <exception cref="NetlinkException">The kernel could not be read.</exception>
    public ObservedState Read(DesiredState desired, NftTables? nft)
    {
        IReadOnlyList<LinkInfo> links = socket.DumpLinks();
        Dictionary<int, LinkInfo> byIndex = links.ToDictionary(l => l.Index);
        Dictionary<int, Link> owned = new(links.Count);
        foreach (LinkInfo info in links)
        {
            if (AsOwned(info, byIndex) is { } link)
            {
                owned[info.Index] = link;
            }
        }

        Dictionary<string, LinkInfo> byName = links.ToDictionary(l => l.Name, StringComparer.Ordinal);
        foreach (Link.Adopted port in Adopted(desired, byName))
        {
            owned[byName[port.Name].Index] = port;
        }

        UplinkPort[] ports = [.. links.Where(l => !owned.ContainsKey(l.Index) && l.Master is { } m && owned.ContainsKey(m)).Select(l => new UplinkPort(l.Name, owned[l.Master!.Value].Name, l.IsUp))];
        LinkInfo[] ownedInfos = [.. links.Where(l => owned.ContainsKey(l.Index))];
        IReadOnlyDictionary<string, DeviceForwarding> forwarding = _forwarding.Read(byIndex, owned);
        Dictionary<string, string> values = ReadSettings(desired, byName);
        IReadOnlyList<AddressInfo> allAddresses = socket.DumpAddresses();
        ImmutableArray<(InterfaceAddress Address, int LinkIndex)> addresses = OwnAddresses(allAddresses, owned);
        bool hasIpv6 = addresses.Select(a => a.Address).Concat(desired.Addresses.Select(a => a.Value)).Any(a => a.Local.AddressFamily == AddressFamily.InterNetworkV6);
        IReadOnlyList<RouteInfo> routes = ReadRoutes(byIndex, owned, hasIpv6);
        ImmutableHashSet<IPNetwork> checkedSubnets = subnets?.Update(desired, addresses.Select(a => a.Address)) ?? [];
        RuleInfo[] allRules = ReadRules(hasIpv6);
        RoutingRule[] rules = [.. OwnRules(allRules)];
        HashSet<int> used =
        [
            .. allAddresses.Where(a => !a.Address.IsIPv6LinkLocal).Select(a => a.LinkIndex),
            .. links.Where(l => l is { Kind: not "veth", LinkNamespaceId: null } && !owned.ContainsKey(l.Index)).Select(l => l.LinkedIndex).OfType<int>(),
        ];
        return new ObservedState
        {
            Owned = new NetworkState
            {
                Links = [.. owned.Values],
                Ports = [.. links.Where(l => l.Port is not null && (owned.ContainsKey(l.Index) || owned.ContainsKey(l.Master ?? 0))).Select(l => Flags(l.Name, l.Port!))],
                Uplinks = [.. ports],
                Addresses = [.. addresses.Select(a => a.Address)],
                Forwarding = forwarding,
                Neighbours = ReadNeighbours(owned),
                Sysctls = AsSeen(desired, values),
                Routes = addresses.IsEmpty ? [] : _remoteRoutes,
                Entries =
                [
                    .. ownedInfos.SelectMany(l => l.AltNames.Select(a => new AltName(l.Name, a))),
                    .. rules,
                    .. Gates(desired, byIndex),
                    .. _unreachable,
                    .. allRules.Where(SkipRule.IsOne).Select(rule => new SkipRule(rule)),
                    .. VlanReader.Routes(desired, rules, socket, byIndex),
                    .. VlanReader.Memberships(desired, socket, byName),
                ],
                Nft = nft,
            },
            GuestPorts = [.. GuestPorts(desired, links, owned)],
            Foreign = [.. links.Where(l => !owned.ContainsKey(l.Index)).Select(l => AsForeign(l, byIndex) with { IsUsedByHost = used.Contains(l.Index) })],
            RememberedUplinks = uplinks.Before,
            Host = desired.Addresses.IsEmpty ? HostReach.Nothing : HostReach.Of(byIndex, allAddresses, routes, NameServers()) with
            {
                AbsentAddresses = desired.Networks.SelectMany(n => n.Published).Select(p => p.External).Except(allAddresses.Select(a => a.Address)).ToFrozenSet(),
                CheckedSubnets = checkedSubnets,
                GuestExits = GuestExits.Read(desired, socket, byName, byIndex),
            },
            TakenPorts = _takenPorts.Read(desired),
            DefaultRouteDevices = desired.Uplinks.IsEmpty ? FrozenSet<string>.Empty : DefaultRoutes(routes, byIndex),
            Indexes = byName.ToDictionary(l => l.Key, l => l.Value.Index, StringComparer.Ordinal),
            // Skip devices that are down, because they have no routes, and devices in a VRF, because their routes are in another table.
            LostRoutes = [.. AddressRoutes.Missing(addresses.Where(a => byIndex[a.LinkIndex] is { IsUp: true, Master: null }), routes)],
            Guests = ReadGuests(desired, byName),
            EarlierRules = [.. allRules.Where(SkipRule.Skips)],
            AbsentSysctls = Absent(desired, values),
            RememberedSysctls = sysctls.Remembered,
            OwnForwarding =
            [
                .. ((string[])[Sysctl.Forwarding, Sysctl.Forwarding6])
                    .Where(s => (sysctls.Remembered.GetValueOrDefault(s) ?? values.GetValueOrDefault(s)) == "0"),
            ],
            IsIpv6Router = values.GetValueOrDefault(Sysctl.Forwarding6) == "1" && !sysctls.Remembered.ContainsKey(Sysctl.Forwarding6),
            BridgedFramesPassFirewall = values.GetValueOrDefault(BridgeNetfilter) == "1",
            Advisories = [.. Advisories(ownedInfos, values.GetValueOrDefault(BridgeNetfilter) == "1", desired.Of?.Routed ?? [])],
        };
    }

    /// <summary>Returns whether the bridge has received a frame from a port of another program. True if that is unknown, for example because the port is gone.</summary>
    public bool HasReceived(int port)
    {
        try
        {
            return socket.DumpFdb(port).Any(e => !e.State.HasFlag(NeighbourState.Permanent));
        }
        catch (NetlinkException)
        {
            return true;
        }
    }

    /// <summary>Returns the wanted devices of other programs that are still ports of their bridges.</summary>
    private static IEnumerable<Link.Adopted> Adopted(DesiredState desired, Dictionary<string, LinkInfo> byName) =>
        from wanted in desired.Links.Select(l => l.Value).OfType<Link.Adopted>()
        where byName.GetValueOrDefault(wanted.Name) is { Group: not KcoreMark.LinkGroup } port && GuestPort.IdentityOf(port.Index) == wanted.Identity
            && byName.GetValueOrDefault(wanted.Master!) is { Group: KcoreMark.LinkGroup } bridge && port.Master == bridge.Index
        select wanted;

    /// <summary>A port on which another program has the hooks can get no gate, so a wanted one counts as present there.</summary>
    private IEnumerable<PortGate> Gates(DesiredState desired, Dictionary<int, LinkInfo> links) =>
        from hooks in socket.DumpFilterHooks()
        where links.ContainsKey(hooks.LinkIndex)
        let gate = new PortGate(links[hooks.LinkIndex].Name)
        where hooks.HasOutgoing ? socket.HasGate(hooks.LinkIndex) : desired.Entries.Any(entry => entry.Value == gate)
        select gate;

    /// <summary>Returns the wanted array itself if the kernel has all of its values. The planner then need not compare them.</summary>
    private static ImmutableArray<Sysctl> AsSeen(DesiredState desired, Dictionary<string, string> values) =>
        desired.Settings.All(s => values.GetValueOrDefault(s.Path) == s.Value)
            ? desired.Settings
            : [.. desired.Settings.Where(s => values.ContainsKey(s.Path)).Select(s => s with { Value = values[s.Path] })];

    private static FrozenSet<string> Absent(DesiredState desired, Dictionary<string, string> values) =>
        desired.Settings.Select(s => s.Path).Where(p => !values.ContainsKey(p)).ToFrozenSet(StringComparer.Ordinal);

    private static FrozenDictionary<string, GuestView> ReadGuests(DesiredState desired, Dictionary<string, LinkInfo> byName) => desired.Guests.ToFrozenDictionary(
        g => g.Value.HostDevice,
        g => GuestReader.Read(g.Value, byName.GetValueOrDefault(g.Value.HostDevice)),
        StringComparer.Ordinal);

    /// <summary>Returns the TAP devices and veth ends of other programs on bridges of Kcore.</summary>
    private List<GuestPort> GuestPorts(DesiredState desired, IReadOnlyList<LinkInfo> links, Dictionary<int, Link> owned)
    {
        List<GuestPort> ports = [];
        Dictionary<string, ImmutableArray<PhysicalAddress>> heard = [];
        foreach (LinkInfo link in links.Where(l => l.Kind is "tun" or "veth" && !owned.ContainsKey(l.Index)))
        {
            if (link.Master is { } master && owned.GetValueOrDefault(master) is Link.Bridge bridge && !desired.Uplinks.Any(u => u.Value.Device == link.Name))
            {
                string identity = GuestPort.IdentityOf(link.Index);
                heard[identity] = [.. _heard.GetValueOrDefault(identity, []).Concat(_forwarding.HeardAt(link.Index, master)).Distinct().Take(GuestPort.HeardMax)];
                ImmutableArray<NeighbourInfo> known = heard[identity].IsEmpty ? [] : _neighbours4.GetValueOrDefault(master, LinkEntries.None).Entries();
                ports.Add(new GuestPort(
                    bridge.Name,
                    link.Name,
                    identity,
                    link.Kind == "tun",
                    link.Mac ?? PhysicalAddress.None,
                    [.. heard[identity].Select(mac => new GuestPort.Guest(mac, known.FirstOrDefault(n => mac.Equals(n.Mac))?.Destination))]));
            }
        }

        _heard = heard;
        return ports;
    }

    /// <summary>
    /// Reads the wanted settings. Those of devices are part of the device list, because opening a file for each of them would take longer than the rest of the
    /// read.
    /// </summary>
    private Dictionary<string, string> ReadSettings(DesiredState desired, Dictionary<string, LinkInfo> byName)
    {
        Dictionary<string, string> told = new(desired.Settings.Length + 1, StringComparer.Ordinal);
        List<string> files = [BridgeNetfilter];
        foreach (Sysctl setting in desired.Settings)
        {
            LinkInfo? link = setting.Device is { } device ? byName.GetValueOrDefault(device) : null;
            if (link is not null && Told(setting, link.Settings) is { } value)
            {
                told[setting.Path] = value.ToString(CultureInfo.InvariantCulture);
            }
            else if (setting.Device is null || link is not null)
            {
                files.Add(setting.Path);
            }
        }

        foreach ((string path, string value) in sysctls.Read(files.Distinct(StringComparer.Ordinal).ToArray()))
        {
            told[path] = value;
        }

        return told;
    }

    private static int? Told(Sysctl setting, LinkSettings of) => setting.Path.AsSpan(setting.Path.LastIndexOf('/') + 1) switch
    {
        "rp_filter" => of.ReversePathFilter,
        "arp_ignore" => of.ArpIgnore,
        "accept_ra" => of.AcceptRouterAdvertisements,
        "disable_ipv6" => of.DisableIpv6,
        _ => null,
    };

    /// <summary>
    /// Returns the device if it belongs to Kcore. It must have the device group that Kcore sets and a known kind. For some kinds the name must match as well.
    /// </summary>
    private static Link? AsOwned(LinkInfo info, Dictionary<int, LinkInfo> byIndex)
    {
        if (info.Group != KcoreMark.LinkGroup)
        {
            return null;
        }

        string? master = info.Master is { } index && byIndex.TryGetValue(index, out LinkInfo? bridge) ? bridge.Name : null;
        PhysicalAddress mac = info.Mac ?? PhysicalAddress.None;
        return info.Kind switch
        {
            "bridge" when info.Name.StartsWith("kb", StringComparison.Ordinal) =>
                new Link.Bridge(info.Name, info.Mtu, info.IsUp, info.Alias, mac)
                {
                    HasIpv6 = info.Settings is { AddressGeneration: 1, DisableIpv6: not 1 },
                },
            "vxlan" when info.Name.StartsWith(DerivedNames.TunnelNames, StringComparison.Ordinal) && info.Vxlan is { } v =>
                new Link.Vxlan(info.Name, info.Mtu, info.IsUp, info.Alias, mac, v.Vni, v.Port, v.Local, v.Learning, master),
            "vlan" when info.Vlan is { } v => new Link.Vlan(
                info.Name, info.Mtu, info.IsUp, info.Alias,
                info.LinkedIndex is { } parent && byIndex.TryGetValue(parent, out LinkInfo? carrier) ? carrier.Name : null, v.Id, master),
            "tun" when info.Name != MeshIntent.Device =>
                new Link.Tap(info.Name, info.Mtu, info.IsUp, info.Alias, master, info.IsMultiQueue)
                {
                    Owner = info.TapOwner,
                    IsOpen = info.IsTapOpen,
                },
            "veth" => new Link.Veth(info.Name, info.Mtu, info.IsUp, info.Alias, master),
            _ => null,
        };
    }

    private RuleInfo[] ReadRules(bool hasIpv6) => [.. socket.DumpRules(), .. hasIpv6 ? socket.DumpRules(AddressFamily.InterNetworkV6) : []];

    private static IEnumerable<RoutingRule> OwnRules(RuleInfo[] all) => all
        .Where(r => r is { Priority: RoutingRule.Priority, Incoming: not null } && (r.Table == TransitIntent.SecretTable || VlanRoute.IsTable(r.Table)))
        .Select(r => new RoutingRule(r.Incoming!, r.Table, r.IsIpv6));

    /// <summary>Reads the main and the local routing table. Routes to guests of other nodes are stored separately.</summary>
    private IReadOnlyList<RouteInfo> ReadRoutes(Dictionary<int, LinkInfo> links, Dictionary<int, Link> owned, bool hasIpv6)
    {
        bool hasChanged6 = ReadRoutes6(links, owned, hasIpv6);
        RouteTable main = socket.DumpRoutes(RouteSpec.MainTable, _main), secret = socket.DumpRoutes(TransitIntent.SecretTable, _secret);
        if (hasChanged6 || !ReferenceEquals(main, _main) || !ReferenceEquals(secret, _secret) || _routeDevices.Any(d => NameOf(d.Index) != d.Name))
        {
            ILookup<bool, RouteInfo> routes = main.Routes.ToLookup(r => r.Protocol == KcoreMark.Protocol);
            _hostRoutes = [.. routes[false]];
            _unreachable = [.. routes[true].Where(UnreachableRoute.IsOne).Select(r => new UnreachableRoute(r.Destination))];
            RouteInfo[] remote = [.. routes[true].Concat(secret.Routes).Where(r => r is { LinkIndex: not null, PreferredSource: not null })];
            _remoteRoutes =
            [
                .. Remote(remote, links, owned),
                .. _remoteRoutes6,
            ];
            _routeDevices = [.. remote.Select(r => r.LinkIndex!.Value).Distinct().Select(i => (i, NameOf(i)))];
        }

        (_main, _secret) = (main, secret);
        _local = socket.DumpRoutes(RouteSpec.LocalTable, _local);
        return [.. _hostRoutes, .. _local.Routes];

        string? NameOf(int index) => owned.TryGetValue(index, out Link? link) ? link.Name : null;
    }

    /// <summary>
    /// Reads the IPv6 routes to guests of other nodes. Routes from router advertisements expire, so the tables change without an event. The result is therefore
    /// compared as well.
    /// </summary>
    /// <returns>True if these routes have changed.</returns>
    private bool ReadRoutes6(Dictionary<int, LinkInfo> links, Dictionary<int, Link> owned, bool hasIpv6)
    {
        _main6 = hasIpv6 ? socket.DumpRoutes(RouteSpec.MainTable, _main6, AddressFamily.InterNetworkV6) : RouteTable.Empty;
        _secret6 = hasIpv6 ? socket.DumpRoutes(TransitIntent.SecretTable, _secret6, AddressFamily.InterNetworkV6) : RouteTable.Empty;
        RemoteRoute[] remote =
            [.. Remote(_main6.Routes.Where(r => r.Protocol == KcoreMark.Protocol).Concat(_secret6.Routes).Where(r => r is { LinkIndex: not null, PreferredSource: not null }), links, owned)];
        bool hasChanged = !remote.AsSpan().SequenceEqual(_remoteRoutes6.AsSpan());
        _remoteRoutes6 = hasChanged ? [.. remote] : _remoteRoutes6;
        return hasChanged;
    }

    private static IEnumerable<RemoteRoute> Remote(IEnumerable<RouteInfo> routes, Dictionary<int, LinkInfo> links, Dictionary<int, Link> owned) => routes
        .Where(r => owned.ContainsKey(r.LinkIndex!.Value))
        .Select(r => new RemoteRoute(r.Destination, r.Gateway, links[r.LinkIndex!.Value].Name, r.PreferredSource!, r.Table));

    private static FrozenSet<string> DefaultRoutes(IReadOnlyList<RouteInfo> routes, Dictionary<int, LinkInfo> byIndex) => routes
        .Where(r => r is { IsDefault: true, Table: RouteSpec.MainTable })
        .SelectMany(r => r.NextHops.Select(h => (int?)h.LinkIndex).Append(r.LinkIndex))
        .Where(i => i is not null && byIndex.ContainsKey(i.Value))
        .Select(i => byIndex[i!.Value].Name)
        .ToFrozenSet(StringComparer.Ordinal);

    private static ForeignLink AsForeign(LinkInfo info, Dictionary<int, LinkInfo> byIndex) => new(
        info.Name,
        info.Kind ?? "",
        info.Vxlan is { CollectMetadata: false } vxlan ? vxlan.Vni : null,
        info.Vxlan?.Port,
        info is { Kind: "tun", Group: 0, Master: null },
        info.AltNames)
    {
        Up = info.IsUp,
        HasCarrier = info.Flags.HasFlag(LinkFlags.LowerUp),
        FiltersVlans = info.Bridge is { FiltersVlans: true },
        AcceptsRouters = info.Settings.AcceptRouterAdvertisements == 1,
        Master = info.Master is { } master && byIndex.TryGetValue(master, out LinkInfo? of) ? of.Name : null,
    };

    private static PortFlags Flags(string device, BridgePortInfo port) => new(
        device, port.Learning, port.Locked, port.NeighbourSuppress, port.Isolated,
        port is { UnicastFlood: true, MulticastFlood: true, BroadcastFlood: true });

    private static IEnumerable<IPAddress> NameServers() => HostReach.NameServersOf(ResolvConf.Read(), ResolvConf.Read(ResolvConf.BehindStubPath));

    private static ImmutableArray<(InterfaceAddress Address, int LinkIndex)> OwnAddresses(IReadOnlyList<AddressInfo> all, Dictionary<int, Link> owned) =>
    [
        .. all
            .Where(a => a.Protocol == KcoreMark.Protocol && owned.ContainsKey(a.LinkIndex))
            .Select(a => (new InterfaceAddress(owned[a.LinkIndex].Name, a.Address, a.PrefixLength), a.LinkIndex)),
    ];

    /// <summary>Reads the neighbours that Kcore set, by device. Unchanged devices are not parsed again.</summary>
    private Dictionary<string, ImmutableArray<Neighbour>> ReadNeighbours(Dictionary<int, Link> owned)
    {
        _neighbours4 = socket.DumpNeighbours(AddressFamily.InterNetwork, _neighbours4);
        _neighbours6 = socket.DumpNeighbours(AddressFamily.InterNetworkV6, _neighbours6);
        Dictionary<int, KnownNeighbours> known = new(owned.Count);
        foreach ((int index, Link link) in owned)
        {
            LinkEntries v4 = _neighbours4.GetValueOrDefault(index, LinkEntries.None), v6 = _neighbours6.GetValueOrDefault(index, LinkEntries.None);
            known[index] = _neighbours.TryGetValue(index, out KnownNeighbours? last) && ReferenceEquals(last.V4, v4) && ReferenceEquals(last.V6, v6) && last.Device == link.Name
                ? last
                : new KnownNeighbours(link.Name, v4, v6, OwnNeighbours(link.Name, v4.Entries().Concat(v6.Entries())));
        }

        _neighbours = known;
        return known.Values.Where(k => !k.Ours.IsEmpty).ToDictionary(k => k.Device, k => k.Ours, StringComparer.Ordinal);
    }

    private static ImmutableArray<Neighbour> OwnNeighbours(string device, IEnumerable<NeighbourInfo> all) =>
    [
        .. from entry in all
           where entry is { Protocol: KcoreMark.Protocol, Mac: not null, Destination: not null }
               && entry.State.HasFlag(NeighbourState.Permanent)
           select new Neighbour(device, entry.Destination!, entry.Mac!),
    ];

    /// <param name="bridgedPasses">See <see cref="ObservedState.BridgedFramesPassFirewall"/>.</param>
    internal static IEnumerable<Advisory> Advisories(LinkInfo[] owned, bool bridgedPasses, ImmutableArray<RoutedIntent> routed)
    {
        // The answer of a pod on the same bridge must pass connection tracking, which gives it the address of the Service again.
        if (!bridgedPasses && routed is [var pods, ..])
        {
            string key = $"pods of network {pods.Name} do not reach pods of this host through a Service of Kubernetes";
            yield return new Advisory(key, key, "load the kernel module br_netfilter, and set net.bridge.bridge-nf-call-iptables to 1");
        }

        if (owned.Length > 0 && bridgedPasses && routed.IsEmpty)
        {
            yield return new Advisory(
                "bridged frames pass the host's firewall (net.bridge.bridge-nf-call-iptables is #)",
                "bridged frames pass the host's firewall (net.bridge.bridge-nf-call-iptables is 1): "
                    + "a foreign drop rule in forward also drops traffic between guests");
        }

        foreach (LinkInfo link in owned)
        {
            if (link.Bridge is { Stp: true } or { ForwardDelay: > 0 })
            {
                string key = $"{link.Name} has spanning tree or a forward delay, which another program enabled";
                yield return new Advisory(key, $"{key}: guests may wait 30 s for the network") { Bridge = link.Name };
            }

            if (link.Bridge is { MulticastSnooping: true })
            {
                string key = $"{link.Name} has multicast snooping, which another program enabled";
                yield return new Advisory(key, $"{key}: IPv6 neighbour discovery may stop") { Bridge = link.Name };
            }
        }
    }
}
