using System.Net;
using System.Net.Sockets;
using Kcore.Daemon.Dataplane.Entries;
using Kcore.Gossip;
using Kcore.Netlink;
using Kcore.Netlink.Route;

namespace Kcore.Daemon.Dataplane.Probes.Links;

/// <summary>The routes that lead the advertised addresses of other nodes through links.</summary>
internal static class LinkRoutes
{
    public const uint Table = 27_492;

    private const int Loopback = 1;

    /// <summary>Only for packets of the host itself. A forwarded connection would get the address of the link, and end with it.</summary>
    private static readonly RuleInfo _rule = new(RoutingRule.Priority, Table, "lo");

    /// <summary>Pure.</summary>
    public static List<RouteSpec> Wanted(LinkHost host, ValueList<LinkSight> sights)
    {
        // A local route keeps the connections of a lost address alive. Unlike an address, it is invisible to the tools of the host.
        List<RouteSpec> routes = host.LacksAddress && sights is not []
            ? [new() { Destination = new(host.Address, 32), Kind = RouteKind.Local, Table = RouteSpec.LocalTable, LinkIndex = Loopback }]
            : [];
        foreach (IGrouping<NodeId, LinkSight> peer in sights.GroupBy(sight => sight.Peer))
        {
            // The route of the LAN has vanished with the address. Without any route to the peer, rp_filter would drop its probes.
            LinkPath? path = peer.Where(sight => sight.IsInUse || host.LacksAddress).OrderBy(sight => !sight.IsInUse)
                .Select(sight => sight.Path)
                .FirstOrDefault(p => p is { IsAdvertised: false, IsUsable: true } && host.DeviceOf(p) is { HasCarrier: true });
            if (path is not null)
            {
                routes.Add(new()
                {
                    Destination = new(peer.Last().Path.Far.Address, 32),
                    Gateway = path.Far.Address,
                    IsOnLink = true,
                    LinkIndex = host.DeviceOf(path)!.Index,
                    PreferredSource = host.Address,
                    Table = Table,
                });
            }
        }

        // A dead node can have the same address as its successor.
        return [.. routes.DistinctBy(route => route.Destination)];
    }

    /// <summary>Returns the next hop to each advertised address.</summary>
    public static Dictionary<IPAddress, IPAddress> Gateways(RouteSocket socket) => Read(socket).Where(route => route.Gateway is not null)
        .DistinctBy(route => route.Destination.BaseAddress).ToDictionary(route => route.Destination.BaseAddress, route => route.Gateway!);

    /// <exception cref="NetlinkException">The kernel has refused a change. It has made the others.</exception>
    public static void Apply(RouteSocket socket, List<RouteSpec> wanted)
    {
        RouteSpec[] present = [.. Read(socket)];
        var batch = new RouteBatch();
        foreach (RouteSpec missing in wanted.Except(present))
        {
            // The address can return at this moment, and its own local route must then not be replaced.
            _ = missing.Kind == RouteKind.Local ? batch.PrependRoute(missing) : batch.ReplaceRoute(missing);
        }

        foreach (RouteSpec stale in present.ExceptBy(wanted.Select(route => route.Destination), route => route.Destination))
        {
            batch.DeleteRoute(stale);
        }

        bool needsRule = wanted is not [];
        if (socket.DumpRules().Contains(_rule) != needsRule)
        {
            _ = needsRule ? batch.AddRule(_rule) : batch.DeleteRule(_rule);
        }

        socket.Execute(batch).ThrowIfFailed();
    }

    private static IEnumerable<RouteSpec> Read(RouteSocket socket) =>
        from table in (uint[])[Table, RouteSpec.LocalTable]
        from route in socket.DumpRoutes(AddressFamily.InterNetwork, table)
        where route.Protocol == KcoreMark.Protocol && (table == Table || route.LinkIndex == Loopback)
        select new RouteSpec
        {
            Destination = route.Destination,
            Gateway = route.Gateway,
            IsOnLink = route.Gateway is not null,
            LinkIndex = route.LinkIndex,
            PreferredSource = route.PreferredSource,
            Kind = route.Kind,
            Table = table,
        };
}
