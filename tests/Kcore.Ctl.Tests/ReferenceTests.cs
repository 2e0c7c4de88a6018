using System.CommandLine;

namespace Kcore.Ctl.Tests;

/// <summary>The manual page.</summary>
public sealed class ReferenceTests
{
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
