namespace Kcore.Ctl.Upgrades;

/// <summary>The order of the versions of packages (Debian Policy, 5.6.12). Pure.</summary>
internal static class DebianVersion
{
    public static Comparer<string> Order { get; } = Comparer<string>.Create(Compare);

    public static bool IsLower(string version, string than) => Compare(version, than) < 0;

    public static bool IsValid(string version) =>
        version is [>= '0' and <= '9', ..] && version.All(c => char.IsAsciiLetterOrDigit(c) || ".+~-:".Contains(c, StringComparison.Ordinal));

    private static int Compare(string left, string right) => PartsOf(left).Zip(PartsOf(right), ComparePart).FirstOrDefault(order => order != 0);

    /// <summary>Returns the epoch, the upstream version and the revision.</summary>
    private static string[] PartsOf(string version)
    {
        int colon = version.IndexOf(':', StringComparison.Ordinal);
        string rest = version[(colon + 1)..];
        int hyphen = rest.LastIndexOf('-');
        return [version[..Math.Max(colon, 0)], hyphen < 0 ? rest : rest[..hyphen], hyphen < 0 ? "" : rest[(hyphen + 1)..]];
    }

    private static int ComparePart(string leftPart, string rightPart)
    {
        ReadOnlySpan<char> left = leftPart, right = rightPart;
        while (!left.IsEmpty || !right.IsEmpty)
        {
            for (; WeightOf(left) != 0 || WeightOf(right) != 0; left = left[1..], right = right[1..])
            {
                if (WeightOf(left) != WeightOf(right))
                {
                    return WeightOf(left) - WeightOf(right);
                }
            }

            ReadOnlySpan<char> first = TakeNumber(ref left), second = TakeNumber(ref right);
            int order = first.Length != second.Length ? first.Length - second.Length : first.SequenceCompareTo(second);
            if (order != 0)
            {
                return order;
            }
        }

        return 0;
    }

    /// <summary>A tilde comes before the end of a text, and letters come before all other characters. A digit ends the text.</summary>
    private static int WeightOf(ReadOnlySpan<char> text) => text switch
    {
        [] or [>= '0' and <= '9', ..] => 0,
        ['~', ..] => -1,
        _ => char.IsAsciiLetter(text[0]) ? text[0] : text[0] + 256,
    };

    /// <summary>Removes the leading digits of a text, and returns them without leading zeros.</summary>
    private static ReadOnlySpan<char> TakeNumber(scoped ref ReadOnlySpan<char> text)
    {
        int length = text.IndexOfAnyExceptInRange('0', '9') is var end and >= 0 ? end : text.Length;
        ReadOnlySpan<char> digits = text[..length];
        text = text[length..];
        return digits.TrimStart('0');
    }
}
