using System.Collections.Frozen;
using System.Collections.Immutable;
using System.Net;
using System.Net.Sockets;
using Kcore.Daemon.Catalog.Networks;
using Kcore.Daemon.Dataplane.Hosts;
using Kcore.Netlink.Route;

namespace Kcore.Daemon.Dataplane.Observed;

/// <summary>The IPv4 destinations that the host reaches through its own configuration. A network of Kcore must not take them over.</summary>
/// <param name="Subnets">The subnets of the host's devices, including devices that are down.</param>
/// <param name="Routes">The destinations of the host's other routes, without default routes.</param>
/// <param name="NameServers">The host's name servers, without those that run on the host itself.</param>
internal sealed record HostReach(
    ImmutableArray<(string Device, IPNetwork Subnet)> Subnets, ImmutableArray<(string Device, IPNetwork Destination)> Routes, ImmutableArray<IPAddress> NameServers)
{
    /// <summary>External addresses of published ports that no device of the host has.</summary>
    public FrozenSet<IPAddress> AbsentAddresses { get; init; } = FrozenSet<IPAddress>.Empty;

    /// <summary>The device through which packets from the guests of each bridge leave the host. Null if the host has no route for them.</summary>
    public IReadOnlyDictionary<string, string?> GuestExits { get; init; } = FrozenDictionary<string, string?>.Empty;

    /// <summary>The subnets that have passed the check for name servers before (<see cref="Apply.CheckedSubnets"/>).</summary>
    public ImmutableHashSet<IPNetwork> CheckedSubnets { get; init; } = [];

    /// <summary>The host's devices with an IPv6 address that is not link-local.</summary>
    public ImmutableArray<string> Ipv6Devices { get; init; } = [];

    public static HostReach Nothing { get; } = new([], [], []);

    public static HostReach Of(
        IReadOnlyDictionary<int, LinkInfo> links, IEnumerable<AddressInfo> addresses, IEnumerable<RouteInfo> routes, IEnumerable<IPAddress> nameServers) => new(
        [.. HostSubnets.Of(links, addresses).Select(s => (s.Device, s.Subnet))],
        [
            .. routes
                .Where(r => r is { Kind: RouteKind.Unicast, Table: RouteSpec.MainTable, IsDefault: false, LinkIndex: not null })
                .Where(r => links.TryGetValue(r.LinkIndex!.Value, out LinkInfo? link) && !HostSubnets.LeadsToOwn(link, links))
                .Select(r => (links[r.LinkIndex!.Value].Name, r.Destination)),
        ],
        [.. nameServers])
        {
            Ipv6Devices =
            [
                .. from address in addresses
                   where address.Address is { AddressFamily: AddressFamily.InterNetworkV6, IsIPv6LinkLocal: false }
                   let link = links.GetValueOrDefault(address.LinkIndex)
                   where link is not null && !IPAddress.IsLoopback(address.Address) && !HostSubnets.LeadsToOwn(link, links)
                   select link.Name,
            ],
        };

    /// <summary>Returns a description of the host's device whose subnet overlaps. Null if there is none.</summary>
    public string? Overlap(IPNetwork subnet) =>
        Subnets.FirstOrDefault(s => HostSubnets.Overlap(s.Subnet, subnet)) is { Device: not null } host ? $"overlaps {host.Device} ({host.Subnet})" : null;

    /// <summary>
    /// Returns what a new device with an address in this subnet would take over from the host. Null if nothing. A wider route of the host (for example
    /// 10.0.0.0/8 through a VPN) is no obstacle, because the operator chose a part of it for the network.
    /// </summary>
    /// <param name="isKnown">True for addresses that belong to the network itself.</param>
    public string? TakenOver(IPNetwork subnet, Func<IPAddress, bool> isKnown) =>
        Routes.FirstOrDefault(r => r.Destination == subnet) is { Device: not null } route ? $"overlaps this host's route to {route.Destination} by {route.Device}"
        : CheckedSubnets.Contains(subnet) ? null
        : NameServers.FirstOrDefault(s => subnet.Contains(s) && !isKnown(s)) is { } server ? $"{subnet} contains this host's name server {server}"
        : null;

    /// <summary>Returns the IPv4 name servers of some files, without those on the host itself.</summary>
    public static IEnumerable<IPAddress> NameServersOf(params IEnumerable<ResolvConf> files) =>
        files.SelectMany(f => f.Servers).Where(s => !s.Contains(':')).Select(IPAddress.Parse).Where(a => !IPAddress.IsLoopback(a));
}
