using System.Net;
using Kcore.Daemon.Dataplane.Apply;
using Kcore.Netlink;
using Kcore.Netlink.Route;

namespace Kcore.Daemon.Dataplane.Entries;

/// <summary>
/// Ends the lookup for a range of the WireGuard device while that device is down or gone. Tunnel packets would otherwise take the default
/// route in clear text. The route needs neither nftables nor the daemon, and no packet meets it while the device is up.
/// </summary>
internal sealed record UnreachableRoute(IPNetwork Range) : KernelEntry("-")
{
    /// <summary>Only the route of the device, which has the metric 0, may come first.</summary>
    private const uint Metric = 1;

    public override string Object => "route";

    public override string WhyGone => "no tunnel of this node leads through WireGuard";

    public override bool OutlivesDevice => true;

    private RouteSpec Spec => new() { Destination = Range, Kind = RouteKind.Unreachable, Metric = Metric };

    public static bool IsOne(RouteInfo route) =>
        route is { Kind: RouteKind.Unreachable, Protocol: KcoreMark.Protocol, Table: RouteSpec.MainTable, Metric: Metric };

    public override string Text(KernelEntry? old) => $"unreachable {Range} without WireGuard";

    public override void Set(RouteMessages to, KernelEntry? old) => to.Batch.PrependRoute(Spec);

    public override void Remove(RouteMessages to) => to.Batch.DeleteRoute(Spec);

    public override bool IsSet(Errno error) => error == Errno.EEXIST;
}
