using System.Collections.Immutable;
using System.Net;
using System.Net.Sockets;
using Kcore.Netlink;
using Kcore.Netlink.Route;

namespace Kcore.Daemon.Catalog.Networks;

/// <summary>The IPv4 subnets of this host, without those of Kcore's own devices.</summary>
internal static class HostSubnets
{
    /// <exception cref="RefusedException">Unavailable: the kernel returned no list.</exception>
    public static ImmutableArray<(string Device, IPAddress Address, IPNetwork Subnet)> Read() => Ask(socket =>
    {
        IReadOnlyList<AddressInfo> addresses = socket.DumpAddresses();
        return Of(LinksOf(socket, addresses, []), addresses);
    });

    /// <summary>
    /// Reads the devices of some addresses and routes, and those that <see cref="LeadsToOwn"/> follows from them. A list of all devices
    /// would include those of thousands of guests.
    /// </summary>
    public static Dictionary<int, LinkInfo> LinksOf(RouteSocket socket, IEnumerable<AddressInfo> addresses, IEnumerable<RouteInfo> routes)
    {
        Dictionary<int, LinkInfo> links = [];
        foreach (int? index in routes.Select(r => r.LinkIndex).Concat(addresses.Select(a => (int?)a.LinkIndex)))
        {
            Add(index);
        }

        return links;

        void Add(int? index)
        {
            if (index > 0 && !links.ContainsKey(index.Value) && socket.FindLink(index.Value) is { } link)
            {
                links[link.Index] = link;
                Add(link.LinkNamespaceId is null ? link.LinkedIndex : null);
                Add(link.Master);
            }
        }
    }

    /// <summary>Computes the same from lists that were already read. Pure.</summary>
    /// <param name="links">All devices by index.</param>
    public static ImmutableArray<(string Device, IPAddress Address, IPNetwork Subnet)> Of(IReadOnlyDictionary<int, LinkInfo> links, IEnumerable<AddressInfo> addresses) =>
    [
        .. addresses
            .Where(a => a.Address.AddressFamily == AddressFamily.InterNetwork && !IPAddress.IsLoopback(a.Address))
            .Where(a => links.TryGetValue(a.LinkIndex, out LinkInfo? link) && !LeadsToOwn(link, links))
            .Select(a => (links[a.LinkIndex].Name, a.Address, Ipv4.Subnet(a.Address, a.PrefixLength))),
    ];

    /// <summary>
    /// True if a device belongs to Kcore, or connects this host to a network of Kcore in the same way as a guest. The second case is a veth whose peer is a
    /// port of Kcore's bridge, or a device on top of a device of Kcore.
    /// </summary>
    public static bool LeadsToOwn(LinkInfo link, IReadOnlyDictionary<int, LinkInfo> links)
    {
        return IsOwn(link)
            || (link is { LinkedIndex: { } index, LinkNamespaceId: null } && links.TryGetValue(index, out LinkInfo? linked)
                && (IsOwn(linked) || (link.Kind == "veth" && linked.Master is { } master && links.TryGetValue(master, out LinkInfo? bridge) && IsOwn(bridge))));

        static bool IsOwn(LinkInfo device) => device.Group == KcoreMark.LinkGroup;
    }

    /// <summary>
    /// The destinations of this host's routes, without default routes and without routes into networks of Kcore. Some VPNs replace the default route by two routes for
    /// one half of all addresses each, so these are left out as well.
    /// </summary>
    /// <exception cref="RefusedException">Unavailable: the kernel returned no list.</exception>
    public static ImmutableArray<IPNetwork> Routes() => Ask(socket =>
    {
        IReadOnlyList<RouteInfo> routes = socket.DumpRoutes(AddressFamily.InterNetwork, RouteSpec.MainTable);
        Dictionary<int, LinkInfo> links = LinksOf(socket, [], routes);
        return routes
            .Where(r => r.Destination.PrefixLength > 1 && !(r.LinkIndex is { } index && links.TryGetValue(index, out LinkInfo? link) && LeadsToOwn(link, links)))
            .Select(r => r.Destination)
            .ToImmutableArray();
    });

    public const string NoIpv6 = "the kernel of this host has no IPv6";

    /// <summary>The file contains 1 if the kernel was started with ipv6.disable_ipv6=1. Then the interfaces of new containers have no IPv6.</summary>
    private const string SwitchedOff = "/sys/module/ipv6/parameters/disable_ipv6";

    /// <summary>False if the kernel was built or started without IPv6.</summary>
    public static bool HasIpv6 => File.Exists("/proc/net/if_inet6") && !(File.Exists(SwitchedOff) && File.ReadAllText(SwitchedOff).StartsWith('1'));

    /// <summary>Returns why this host cannot have a network with an IPv6 prefix. Null if it can.</summary>
    /// <exception cref="RefusedException">Unavailable: the kernel returned no list.</exception>
    public static string? ObstacleTo(IPNetwork prefix) => !HasIpv6 ? NoIpv6 : Ask(socket =>
    {
        AddressInfo[] inside = [.. socket.DumpAddresses().Where(a => prefix.Contains(a.Address))];
        Dictionary<int, LinkInfo> links = LinksOf(socket, inside, []);
        return inside.FirstOrDefault(a => links.TryGetValue(a.LinkIndex, out LinkInfo? link) && !LeadsToOwn(link, links)) is { } taken
            ? $"{links[taken.LinkIndex].Name} of this host has an address of {prefix}"
            : null;
    });

    public static bool Overlap(IPNetwork a, IPNetwork b) => a.Contains(b.BaseAddress) || b.Contains(a.BaseAddress);

    private static T Ask<T>(Func<RouteSocket, T> read)
    {
        try
        {
            using RouteSocket socket = RouteSocket.Open();
            return read(socket);
        }
        catch (NetlinkException e)
        {
            throw Errors.Unavailable(
                "the kernel did not return this host's addresses and routes", e.Message, "the command can be repeated");
        }
    }
}
