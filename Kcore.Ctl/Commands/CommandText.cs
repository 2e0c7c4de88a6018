using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Ctl.Commands.Arguments;

namespace Kcore.Ctl.Commands;

/// <summary>Writes a command line so that it can be pasted into a shell.</summary>
internal static class CommandText
{
    /// <summary>Longer words are replaced, because they can be the text of a private key. Scripts write errors to their logs.</summary>
    private const int WordMax = 100;

    /// <summary>Returns a command line without <c>--socket</c>. Users who need it know it, and it hides the rest.</summary>
    public static string Of(ImmutableArray<string> words)
    {
        words = [.. words.Where((word, i) => word.Split('=')[0] != GlobalOptions.SocketFlag && (i == 0 || words[i - 1] != GlobalOptions.SocketFlag))];

        // A join token is a secret. It can consist of several words, so nothing after its beginning is written.
        string[] open = [.. words.TakeWhile(word => !JoinTokenFormat.Begins(word)).Select(Quoted)];
        string[] hidden = open.Length < words.Length ? [$"{JoinTokenFormat.Prefix}..."] : [];
        return string.Join(' ', ["kctl", .. open, .. hidden]);
    }

    public static string Quoted(string word) => word.Length > WordMax ? "..." : ShellWord.Of(word);
}
