using Kcore.Contracts;
using Kcore.Daemon.Findings;
using Kcore.Daemon.Operations.Health;

namespace Kcore.Daemon.Operations.Timeline;

/// <summary>Names the causes of incidents. Pure.</summary>
internal static class IncidentCauses
{
    public static string OfQuorum { get; } = IdOf(FindingKinds.QuorumLost);

    /// <summary>The same failure on another node is an incident of its own, because one can last for weeks.</summary>
    public static string Of(FindingInfo finding)
    {
        string id = FindingTitles.IdOf(finding);
        string? node = finding.Is(FindingKinds.QuorumLost) ? null : FindingTitles.NodeOf(finding) ?? FindingTitles.PeerOf(finding);
        return node is null ? id : $"{id}@{FindingKey.ObjectOfNode(node)}";
    }

    public static string OfLoss(string node) => $"{IdOf(FindingKinds.NodeDead)}@{FindingKey.ObjectOfNode(node)}";

    /// <summary>Returns the part of a cause that all nodes with this failure share.</summary>
    public static string FailureOf(string cause) => cause.Split('@')[0];

    /// <summary>Returns the kind of an incident that version 0.4.0 has recorded without it.</summary>
    public static string KindOf(string cause) =>
        FindingKinds.All.Where(kind => $"{FailureOf(cause)}-".StartsWith($"{IdOf(kind)}-", StringComparison.Ordinal))
            .MaxBy(kind => kind.Name.Length)?.ToString() ?? "";

    private static string IdOf(FindingKind kind) => $"{kind.Check}-{kind.Name}";
}
