using System.Collections.Immutable;
using System.CommandLine;
using System.CommandLine.Parsing;
using System.Text.RegularExpressions;
using Kcore.Contracts;
using Kcore.Ctl.Commands.Help;
using Kcore.Ctl.Commands.Typos;
using Kcore.TestKit;
using Microsoft.CodeAnalysis.CSharp;
using Microsoft.CodeAnalysis.CSharp.Syntax;
using Command = System.CommandLine.Command;
using SyntaxNode = Microsoft.CodeAnalysis.SyntaxNode;

namespace Kcore.Ctl.Tests.Remedies;

/// <summary>
/// An error and a finding of the doctor suggest one complete command in their member <c>next</c>, which the user can paste into a shell. These tests read the
/// command from the sources of the daemon and of kctl, and parse it with kctl's own parser.
/// </summary>
public sealed partial class NextCommandTests
{
    private const string Sample = "sample";

    /// <summary>Stands for an interpolation.</summary>
    private const char Hole = '\u0001';

    /// <summary>Other programs whose commands errors may suggest.</summary>
    private static readonly ImmutableHashSet<string> Programs =
    [
        "7z", "apt-get", "bunzip2", "cat", "df", "docker", "findmnt", "firewall-cmd", "ip", "ip6tables", "iptables", "journalctl", "kcored", "ls", "lscpu",
        "ifup", "mkdir", "mount", "mv", "nft", "nmcli", "ps", "qemu-img", "ss", "ssh", "ssh-keygen", "sudo", "systemctl", "tar",
        "modprobe", "ssh-copy-id", "timedatectl", "tofu", "ufw", "unzip",
    ];

    /// <summary>Values for interpolations whose place in the command does not accept every word.</summary>
    private static readonly Dictionary<string, string> Samples = new(StringComparer.Ordinal) { ["describe"] = "vm", ["help"] = "get", ["publish"] = "443:web-01:443", ["--memory"] = "4G", ["--disk"] = "40G" };

    [Fact]
    public void Every_known_remedy_is_one_complete_command() =>
        Assert.All(KnownRemedies.All, known => Assert.Null(FaultOf(known.Command)));

    [Fact]
    public void Every_other_remedy_is_one_complete_command_that_could_have_no_button()
    {
        string[] texts =
        [
            .. from file in Sources("Kcore.Client", "Kcore.Ctl", "Kcore.Daemon", "Kcore.Tofu", "Kcore.Transfers")
               from call in CSharpSyntaxTree.ParseText(file.Source).GetRoot().DescendantNodes().OfType<InvocationExpressionSyntax>()
               where call.Expression is MemberAccessExpressionSyntax { Expression: IdentifierNameSyntax } name
                   && $"{name}" is "Remedy.Run" or "Remedy.Declare"
               select ContentOf(call.ArgumentList.Arguments[0].Expression) ?? "",
        ];

        Regex[] buttons = [.. KnownRemedies.WithNames(Sample).Where(known => known.Label is not null).Select(PatternOf)];
        Assert.All(texts.Distinct(), text => Assert.Null(FaultOf(text) ?? Array.Find(buttons, button => button.IsMatch(text))?.ToString()));
        Assert.True(texts.Length > 200, $"only {texts.Length} texts were found");

        static Regex PatternOf(Remedy known) =>
            new($"^{Regex.Escape(known.Command).Replace(Sample, @"[^-\s]\S*", StringComparison.Ordinal)}$", RegexOptions.NonBacktracking);
    }

    [Theory]
    [InlineData("kctl get nics; it completes by itself")]
    [InlineData("kctl stop vm \u0001, or kctl delete vm \u0001 --force")]
    [InlineData("kctl stop vm \u0001 or wait")]
    [InlineData("kctl move vm \u0001 --to NODE")]
    [InlineData("kctl detach nic \u0001 --network \u0001, on that node")]
    [InlineData("kctl console vm \u0001 shows what the guest does")]
    [InlineData("kctl get pods")]
    [InlineData("kctl get vms --all")]
    [InlineData("kctl stop vm")]
    [InlineData("kctl detach nic \u0001")]
    [InlineData("kctl create network")]
    [InlineData("kctl cluster")]
    [InlineData("kctl create vm … --memory 2G")]
    [InlineData("choose another --ip")]
    [InlineData("--type vxlan")]
    [InlineData("repeat the command")]
    [InlineData("image: debian-12, or the https address of an image")]
    [InlineData("ls ~/.ssh shows the keys")]
    [InlineData("ip address; ip route")]
    public void Everything_else_is_a_fault(string text) => Assert.NotNull(FaultOf(text));

    [Fact]
    public void The_daemon_writes_requests_with_options_that_exist()
    {
        using var kctl = new Kctl();
        RootCommand root = kctl.Commands();
        (_, string source) = Assert.Single(Sources("Kcore.Daemon/Catalog/Validation"), f => f.Path.EndsWith("/KctlCommand.cs", StringComparison.Ordinal));
        string[] words = [.. CSharpSyntaxTree.ParseText(source).GetRoot().DescendantNodes().Select(ContentOf).OfType<string>()];
        Command? command = null;
        int options = 0;
        for (int i = 0; i < words.Length; i++)
        {
            if (words[i] == "kctl")
            {
                command = root.Subcommands.Single(c => c.Name == words[i + 1]).Subcommands.Single(c => c.Name == words[i + 2]);
            }
            else if (words[i].StartsWith("--", StringComparison.Ordinal))
            {
                Assert.Contains(words[i], command!.Options.Select(o => o.Name));
                options++;
            }
        }

        Assert.True(options > 10, $"only {options} options were found");
    }

