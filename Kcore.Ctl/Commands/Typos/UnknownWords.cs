using System.Collections.Immutable;
using System.CommandLine;
using System.CommandLine.Parsing;

namespace Kcore.Ctl.Commands.Typos;

/// <summary>The words of a command line that have no meaning in it.</summary>
internal static class UnknownWords
{
    /// <summary>
    /// Returns the words that the parser could not match, and unknown options that it took for an argument.
    /// Otherwise <c>kctl get vms --yaml</c> would ask for a VM named <c>--yaml</c>. After <c>--</c>, every word is an argument.
    /// </summary>
    public static ImmutableArray<string> Of(ParseResult parsed) =>
    [
        .. from argument in parsed.CommandResult.Children.OfType<ArgumentResult>()
           from token in argument.Tokens
           where IsOption(token.Value) && parsed.Tokens.All(t => t.Type != TokenType.DoubleDash)
           select token.Value,
        .. parsed.UnmatchedTokens,
    ];

    /// <summary>True if the parser has rejected the command line, or if it has an unknown word.</summary>
    public static bool IsInvalid(ParseResult parsed) => parsed.Errors.Count > 0 || !Of(parsed).IsEmpty;

    /// <summary>True for a word with one or two dashes, also for the long dashes that come from copied text.</summary>
    public static bool IsOption(string word) => word is ['-' or '–' or '—', _, ..];
}
