using Kcore.Daemon.Cluster;
using Kcore.Daemon.Reconciliation;

namespace Kcore.Daemon.Ledger;

/// <summary>Finds problems of the replicated log. They do not affect existing NICs and networks.</summary>
internal sealed class LogFindings(ClusterLedger ledger, QuorumMonitor quorum, Published<ClusterState> cluster) : IFindingSource
{
    public IEnumerable<Finding> Findings
    {
        get
        {
            if (cluster.Current.Phase != ClusterPhase.Member)
            {
                yield break;
            }

            if (quorum.Current is { HasQuorum: false } view)
            {
                string missing = string.Join(", ", view.Voters.Where(v => !v.IsSeen).Select(v => v.Name));
                yield return new Finding(
                    "quorum",
                    Severity.Failure,
                    $"no quorum (voters: {(view.Voters.IsEmpty ? "unknown" : string.Join(", ", view.Voters.Select(v => v.Name)))}; missing: {(missing.Length == 0 ? "none" : missing)}): no new addresses; what exists keeps working")
                {
                    TextInCheck = $"no quorum; missing: {missing}",
                    IsClusterWide = true,
                };
            }

            if (ledger.Damage is { } fault)
            {
                yield return new Finding("log", Severity.Failure, $"this node's log has stopped: {fault}");
            }

            if (ledger.Status is { IsStorageStalled: true })
            {
                yield return new Finding("log", Severity.Failure, "the disk of this node's log does not finish a write; it neither leads nor confirms");
            }

            if (ledger.Status is { IsSpaceLow: true })
            {
                yield return new Finding("log", Severity.Failure, "the disk of this node's log is nearly full; this node does not lead");
            }
        }
    }
}