    [Fact]
    public void Every_example_of_kctl_is_a_valid_command()
    {
        using var kctl = new Kctl();
        string[] examples = [.. All(kctl.Commands()).SelectMany(c => CommandWithExamples.Of(c)).Distinct()];

        Assert.DoesNotContain(examples.SelectMany(e => e.Split('|')).Select(e => e.Trim()), e => e.StartsWith("kctl ", StringComparison.Ordinal) && Parse(e) is not null);
        Assert.True(examples.Length > 50, $"only {examples.Length} examples were found");
    }

    private static IEnumerable<Command> All(Command command) => command.Subcommands.SelectMany(All).Prepend(command);

    private static string? FaultOf(string text)
    {
        if (text.Length == 0)
        {
            return null;
        }

        if (text.Contains(';', StringComparison.Ordinal) || text.Contains(", ", StringComparison.Ordinal) || text.Contains(" or ", StringComparison.Ordinal) || text.Contains('…', StringComparison.Ordinal))
        {
            return "it is more than one command";
        }

        string command = Filled(text);
        return ManifestLine().IsMatch(command) ? null
            : command.Split(' ').FirstOrDefault(w => Placeholder().IsMatch(w)) is { } word ? $"{word} is a placeholder"
            : command.StartsWith("kctl ", StringComparison.Ordinal) ? Parse(command) ?? Run(command)
            : !Programs.Contains(command.Split(' ')[0]) ? "it does not begin with a program"
            : command.Split(' ').FirstOrDefault(w => w is "a" or "and" or "is" or "it" or "makes" or "prints" or "shows" or "the" or "then" or "to") is { } prose ? $"'{prose}' belongs to an explanation"
            : null;
    }

    /// <summary>Replaces each interpolation by a word that is valid in its place. One at the beginning stands for the command that the user has typed.</summary>
    private static string Filled(string text)
    {
        // A restore repeats the source and the options that the user has given.
        string[] words = text.Split(' ') is ["kctl", "restore", var kind, var name, [Hole, ..]]
            ? ["kctl", "restore", kind, .. kind == "disk" ? (string[])[$"{name}/data", "--attach-to", name] : [name], "--from", Sample]
            : text.Split(' ');
        words = words is ["kctl", "backup", "files", _, [Hole]] ? [.. words[..^1], "--from", Sample] : words;
        for (int i = 0; i < words.Length; i++)
        {
            string sample = i > 0 && Samples.TryGetValue(words[i - 1], out string? special) ? special : Sample;
            words[i] = i == 0 && words.Length > 1 && words[i].Length == 1
                ? words[i].Replace(Hole.ToString(), "kctl create", StringComparison.Ordinal)
                : words[i].Replace(Hole.ToString(), sample, StringComparison.Ordinal);
        }

        return string.Join(' ', words);
    }

    private static ImmutableArray<string> WordsOf(string command) => [.. CommandLineParser.SplitCommandLine(command.Split(" > ")[0]).Skip(1)];

    /// <summary>Returns why kctl does not accept a command line, or null.</summary>
    private static string? Parse(string command)
    {
        using var kctl = new Kctl();
        ParseResult parsed = kctl.Commands().Parse(WordsOf(command));
        return parsed.Action is HelpWithExamples ? null
            : UnknownWords.Of(parsed) is [{ } word, ..] ? $"kctl does not know '{word}'"
            : parsed.Errors is [var error, ..] ? error.Message
            : parsed.CommandResult.Command.Subcommands.Count > 0 && !WordsOf(command).Contains("-f") ? "a word is missing"
            : null;
    }

    /// <summary>Runs a command without a daemon, because kctl checks some arguments itself. Returns why it is invalid, or null.</summary>
    private static string? Run(string command)
    {
        ImmutableArray<string> words = WordsOf(command);
        (ExitCode code, _, string error) = words.Contains("-f") ? (ExitCode.Done, "", "") : Kctl.Run("/nowhere", [.. words]);
        return code is ExitCode.Usage or ExitCode.Internal ? error.Split('\n')[0] : null;
    }

    private static string? ContentOf(SyntaxNode node) => node switch
    {
        LiteralExpressionSyntax { Token.Value: string text } => text,
        InterpolatedStringExpressionSyntax text =>
            string.Concat(text.Contents.Select(part => part is InterpolatedStringTextSyntax t ? t.TextToken.ValueText : $"{Hole}"))
                .Replace("{{", "{", StringComparison.Ordinal).Replace("}}", "}", StringComparison.Ordinal),
        _ => null,
    };

    private static IEnumerable<(string Path, string Source)> Sources(params string[] folders) =>
        folders.SelectMany(Repository.Sources).Select(path => (path, Repository.Read(path)));

    /// <summary>A corrected line of a manifest, such as <c>memoryBytes: 4G</c>.</summary>
    [GeneratedRegex(@"^[a-z]\w*:( \S+| ""\S+""| \[\{\w+: \S+\}\])?$", RegexOptions.ExplicitCapture, matchTimeoutMilliseconds: 5000)]
    private static partial Regex ManifestLine();

    [GeneratedRegex("^[A-Z]{2,}$", RegexOptions.ExplicitCapture, matchTimeoutMilliseconds: 5000)]
    private static partial Regex Placeholder();
}
