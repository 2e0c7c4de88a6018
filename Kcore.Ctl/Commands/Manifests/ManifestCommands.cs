using System.Collections.Immutable;
using System.CommandLine;
using System.CommandLine.Invocation;
using System.CommandLine.Parsing;
using Kcore.Contracts;
using Kcore.Ctl.Commands.Arguments;
using Kcore.Ctl.Commands.Help;
using Kcore.Ctl.Commands.Typos;
using Kcore.Ctl.Commands.Vms;
using Kcore.Transfers.Manifests;

namespace Kcore.Ctl.Commands.Manifests;

/// <summary>Commands that accept files with manifests. All files are read completely before the first change.</summary>
internal static class ManifestCommands
{
    public const string FileFlag = "--filename";

    /// <summary>True if the user gives definitions in a file instead of flags.</summary>
    public static bool HasFile(ParseResult parsed) => parsed.CommandResult.Children.Any(c => c is OptionResult { Implicit: false, Option.Name: FileFlag });

    public static Command BuildApply(Func<ParseResult, Session> open)
    {
        Option<string[]> files = Files();
        var dryRun = new Option<bool>("--dry-run") { Description = "change nothing, and only say what would be done" };
        var wait = new Option<bool>("--wait") { Description = "wait until all networks are ready and all guests answer a ping" };
        var timeout = new Option<string?>("--timeout") { Description = $"limit for --wait, for each object (default 60s for a network, {AnswerWait.DefaultTimeout} for a VM)", HelpName = "DURATION" };
        var command = new CommandWithExamples(
            "apply", "Create or update the objects in a YAML file.", "kctl apply -f web.yaml", "kctl apply -f web.yaml --dry-run")
        {
            files, dryRun, wait, timeout,
        };
        return command.Does(open, (parsed, session) =>
        {
            bool isDry = parsed.GetValue(dryRun);
            TimeSpan? limit = parsed.GetValue(timeout) is { } text ? Durations.Parse(text) : null;
            ImmutableArray<Manifest> manifests = Read(session, parsed.GetValue(files) is { Length: > 0 } given ? given : throw CommandFailure.Invalid("-f FILE is required", parsed.HelpCommand()));
            var run = new ManifestRun(session) { Updates = true, IsDry = isDry };
            ImmutableArray<ManifestRun.Outcome> outcomes = run.Create(manifests);
            return parsed.GetValue(wait) && !isDry ? run.Wait(outcomes, limit) : ExitCode.Done;
        });
    }

    /// <summary>Adds the option <c>-f</c> to <c>kctl create</c> and its subcommands.</summary>
    /// <param name="accepts">Selects the manifests that the command accepts. Null accepts all.</param>
    public static Command Creating(Command create, Func<ParseResult, Session> open, Func<Manifest, bool>? accepts = null) =>
        WithFiles(create, (parsed, files) =>
        {
            Session session = open(parsed);
            ImmutableArray<Manifest> manifests = Read(session, files);
            if (accepts is not null && manifests.FirstOrDefault(m => !accepts(m)) is { } other)
            {
                throw CommandFailure.Invalid(
                    $"'{other.Name}' is of another kind", Remedy.Declare($"kctl create -f {CommandText.Quoted(files[0])}"));
            }

            new ManifestRun(session).Create(manifests);
        });

    /// <summary>Adds the option <c>-f</c> to <c>kctl delete</c>.</summary>
    public static Command Deleting(Command delete, Func<ParseResult, Session> open)
    {
        var force = new Option<bool>("--force") { Description = "with -f: also VMs that run" };
        delete.Add(force);
        return WithFiles(
            delete,
            (parsed, files) =>
            {
                Session session = open(parsed);
                new ManifestRun(session).Delete(Read(session, files), parsed.GetValue(force));
            },
            force);
    }

    private static Command WithFiles(Command command, Action<ParseResult, string[]> run, params Option[] allowed)
    {
        var otherwise = command.Action as SynchronousCommandLineAction;
        Option<string[]> files = Files();
        command.Add(files);
        command.SetAction(parsed =>
        {
            if (parsed.GetValue(files) is not { Length: > 0 } given)
            {
                return otherwise?.Invoke(parsed) ?? throw UsageError.MissingWord(parsed);
            }

            CheckAlone(parsed, given[0], [files, .. allowed]);
            run(parsed, given);
            return (int)ExitCode.Done;
        });
        return command;
    }

    /// <summary>Rejects other flags together with a file, because they would be silently ignored.</summary>
    private static void CheckAlone(ParseResult parsed, string file, Option[] allowed)
    {
        string? other = parsed.CommandResult.Children.Select(child => child switch
        {
            OptionResult { Implicit: false, Option: { Recursive: false } option } when !allowed.Contains(option) => option.Name,
            ArgumentResult { Tokens: [var token, ..] } => $"'{token.Value}'",
            _ => null,
        }).FirstOrDefault(name => name is not null);
        if (other is not null)
        {
            throw CommandFailure.Invalid(
                $"{other} cannot be given beside -f, which takes everything from the file",
                Remedy.Run($"{UsageError.Spelling(parsed.CommandResult)} -f {CommandText.Quoted(file)}"));
        }
    }

    private static Option<string[]> Files() =>
        new(FileFlag, "-f") { Description = "a YAML file with definitions, such as the output of kctl get vms -o yaml; a directory of such files; or - for standard input; repeatable", HelpName = "FILE" };

    private static ImmutableArray<Manifest> Read(Session session, string[] files) =>
        [.. files.SelectMany(FilesIn).SelectMany(file => ManifestFile.Read(file, session.Surroundings.Input))];

    /// <summary>A directory stands for the manifests in it, in alphabetical order.</summary>
    private static IEnumerable<string> FilesIn(string path) => Directory.Exists(path)
        ? Directory.EnumerateFiles(path).Where(f => Path.GetExtension(f) is ".yaml" or ".yml" or ".json").Order(StringComparer.Ordinal)
        : [path];
}
