using System.Collections.Immutable;
using System.CommandLine;
using System.CommandLine.Help;
using System.CommandLine.Invocation;
using System.CommandLine.Parsing;
using System.Globalization;

namespace Kcore.Ctl.Commands.Help;

/// <param name="examples">Complete command lines that <c>--help</c> shows.</param>
internal sealed class CommandWithExamples(string name, string description, params ImmutableArray<string> examples) : Command(name, description)
{
    private const int GroupMax = 3;

    public ImmutableArray<string> Examples { get; } = examples;

    /// <summary>The groups of options in the help, with their titles. Empty if the command has one list.</summary>
    public ImmutableArray<(string Title, ImmutableArray<Option> Options)> Groups { get; private set; } = [];

    /// <summary>Adds options that the help shows under a title. Options without a group must be added after all groups.</summary>
    public void AddGroup(string title, params ImmutableArray<Option> options)
    {
        Groups = Groups.Add((title, options));
        foreach (Option option in options)
        {
            Add(option);
        }
    }

    /// <summary>Sets what the command does, and returns the command.</summary>
    /// <param name="open">Creates the client and the output of one execution.</param>
    public Command Does(Func<ParseResult, Session> open, Func<ParseResult, Session, ExitCode> run)
    {
        SetAction(parsed => (int)run(parsed, open(parsed)));
        return this;
    }

    /// <summary>The same for a command that has succeeded if it ends without an exception.</summary>
    public Command Does(Func<ParseResult, Session> open, Action<ParseResult, Session> run) => Does(open, (parsed, session) =>
    {
        run(parsed, session);
        return ExitCode.Done;
    });

    /// <summary>Returns the examples of a command. A group of commands has the first example of each of its first subcommands.</summary>
    public static ImmutableArray<string> Of(Command command) => command switch
    {
        CommandWithExamples own => own.Examples,
        _ => [.. command.Subcommands.Select(Of).Where(examples => !examples.IsEmpty).Select(examples => examples[0]).Take(GroupMax)],
    };

    /// <summary>Parses the examples of a command. Leaves out those that contain other programs or files.</summary>
    public static ImmutableArray<CommandResult> Parsed(Command root, Command command) =>
    [
        .. from example in Of(command)
           where example.StartsWith("kctl ", StringComparison.Ordinal) && example.AsSpan().IndexOfAny('|', '>') < 0
           select root.Parse([.. CommandLineParser.SplitCommandLine(example).Skip(1)]).CommandResult,
    ];

    /// <summary>
    /// Returns whether all examples of a command contain an argument. The arity does not tell this, because the parser accepts a missing name, so that kctl itself can
    /// report it.
    /// </summary>
    public static bool IsRequired(Command root, Command command, Argument argument) =>
        Parsed(root, command).All(example => example.GetResult(argument) is { Tokens.Count: > 0 });
}

/// <summary>Prints the standard help, followed by the examples of the command. <c>kctl --help</c> prints the <see cref="Overview"/>.</summary>
internal sealed class HelpWithExamples(HelpAction inner) : SynchronousCommandLineAction
{
    public override bool ClearsParseErrors => true;

    public static void AddTo(RootCommand root)
    {
        foreach (HelpOption option in root.Options.OfType<HelpOption>())
        {
            option.Action = new HelpWithExamples((HelpAction)option.Action!);
        }
    }

    public override int Invoke(ParseResult parseResult)
    {
        TextWriter output = parseResult.InvocationConfiguration.Output;
        if (parseResult.CommandResult.Command is RootCommand root)
        {
            Overview.Write(root, output);
            return 0;
        }

        // The standard help shows an argument in brackets unless its arity requires a value.
        Command command = parseResult.CommandResult.Command;
        foreach (Argument argument in command.Arguments.Where(a => CommandWithExamples.IsRequired(parseResult.RootCommandResult.Command, command, a)))
        {
            argument.Arity = new ArgumentArity(1, argument.Arity.MaximumNumberOfValues);
        }

        int code = command is CommandWithExamples { Groups.IsEmpty: false } grouped ? WriteGroups(parseResult, grouped) : inner.Invoke(parseResult);
        output.WriteLine("Examples:");
        foreach (string example in CommandWithExamples.Of(command))
        {
            output.WriteLine($"  {example}");
        }

        output.WriteLine();
        return code;
    }

    /// <summary>Inserts the titles into the standard help, because System.CommandLine has no groups, and its formatter is not public.</summary>
    private int WriteGroups(ParseResult parseResult, CommandWithExamples command)
    {
        InvocationConfiguration configuration = parseResult.InvocationConfiguration;
        TextWriter output = configuration.Output;
        using var standard = new StringWriter(CultureInfo.InvariantCulture);
        configuration.Output = standard;
        int code = inner.Invoke(parseResult);
        configuration.Output = output;

        // The help has the options in the order in which they were added. Further lines of a description are indented more.
        string?[] titles = [.. command.Groups.SelectMany(g => g.Options.Select((_, i) => i == 0 ? g.Title : null)), "Other options"];
        int option = 0;
        foreach (string line in WithNamesFirst(standard.ToString(), command).Split('\n').SkipLast(1).Where(line => line != "Options:"))
        {
            if (line.StartsWith("  -", StringComparison.Ordinal) && titles.ElementAtOrDefault(option++) is { } title)
            {
                output.WriteLine(option == 1 ? $"{title}:" : $"\n{title}:");
            }

            output.WriteLine(line);
        }

        return code;
    }

    /// <summary>Puts the name of an option before its long aliases. The standard help sorts them alphabetically.</summary>
    private static string WithNamesFirst(string help, Command command)
    {
        foreach (Option option in command.Options)
        {
            string[] names = [option.Name, .. option.Aliases.Where(alias => alias.StartsWith("--", StringComparison.Ordinal))];
            string sorted = string.Join(", ", names.Order(StringComparer.Ordinal));
            help = help.Replace(sorted, string.Join(", ", names), StringComparison.Ordinal);
        }

        return help;
    }
}
