using System.CommandLine;
using System.Text.Json.Nodes;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Ctl.Commands.Arguments;
using Kcore.Ctl.Commands.Help;
using Kcore.Ctl.Output;
using Kcore.Transfers.Manifests;

namespace Kcore.Ctl.Commands.Backups;

/// <summary>Commands for schedules, by which the hosts back up VMs themselves.</summary>
internal static class ScheduleCommands
{
    public static readonly Remedy List = Remedy.ListSchedules;

    public static Command BuildCreate(Func<ParseResult, Session> open)
    {
        Argument<string?> name = NameArgument.Create("name of the schedule");
        var command = new CommandWithExamples(
            "schedule",
            "Back up VMs once or several times a day, as kctl backup vm does.",
            "kctl create schedule nightly --to /mnt/backup --keep-daily 7 --keep-weekly 4",
            "kctl create schedule often --to /mnt/backup --every 6h --keep-last 4 --keep-daily 7 --node node-a --node node-b",
            "kctl create schedule nightly --to /mnt/backup --copy-to sftp:backup@far.example:/srv/kcore --password-file /root/restic-password") { name };
        var options = new ScheduleOptions(command, isNew: true);
        return command.Does(open, (parsed, session) => Save(parsed, session, options, new() { Name = parsed.Required(name) }, update: false));
    }

    public static Command BuildSet(Func<ParseResult, Session> open)
    {
        Argument<string?> name = NameArgument.Create("the schedule");
        var command = new CommandWithExamples(
            "schedule",
            "Change a backup schedule. Settings that you leave out stay as they are.",
            "kctl set schedule nightly --at 02:30",
            "kctl set schedule nightly --keep-daily 14 --check") { name };
        var options = new ScheduleOptions(command, isNew: false);
        return command.Does(open, (parsed, session) => Save(parsed, session, options, Find(session.Client, parsed.Required(name)).Value.Spec, update: true));
    }

    public static Command BuildGet(Func<ParseResult, Session> open)
    {
        Argument<string?> name = NameArgument.Create("only this schedule");
        var command = new CommandWithExamples(
            "schedules", "List backup schedules, and the latest backup of each VM.", List.Command, $"{List} -o yaml") { name };
        return command.Does(open, (parsed, session) =>
        {
            string? wanted = GivenText.Of(parsed.GetValue(name));
            if (session.Format == OutputFormat.Yaml)
            {
                JsonArray manifests = [];
                ManifestList.AddBackups(session.Client, manifests, wanted);
                session.PrintDocument(wanted is null ? manifests : manifests is [{ } only] ? only : throw Missing(wanted));
            }
            else if (wanted is not null)
            {
                session.Print(Find(session.Client, wanted), (output, b) => BackupText.WriteList(output, [b], session.Times), b => b.Name);
            }
            else
            {
                session.PrintList(session.Client.ListSchedules(), (output, list) => BackupText.WriteList(output, list, session.Times), b => b.Name);
            }
        });
    }

    public static Command BuildDescribe(Func<ParseResult, Session> open)
    {
        Argument<string?> name = NameArgument.Create("the schedule");
        var command = new CommandWithExamples("schedule", "Show a backup schedule, with the reasons of failures.", "kctl describe schedule nightly") { name };
        return command.Does(open, (parsed, session) =>
        {
            session.Print(Find(session.Client, parsed.Required(name)), (output, b) => BackupText.WriteDetail(output, b, session.Times), b => b.Name);
        });
    }

    public static Command BuildDelete(Func<ParseResult, Session> open)
    {
        Argument<string?> name = NameArgument.Create("the schedule");
        var command = new CommandWithExamples("schedule", "Delete a backup schedule. Its backups stay.", "kctl delete schedule nightly") { name };
        return command.Does(open, (parsed, session) => session.PrintReceipt(session.Client.DeleteSchedule(parsed.Required(name))));
    }

    /// <exception cref="ProblemException">The schedule does not exist.</exception>
    public static Reply<BackupSummary> Find(KcoreClient client, string name) =>
        OneOf.Find(client.ListSchedules(), Replies.Json.BackupSummary, "schedule", List, name, b => [b.Name]);

    private static void Save(ParseResult parsed, Session session, ScheduleOptions options, CreateBackupRequest present, bool update)
    {
        CreateBackupRequest request = options.Read(parsed, session, present);
        options.TryOnThisHost(parsed, session, request, present, update);
        Reply<ChangeReceipt> receipt = session.Client.CreateSchedule(request, update);
        session.PrintReceipt(receipt);
        if (session.IsText && session.Client.ListSchedules().Value.FirstOrDefault(schedule => schedule.Name == receipt.Value.Name) is { } saved)
        {
            BackupText.WriteTimes(session.Out, saved, session.Times);
        }
    }

    private static ProblemException Missing(string name) =>
        new(new Problem(ErrorCode.NotFound, $"schedule '{name}' does not exist", [], Remedy.ListSchedules));
}
