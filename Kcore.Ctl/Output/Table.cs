using System.Collections.Immutable;

namespace Kcore.Ctl.Output;

internal sealed record Column(string Title, bool Right = false);

/// <summary>
/// Writes columns that are as wide as their longest cell, so that a table with ordinary names fits into 80 characters. On a narrower terminal, the longest cells lose their
/// middle, because names often differ at the end. Files and pipes always get complete cells.
/// </summary>
internal static class Table
{
    private const int Gap = 2;

    /// <summary>Columns do not become narrower, because their cells would say nothing.</summary>
    private const int ShortestCell = 8;

    public static void Write(TextWriter output, ImmutableArray<Column> columns, IEnumerable<ImmutableArray<string>> rows)
    {
        ImmutableArray<ImmutableArray<string>> all =
        [
            [.. columns.Select(c => c.Title)],
            .. rows.Select(row => row.Select(cell => cell.Length == 0 ? "-" : Printable.Of(cell)).ToImmutableArray()),
        ];
        int[] widths = [.. columns.Select((_, i) => all.Max(row => row[i].Length))];
        int? limit = output is TerminalWriter { IsWide: false } terminal ? terminal.Width : null;
        int excess = (widths.Sum() + (Gap * (widths.Length - 1)) - limit) ?? 0;
        for (; excess > 0 && widths.Max() > ShortestCell; excess--)
        {
            widths[Array.IndexOf(widths, widths.Max())]--;
        }

        foreach (ImmutableArray<string> row in all)
        {
            int last = row.Length - 1;
            output.WriteLine(string.Join(new string(' ', Gap), row.Select((cell, i) =>
            {
                string shown = Shortened(cell, widths[i]), padding = new(' ', i == last && !columns[i].Right ? 0 : widths[i] - shown.Length);
                string text = Highlight.State(output, shown);
                return columns[i].Right ? padding + text : text + padding;
            })));
        }
    }

    private static string Shortened(string cell, int width) => cell.Length <= width ? cell : $"{cell[..(width / 2)]}…{cell[^(width - (width / 2) - 1)..]}";
}
