using System.Collections.Immutable;
using System.CommandLine;
using System.CommandLine.Parsing;
using System.Text.Json;
using System.Text.Json.Nodes;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Ctl.Commands.Arguments;
using Kcore.Ctl.Commands.Help;
using Kcore.Transfers;
using Kcore.Transfers.Backups;
using Kcore.Transfers.Offsite;
using Kcore.Transfers.Shares;
using Kcore.Transfers.Store;

namespace Kcore.Ctl.Commands.Backups;

/// <summary>The command <c>kctl backup vm</c>.</summary>
internal sealed class BackupVm
{
    private static readonly Remedy Help = Remedy.Run("kctl help backup vm");

    private readonly Argument<string[]> _names = new("NAME") { Arity = ArgumentArity.ZeroOrMore, Description = "the VMs" };
    private readonly Option<bool> _all = new("--all") { Description = "all VMs of the cluster, or of --schedule" };
    private readonly Option<string?> _to = new("--to")
    {
        Description = $"directory on this host, {ShareOptions.Forms} (required)",
        HelpName = "DIRECTORY",
    };
    private readonly Option<string?> _schedule = new("--schedule")
    {
        Description = "instead of --to: let this schedule (kctl get schedules) back up now, as a task; nothing is pruned",
        HelpName = "SCHEDULE",
    };
    private readonly Option<bool> _wait = new("--wait") { Description = "with --schedule: wait until the backups are made" };
    private readonly Option<bool> _new = new("--new") { Description = "allow a directory that is on the system disk and has no backups yet" };
    private readonly Option<string?> _series = new("--series")
    {
        Description = "a name for these backups; the --keep options prune only backups with the same name",
        HelpName = "NAME",
    };
    private readonly RateOption _limit = new();
    private readonly Option<string?> _copyTo = RepositoryOptions.CopyTo();
    private readonly Option<string?> _passwordFile = RepositoryOptions.PasswordFile();
    private readonly Option<string?> _sharePasswordFile = ShareOptions.PasswordFile();
    private readonly Option<int?> _copyKeepDays = RepositoryOptions.KeepDays();

    public static Command Build(Func<ParseResult, Session> open)
    {
        var flags = new BackupVm();
        var command = new CommandWithExamples(
            "vm",
            "Back up running or stopped VMs. The first backup is a full one, and later ones are incremental.",
            "kctl backup vm web-01 --to /mnt/backup",
            "kctl backup vm --all --to /mnt/backup --keep-daily 7 --keep-weekly 4",
            "kctl backup vm --all --to /mnt/backup --copy-to sftp:backup@far.example:/srv/kcore --password-file /root/restic-password")
        {
            flags._names, flags._all, flags._to, flags._sharePasswordFile, flags._schedule, flags._wait, flags._new, flags._series,
            flags._limit,
        };
        var keep = new KeepOptions(command);
        Array.ForEach<Option>([flags._copyTo, flags._passwordFile, flags._copyKeepDays], command.Add);
        return command.Does(open, (parsed, session) => GivenText.Of(parsed.GetValue(flags._schedule)) is { } schedule
            ? flags.RunSchedule(parsed, session, schedule)
            : flags.Run(parsed, session, keep.Read(parsed)));
    }

    private static ImmutableArray<CopiedVm> Copy(TransferContext context, CopyJob job)
    {
        try
        {
            return job.Vms.IsEmpty ? [] : job.Run(context);
        }
        catch (ProblemException failure) when (failure.Kind == FailureKind.Request)
        {
            return [.. job.Vms.Select(vm => new CopiedVm(vm.Name, 0, failure.Problem))];
        }
    }

    private static JsonNode DocumentOf(MadeBackup made, CopyJob? job, CopiedVm? copy)
    {
        JsonNode document = new JsonObject
        {
            ["vm"] = made.Vm,
            ["file"] = made.File,
            ["bytes"] = made.Bytes,
            ["readBytes"] = made.ReadBytes,
            ["consistency"] = made.Consistency,
            ["basedOn"] = made.BasedOn,
            ["damaged"] = made.Damaged,
            ["notMerged"] = made.NotMerged,
            ["backups"] = made.Backups,
            ["totalBytes"] = made.TotalBytes,
        };
        if (copy is not null)
        {
            document["copy"] = new JsonObject
            {
                ["repository"] = job?.Repository.Address,
                ["addedBytes"] = copy.AddedBytes,
                ["problem"] = copy.Problem is null ? null : JsonSerializer.SerializeToNode(copy.Problem, Replies.Json.Problem),
            };
        }

        return document;
    }

