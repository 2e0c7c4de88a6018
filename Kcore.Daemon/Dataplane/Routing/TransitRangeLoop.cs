using System.Net;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Networks;
using Kcore.Daemon.Dataplane.Hosts;
using Kcore.Daemon.Findings;
using Kcore.Daemon.Reconciliation;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Dataplane.Routing;

/// <summary>
/// Notices if something outside of the cluster uses the transit range, and chooses another one. This happens if the host has a route or a device in the range, or if the
/// host is itself a VM of Kcore: its hosts would then no longer get answers from it. A range that an operator has chosen stays, and the problem is reported.
/// </summary>
internal sealed class TransitRangeLoop(LocalNode self, CatalogHub catalog, NetworkService networks, TimeProvider time, ILogger logger)
    : HostReconciler("the range for routing between hosts", time, logger)
{
    private static readonly TimeSpan Interval = TimeSpan.FromMinutes(1);

    private Finding[] _findings = [];

    public override IEnumerable<Finding> Findings => [.. base.Findings, .. Volatile.Read(ref _findings)];

    protected override async Task CheckAsync(Watch read, CancellationToken token)
    {
        await catalog.Current.WhenAsync(s => s.Gossip.Members.Find(self.Id) is not null && !self.VxlanDisabled, token);
        IPAddress? router = await FirstRouter.FindAsync(Time, token);
        IPNetwork[] host = [.. HostSubnets.Read().Select(s => s.Subnet), .. HostSubnets.Routes()];
        IPNetwork? taken = catalog.Current.Current.View.TransitRange is { } range && IsTaken(range) && !await networks.LeaveTransitRangeAsync(range, IsTaken, token) ? range : null;

        // The data plane reports a conflict with a device or a route of the host.
        Finding[] findings = router is null || taken?.Contains(router) != true ? [] :
        [
            FindingKinds.TransitRangeTaken.For(
                $"this host is a VM, and its own hosts use the same range {taken} for routing ({router}), so they cannot reach it",
                Remedy.Run("kctl cluster set transit-range 172.30.0.0/18").Anywhere()),
        ];
        Volatile.Write(ref _findings, findings);
        read.Within(Interval);

        bool IsTaken(IPNetwork candidate) => (router is not null && candidate.Contains(router)) || host.Any(h => HostSubnets.Overlap(h, candidate));
    }
}
