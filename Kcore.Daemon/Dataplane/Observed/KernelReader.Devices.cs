using System.Collections.Immutable;
using System.Net.NetworkInformation;
using System.Net.Sockets;
using Kcore.Daemon.Catalog.Networks;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Dataplane.Entries;
using Kcore.Netlink;
using Kcore.Netlink.Route;

namespace Kcore.Daemon.Dataplane.Observed;

/// <summary>Reads single devices of overlays and of their NICs.</summary>
internal sealed partial class KernelReader
{
    /// <summary>Reads only some devices. The rest of the state is missing in the result, so only they can be compared with it.</summary>
    /// <param name="desired">The wanted state of the devices.</param>
    /// <param name="devices">The devices, including those that must be deleted.</param>
    /// <param name="listed">The NICs' devices that may have unknown forwarding entries. Of the others, only the NIC's is read.</param>
    /// <param name="neighbours">The neighbours that Kcore has set for these NICs. They are read only together with their bridge.</param>
    /// <param name="others">Further devices, of which only the index is needed.</param>
    /// <exception cref="NetlinkException">The kernel could not be read.</exception>
    public ObservedState ReadDevices(
        DesiredState desired, IEnumerable<string> devices, IEnumerable<string> listed, ImmutableArray<Neighbour> neighbours,
        IEnumerable<string> others)
    {
        LinkInfo[] read = [.. devices.Select(socket.FindLink).OfType<LinkInfo>().DistinctBy(l => l.Index)];
        IEnumerable<string> bridges = desired.Links.Select(l => l.Value.Master).OfType<string>().Concat(neighbours.Select(n => n.Device));
        IEnumerable<LinkInfo> named = bridges.Concat(others).Except(devices, StringComparer.Ordinal).Select(socket.FindLink)
            .OfType<LinkInfo>().Where(l => l.Group == KcoreMark.LinkGroup);
        Dictionary<int, LinkInfo> byIndex = read.Concat(named).DistinctBy(l => l.Index).ToDictionary(l => l.Index);
        Dictionary<string, LinkInfo> byName = byIndex.Values.ToDictionary(l => l.Name, StringComparer.Ordinal);
        Dictionary<string, Link> owned = read.Select(l => AsOwned(l, byIndex)).OfType<Link>().Concat(Adopted(desired, byName))
            .ToDictionary(l => l.Name, StringComparer.Ordinal);
        Dictionary<string, string> values = ReadSettings(desired, byName);
        Dictionary<string, PhysicalAddress> macs = desired.Networks.Select(n => n.Nic).OfType<LocalNicIntent>()
            .ExceptBy(listed, n => n.Device, StringComparer.Ordinal).ToDictionary(n => n.Device, n => n.Mac, StringComparer.Ordinal);

        // A tunnel of another program can have the VNI of a new one.
        IEnumerable<LinkInfo> rivals = desired.Links.Any(l => l.Value is Link.Vxlan && !owned.ContainsKey(l.Value.Name))
            ? socket.DumpLinks("vxlan").Where(l => l.Group != KcoreMark.LinkGroup)
            : [];
        Dictionary<int, LinkInfo> gated =
            read.Where(l => desired.Entries.Any(e => e.Value is PortGate gate && gate.Device == l.Name)).ToDictionary(l => l.Index);
        var seen = new ObservedState
        {
            Owned = new NetworkState
            {
                Links = [.. owned.Values],
                Ports = [.. read.Where(l => l.Port is not null).Select(l => Flags(l.Name, l.Port!))],
                Forwarding = owned.Values.Where(l => l is not Link.Bridge).ToDictionary(
                    l => l.Name, l => _forwarding.ReadPort(l, byName[l.Name], macs.GetValueOrDefault(l.Name)), StringComparer.Ordinal),
                Neighbours = neighbours.GroupBy(n => n.Device, StringComparer.Ordinal)
                    .ToDictionary(g => g.Key, g => g.ToImmutableArray(), StringComparer.Ordinal),
                Sysctls = AsSeen(desired, values),

                // Only a complete pass removes a gate, so the ports of other guests need no further message.
                Entries = gated.Count == 0 ? [] : [.. Gates(desired, gated)],
            },
            Foreign = [.. read.Where(l => !owned.ContainsKey(l.Name)).Concat(rivals).Select(l => AsForeign(l, byIndex))],
            Indexes = byName.ToDictionary(l => l.Key, l => l.Value.Index, StringComparer.Ordinal),
            Guests = ReadGuests(desired, byName),
            AbsentSysctls = Absent(desired, values),
            BridgedFramesPassFirewall = values.GetValueOrDefault(BridgeNetfilter) == "1",
            Advisories = [.. Advisories(read, bridgedPasses: false, [])],
        };
        return desired.Addresses.IsEmpty ? seen : WithBridges(seen, desired, byIndex);
    }

