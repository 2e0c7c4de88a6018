using System.Collections.Immutable;
using System.CommandLine;
using System.Text.Json.Nodes;
using Kcore.Contracts;
using Kcore.Ctl.Client;
using Kcore.Ctl.Manifests;
using Kcore.Ctl.Output;

namespace Kcore.Ctl.Commands;

/// <summary>Commands for schedules, by which the hosts back up VMs themselves.</summary>
internal static class ScheduleCommands
{
    private const string List = "kctl get backups";

    public static Command BuildCreate(Func<ParseResult, Session> open)
    {
        Argument<string?> name = NameArgument.Create("name of the schedule");
        var command = new CommandWithExamples(
            "backup",
            "Back up VMs every day, as kctl backup vm does.",
            "kctl create backup nightly --to /mnt/backup --keep-daily 7 --keep-weekly 4",
            "kctl create backup nightly --to /mnt/backup --at 01:00 --node node-a --node node-b") { name };
        var options = new ScheduleOptions(command, isNew: true);
        return command.Does(open, (parsed, session) =>
        {
            CreateBackupRequest request = options.Read(parsed, session, new CreateBackupRequest { Name = parsed.Required(name) });
            session.PrintReceipt(session.Client.Post(Routes.Backups, request, Replies.Json.CreateBackupRequest));
        });
    }

    public static Command BuildSet(Func<ParseResult, Session> open)
    {
        Argument<string?> name = NameArgument.Create("the schedule");
        var command = new CommandWithExamples(
            "backup",
            "Change a backup schedule. Settings that you leave out stay as they are.",
            "kctl set backup nightly --at 02:30",
            "kctl set backup nightly --keep-daily 14 --check") { name };
        var options = new ScheduleOptions(command, isNew: false);
        return command.Does(open, (parsed, session) =>
        {
            CreateBackupRequest present = Replies.Read(Find(session, parsed.Required(name)), Replies.Json.BackupSummary).Spec;
            string path = Paths.With(Routes.Backups, "update", "true");
            session.PrintReceipt(session.Client.Post(path, options.Read(parsed, session, present), Replies.Json.CreateBackupRequest));
        });
    }

    public static Command BuildGet(Func<ParseResult, Session> open)
    {
        Argument<string?> name = NameArgument.Create("only this schedule");
        var command = new CommandWithExamples("backups", "List backup schedules, and the latest backup of each VM.", List, $"{List} -o yaml") { name };
        return command.Does(open, (parsed, session) =>
        {
            string? wanted = parsed.GetValue(name)?.Trim() is { Length: > 0 } text ? text : null;
            if (session.Format == OutputFormat.Yaml)
            {
                JsonArray manifests = [];
                ManifestList.AddBackups(session.Client, manifests, wanted);
                session.PrintDocument(wanted is null ? manifests : manifests is [{ } only] ? only : throw Missing(wanted));
            }
            else if (wanted is not null)
            {
                session.Print(Find(session, wanted), Replies.Json.BackupSummary, (output, b) => BackupText.WriteList(output, [b], session.Times), b => b.Name);
            }
            else
            {
                session.PrintList(session.Client.Get(Routes.Backups), Replies.Json.ImmutableArrayBackupSummary, (output, list) => BackupText.WriteList(output, list, session.Times), b => b.Name);
            }
        });
    }

    public static Command BuildDescribe(Func<ParseResult, Session> open)
    {
        Argument<string?> name = NameArgument.Create("the schedule");
        var command = new CommandWithExamples("backup", "Show a backup schedule, with the reasons of failures.", "kctl describe backup nightly") { name };
        return command.Does(open, (parsed, session) =>
        {
            session.Print(Find(session, parsed.Required(name)), Replies.Json.BackupSummary, (output, b) => BackupText.WriteDetail(output, b, session.Times), b => b.Name);
        });
    }

    public static Command BuildDelete(Func<ParseResult, Session> open)
    {
        Argument<string?> name = NameArgument.Create("the schedule");
        var command = new CommandWithExamples("backup", "Delete a backup schedule. Its backups stay.", "kctl delete backup nightly") { name };
        return command.Does(open, (parsed, session) => session.PrintReceipt(session.Client.Delete(Paths.Backup(parsed.Required(name)))));
    }

    /// <summary>Asks for backups now, in the directory of a schedule.</summary>
    /// <param name="vms">Null means the VMs of the schedule.</param>
    public static ExitCode Run(Session session, string schedule, ImmutableArray<string>? vms)
    {
        byte[] body = session.Client.Post(Paths.Backup(schedule) + Routes.Run, new RunBackupRequest { Vms = vms }, Replies.Json.RunBackupRequest);
        session.Print(
            body,
            Replies.Json.ChangeReceipt,
            (output, receipt) => output.WriteLine(Printable.Of($"node {receipt.Node} begins now; {List} shows the result")),
            r => r.Name);
        return ExitCode.Done;
    }

    private static byte[] Find(Session session, string name) =>
        OneOf.Find(session.Client.Get(Routes.Backups), Replies.Json.BackupSummary, "backup", List, name, b => [b.Name]);

    private static CommandFailure Missing(string name) => new(new Problem(ErrorCode.NotFound, $"backup '{name}' does not exist", [], "kctl get backups"));
}
