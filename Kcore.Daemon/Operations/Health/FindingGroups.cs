using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Findings;

namespace Kcore.Daemon.Operations.Health;

/// <summary>One entry of <c>kctl status</c>, one card of the web UI, and one alert.</summary>
/// <param name="Own">The same finding of several nodes, with the worst one first.</param>
/// <param name="Following">Its consequences.</param>
internal sealed record FindingGroup(FindingSummary Summary, ImmutableArray<FindingInfo> Own, ImmutableArray<FindingInfo> Following)
{
    /// <summary>Returns the finding of <see cref="Own"/> from which a consequence follows.</summary>
    public required Func<FindingInfo, FindingInfo> RootOf { get; init; }

    /// <summary>Returns the VMs of one finding. Those of a lost node have their fates.</summary>
    public required Func<FindingInfo, IEnumerable<AffectedVm>> VmsOf { get; init; }

    /// <summary>What an acknowledgement must cover.</summary>
    public IEnumerable<string> Marks => Own.Concat(Following).Select(FindingMarks.OfContent);
}

/// <summary>Makes one group of each cause, with the worst one first. Pure.</summary>
internal static class FindingGroups
{
    private const int LinesMax = 20;

    private static readonly string[] Categories =
        [FindingSummary.Failure, FindingSummary.Warning, FindingSummary.Note, FindingSummary.Over, FindingSummary.Acknowledged];

    /// <param name="combined">The result of <see cref="LostNodes.Combine"/>, which has the VMs of dead nodes.</param>
    public static ImmutableArray<FindingGroup> Of(
        ImmutableArray<FindingInfo> all, ImmutableArray<FindingInfo> combined, CatalogSnapshot now, string self)
    {
        var causes = new FindingCauses(all, now, self);
        var acknowledged = new Acknowledgements(now.View);
        ILookup<string?, AffectedVm> fates = combined.Where(LostNodes.IsLoss)
            .SelectMany(loss => (loss.Vms ?? []).Select(vm => (loss.Object, Vm: vm))).ToLookup(fate => fate.Object, fate => fate.Vm);
        return
        [
            .. from finding in all.OrderBy(FindingOrder.RankOf)
               group finding by FindingTitles.IdOf(causes.RootOf(finding)) into cause
               let isOwn = cause.ToLookup(f => FindingTitles.IdOf(f) == cause.Key)
               let shown = acknowledged.Applied(GroupOf([.. isOwn[true]], [.. isOwn[false]], fates, causes, self))
               orderby Array.IndexOf(Categories, shown.Summary.Category), FindingOrder.RankOf(shown.Own[0]), cause.Key
               select shown,
        ];
    }

    private static FindingGroup GroupOf(
        FindingInfo[] own, FindingInfo[] following, ILookup<string?, AffectedVm> fates, FindingCauses causes, string self)
    {
        // Of several dead nodes, the advice begins with one whose VMs are down.
        FindingInfo lead = own.Where(f => f.Severity == own[0].Severity)
            .MaxBy(f => LostNodes.IsLoss(f) && fates[f.Object].Any(vm => vm.State == "down"))!;

        // A node without a link cannot know what has become of the others and their VMs, so only the quorum takes them over.
        FindingInfo[] voters = lead.Is(FindingKinds.QuorumLost) ? [.. following.Where(LostNodes.IsLoss)] : [];
        string title = FindingTitles.TitleOf(own, self)
            + (voters is [] ? "" : $": no answer from {FindingTitles.Listed(voters.Select(FindingTitles.PeerOf).OfType<string>())}");
        ImmutableArray<AffectedVm> vms = [.. own.Concat(voters).SelectMany(VmsOf).OrderBy(VmFates.UrgencyOf).DistinctBy(vm => vm.Name)];

        // Without a link, the advice of a consequence can do harm, such as a recovery beside a working cluster.
        bool hasAdvice = !FindingCauses.IsDisconnection(lead);
        ImmutableArray<Consequence> consequences =
        [
            .. from finding in following.Except(voters)
               where CategoryOf(finding) != FindingSummary.Over
               group finding by FindingTitles.IdOf(finding) into same
               let text = FindingTitles.TitleOf([.. same], self)
               let action = hasAdvice ? same.First().Action : null
               select new Consequence(text, DetailsOf([.. same], text, hasAdvice)) { Action = action },
        ];
        var summary = new FindingSummary(FindingTitles.IdOf(lead), CategoryOf(lead), title, DetailsOf(own, title, hasAdvice: true))
        {
            Objects = [.. own.Concat(following).SelectMany(ObjectsOf).OfType<string>().Distinct(StringComparer.Ordinal)],
            Involves = InvolvedIn([.. own, .. following]),
            Vms = vms.IsEmpty ? null : vms,
            Consequences = consequences.IsEmpty ? null : consequences,
            Action = lead.Action,
        };
        return new FindingGroup(summary, [.. own], [.. following]) { RootOf = causes.RootOf, VmsOf = VmsOf };

        IEnumerable<AffectedVm> VmsOf(FindingInfo finding) =>
            LostNodes.IsLoss(finding) ? fates[finding.Object].Where(VmFates.IsFate) : finding.Vms ?? [];
    }

    private static string?[] ObjectsOf(FindingInfo finding) =>
        [finding.Object, finding.Node is { } node ? FindingKey.ObjectOfNode(node) : null];

    /// <returns>Null unless the objects of all findings are known.</returns>
    private static ImmutableArray<string>? InvolvedIn(FindingInfo[] findings) => findings.Any(f => f.Involves is null)
        ? null
        : [.. findings.SelectMany(f => f.Involves!.Value).Distinct(StringComparer.Ordinal)];

    private static string CategoryOf(FindingInfo finding) => finding switch
    {
        { Severity: FindingInfos.Failure } => FindingSummary.Failure,
        { Nature: FindingInfos.Note } => FindingSummary.Note,
        _ => finding.KnownKind() is { IsOver: true } ? FindingSummary.Over : FindingSummary.Warning,
    };

    /// <summary>Empty if the title says it all.</summary>
    private static ImmutableArray<string> DetailsOf(FindingInfo[] same, string title, bool hasAdvice) =>
        same[0].Text == title || (same[0].Is(FindingKinds.NodeDead, FindingKinds.NodeSuspect) && same.Length <= FindingTitles.NamesMax)
            ? []
            : Limited([.. FindingTitles.DetailsOf(same, hasAdvice)]);

    private static ImmutableArray<string> Limited(string[] lines) =>
        lines.Length <= LinesMax ? [.. lines] : [.. lines[..LinesMax], $"and {lines.Length - LinesMax} more"];
}
