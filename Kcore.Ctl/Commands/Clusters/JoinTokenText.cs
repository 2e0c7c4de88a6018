using System.Text;
using Kcore.Contracts;

namespace Kcore.Ctl.Commands.Clusters;

/// <summary>Reads a join token. Terminals and mail programs break it into several lines or words, so blanks and line breaks inside it are ignored.</summary>
internal static class JoinTokenText
{
    /// <param name="words">The words of the command line. A single <c>-</c> stands for standard input.</param>
    public static string Read(Surroundings surroundings, string[] words)
    {
        if (words is not ["-"])
        {
            return string.Concat(string.Concat(words).Where(c => !char.IsWhiteSpace(c)));
        }

        using var reader = new StreamReader(surroundings.Input());
        var token = new StringBuilder();

        // Input from a terminal does not end by itself, so reading stops at the end of the token. The daemon validates it.
        for (int next = reader.Read(); next >= 0 && token.Length < JoinTokenFormat.LengthMax; next = reader.Read())
        {
            int firstPart = JoinTokenFormat.FirstPartOf(token.ToString());
            bool hasEndpoints = token.Length > firstPart;
            bool isComplete = hasEndpoints
                ? token[^1] == JoinTokenFormat.EndpointsEnd
                : token.Length == firstPart && next != JoinTokenFormat.EndpointsStart;
            if (isComplete)
            {
                break;
            }

            if (!char.IsWhiteSpace((char)next))
            {
                token.Append((char)next);
            }
        }

        return token.ToString();
    }
}
