using Kcore.Daemon.Dataplane.Apply;
using Kcore.Netlink;
using Kcore.Netlink.Route;

namespace Kcore.Daemon.Dataplane.Entries;

/// <summary>A routing rule: packets from this bridge are looked up in this table first.</summary>
internal sealed record RoutingRule(string Device, uint Table, bool IsIpv6 = false) : KernelEntry(Device)
{
    /// <summary>
    /// The priority of the routing rules of Kcore. They are evaluated before the main table (32766), and after the kernel's local table (0) and the rules of
    /// VPNs. Packets to guests skip those, see <see cref="SkipRule"/>.
    /// </summary>
    public const uint Priority = 27_491;

    public override string Object => "rule";

    public override string WhyGone => VlanRoute.IsTable(Table) ? "no network with a VLAN needs it" : "no encrypted network of this node needs it";

    public override bool OutlivesDevice => true;

    public override string Text(KernelEntry? old) => $"table {Table} first{(IsIpv6 ? " for IPv6" : "")}";

    public override void Set(RouteMessages to, KernelEntry? old) => to.Batch.AddRule(Rule);

    public override void Remove(RouteMessages to) => to.Batch.DeleteRule(Rule);

    public override bool IsSet(Errno error) => error == Errno.EEXIST;

    private RuleInfo Rule => new(Priority, Table, Device) { IsIpv6 = IsIpv6 };
}
