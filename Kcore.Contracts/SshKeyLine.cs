using System.Text.RegularExpressions;

namespace Kcore.Contracts;

/// <summary>
/// Finds keys that were joined into one line of authorized_keys, usually because a file had no line end. sshd takes the second for a comment.
/// </summary>
public static partial class SshKeyLine
{
    /// <summary>The end of a sentence about such a line.</summary>
    public const string SeveralKeys = "has several keys in one line, of which only the first can log in";

    /// <summary>Whether the data of a key occurs more than once, apart from the quoted values of options.</summary>
    public static bool HasSeveralKeys(string line) => QuotedOrKey().Matches(line).Count(match => match.ValueSpan[0] != '"') > 1;

    // The data begins with the length of the type, whose first three bytes are zero. The shortest key, one of Ed25519, has 68 characters.
    [GeneratedRegex("""["](\\.|[^"\\])*["]|[ \t]AAAA[0-9A-Za-z+/]{64}""", RegexOptions.ExplicitCapture, matchTimeoutMilliseconds: 1000)]
    private static partial Regex QuotedOrKey();
}
