using System.Net;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Dataplane.Entries;
using Kcore.Daemon.Dataplane.Observed;

namespace Kcore.Daemon.Dataplane.Plan;

/// <summary>
/// A VPN can have a routing table that comes before the main table. A default route there would take all packets to guests.
/// So these packets skip its rules. Other hosts get no such rules, because the kernel goes through all rules for each routed packet.
/// </summary>
internal static class VpnRules
{
    public static IEnumerable<Wanted<KernelEntry>> Wanted(DesiredState desired, ObservedState observed)
    {
        if (observed.EarlierRules.IsEmpty)
        {
            return [];
        }

        // The guests of a VLAN with a router must not leave through the VPN either.
        IEnumerable<SkipRule> fromVlans = desired.Entries.Select(e => e.Value).OfType<RoutingRule>()
            .Where(rule => VlanRoute.IsTable(rule.Table))
            .Select(rule => SkipRule.From(rule.Device));
        SkipRule[] skips =
        [
            .. SubnetsOf(desired).Select(SkipRule.To).Concat(fromVlans)
                .Where(skip => observed.EarlierRules.Any(other => other.IsIpv6 == skip.Rule.IsIpv6)),
        ];
        IEnumerable<SkipRule> targets = skips.Select(skip => SkipRule.Target(skip.Rule.IsIpv6));
        Origin origin = new("", null, "another program has routing rules before those of Kcore");
        return targets.Concat(skips).Distinct().Select(rule => new Wanted<KernelEntry>(rule, origin));
    }

    private static IEnumerable<IPNetwork> SubnetsOf(DesiredState desired) =>
    [
        .. ChangeFilter.SubnetsOf(desired.Addresses.Select(a => a.Value)),
        .. (desired.Of?.Routed ?? []).SelectMany(routed => (IPNetwork?[])[routed.Range, routed.Prefix6]).OfType<IPNetwork>(),
        .. desired.Entries.Select(entry => entry.Value).OfType<UnreachableRoute>().Select(route => route.Range),
        .. desired.Node.Self?.Mesh is null ? [] : (IPNetwork[])[MeshAddresses.RelayRange],
    ];
}
