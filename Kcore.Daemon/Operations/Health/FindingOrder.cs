using Kcore.Contracts;
using Kcore.Daemon.Findings;

namespace Kcore.Daemon.Operations.Health;

/// <summary>Tells which finding is the worst, and whose command <c>kctl status</c> suggests.</summary>
internal static class FindingOrder
{
    public static (bool IsWarning, int Kind, bool IsNote) RankOf(FindingInfo finding) => (
        finding.Severity != FindingInfos.Failure,
        finding.KnownKind()?.Rank ?? int.MaxValue,
        finding.Nature == FindingInfos.Note);

    /// <summary>
    /// The link of this node comes first: without it, the others only seem lost. The quorum is next, because the other remedies need it.
    /// A failover follows, because it must precede the removal of a dead node.
    /// </summary>
    /// <returns>Null if no failure has a command, and no failover is due.</returns>
    public static FindingInfo? MostUrgent(IEnumerable<FindingInfo> findings, string self) => findings
        .Where(f => f is { Severity: "failure", Next: not null } || IsFailover(f))
        .OrderBy(f => !FindingCauses.IsDisconnection(f) || f.Node != self)
        .ThenBy(f => f.Check != FindingKinds.QuorumLost.Check)
        .ThenBy(f => !IsFailover(f))
        .ThenBy(RankOf)
        .FirstOrDefault();

    private static bool IsFailover(FindingInfo finding) => finding.Action?.Operation == "failOverVm";
}
