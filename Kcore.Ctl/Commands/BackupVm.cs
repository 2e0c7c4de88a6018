using System.CommandLine;
using System.Text.Json.Nodes;
using Kcore.Contracts;
using Kcore.Ctl.Backups;
using Kcore.Ctl.Client;

namespace Kcore.Ctl.Commands;

/// <summary>The command <c>kctl backup vm</c>. It writes the files itself, so that the permissions of the user apply.</summary>
internal static class BackupVm
{
    public static Command Build(Func<ParseResult, Session> open)
    {
        Argument<string[]> names = new("NAME") { Arity = ArgumentArity.ZeroOrMore, Description = "the VMs" };
        var all = new Option<bool>("--all") { Description = "all VMs of the cluster" };
        var to = new Option<string?>("--to") { Description = "directory on this host, or a share that is mounted there (required)", HelpName = "DIRECTORY" };
        var schedule = new Option<string?>("--schedule")
        {
            Description = "instead of --to: back up now to the directory of this schedule (kctl get backups); nothing is merged",
            HelpName = "BACKUP",
        };
        var isNew = new Option<bool>("--new") { Description = "allow a directory that is on the system disk and has no backups yet" };
        var series = new Option<string?>("--series")
        {
            Description = "a name for these backups; the --keep options merge only backups with the same name",
            HelpName = "NAME",
        };
        var limit = new RateOption();
        var command = new CommandWithExamples(
            "vm",
            "Back up VMs while they run. The first backup contains the whole disks, later ones only the changes.",
            "kctl backup vm web-01 --to /mnt/backup",
            "kctl backup vm --all --to /mnt/backup --keep-daily 7 --keep-weekly 4") { names, all, to, schedule, isNew, series, limit };
        var keep = new KeepOptions(command);
        return command.Does(open, (parsed, session) =>
        {
            long? rate = limit.Read(parsed);
            if (parsed.GetValue(schedule)?.Trim() is { Length: > 0 } nightly)
            {
                return rate is null
                    ? ScheduleCommands.Run(session, nightly, parsed.GetValue(names) is { Length: > 0 } chosen ? [.. chosen] : null)
                    : throw CommandFailure.Invalid("--limit needs --to", "kctl help backup vm", "the setting vms.copyLimit limits the backups of schedules");
            }

            string[] known = [.. Replies.ReadList(session.Client.Get(Routes.Vms), Replies.Json.ImmutableArrayVmSummary).Select(v => v.Name)];
            Retention? kept = keep.Read(parsed);
            string? named = parsed.GetValue(series);
            if (named is not null && (named.Length == 0 || !named.All(c => char.IsAsciiLetterOrDigit(c) || c is '-' or '_')))
            {
                throw CommandFailure.Invalid($"the name of a series consists of letters, digits, '-' and '_': '{named}'", "kctl help backup vm");
            }

            var own = new BackupSeries(Replies.Read(session.Client.Get(Routes.Status), Replies.Json.StatusReport).ClusterId, null, named ?? kept?.Series);
            string directory = BackupFolder.Open(parsed.Required(to), parsed.GetValue(isNew), session.Surroundings.Error);
            string[] wanted = parsed.GetValue(all) ? known
                : parsed.GetValue(names) is { Length: > 0 } given ? given
                : throw CommandFailure.Invalid("no VM was given", $"kctl backup vm --all --to {directory}");
            List<(string Vm, Problem Problem)> failed = [];
            JsonArray made = [];
            foreach (string vm in wanted)
            {
                try
                {
                    made.Add((JsonNode)new VmBackup(session, vm, directory, own, kept, rate).Run());
                }
                catch (CommandFailure failure) when (wanted.Length > 1 && failure.ExitCode != ExitCode.NotReachable)
                {
                    failed.Add((vm, failure.Problem));
                }
            }

            if (!session.IsText)
            {
                session.PrintDocument(made);
            }

            return failed.Count == 0 ? ExitCode.Done : throw new CommandFailure(
                new Problem(
                    ErrorCode.FailedPrecondition,
                    $"{failed.Count} of {wanted.Length} VMs have no new backup",
                    [.. failed.Select(f => string.Join("; ", f.Problem.Details.OrEmpty().Prepend($"VM '{f.Vm}': {f.Problem.Message}")))],
                    $"kctl backup vm {string.Join(' ', failed.Select(f => f.Vm))} --to {directory}"),
                ExitCode.Partial);
        });
    }
}
