using System.CommandLine;
using Kcore.Ctl.Commands;

namespace Kcore.Ctl.Tests;

/// <summary>The completion of commands, and the manual page.</summary>
public sealed class ReferenceTests
{
    [Theory]
    [InlineData("cre", "create")]
    [InlineData("create|", "vm network schedule group user token alert")]
    [InlineData("help|create|", "vm network schedule group user token alert")]
    [InlineData("ls|im", "images")]
    [InlineData("delete|vm|", "vm-a vm-b")]
    [InlineData("stop|vm|vm-b", "vm-b")]
    [InlineData("create|vm|", "")]
    [InlineData("create|vm|web|--network|", "network-a network-b")]
    [InlineData("create|vm|web|--network|=|network-b", "network-b")]
    [InlineData("create|vm|web|--restart|n", "never")]
    [InlineData("wait|vm|web|--for|Ru", "running")]
    [InlineData("create|vm|web|--stopped|--cpu", "--cpus --cpu-type")]
    [InlineData("create|vm|web|--ssh-key|~/.ss", Completion.File)]
    [InlineData("describe|node|", "node-a node-b")]
    [InlineData("logs|", "vm-a vm-b")]
    [InlineData("get|nics|--out", "--output")]
    public void Words_are_completed(string typed, string expected)
    {
        using var kctl = new Kctl();
        IEnumerable<string> found = Completion.Of(kctl.Commands(), [.. typed.Split('|')], kind => [$"{kind}-a", $"{kind}-b"]);
        Assert.Equal(expected, string.Join(' ', found.Select(f => f.Split('\t')[0])));
    }

    [Fact]
    public void Bash_passes_on_the_words_up_to_the_cursor()
    {
        string words = TestKit.Processes.Command.Output("bash", "-c", Kctl.Run("/nowhere", "completion", "bash").Out + """
            kctl() { printf '%s,' "$@"; }
            COMP_WORDS=(kctl create vm '' --wait); COMP_CWORD=3
            _kctl
            echo "${COMPREPLY[*]}"
            """);
        Assert.Equal("__complete,create,vm,,\n", words);
    }

    [Fact]
    public void The_manual_page_describes_every_command()
    {
        using var kctl = new Kctl();
        string page = Kctl.Run("/nowhere", "help", "--man").Out.Replace("\\-", "-", StringComparison.Ordinal);
        Assert.DoesNotContain(Below(kctl.Commands()), w => !ContainsWord(page, w));
    }

    [Theory]
    [InlineData("stop vm", "<NAME>...")]
    [InlineData("delete image", "<NAME>")]
    [InlineData("ssh", "<NAME> [<COMMAND>...]")]
    [InlineData("completion", "<SHELL>")]
    [InlineData("get nics", "[<NAME>]")]
    [InlineData("node drain", "[<NODE>]")]
    [InlineData("backup vm", "[<NAME>...]")]
    public void Only_optional_names_are_in_brackets(string command, string names)
    {
        Assert.Contains($" {command} {names} [options]", Kctl.Run("/nowhere", [.. command.Split(' '), "--help"]).Out, StringComparison.Ordinal);
        string inManual = names.Replace("<", "", StringComparison.Ordinal).Replace(">", "", StringComparison.Ordinal).Replace("...", "", StringComparison.Ordinal);
        Assert.Contains($".SS {command} {inManual}\n", Kctl.Run("/nowhere", "help", "--man").Out, StringComparison.Ordinal);
    }

    private static IEnumerable<string> Below(Command command) =>
        command.Subcommands.Select(c => c.Name).Concat(command.Options.Select(o => o.Name)).Concat(command.Subcommands.SelectMany(Below));

    private static bool ContainsWord(string text, string word)
    {
        for (int at = text.IndexOf(word, StringComparison.Ordinal); at >= 0; at = text.IndexOf(word, at + 1, StringComparison.Ordinal))
        {
            bool begins = at == 0 || !IsPart(text[at - 1]), ends = at + word.Length == text.Length || !IsPart(text[at + word.Length]);
            if (begins && ends)
            {
                return true;
            }
        }

        return false;
    }

    private static bool IsPart(char c) => char.IsAsciiLetterOrDigit(c) || c == '-';
}
