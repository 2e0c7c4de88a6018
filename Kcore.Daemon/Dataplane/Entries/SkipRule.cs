using System.Net;
using System.Net.Sockets;
using Kcore.Daemon.Dataplane.Apply;
using Kcore.Netlink;
using Kcore.Netlink.Route;

namespace Kcore.Daemon.Dataplane.Entries;

/// <summary>
/// A routing rule that lets some packets skip the rules of VPNs, or the empty rule at which they continue. The rules of Kcore follow
/// there. A rule that selected the main table directly would skip those too, and send packets of encrypted networks in clear text.
/// </summary>
internal sealed record SkipRule(RuleInfo Rule) : KernelEntry("-")
{
    /// <summary>Just before the rules of Tailscale, which begin at 5210. Earlier rules keep their precedence.</summary>
    public const uint Priority = 5100;

    public override string Object => "rule";

    public override string WhyGone => "no rule of a VPN comes before a network of this node";

    public override bool OutlivesDevice => true;

    public static SkipRule To(IPNetwork subnet) => new(new RuleInfo(Priority, 0, null)
    {
        Destination = subnet,
        Goto = RoutingRule.Priority,
        IsIpv6 = subnet.BaseAddress.AddressFamily == AddressFamily.InterNetworkV6,
    });

    public static SkipRule From(string bridge) => new(new RuleInfo(Priority, 0, bridge) { Goto = RoutingRule.Priority });

    public static SkipRule Target(bool isIpv6) => new(new RuleInfo(RoutingRule.Priority, 0, null) { IsIpv6 = isIpv6 });

    public static bool IsOne(RuleInfo rule) =>
        rule is { Priority: Priority, Goto: RoutingRule.Priority } || rule == Target(rule.IsIpv6).Rule;

    /// <summary>True for a rule of another program that a skip rule would pass over.</summary>
    public static bool Skips(RuleInfo rule) => rule is { Priority: > Priority and < RoutingRule.Priority, Table: not 0 };

    public override string Text(KernelEntry? old) => Rule switch
    {
        { Destination: { } subnet } => $"to {subnet} skips the rules of VPNs",
        { Incoming: { } bridge } => $"from {bridge} skips the rules of VPNs",
        _ => $"end of the rules of VPNs{(Rule.IsIpv6 ? " for IPv6" : "")}",
    };

    public override void Set(RouteMessages to, KernelEntry? old) => to.Batch.AddRule(Rule);

    public override void Remove(RouteMessages to) => to.Batch.DeleteRule(Rule);

    public override bool IsSet(Errno error) => error == Errno.EEXIST;
}
