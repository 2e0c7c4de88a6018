using Kcore.Daemon.Findings;
using Kcore.Daemon.Reconciliation;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Dataplane.HostBridges;

/// <summary>Repeats the check of the firewall while a bridge has the address of the host, because the rules can change later.</summary>
internal sealed class BridgeFirewallCheck(
    HostBridgeScript script,
    BridgeFirewall firewall,
    Published<ReconcileStatus> status,
    TimeProvider time,
    ILogger logger) : HostReconciler("the firewall rules for the bridge to the LAN", time, logger)
{
    private static readonly TimeSpan Recheck = TimeSpan.FromSeconds(10);

    private volatile IReadOnlyList<Finding> _findings = [];

    public override IEnumerable<Finding> Findings => [.. base.Findings, .. _findings];

    protected override async Task CheckAsync(Watch read, CancellationToken token)
    {
        bool hasFirewall = status.Current.Firewall.Permits is not null;
        List<Finding> findings = [];
        foreach ((string bridge, string card) in firewall.Bridges().Where(b => hasFirewall && script.IsMoved(b.Bridge)))
        {
            if (await firewall.DifferenceAsync(bridge, card, isMoved: true, token) is { } found)
            {
                findings.Add(FindingKinds.BridgeRulesDiffer.For(bridge, found.Cause, found.Next).WithAdvice(found.WayOut));
            }
        }

        _findings = findings;
        read.Within(Recheck);
    }
}
