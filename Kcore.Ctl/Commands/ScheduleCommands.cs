using System.Collections.Immutable;
using System.CommandLine;
using System.Text.Json.Nodes;
using Kcore.Contracts;
using Kcore.Ctl.Backups;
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
        var to = new Option<string?>("--to") { Description = "directory on each of the nodes, for example a share that is mounted there (required)", HelpName = "DIRECTORY" };
        var at = new Option<string?>("--at") { Description = "time of day on the node that makes the backups (default 01:00)", HelpName = "TIME" };
        var nodes = new Option<string[]>("--node") { Description = "a node that can write to the directory; the first one that is up makes the backups (default: this one); repeatable", HelpName = "NODE" };
        var vms = new Option<string[]>("--vm") { Description = "back up this VM (default: all, also later ones); repeatable", HelpName = "VM" };
        var isNew = new Option<bool>("--new") { Description = "allow a directory that is on the system disk of this node and has no backups yet" };
        var limit = new RateOption();
        var check = new Option<bool>("--check") { Description = "after each backup, read all backups of the VM, as kctl backup check does" };
        var boot = new Option<bool>("--boot") { Description = "like --check, and start each new backup as a temporary copy" };
        var command = new CommandWithExamples(
            "backup",
            "Back up VMs every day, as kctl backup vm does.",
            "kctl create backup nightly --to /mnt/backup --keep-daily 7 --keep-weekly 4",
            "kctl create backup nightly --to /mnt/backup --at 01:00 --node node-a --node node-b") { name, to, at, nodes, vms, isNew, limit, check, boot };
        var keep = new KeepOptions(command);
        return command.Does(open, (parsed, session) =>
        {
            Retention? kept = keep.Read(parsed);
            var request = new CreateBackupRequest
            {
                Name = parsed.Required(name),
                To = Path.GetFullPath(parsed.Required(to)),
                At = parsed.GetValue(at),
                Nodes = parsed.GetValue(nodes) is { Length: > 0 } some ? [.. some] : null,
                Vms = parsed.GetValue(vms) is { Length: > 0 } chosen ? [.. chosen] : null,
                KeepDaily = kept?.Daily,
                KeepWeekly = kept?.Weekly,
                KeepMonthly = kept?.Monthly,
                Limit = parsed.GetValue(limit),
                Check = parsed.GetValue(check) ? true : null,
                Boot = parsed.GetValue(boot) ? true : null,
            };
            string here = Replies.Read(session.Client.Get(Routes.Status), Replies.Json.StatusReport).Node;
            if (request.Nodes?.Contains(here) != false && string.IsNullOrEmpty(session.Surroundings.Variable(RemoteHost.Variable)))
            {
                // The daemon writes there at night. Find a missing directory now.
                BackupFolder.Open(request.To, parsed.GetValue(isNew));
            }

            session.PrintReceipt(session.Client.Post(Routes.Backups, request, Replies.Json.CreateBackupRequest));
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
