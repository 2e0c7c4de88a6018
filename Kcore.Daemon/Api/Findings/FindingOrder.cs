using Kcore.Contracts;

namespace Kcore.Daemon.Api.Findings;

/// <summary>Chooses the finding whose command <c>kctl status</c> suggests.</summary>
internal static class FindingOrder
{
    /// <summary>
    /// The quorum comes first, because the other remedies need it. A failover follows, because it must precede the removal of a dead node. All other failures
    /// keep their order, in which causes come before their consequences.
    /// </summary>
    /// <returns>Null if no failure has a command, and no failover is due.</returns>
    public static FindingInfo? MostUrgent(IEnumerable<FindingInfo> findings) => findings
        .Where(f => f is { Severity: "failure", Next: not null } || IsFailover(f))
        .OrderBy(f => f.Check != "quorum")
        .ThenBy(f => !IsFailover(f))
        .FirstOrDefault();

    private static bool IsFailover(FindingInfo finding) => finding.Action?.Operation == "failOverVm";
}
