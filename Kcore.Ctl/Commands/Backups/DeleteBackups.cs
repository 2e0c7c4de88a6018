using System.CommandLine;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Ctl.Commands.Help;
using Kcore.Ctl.Output;
using Kcore.Transfers.Offsite;
using Kcore.Transfers.Restores;

namespace Kcore.Ctl.Commands.Backups;

/// <summary>The command <c>kctl backup delete</c>. The released <c>kctl delete backup</c> deletes a schedule.</summary>
internal static class DeleteBackups
{
    public static Command Build(Func<ParseResult, Session> open)
    {
        Argument<string?> name = new("VM") { Arity = ArgumentArity.ZeroOrOne, Description = "name of the VM in the backups" };
        Option<string?> backup = new("--backup") { Description = "the backup, as kctl backup list names it", HelpName = "NAME" };
        Option<bool> all = new("--all") { Description = "instead of --backup: all backups of a VM that no longer exists" };
        Option<string?> from = new("--from") { Description = "the directory or share of the backups", HelpName = "DIRECTORY" };
        Option<string?> schedule = new("--schedule") { Description = "instead of --from: use this backup schedule", HelpName = "NAME" };
        Option<string?> password = ShareOptions.PasswordFile();
        var command = new CommandWithExamples(
            "delete",
            "Delete one backup, or all backups of a deleted VM. The others stay intact.",
            "kctl backup delete web-01 --backup 20261222T010000Z --from /mnt/backup",
            "kctl backup delete old-01 --all --schedule nightly") { name, backup, all, from, schedule, password };
        return command.Does(open, (parsed, session) =>
        {
            string vm = parsed.Required(name);
            string? one = parsed.GetValue(backup)?.Trim();
            if (parsed.GetValue(all) == (one is not null))
            {
                throw CommandFailure.Invalid("the command needs either --backup or --all", Remedy.Run("kctl help backup delete"));
            }

            Reply<DeletedBackups> deleted = ScheduleRestore.NameIn(parsed, schedule, from, password) is { } scheduled
                ? InCluster(session, scheduled, new DeleteBackupsRequest { Vm = vm, Backup = one, All = one is null })
                : OnThisHost(session, parsed.Required(from), parsed.GetValue(password), vm, one);
            session.Print(deleted, (output, result) => Write(output, session.Surroundings.Error, result), result => result.Vm);
        });
    }

    private static Reply<DeletedBackups> InCluster(Session session, string schedule, DeleteBackupsRequest request) => LongRequest.Run(
        session,
        $"backups of VM '{request.Vm}'",
        ("the task that deletes them goes on", Next: Remedy.ListTasks),
        show => session.Client.DeleteBackups(schedule, request, show));

    private static Reply<DeletedBackups> OnThisHost(Session session, string from, string? password, string vm, string? backup)
    {
        if (ResticRepository.IsAddress(from))
        {
            throw CommandFailure.Invalid("only restic forget deletes an offsite copy", Remedy.Run("kctl help backup delete"));
        }

        var job = new DeleteJob(RepositoryOptions.Origin(session, from, password), BackupFiles.Identify(session, [vm])[0], backup);
        return Reply.From(LocalJob.Run(session, job.Run), Replies.Json.DeletedBackups);
    }

    private static void Write(TextWriter output, TextWriter error, DeletedBackups deleted)
    {
        string what = deleted.Backups is [var only] ? $"backup {only}" : $"{deleted.Backups.Length} backups";
        output.WriteLine(Printable.Of($"deleted {what} of VM '{deleted.Vm}' ({ByteSize.Text(deleted.FreedBytes)} freed)"));
        foreach (string warning in deleted.Warnings)
        {
            error.WriteLine(Printable.Of($"Warning: {warning}"));
        }
    }
}
