using System.Collections.Immutable;
using System.CommandLine;
using System.CommandLine.Parsing;
using System.Text.RegularExpressions;
using Kcore.Ctl.Commands;
using Microsoft.CodeAnalysis.CSharp;

namespace Kcore.Ctl.Tests.Remedies;

/// <summary>
/// An error and a finding of the doctor suggest one complete command in their member <c>next</c>, which the user can paste into a shell. These tests read the
/// command from the sources of the daemon and of kctl, and parse it with kctl's own parser.
/// </summary>
public sealed partial class NextCommandTests
{
    private const string Sample = "sample";

    /// <summary>Methods that return a command. <see cref="The_daemon_writes_requests_with_options_that_exist"/> and the other tests check their results.</summary>
    private static readonly string[] Composers =
        ["KctlCommand.Of", "CommandWithExamples.Of", "Example", "Corrected", "Correction.Find", "ToString", "WithKeptFlags", "again", "instead"];

    /// <summary>Other programs whose commands errors may suggest.</summary>
    private static readonly ImmutableHashSet<string> Programs =
    [
        "7z", "apt-get", "bunzip2", "cat", "df", "docker", "findmnt", "firewall-cmd", "ip", "ip6tables", "iptables", "journalctl", "kcored", "ls", "lscpu",
        "mkdir", "mount", "mv", "nft", "nmcli", "qemu-img", "ss", "ssh", "ssh-keygen", "sudo", "systemctl", "tar", "timedatectl", "ufw", "unzip",
    ];

    /// <summary>Values for interpolations whose place in the command does not accept every word.</summary>
    private static readonly Dictionary<string, string> Samples = new(StringComparer.Ordinal) { ["describe"] = "vm", ["help"] = "get", ["publish"] = "443:web-01:443", ["--memory"] = "4G", ["--disk"] = "40G" };

    [Fact]
    public void Every_error_suggests_one_complete_command()
    {
        ImmutableArray<NextText> texts = NextText.In(Sources("Kcore.Client", "Kcore.Contracts", "Kcore.Ctl", "Kcore.Daemon", "Kcore.Transfers"), Composers);
        string[] faults = [.. from text in texts let fault = text.Fault ?? FaultOf(text.Text) where fault is not null select $"{text.File}:{text.Line}: {fault}: {Shown(text.Text)}"];

        Assert.True(faults.Length == 0, string.Join('\n', faults));
        Assert.True(texts.Length > 200, $"only {texts.Length} texts were found");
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
    public void Texts_are_found_wherever_they_become_the_next_command()
    {
        const string Source = """"
            #pragma warning disable X
            internal sealed class RefusedException(ErrorCode code, string message, ImmutableArray<string> details = default, string? next = null);
            internal static class Example
            {
                private const string Next = "constant";
                private static RefusedException Named(string name) => new(ErrorCode.NotFound, "message", next: $"named {name} {(name == "x" ? 1 : 2)}");
                private static RefusedException Positional(bool a) => new(ErrorCode.NotFound, "message", ["detail"], a ? "first" : (a is { X: "no" } ? """second""" : @"third ""quoted"""));
                private static RefusedException Called(int x) => new(ErrorCode.NotFound, "message", [], Command(x)); // next: "comment"
                private static string Command(int x) => x switch { 1 when "no" == "" => "one", _ => $"other {x:0.#}" };
                private static void Throw(string message, string next) => throw new RefusedException(ErrorCode.NotFound, message, next: next);
                private static void Caller(char c) => Throw(c == '"' ? "no" : "no", "passed" + c);
            }
            """";
        string[] found = [.. NextText.In([("Example.cs", Source)]).Where(t => t.Text.Length > 0).Select(t => $"{t.Line} {Shown(t.Text)}{(t.Fault is null ? "" : $": {t.Fault}")}").Order(StringComparer.Ordinal)];

        Assert.Equal(
            [
                "11 passed: write it as one string", "5 constant", "6 named … …: an interpolation contains a string", "7 first", "7 second", "7 third \"quoted\"", "9 one", "9 other …",
            ],
            found);
    }

    [Fact]
    public void The_daemon_writes_requests_with_options_that_exist()
    {
        using var kctl = new Kctl();
        RootCommand root = kctl.Commands();
        (_, string source) = Assert.Single(Sources("Kcore.Daemon/Catalog/Validation"), f => f.Path.EndsWith("/KctlCommand.cs", StringComparison.Ordinal));
        string[] words = [.. CSharpSyntaxTree.ParseText(source).GetRoot().DescendantNodes().Select(NextText.ContentOf).OfType<string>()];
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

        Assert.True(options > 20, $"only {options} options were found");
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
        string[] words = text.Split(' ');
        for (int i = 0; i < words.Length; i++)
        {
            string sample = i > 0 && Samples.TryGetValue(words[i - 1], out string? special) ? special : Sample;
            words[i] = i == 0 && words.Length > 1 && words[i].Length == 1 ? words[i].Replace(NextText.Hole.ToString(), "kctl create", StringComparison.Ordinal)
                : words[i].Replace(NextText.Hole.ToString(), sample, StringComparison.Ordinal);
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

    private static string Shown(string text) => text.Replace(NextText.Hole, '…');

    private static IEnumerable<(string Path, string Source)> Sources(params string[] folders)
    {
        DirectoryInfo? root = new(AppContext.BaseDirectory);
        while (root is not null && !File.Exists(Path.Combine(root.FullName, "Kcore.sln")))
        {
            root = root.Parent;
        }

        string repository = root?.FullName ?? throw new InvalidOperationException("the tests run outside of their repository");
        return from folder in folders
               from path in Directory.EnumerateFiles(Path.Combine(repository, folder), "*.cs", SearchOption.AllDirectories).Order(StringComparer.Ordinal)
               let name = Path.GetRelativePath(repository, path)
               where !name.Split('/').Any(part => part is "obj" or "bin")
               select (name, File.ReadAllText(path));
    }

    /// <summary>A corrected line of a manifest, such as <c>memoryBytes: 4G</c>.</summary>
    [GeneratedRegex(@"^[a-z]\w*:( \S+| ""\S+""| \[\{\w+: \S+\}\])?$", RegexOptions.ExplicitCapture, matchTimeoutMilliseconds: 5000)]
    private static partial Regex ManifestLine();

    [GeneratedRegex("^[A-Z]{2,}$", RegexOptions.ExplicitCapture, matchTimeoutMilliseconds: 5000)]
    private static partial Regex Placeholder();
}
