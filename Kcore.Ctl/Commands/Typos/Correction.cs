using System.Collections.Immutable;
using System.CommandLine;
using System.CommandLine.Parsing;
using Kcore.Ctl.Commands.Help;
using Kcore.Ctl.Commands.Manifests;

namespace Kcore.Ctl.Commands.Typos;

/// <summary>
/// Searches the valid command line that a user probably meant by an invalid one. Every step changes one word and parses the result again, so a suggestion
/// always names a command that exists.
/// </summary>
internal sealed class Correction
{
    private const int StepsMax = 6;

    /// <summary>Limits the time of a search without a result. One parse takes a fraction of a millisecond.</summary>
    private const int ParsesMax = 200;

    private readonly Command _root;
    private int _parses;

    private Correction(Command root) => _root = root;

    /// <returns>The complete command line with the greatest assumption of its steps, or null if nothing similar is valid.</returns>
    public static CorrectionStep? Find(Command root, IReadOnlyList<string> args) =>
        new Correction(root).Search(CorrectionStep.Translation([.. args]), StepsMax);

    private CorrectionStep? Search(CorrectionStep current, int steps)
    {
        if (_parses++ >= ParsesMax)
        {
            return null;
        }

        ParseResult parsed = _root.Parse(current.Words);
        Line line = Line.Of(parsed, current.Words);
        if (IsValid(parsed))
        {
            // Only the user knows a missing value. That of an example can name an object that exists.
            IEnumerable<string> path = line.Path.Select(c => c.Name);
            return IsIncomplete(parsed) ? CorrectionStep.Guess([.. path, "--help"]) : current with { Words = [.. path, .. line.Rest] };
        }

        if (steps == 0)
        {
            return null;
        }

        foreach (CorrectionStep next in ForeignPhrases.Translate(current.Words).Concat(CorrectionSteps.From(parsed, line)))
        {
            Assumption greatest = next.Assumption > current.Assumption ? next.Assumption : current.Assumption;
            if (Search(next with { Assumption = greatest }, steps - 1) is { } found)
            {
                return found;
            }
        }

        return null;
    }

    private static bool IsValid(ParseResult parsed) =>
        UnknownWords.Of(parsed).IsEmpty
        && (parsed.Action is HelpWithExamples
            || (parsed.Errors.Count == 0 && (parsed.CommandResult.Command.Subcommands.Count == 0 || parsed.CommandResult.Children.Any(IsFile))));

    private static bool IsFile(SymbolResult child) => child is OptionResult { Implicit: false, Option.Name: ManifestCommands.FileFlag };

    /// <summary>Whether the command line lacks something that all examples of its command contain.</summary>
    private bool IsIncomplete(ParseResult parsed)
    {
        if (parsed.Action is HelpWithExamples || parsed.CommandResult.Children.Any(IsFile))
        {
            return false;
        }

        ImmutableArray<CommandResult> examples = CommandWithExamples.Parsed(_root, parsed.CommandResult.Command);
        return examples.Take(1).SelectMany(first => first.Children)
            .Any(part => examples.All(example => Has(example, part)) && !Has(parsed.CommandResult, part));
    }

    private static bool Has(CommandResult command, SymbolResult part) => command.Children.Any(child => (child, part) switch
    {
        (OptionResult { Implicit: false } a, OptionResult { Implicit: false } b) => a.Option == b.Option,
        (ArgumentResult a, ArgumentResult b) => a.Argument == b.Argument && a.Tokens.Count > 0 && b.Tokens.Count > 0,
        _ => false,
    });

    /// <summary>The words of a command line, divided by what the parser made of them.</summary>
    /// <param name="Path">The commands that the parser found, without the root.</param>
    /// <param name="Rest">All words except the names of these commands.</param>
    internal sealed record Line(ImmutableArray<Command> Path, ImmutableArray<string> Rest)
    {
        public static Line Of(ParseResult parsed, ImmutableArray<string> args)
        {
            ImmutableArray<Command> path = [];
            for (SymbolResult? at = parsed.CommandResult; at is CommandResult { Parent: not null } command; at = command.Parent)
            {
                path = path.Insert(0, command.Command);
                int position = args.IndexOf(command.IdentifierToken.Value);
                args = position < 0 ? args : args.RemoveAt(position);
            }

            return new Line(path, args);
        }
    }
}
