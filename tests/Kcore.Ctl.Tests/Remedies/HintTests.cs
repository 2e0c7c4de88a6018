using System.CommandLine;
using System.CommandLine.Parsing;
using Kcore.Ctl.Commands.Help;

namespace Kcore.Ctl.Tests.Remedies;

/// <summary>A hint names only what the user has typed or what Kcore has found. An example of the help can name an object that exists.</summary>
public sealed class HintTests
{
    /// <summary>These commands act without a daemon, or start other programs.</summary>
    private static readonly string[] Local = ["kctl node install", "kctl cluster upgrade", "kctl ui"];

    [Fact]
    public void No_hint_has_a_value_of_an_example()
    {
        using var kctl = new Kctl();
        RootCommand root = kctl.Commands();
        List<string> faults = [];
        int hints = 0;
        foreach ((string line, Command command) in kctl.Leaves().Where(leaf => !Local.Contains(leaf.Line)))
        {
            string[] values =
            [
                .. from example in CommandWithExamples.Parsed(root, command)
                   from part in example.Children
                   from token in part.Tokens
                   select token.Value,
            ];
            foreach (string[] typed in MistakesOf(line.Split(' ')[1..]))
            {
                string[] hint = HintOf(typed);
                IEnumerable<string> named = root.Parse(hint).Tokens.Where(t => t.Type == TokenType.Argument).Select(t => t.Value);
                hints += hint.Length > 0 ? 1 : 0;

                // The arguments of help and top are fixed words, not names.
                if (hint is not ["help" or "top", ..] && named.Except(typed).Intersect(values).Any())
                {
                    faults.Add($"'{string.Join(' ', typed)}' suggests '{string.Join(' ', hint)}'");
                }
            }
        }

        Assert.True(faults.Count == 0, string.Join('\n', faults));
        Assert.True(hints > 400, $"only {hints} hints were found");
    }

    [Theory]
    [InlineData("restore vm shop", "restore vm --help")]
    [InlineData("set disk shop data", "set disk --help")]
    [InlineData("cluster shutdown", "stop vm --help")]
    [InlineData("reboot node h2", "node reboot h2")]
    [InlineData("restart node h2", "node reboot h2")]
    [InlineData("stop node h2", "stop --help")]
    public void An_incomplete_command_leads_to_its_help_and_a_node_is_no_VM(string typed, string hint) =>
        Assert.Equal(hint, string.Join(' ', HintOf(typed.Split(' '))));

    /// <summary>Returns the command with missing and surplus words, without its last word, and with a typo.</summary>
    private static string[][] MistakesOf(string[] path) =>
    [
        path,
        [.. path, "shop"],
        [.. path, "shop", "other"],
        [.. path, "shop", "other", "third"],
        path[..^1],
        [.. path[..^1], path[^1] + "x"],
        [path[0] + "x", .. path[1..]],
    ];

    /// <returns>The words after <c>kctl</c> in the last line of the error. Empty if it suggests no command of kctl.</returns>
    private static string[] HintOf(string[] typed)
    {
        string last = Kctl.Run("/nowhere", typed).Error.TrimEnd().Split('\n')[^1];
        string[] parts = last.Split(": kctl ", 2);
        return parts.Length == 2 && !last.StartsWith("Error", StringComparison.Ordinal) ? parts[1].Split(' ') : [];
    }
}
