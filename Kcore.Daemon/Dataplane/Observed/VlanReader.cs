using System.Net.Sockets;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Dataplane.Entries;
using Kcore.Netlink.Route;

namespace Kcore.Daemon.Dataplane.Observed;

/// <summary>Reads the entries that networks with a VLAN need. On a host without such networks, it does not ask the kernel.</summary>
internal static class VlanReader
{
    /// <summary>Returns the routes of the tables that are wanted, or that a present rule selects.</summary>
    public static IEnumerable<VlanRoute> Routes(DesiredState desired, IEnumerable<RoutingRule> present, RouteSocket socket, Dictionary<int, LinkInfo> links) =>
        from table in desired.Entries.Select(e => e.Value).OfType<RoutingRule>().Concat(present).Select(r => r.Table).Where(VlanRoute.IsTable).Distinct()
        from route in socket.DumpRoutes(AddressFamily.InterNetwork, table)
        where route.Protocol == KcoreMark.Protocol
        let device = route.Kind == RouteKind.Unicast ? links.GetValueOrDefault(route.LinkIndex ?? 0)?.Name : VlanRoute.NoDevice
        where device is not null
        select new VlanRoute(table, route.Kind, route.Destination, device, route.Gateway);

    /// <summary>Returns those of the wanted memberships that bridges have which filter VLANs.</summary>
    public static IEnumerable<BridgeVlan> Memberships(DesiredState desired, RouteSocket socket, Dictionary<string, LinkInfo> links)
    {
        BridgeVlan[] wanted =
            [.. desired.Entries.Select(e => e.Value).OfType<BridgeVlan>().Where(v => links.GetValueOrDefault(v.Device)?.Bridge?.FiltersVlans == true)];
        IReadOnlyList<BridgeVlans> members = wanted.Length == 0 ? [] : socket.DumpBridgeVlans();
        return wanted.Where(v => members.Any(m => m.LinkIndex == links[v.Device].Index && m.Contains(v.Id)));
    }
}
