using Kcore.Contracts;
using Kcore.Daemon.Reconciliation;

namespace Kcore.Daemon.Api.Findings;

/// <summary>Converts findings to their form in the API.</summary>
internal static class FindingInfos
{
    public const string Failure = "failure", Warning = "warning", Note = "note", Event = "event";

    /// <param name="node">Null for a finding of the whole cluster.</param>
    public static FindingInfo Of(Finding finding, string? node) =>
        new(finding.Check, finding.Severity == Severity.Failure ? Failure : Warning, finding.Text, finding.Next?.Command)
        {
            Node = node,
            Kind = finding.Key.Kind is "" ? null : finding.Key.Kind,
            Object = finding.Key is { Kind: "" } or { Object: "" } ? null : finding.Key.Object,
            Nature = finding.Nature switch { FindingNature.Note => Note, FindingNature.Event => Event, _ => null },
            Vms = finding.Vms.Count == 0 ? null : [.. finding.Vms.Select(vm => new AffectedVm(vm, finding.Key.Kind))],
            Action = finding.Next,
        };

    /// <returns>Null for a finding of a newer node, or of one that has no kinds.</returns>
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
    public static bool AreSame(FindingInfo one, FindingInfo other) => one.Check == other.Check && one.Node == other.Node
        && (one.Kind is null || other.Kind is null
            ? FindingText.WithoutNumbers(one.Text) == FindingText.WithoutNumbers(other.Text)
            : one.Kind == other.Kind && one.Object == other.Object);

    public static (string? Node, FindingKey Key) KeyOf(FindingInfo finding) =>
        (finding.Node, finding.Kind is { } kind ? new FindingKey(finding.Check, kind, finding.Object ?? "") : FindingKey.OfOlder(finding.Check, finding.Text));
}
