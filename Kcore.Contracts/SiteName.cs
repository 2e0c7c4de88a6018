using System.Text.RegularExpressions;

namespace Kcore.Contracts;

/// <summary>The rule for the names that users give to sites. The name of a default site has a slash, so the two never collide.</summary>
public static partial class SiteName
{
    public const int MaxLength = 63;

    public const string Pattern = @"^[A-Za-z0-9][A-Za-z0-9.-]{0,62}\z";

    public const string Rule = "1 to 63 letters, digits, dots and dashes, beginning with a letter or digit";

    public static bool IsValid(string text) => Valid().IsMatch(text);

    [GeneratedRegex(Pattern, RegexOptions.None, Timeout.Infinite)]
    private static partial Regex Valid();
}
