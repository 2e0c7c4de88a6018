using System.Net;
using Kcore.Daemon.Dataplane.Apply;
using Kcore.Netlink.Route;

namespace Kcore.Daemon.Dataplane.Entries;

/// <summary>A route in the table of a nat network whose guests reach the outside through a router in its VLAN.</summary>
/// <param name="Device">The VLAN device, or <see cref="NoDevice"/> if the route is not unicast.</param>
/// <param name="Via">The router. Null if the destination is directly on the device.</param>
internal sealed record VlanRoute(uint Table, RouteKind Kind, IPNetwork Destination, string Device = VlanRoute.NoDevice, IPAddress? Via = null)
    : KernelEntry(Device)
{
    public const string NoDevice = "-";

    private const uint FirstTable = 27_500_000, Tables = 10_000_000;

    public override object Key => (Table, Destination, Metric);

    public override string Object => "route";

    public override string WhyGone => "no network with a VLAN needs it";

    public override bool OutlivesDevice => Device == NoDevice;

    /// <summary>The kernel prefers the lower metric. So an unreachable route counts only while there is no other one to its destination.</summary>
    private uint Metric => Kind == RouteKind.Unreachable ? 1000u : 0;

    /// <summary>Returns the number of a table. It ends with the VLAN id.</summary>
    /// <param name="earlier">The number of other tables for this id, which several cards can carry.</param>
    public static uint TableOf(int vlan, int earlier) => FirstTable + (uint)((earlier * 10_000) + vlan);

    public static bool IsTable(uint table) => table is >= FirstTable and < FirstTable + Tables;

    public override string Text(KernelEntry? old) =>
        $"{(OutlivesDevice ? $"{Kind.ToString().ToLowerInvariant()} " : "")}{Destination}{(Via is null ? "" : $" via {Via}")} table {Table}";

    public override void Set(RouteMessages to, KernelEntry? old) => to.Batch.ReplaceRoute(Spec(to));

    public override void Remove(RouteMessages to) => to.Batch.DeleteRoute(Spec(to));

    private RouteSpec Spec(RouteMessages to) => new()
    {
        Destination = Destination,
        Kind = Kind,
        Gateway = Via,
        IsOnLink = Via is not null,
        LinkIndex = OutlivesDevice ? null : to.IndexOf(Device),
        Metric = Metric,
        Table = Table,
    };
}
