using System.Collections.Immutable;
using System.CommandLine;
using System.Globalization;
using Kcore.Ctl.Commands.Help;
using Kcore.TestKit;

namespace Kcore.Ctl.Tests.Reference;

/// <summary>Generates the reference of the commands from their help.</summary>
public sealed class CommandsReferenceTests
{
    [Fact]
    public void The_page_has_the_help_of_all_commands()
    {
        using var kctl = new Kctl();
        string? difference = new ReferencePage("commands").DifferenceFromGenerated(Page(kctl.Commands()));

        Assert.True(difference is null, difference);
    }

    private static List<string> Page(RootCommand root)
    {
        List<string> lines = [ReferencePage.Escaped(Overview.Summary), "", "## Contents", ""];
        foreach ((string title, ImmutableArray<string> names) in Overview.Groups)
        {
            lines.AddRange([.. ReferencePage.Table([title, "Purpose", "Subcommands"], Named(root, names).Select(Entry)), ""]);
        }

        lines.AddRange(["## Global flags", "", "`--version` works without a command, the others with all commands.", "", .. Flags("Flag", root.Options)]);
        lines.AddRange(["## Exit codes", ""]);
        lines.AddRange(ReferencePage.Table(
            ["Code", "Meaning"], Overview.ExitCodes.Select(exit => new[] { exit.Code.ToString(CultureInfo.InvariantCulture), exit.Meaning })));
        lines.Add("");
        lines.AddRange(Named(root, Overview.Groups.SelectMany(g => g.Commands)).SelectMany(command => Section(root, command, $"kctl {command.Name}")));
        return lines;
    }

    private static IEnumerable<Command> Named(RootCommand root, IEnumerable<string> names) => names.Select(n => root.Subcommands.Single(c => c.Name == n));

    private static string[] Entry(Command command) =>
    [
        $"[{command.Name}](#kctl-{command.Name})",
        ReferencePage.Escaped(Overview.FirstSentence(command.Description ?? "")),
        string.Join(", ", command.Subcommands.Select(below => $"[{below.Name}](#kctl-{command.Name}-{below.Name})")),
    ];

    private static List<string> Section(RootCommand root, Command command, string line)
    {
        List<string> lines = [$"{new string('#', line.Split(' ').Length)} {line}", "", ReferencePage.Escaped(command.Description ?? ""), ""];
        if (command.Aliases.Count > 0)
        {
            lines.AddRange([$"Other names: {Code(command.Aliases.Order(StringComparer.Ordinal))}.", ""]);
        }

        // A group such as `node` does nothing by itself.
        if (command.Subcommands.Count == 0 || command.Arguments.Count > 0 || command.Options.Count > 0)
        {
            IEnumerable<string> arguments = command.Arguments.Select(argument => Usage(root, command, argument));
            lines.AddRange(["```text", $"{string.Join(' ', arguments.Prepend(line))}{(command.Options.Count > 0 ? " [flags]" : "")}", "```", ""]);
        }

        lines.AddRange(Table("Argument", [.. command.Arguments.Select(a => new[] { $"`{a.Name}`", ReferencePage.Escaped(a.Description ?? "") })]));
        ImmutableArray<(string Title, ImmutableArray<Option> Options)> groups = command is CommandWithExamples grouped ? grouped.Groups : [];
        lines.AddRange(groups.SelectMany(group => Flags(group.Title, group.Options)));
        lines.AddRange(Flags(groups.IsEmpty ? "Flag" : "Other options", command.Options.Except(groups.SelectMany(group => group.Options))));
        if (command is CommandWithExamples { Examples: [_, ..] examples })
        {
            lines.AddRange(["```sh", .. examples, "```", ""]);
        }

        lines.AddRange(command.Subcommands.SelectMany(below => Section(root, below, $"{line} {below.Name}")));
        return lines;
    }

    private static string Usage(RootCommand root, Command command, Argument argument)
    {
        string name = argument.Arity.MaximumNumberOfValues > 1 ? $"{argument.Name}..." : argument.Name;
        return CommandWithExamples.IsRequired(root, command, argument) ? name : $"[{name}]";
    }

    private static string[] Flags(string title, IEnumerable<Option> options) => Table(
        title,
        [
            .. from option in options
               where !option.Hidden
               let names = Overview.NamesOf(option).Select(name => name == option.Name ? $"{name} {option.HelpName}".TrimEnd() : name)
               select new[] { Code(names), ReferencePage.Escaped(option.Description ?? "") },
        ]);

    private static string[] Table(string title, string[][] rows) => rows.Length == 0 ? [] : [.. ReferencePage.Table([title, "Meaning"], rows), ""];

    private static string Code(IEnumerable<string> names) => string.Join(", ", names.Select(n => $"`{n.Replace("|", "\\|", StringComparison.Ordinal)}`"));
}
