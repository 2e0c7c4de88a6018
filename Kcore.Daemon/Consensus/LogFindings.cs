using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Cluster.Members;
using Kcore.Daemon.Consensus.Recovery;
using Kcore.Daemon.Findings;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;

namespace Kcore.Daemon.Consensus;

/// <summary>Finds problems of the replicated log. They do not affect existing NICs and networks.</summary>
internal sealed class LogFindings(ClusterConsensus consensus, QuorumMonitor quorum, CatalogHub catalog, GossipReports gossip, Published<ClusterState> cluster)
    : IFindingSource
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
                yield return NoQuorum(view, quorum.Recovery, gossip.IsIsolated);
            }
            else if (consensus.Open is { State.RecoveredIndex: not 0 })
            {
                yield return Recovered(catalog.Current.Current);
            }

            if (consensus.Leads && RelayRisk(quorum.Current, catalog.Current.Current) is { } risk)
            {
                yield return risk;
            }

            if (consensus.Damage is { } fault)
            {
                yield return FindingKinds.LogStopped.For($"this node's Raft log has stopped: {fault}");
            }

            if (consensus.Status is { IsStorageStalled: true })
            {
                yield return FindingKinds.LogDiskStalled.For(
                    "the disk of this node's Raft log does not finish a write; it neither leads nor confirms");
            }

            if (consensus.Status is { IsSpaceLow: true })
            {
                yield return FindingKinds.LogSpaceLow.For("the disk of this node's Raft log is nearly full; this node does not lead");
            }
        }
    }

    internal static Finding? RelayRisk(QuorumView view, CatalogSnapshot now)
    {
        string[] relays = [.. VoterPaths.Of(view.Voters, now).NeededRelays.Select(now.NameOf).Order(StringComparer.Ordinal)];
        string text = $"the cluster has no quorum without node {string.Join(" or ", relays)}, because voters have no other relay";
        return relays is [] ? null : FindingKinds.QuorumNeedsRelay.For(text, Remedy.ListVersions).WithNodes(relays)
            .WithAdvice("add a host that all others reach, such as a rented witness", ':');
    }

    /// <summary>Suggests the last step only when no node is missing, because the guests of a missing node may have the blocked addresses.</summary>
    internal static Finding Recovered(CatalogSnapshot now) => FindingKinds.RecoveryUnfinished.For(
        "the cluster was recovered, and addresses are blocked",
        now.Members.All(m => m.Status is MemberStatus.Alive or MemberStatus.Left) ? Remedy.FinalizeRecovery : Remedy.ListNodes)
        .WithAdvice("when all remaining nodes have joined, finalize the recovery", ':') with
    {
        IsClusterWide = true,
    };

    /// <summary>Suggests no recovery while voters are only suspect. An isolated node is the exception, because it never declares a member dead.</summary>
    internal static Finding NoQuorum(QuorumView view, RecoveryAdvice? recovery, bool isIsolated)
    {
        string voters = view.Voters.IsEmpty ? "unknown" : string.Join(", ", view.Voters.Select(v => v.Name));
        string missing = view.Voters.All(v => v.IsSeen) ? "none" : string.Join(", ", view.Voters.Where(v => !v.IsSeen).Select(v => v.Name));
        string? wayOut = recovery is null ? null : $"start the missing voters, or recover the cluster {recovery.Condition}";
        string wayOutInCheck = recovery is null ? "" : $"; start the missing voters, or {recovery.Text}";
        string text = $"no quorum (voters: {voters}; missing: {missing}): no new addresses; what exists keeps working";
        Remedy? next = recovery is null || (recovery.HasSuspects && !isIsolated) ? null : recovery.Next;
        return FindingKinds.QuorumLost.For(text, next).WithAdvice(wayOut).WithNodes(view.Voters.Select(v => v.Name)) with
        {
            TextInCheck = $"no quorum; missing: {missing}{wayOutInCheck}",
            IsClusterWide = true,
        };
    }
}
