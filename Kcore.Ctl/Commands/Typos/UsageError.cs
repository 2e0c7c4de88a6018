using System.Collections.Immutable;
using System.CommandLine;
using System.CommandLine.Parsing;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Ctl.Commands.Help;

namespace Kcore.Ctl.Commands.Typos;

/// <summary>Explains why the parser rejected a command line, and suggests a valid command.</summary>
internal static class UsageError
{
    /// <param name="args">The words that <paramref name="parsed"/> is the result of.</param>
    public static ProblemException Explain(ParseResult parsed, IReadOnlyList<string> args)
    {
        Command command = parsed.CommandResult.Command;
        bool isGroup = command.Subcommands.Count > 0;
        string spelling = Spelling(parsed.CommandResult);
        if (UnknownWords.Of(parsed) is [{ } word, ..])
        {
            string message = UnknownWords.IsOption(word) ? $"{spelling} has no option {word.Split('=')[0]}"
                : isGroup ? $"there is no command '{Before(parsed.CommandResult, args, word)} {word}'"
                : $"'{word}' is one word too many for {spelling}";
            return Suggestion(parsed, args) is { } next ? CommandFailure.Suggest(message, next, Remarks(args))
                : isGroup ? Choice(message, parsed)
                : CommandFailure.Invalid(message, parsed.HelpCommand());
        }

        ParseError error = parsed.Errors[0];
        if (error.SymbolResult is OptionResult option)
        {
            string value = string.Join(' ', option.Tokens.Select(t => t.Value));
            return CommandFailure.Invalid(
                option.Tokens.Count == 0 ? $"{option.Option.Name} needs a value"
                : option.Option.ValueType == typeof(int) || option.Option.ValueType == typeof(int?) || option.Option.ValueType == typeof(long?) ? $"{option.Option.Name} must be a whole number, not '{value}'"
                : error.Message,
                parsed.HelpCommand());
        }

        return !isGroup
            ? CommandFailure.Invalid(error.Message, parsed.HelpCommand())
            : WithKind(parsed, args) ?? MissingWord(parsed);
    }

    private static Remedy? Suggestion(ParseResult parsed, IReadOnlyList<string> args) =>
        Correction.Find(parsed.RootCommandResult.Command, args) is { } found ? Remedy.Run(CommandText.Of(found.Words)) : null;

    /// <summary>The word destroy deletes a VM in qm, but only switches it off in virsh.</summary>
    private static ImmutableArray<string> Remarks(IReadOnlyList<string> args) =>
        args is ["destroy", var name] && ForeignWords.Kind(name) is null && !UnknownWords.IsOption(name)
            ? [$"to switch the VM off and keep it, as virsh does: {CommandText.Of(["stop", "vm", name, "--force"])}"]
            : [];

    /// <summary>Creates the error for an object without a verb, such as <c>kctl network</c>. Null if the group is no kind of object.</summary>
    private static CommandFailure? WithKind(ParseResult parsed, IReadOnlyList<string> args)
    {
        Command group = parsed.CommandResult.Command;
        return ForeignWords.Kind(group.Name) is not null && Suggestion(parsed, args) is { } next
            ? CommandFailure.Suggest(
                $"{Spelling(parsed.CommandResult)} needs one more word: {string.Join(", ", group.Subcommands.Select(c => c.Name))}",
                next)
            : null;
    }

    /// <summary>Creates the error for a command line that lacks a subcommand.</summary>
    public static ProblemException MissingWord(ParseResult parsed) =>
        Choice($"{Spelling(parsed.CommandResult)} needs one more word", parsed);

    /// <summary>Lists the subcommands.</summary>
    private static ProblemException Choice(string message, ParseResult parsed)
    {
        if (parsed.CommandResult.Command is RootCommand)
        {
            IEnumerable<string> groups = Overview.Groups.Select(group => $"{group.Title}: {string.Join(", ", group.Commands)}");
            return CommandFailure.Invalid(message, parsed.HelpCommand(), [.. groups]);
        }

        Command[] choices = [.. parsed.CommandResult.Command.Subcommands.Where(c => !c.Hidden)];
        int width = choices.Max(c => c.Name.Length);
        IEnumerable<string> lines = choices.Select(c => $"{c.Name.PadRight(width)}  {Overview.FirstSentence(c.Description ?? "")}");
        return CommandFailure.Invalid(message, parsed.HelpCommand(), [.. lines]);
    }

    /// <summary>Returns the commands in front of an unknown word. The parser also finds commands after it, for example in <c>kctl vm start</c>.</summary>
    private static string Before(CommandResult result, IReadOnlyList<string> args, string word)
    {
        while (result.Parent is CommandResult parent && args.TakeWhile(a => a != word).All(a => a != result.IdentifierToken.Value))
        {
            result = parent;
        }

        return Spelling(result);
    }

    /// <summary>Returns the names of a command and of the groups that it belongs to, such as <c>kctl get vms</c>.</summary>
    public static string Spelling(CommandResult result)
    {
        ImmutableArray<string> names = [];
        for (SymbolResult? at = result; at is CommandResult command; at = command.Parent)
        {
            names = names.Insert(0, command.Command is RootCommand ? "kctl" : command.Command.Name);
        }

        return string.Join(' ', names);
    }
}
