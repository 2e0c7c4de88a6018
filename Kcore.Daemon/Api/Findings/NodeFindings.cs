using System.Collections.Immutable;
using Kcore.Daemon.Reconciliation;

namespace Kcore.Daemon.Api.Findings;

/// <summary>
/// The lasting problems of this node. Their order is that of the rooms that register the sources. A room may only use those before it, so causes come before
/// their consequences.
/// </summary>
internal sealed class NodeFindings(IEnumerable<IFindingSource> sources)
{
    private const int TextsMax = 5;

    /// <summary>Each key occurs once.</summary>
    public ImmutableArray<Finding> Current => [.. sources.SelectMany(s => s.Findings).GroupBy(f => f.Key, (_, same) => Merged([.. same]))];

    private static Finding Merged(Finding[] same) => same is [var only] ? only : same.MaxBy(f => f.Severity)! with
    {
        Text = Joined(same.Select(f => f.Text)),
        TextInCheck = Joined(same.Select(f => f.TextInCheck)),
    };

    private static string Joined(IEnumerable<string> texts)
    {
        string[] all = [.. texts.Distinct(StringComparer.Ordinal)];
        return string.Join("; ", all.Take(TextsMax)) + (all.Length > TextsMax ? $"; and {all.Length - TextsMax} more" : "");
    }
}
