using System.Text.RegularExpressions;

namespace Kcore.Daemon.Api;

/// <summary>Identifies a finding whose text contains changing numbers.</summary>
internal readonly partial record struct FindingKey(string Check, string Text)
{
    public static FindingKey Of(string check, string text) => new(check, Numbers().Replace(text, "#"));

    /// <summary>Matches numbers that are words, but not digits in names and addresses.</summary>
    [GeneratedRegex(@"(?<![\w.:/-])\d+(\.\d+)?(?![\w:/-]|\.\d)", RegexOptions.ExplicitCapture, matchTimeoutMilliseconds: 1000)]
    private static partial Regex Numbers();
}
