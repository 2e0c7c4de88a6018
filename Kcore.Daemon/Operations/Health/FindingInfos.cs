using Kcore.Contracts;
using Kcore.Daemon.Findings;

namespace Kcore.Daemon.Operations.Health;

/// <summary>Converts findings to their form in the API.</summary>
internal static class FindingInfos
{
    public const string Failure = "failure", Warning = "warning", Note = "note", Event = "event";

    /// <param name="node">Null for a finding of the whole cluster.</param>
    public static FindingInfo Of(Finding finding, string? node) =>
        new(finding.Check, finding.Severity == Severity.Failure ? Failure : Warning, finding.Text, finding.Next?.Command)
        {
            Node = node,
            Kind = finding.Key.Kind,
            Object = finding.Key.Object is "" ? null : finding.Key.Object,
            Cause = finding.Cause,
            Advice = finding.Advice,
            Involves = finding.Involves is null ? null : [.. finding.Involves],
            Nature = finding.Nature switch { FindingNature.Note => Note, FindingNature.Event => Event, _ => null },
            Vms = finding.Vms.Count == 0 ? null : [.. finding.Vms.Select(vm => new AffectedVm(vm, finding.Key.Kind))],
            Action = finding.Next,
        };

    /// <returns>Null for a finding of a newer node.</returns>
    public static FindingKind? KnownKind(this FindingInfo finding) => FindingKinds.Find(finding.Check, finding.Kind);

    /// <summary>Whether the finding has one of these kinds.</summary>
    public static bool Is(this FindingInfo finding, params ReadOnlySpan<FindingKind> kinds)
    {
        foreach (FindingKind kind in kinds)
        {
            if (kind.Name == finding.Kind && kind.Check == finding.Check)
            {
                return true;
            }
        }

        return false;
    }

    /// <summary>Whether two reports are about the same problem.</summary>
    public static bool AreSame(FindingInfo one, FindingInfo other) => KeyOf(one) == KeyOf(other);

    public static (string? Node, FindingKey Key) KeyOf(FindingInfo finding) =>
        (finding.Node, new FindingKey(finding.Check, finding.Kind ?? "", finding.Object ?? ""));

    /// <summary>Whether a node has the finding, or is among its objects.</summary>
    public static bool Concerns(this FindingInfo finding, string node)
    {
        string wanted = FindingKey.ObjectOfNode(node);
        return finding.Node == node || finding.Object == wanted || finding.Involves?.Contains(wanted) == true;
    }
}
