namespace Kcore.Transfers.Formats;

/// <summary>Suggests a known word for a misspelled one.</summary>
public static class WordDistance
{
    /// <summary>
    /// Returns the known word that starts with <paramref name="word"/> or differs from it in at most a third of its letters, and at most three. Returns null if there is none.
    /// </summary>
    public static string? Nearest(IReadOnlyCollection<string> known, string word) =>
        word.Length >= 3 && known.FirstOrDefault(k => k.StartsWith(word, StringComparison.OrdinalIgnoreCase)) is { } longer ? longer
        : known.MinBy(k => Between(k, word)) is { } near && Between(near, word) <= Math.Min(3, (near.Length + 2) / 3) ? near
        : null;

    /// <summary>
    /// Counts the letters to add, remove or replace, and the neighbours to swap, that turn one word into the other (optimal string alignment). Case is ignored.
    /// </summary>
    private static int Between(string a, string b)
    {
        if (b.Length > 64)
        {
            return int.MaxValue;
        }

        int[] beforeLast = [], last = [.. Enumerable.Range(0, b.Length + 1)];
        for (int i = 1; i <= a.Length; i++)
        {
            int[] row = new int[b.Length + 1];
            row[0] = i;
            for (int j = 1; j <= b.Length; j++)
            {
                int replaced = last[j - 1] + (Same(a[i - 1], b[j - 1]) ? 0 : 1);
                row[j] = Math.Min(replaced, Math.Min(last[j], row[j - 1]) + 1);
                if (i > 1 && j > 1 && Same(a[i - 1], b[j - 2]) && Same(a[i - 2], b[j - 1]))
                {
                    row[j] = Math.Min(row[j], beforeLast[j - 2] + 1);
                }
            }

            (beforeLast, last) = (last, row);
        }

        return last[^1];
    }

    private static bool Same(char a, char b) => char.ToLowerInvariant(a) == char.ToLowerInvariant(b);
}
