using Kcore.Client;
using Kcore.Contracts;

namespace Kcore.Ctl.Output;

/// <summary>The findings in <c>kctl status</c>.</summary>
internal static class FindingLines
{
    private const int VmsMax = 10, ConsequencesMax = 5, FoldedMax = 3;

    /// <param name="isWide">Folds and shortens nothing.</param>
    public static IEnumerable<string> Of(StatusReport status, bool isWide)
    {
        FindingSummary[] all = SummaryOf(status);
        ILookup<bool, FindingSummary> isFolded =
            all.ToLookup(f => !isWide && f.Category is FindingSummary.Over or FindingSummary.Acknowledged);
        bool hasMore = isFolded[true].Any() || (!isWide && all.Any(f => f.Consequences is not null || FatesOf(f).Skip(VmsMax).Any()));
        string counts = $"{Count(FindingSummary.Failure)}, {Count(FindingSummary.Warning)}";
        return all is [] ? [] :
        [
            hasMore ? $"{counts} (more with -o wide)" : counts,
            .. isFolded[false].SelectMany(f => Below(f, isWide).Select(line => $"  {line}").Prepend($"{f.Category}: {f.Title}")),
            .. from finding in isFolded[true]
               group finding.Title by finding.Category into titles
               select $"{titles.Key}: {string.Join("; ", Limited([.. titles], FoldedMax))}",
        ];

        string Count(string category) => Plural.Of(all.Count(f => f.Category == category), category);
    }

    /// <summary>The line <c>VMs</c> counts the VMs of a dead node as unknown. This one counts them as the web UI and alerts do.</summary>
    public static IEnumerable<string> Fates(StatusReport status) =>
        SummaryOf(status).SelectMany(FatesOf).CountBy(vm => vm.State ?? "").Select(s => $"{s.Value} {s.Key}").ToArray() is [_, ..] counts
            ? [$"of dead nodes: {string.Join(", ", counts)}"]
            : [];

    private static FindingSummary[] SummaryOf(StatusReport status) => [.. (status.Summary ?? []).Where(f => f is not null)];

    private static IEnumerable<AffectedVm> FatesOf(FindingSummary finding) => (finding.Vms ?? []).Where(vm => vm?.Text is not null);

    private static IEnumerable<string> Below(FindingSummary finding, bool isWide)
    {
        string[] vms = [.. FatesOf(finding).Select(vm => vm.Action is { } action ? $"{vm.Text}: {action}" : vm.Text!)];
        string[] consequences =
        [
            .. from following in finding.Consequences ?? []
               where following is not null
               let more = isWide ? following.Details.OrEmpty().Concat(Command(following.Action)) : []
               from line in more.Select(line => $"  {line}").Prepend($"Also: {following.Title}")
               select line,
        ];
        string acknowledge = $"kctl acknowledge {ShellWord.Of(finding.Id ?? "")}";
        string[] last = finding.AcknowledgedAt is { } at ? [$"by {finding.AcknowledgedBy} at {at:u}; to undo: {acknowledge} --undo"]
            : finding.Category == FindingSummary.Warning ? [$"to accept it: {acknowledge}"]
            : [];
        return
        [
            .. finding.Details.OrEmpty(),
            .. isWide ? vms : Limited(vms, VmsMax),
            .. isWide ? consequences : Limited(consequences, ConsequencesMax),
            .. Command(finding.Action),
            .. last,
        ];
    }

    private static string[] Command(Remedy? action) => action is null ? [] : [$"-> {action}"];

    private static string[] Limited(string[] items, int most) =>
        items.Length <= most + 1 ? items : [.. items[..most], $"and {items.Length - most} more"];
}
