using Kcore.Daemon.Findings;

namespace Kcore.Daemon.Operations.Health;

/// <summary>
/// Turns the text of a finding into a sentence, for the details in <c>kctl status</c>, alerts and the web UI. The text itself stays a
/// clause, because other sentences embed it, and stored acknowledgements hash it. Pure.
/// </summary>
internal static class FindingSentence
{
    /// <param name="kind">Null for a finding of a newer node, whose text may begin with a name and end with a command.</param>
    /// <param name="place">Precedes the text, such as "node node-a".</param>
    public static string Of(FindingKind? kind, string text, string? place = null)
    {
        string clause = kind?.WithoutCode(text) ?? text;
        if (clause is "")
        {
            return clause;
        }

        string sentence = place is null ? Opened(clause, kind?.MayBeginWithName ?? true) : Capitalised($"{place}: {clause}");
        bool needsFullStop = kind is { MayEndWithCommand: false } && sentence[^1] is not ('.' or '!' or '?' or '…');
        return needsFullStop ? $"{sentence}." : sentence;
    }

    private static string Opened(string clause, bool mayBeginWithName)
    {
        if (char.IsUpper(clause[0]) || char.IsDigit(clause[0]))
        {
            return clause;
        }

        return mayBeginWithName ? $"Cause: {clause}" : Capitalised(clause);
    }

    private static string Capitalised(string clause) => char.ToUpperInvariant(clause[0]) + clause[1..];
}
