using System.Collections.Immutable;
using System.CommandLine;
using System.CommandLine.Parsing;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Ctl.Commands.Help;
using Kcore.Transfers.Formats;

namespace Kcore.Ctl.Commands.Typos;

/// <summary>Suggests the closest existing name if the daemon does not find the object that a command names.</summary>
internal static class NameCorrection
{
    /// <param name="args">The words that <paramref name="parsed"/> is the result of.</param>
    /// <returns>The failure with the corrected command, or <paramref name="failure"/> itself if all names exist or nothing similar does.</returns>
    public static ProblemException Of(ProblemException failure, ParseResult parsed, ImmutableArray<string> args, KcoreClient client)
    {
        try
        {
            foreach ((string kind, string given) in References(parsed.CommandResult))
            {
                // A VM can be written as NAME@NODE, and some commands accept NAME/SNAPSHOT.
                string name = kind == "vm" ? given.Split('@', '/')[0] : given;
                ImmutableArray<string> existing = ObjectNames.Existing(client, kind);
                if (existing.Contains(name))
                {
                    continue;
                }

                if (WordDistance.Nearest([.. existing.Where(e => Numbers(e).SequenceEqual(Numbers(name)))], name) is not { } near)
                {
                    return failure;
                }

                Remedy next = Corrected(parsed, args, given, near + given[name.Length..]);
                return new CommandFailure(failure.Problem with { Remedy = next }, failure.ExitCode) { IsSuggestion = true };
            }
        }
        catch (Exception e) when (e is ProblemException or OperationCanceledException)
        {
            // The list is not available. The original error is still correct.
        }

        return failure;
    }

    /// <summary>Completes an error that names a better word with the command line that contains it.</summary>
    public static ProblemException Replaced(ProblemException failure, ParseResult parsed, ImmutableArray<string> args)
    {
        (string word, string better) = failure.Replacement!.Value;
        Remedy next = Corrected(parsed, args, word, better);
        return next == Corrected(parsed, args, word, word) ? failure : failure.With(failure.Problem with { Remedy = next });
    }

    /// <summary>Returns the existing objects that a command line names, by kind.</summary>
    private static IEnumerable<(string Kind, string Name)> References(CommandResult command)
    {
        Command? parent = (command.Parent as CommandResult)?.Command;
        return from child in command.Children
               let kind = child switch
               {
                   OptionResult { Implicit: false } option => ObjectNames.KindOf(option.Option),
                   ArgumentResult argument => ObjectNames.KindOf(argument.Argument, command.Command, parent),
                   _ => "",
               }
               where kind is "vm" or "network" or "nic" or "node" or "image" or "schedule"
               // Networks come first, because the name of a NIC is only known to be wrong if its network exists.
               orderby kind == "network" ? 0 : 1
               from token in child.Tokens
               select (kind, token.Value);
    }

    /// <summary>
    /// Returns the numbers in a name. Objects with different numbers are different objects. A user who deletes web-02 twice must not get the suggestion to delete web-01.
    /// </summary>
    private static IEnumerable<string> Numbers(string name) =>
        string.Concat(name.Select(c => char.IsAsciiDigit(c) ? c : ' ')).Split(' ', StringSplitOptions.RemoveEmptyEntries).Select(number => number.TrimStart('0'));

    private static Remedy Corrected(ParseResult parsed, ImmutableArray<string> args, string old, string name)
    {
        Correction.Line line = Correction.Line.Of(parsed, args);
        return Remedy.Run(CommandText.Of(
        [
            .. line.Path.Select(command => command.Name),
            .. line.Rest.Select(word => word == old ? name : word.StartsWith("--", StringComparison.Ordinal) && word.EndsWith($"={old}", StringComparison.Ordinal) ? word[..^old.Length] + name : word),
        ]));
    }
}