    /// <summary>Adds the addresses, routes, rules and neighbours of the bridges that were read.</summary>
    private ObservedState WithBridges(ObservedState seen, DesiredState desired, Dictionary<int, LinkInfo> links)
    {
        Dictionary<int, Link> bridges = seen.Owned.Links.Where(l => l is Link.Bridge).ToDictionary(l => seen.Indexes[l.Name]);
        bool hasIpv6 = desired.Addresses.Any(a => a.Value.Local.AddressFamily == AddressFamily.InterNetworkV6);
        AddressFamily[] families = hasIpv6 ? [AddressFamily.InterNetwork, AddressFamily.InterNetworkV6] : [AddressFamily.InterNetwork];
        ImmutableArray<(InterfaceAddress Address, int LinkIndex)> addresses =
            OwnAddresses([.. bridges.Keys.SelectMany(index => socket.DumpAddresses(index))], bridges);
        ImmutableArray<InterfaceAddress> present = [.. addresses.Select(a => a.Address)];
        subnets?.Add(present);
        ILookup<bool, RouteInfo> routes = bridges.Keys.SelectMany(i => families.SelectMany(f => socket.DumpRoutes(f, linkIndex: i)))
            .ToLookup(r => r is { Protocol: KcoreMark.Protocol, Table: RouteSpec.MainTable, LinkIndex: not null });
        Dictionary<string, ImmutableArray<Neighbour>> neighbours = new(seen.Owned.Neighbours, StringComparer.Ordinal);
        foreach ((int index, Link bridge) in bridges)
        {
            neighbours[bridge.Name] = OwnNeighbours(bridge.Name, families.SelectMany(f => socket.DumpNeighbours(f, index)));
        }

        return seen with
        {
            Owned = seen.Owned with
            {
                Addresses = present,
                Neighbours = neighbours,
                Routes = [.. Remote(routes[true].Where(r => r.PreferredSource is not null), links, bridges)],
                Entries =
                [
                    .. seen.Owned.Entries,
                    .. bridges.SelectMany(b => links[b.Key].AltNames, (b, name) => new AltName(b.Value.Name, name)),
                    .. OwnRules(ReadRules(hasIpv6)).Where(r => desired.NetworkOf(r.Device) is not null),
                ],
            },
            LostRoutes =
                [.. AddressRoutes.Missing(addresses.Where(a => links[a.LinkIndex] is { IsUp: true, Master: null }), [.. routes[false]])],
            Host = desired.Addresses.All(a => present.Contains(a.Value)) ? HostReach.Nothing : ReadHost(),
        };
    }

    /// <summary>Reads what a new gateway address must not take from the host.</summary>
    private HostReach ReadHost()
    {
        IReadOnlyList<AddressInfo> addresses = socket.DumpAddresses();
        IReadOnlyList<RouteInfo> routes = socket.DumpRoutes(AddressFamily.InterNetwork, RouteSpec.MainTable);
        return HostReach.Of(HostSubnets.LinksOf(socket, addresses, routes), addresses, routes, NameServers());
    }
}
