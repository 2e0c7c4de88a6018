using System.CommandLine;

namespace Kcore.Ctl.Tests;

/// <summary>Commands and options that also have the name that other systems use.</summary>
public sealed class OtherNamesTests
{
    [Theory]
    [InlineData("migrate vm web-01 --to node-b", "move vm web-01 --to node-b")]
    [InlineData("set vm web-01 --replica-on node-b", "set vm web-01 --copy-on node-b")]
    [InlineData("create vm web-01 --image debian-12 --replica-on node-b", "create vm web-01 --image debian-12 --copy-on node-b")]
    public void Both_names_mean_the_same(string other, string released)
    {
        using var kctl = new Kctl();
        RootCommand root = kctl.Commands();
        ParseResult parsed = root.Parse(other);
        Assert.Empty(parsed.Errors);
        Assert.Same(root.Parse(released).CommandResult.Command, parsed.CommandResult.Command);
        string flag = other.Split(' ')[^2];
        Assert.Equal("node-b", parsed.GetValue<string?>(flag));
        Assert.Equal("node-b", root.Parse(released).GetValue<string?>(flag));
    }

    [Theory]
    [InlineData("--help", "kctl migrate")]
    [InlineData("move vm --help", "kctl migrate vm")]
    [InlineData("help migrate vm", "live migration")]
    [InlineData("set vm --help", "--replica-on, --copy-on")]
    [InlineData("create vm --help", "--replica-on, --copy-on")]
    [InlineData("__complete mi", "migrate\t")]
    [InlineData("__complete migrate v", "vm\t")]
    [InlineData("__complete set vm web-01 --repl", "--replica-on\t")]
    public void The_help_and_the_completion_show_them(string command, string text) =>
        Assert.Contains(text, Kctl.Run("/nowhere", command.Split(' ')).Out, StringComparison.Ordinal);

    [Fact]
    public void Receipts_and_errors_name_the_flag_of_the_guide() => Assert.Equal("--replica-on", Output.FlagNames.Of("copyOn"));
}
