using System.Collections.Immutable;
using System.Text;

namespace Kcore.Daemon.Dataplane.Firewalls;

/// <summary>What a file for <c>nft -f</c> does to whole tables, and which files it includes (nft(8)).</summary>
/// <param name="Flushes">The numbers of the lines with a <c>flush ruleset</c> that removes a table of Kcore.</param>
/// <param name="Tables">The tables that the file declares, as "family name", each with the number of its line.</param>
/// <param name="Includes">Paths as they are written. They can have wildcards.</param>
internal sealed record NftablesFile(ImmutableArray<int> Flushes, ImmutableArray<(string Table, int Line)> Tables, ImmutableArray<string> Includes)
{
    /// <summary>No statement of interest has more words.</summary>
    private const int WordsMax = 5;

    /// <summary>Accepts any text, and ignores what it does not know.</summary>
    public static NftablesFile Read(string text)
    {
        List<int> flushes = [];
        List<(string, int)> tables = [];
        List<string> includes = [];
        foreach ((string[] words, int line) in Statements(text))
        {
            switch (words is ["add" or "create", .. var rest] ? rest : words)
            {
                case ["flush", "ruleset"] or ["flush", "ruleset", "inet" or "bridge"]:
                    flushes.Add(line);
                    break;
                case ["table", var name]:
                    tables.Add(($"ip {name}", line));
                    break;
                case ["table", var family, var name]:
                    tables.Add(($"{family} {name}", line));
                    break;
                case ["include", var path]:
                    includes.Add(path);
                    break;
            }
        }

        return new NftablesFile([.. flushes], [.. tables], [.. includes]);
    }

    /// <summary>A statement ends at a semicolon, a brace, or the end of a line without a backslash.</summary>
    private static IEnumerable<(string[] Words, int Line)> Statements(string text)
    {
        List<string> words = [];
        StringBuilder word = new();
        int line = 1, first = 1;
        bool isQuoted = false, isComment = false, continues = false;
        foreach (char c in text.Append('\n'))
        {
            (isQuoted, isComment) = c == '\n' ? (false, false) : (isQuoted ^ (c == '"' && !isComment), isComment || (c == '#' && !isQuoted));
            if (!isComment && c != '"' && (isQuoted || !(char.IsWhiteSpace(c) || c is ';' or '{' or '}' or '\\')))
            {
                first = words.Count + word.Length == 0 ? line : first;
                word.Append(c);
                continues = false;
                continue;
            }

            if (word.Length > 0 && words.Count < WordsMax)
            {
                words.Add(word.ToString());
            }

            word.Clear();
            if (words.Count > 0 && !isComment && (c is ';' or '{' or '}' || (c == '\n' && !continues)))
            {
                yield return ([.. words], first);
                words.Clear();
            }

            continues = c == '\\' && !isComment;
            line += c == '\n' ? 1 : 0;
        }
    }
}