    /// <param name="target">The value of --to, and the options for the copy.</param>
    private static CommandFailure Incomplete(BackupOutcome outcome, VmFailure[] notCopied, string target)
    {
        int count = outcome.Made.Length + outcome.Failed.Length;
        VmFailure[] all = [.. outcome.Failed, .. notCopied];
        string[] parts =
        [
            .. outcome.Failed.IsEmpty ? [] : (string[])[$"{outcome.Failed.Length} of {count} VMs have no new backup"],
            .. notCopied.Length == 0 ? [] : (string[])[$"{notCopied.Length} of {count} VMs have a new backup without an offsite copy"],
        ];
        return new CommandFailure(
            new Problem(
                ErrorCode.FailedPrecondition,
                string.Join(", and ", parts),
                [.. all.Select(f => string.Join("; ", f.Problem.Details.OrEmpty().Prepend($"VM '{f.Vm}': {f.Problem.Message}")))],
                Remedy.Run($"kctl backup vm {string.Join(' ', all.Select(f => f.Vm))} --to {target}")),
            ExitCode.Partial);
    }

    private ExitCode RunSchedule(ParseResult parsed, Session session, string schedule)
    {
        Option[] allowed = [_schedule, _wait, _all];
        if (parsed.CommandResult.Command.Options.Except(allowed).FirstOrDefault(option => IsGiven(parsed.GetResult(option))) is { } extra)
        {
            throw extra == _to ? ProblemException.Invalid("--to and --schedule exclude each other", Help, "a schedule has a directory of its own")
                : ProblemException.Invalid($"{extra.Name} needs --to", Help, "with --schedule, the settings of the schedule apply");
        }

        ImmutableArray<string>? vms = parsed.GetValue(_names) is { Length: > 0 } chosen ? [.. chosen] : null;
        return ScheduleRun.Run(session, schedule, vms, parsed.GetValue(_wait));

        static bool IsGiven(OptionResult? result) => result is { Implicit: false }
            && (result.Option is Option<bool> ? result.GetValueOrDefault<bool>() : result.Tokens.Any(token => GivenText.Of(token.Value) is not null));
    }

    private ExitCode Run(ParseResult parsed, Session session, Retention? keep)
    {
        string directory = RepositoryOptions.Directory(parsed.Required(_to));
        string target = ShareMount.WordsOf(directory, parsed.GetValue(_sharePasswordFile));
        string? password = ShareOptions.Password(session, directory, parsed.GetValue(_sharePasswordFile));
        string? series = parsed.GetValue(_series);
        if (series is not null && (series.Length == 0 || !series.All(c => char.IsAsciiLetterOrDigit(c) || c is '-' or '_')))
        {
            throw ProblemException.Invalid($"the name of a series consists of letters, digits, '-' and '_': '{series}'", Help);
        }

        CopyJob? copy = ReadCopy(parsed, session, directory, series ?? keep?.Series);
        target += copy is null ? "" : $" --copy-to {ShellWord.Of(copy.Repository.Address)} --password-file {ShellWord.Of(parsed.Required(_passwordFile))}";
        ImmutableArray<string>? vms = parsed.GetValue(_all) ? null
            : parsed.GetValue(_names) is { Length: > 0 } given ? [.. given]
            : throw ProblemException.Invalid("no VM was given", Remedy.Run($"kctl backup vm --all --to {target}"));
        var job = new BackupJob(directory, vms)
        {
            IsNew = parsed.GetValue(_new),
            Series = series,
            Keep = keep,
            Limit = _limit.Read(parsed),
            IsCopied = copy is not null,
        };
        BackupOutcome outcome = LocalJob.Run(session, context => job.Run(context.WithPassword(directory, password)));
        ImmutableArray<VmIdentity> made = [.. outcome.Made.Select(backup => new VmIdentity(backup.Vm, backup.InstanceId))];
        ImmutableArray<CopiedVm> copies = copy is null ? []
            : LocalJob.Run(session, context => Copy(context.WithPassword(directory, password), copy with { Vms = made }));
        if (!session.IsText)
        {
            session.PrintDocument(new JsonArray([.. outcome.Made.Select((backup, i) => DocumentOf(backup, copy, copies.ElementAtOrDefault(i)))]));
        }

        VmFailure[] notCopied = [.. copies.Where(vm => vm.Problem is not null).Select(vm => new VmFailure(vm.Vm, vm.Problem!))];
        return outcome.Failed.IsEmpty && notCopied.Length == 0 ? ExitCode.Done : throw Incomplete(outcome, notCopied, target);
    }

    /// <returns>A job without VMs. Null if nothing is copied.</returns>
    private CopyJob? ReadCopy(ParseResult parsed, Session session, string directory, string? series)
    {
        (string? file, int? days) = (GivenText.Of(parsed.GetValue(_passwordFile)), RepositoryOptions.Days(parsed, _copyKeepDays));
        if (GivenText.Of(parsed.GetValue(_copyTo)) is not { } target)
        {
            return file is null && days is null
                ? null
                : throw ProblemException.Invalid(
                    file is null ? $"{_copyKeepDays.Name} needs --copy-to" : $"{_passwordFile.Name} needs --copy-to; {ShareOptions.Hint}",
                    Help);
        }

        string address = ResticRepository.Check(target);
        string secret = RepositoryOptions.Secret(session, file ?? throw RepositoryOptions.NeedsPassword(address));
        return new CopyJob(directory, [], new ResticRepository(address, secret)) { KeepDays = days, Series = series };
    }
}
