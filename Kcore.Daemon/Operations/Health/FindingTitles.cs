using Kcore.Contracts;
using Kcore.Daemon.Findings;
using Kcore.Daemon.Vms.Records;

namespace Kcore.Daemon.Operations.Health;

/// <summary>Words the findings that are shown as one. Pure.</summary>
internal static class FindingTitles
{
    public const int NamesMax = 3;

    private const int TitleBytes = 160;

    /// <summary>Findings with the same id are shown as one.</summary>
    public static string IdOf(FindingInfo finding) => finding.KnownKind() switch
    {
        null => $"{finding.Check}-{FindingMarks.OfKey(finding)}",
        var kind when kind.Title.Contains("{name}", StringComparison.Ordinal) =>
            $"{kind.Check}-{kind.Name}-{NameOf(finding).Replace('/', '.')}",
        var kind => $"{kind.Check}-{kind.Name}",
    };

    /// <param name="self">The node that has derived the findings of the whole cluster.</param>
    public static string TitleOf(IReadOnlyList<FindingInfo> same, string self)
    {
        if (same[0].KnownKind() is not { Title: var title })
        {
            return FactText.Shortened(same[0].Text, TitleBytes)!;
        }

        string[] nodes = [.. same.Select(NodeOf).OfType<string>()], peers = [.. same.Select(PeerOf).OfType<string>()];
        bool hasNodes = title.Contains("{nodes}", StringComparison.Ordinal) || title.Contains("{ends}", StringComparison.Ordinal);
        return (nodes is [] || hasNodes ? title : title + " on {nodes}")
            .Replace("{ends}", Listed([.. nodes, .. peers]), StringComparison.Ordinal)
            .Replace("{nodes}", Listed(nodes is [] ? [self] : nodes), StringComparison.Ordinal)
            .Replace("{peers}", Listed(peers), StringComparison.Ordinal)
            .Replace("{is}", peers.Length == 1 ? "is" : "are", StringComparison.Ordinal)
            .Replace("{name}", NameOf(same[0]), StringComparison.Ordinal);
    }

    /// <summary>Returns each text once, as a sentence. It names its nodes unless all nodes of the title have it.</summary>
    /// <param name="hasAdvice">False leaves only the causes.</param>
    public static IEnumerable<string> DetailsOf(IReadOnlyList<FindingInfo> same, bool hasAdvice = true)
    {
        int all = same.DistinctBy(f => f.Node).Count();
        FindingKind? kind = same[0].KnownKind();
        return from finding in same
               let whole = finding.OwnText ?? finding.Text
               group finding by hasAdvice ? whole : finding.Cause ?? whole into text
               let nodes = text.Select(f => f.Node).OfType<string>().Distinct(StringComparer.Ordinal).ToArray()
               let isClear = nodes.Length == 0 || (nodes.Length == all && all <= NamesMax) || kind is { NamesItsNode: true }
               select FindingSentence.Of(kind, text.Key, isClear ? null : Listed(nodes, most: 10 * NamesMax));
    }

    /// <summary>The node that a finding is about, such as the other end of a tunnel.</summary>
    public static string? PeerOf(FindingInfo finding) => new FindingKey(finding.Check, "", finding.Object ?? "").Node;

    public static string Listed(IEnumerable<string> nodes, int most = NamesMax) =>
        nodes.Distinct(StringComparer.Ordinal).Order(StringComparer.Ordinal).ToArray() switch
        {
            [] => "a node",
            [var only] => $"node {only}",
            var all when all.Length <= most => $"nodes {string.Join(", ", all[..^1])} and {all[^1]}",
            var all => $"nodes {string.Join(", ", all[..(most - 1)])} and {all.Length - most + 1} more",
        };

    /// <summary>An object has the form <c>type/name</c> or <c>type/name@node</c>.</summary>
    private static string NameOf(FindingInfo finding) => (finding.Object ?? "").Split('/', 2)[^1].Split('@')[0];

    public static string? NodeOf(FindingInfo finding) => finding.Node ?? (finding.Object?.Split('@') is [_, var node] ? node : null);
}
