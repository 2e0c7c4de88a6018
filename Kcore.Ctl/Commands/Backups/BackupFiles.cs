using System.Collections.Immutable;
using System.CommandLine;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Ctl.Commands.Arguments;
using Kcore.Ctl.Commands.Help;
using Kcore.Ctl.Commands.Vms;
using Kcore.Ctl.Output;
using Kcore.Transfers.Offsite;
using Kcore.Transfers.Restores;
using Kcore.Transfers.Store;

namespace Kcore.Ctl.Commands.Backups;

/// <summary>The commands <c>kctl backup list</c> and <c>kctl backup check</c>. Only <c>--boot</c> needs a daemon.</summary>
internal sealed class BackupFiles
{
    /// <summary>A daemon that hangs must not hold up the look at the backups.</summary>
    private static readonly TimeSpan DaemonTimeout = TimeSpan.FromSeconds(2);

    private readonly Argument<string[]> _names = new("VM") { Arity = ArgumentArity.ZeroOrMore, Description = "only the backups of these VMs" };
    private readonly Option<string?> _from = RepositoryOptions.From();
    private readonly Option<string?> _passwordFile = RepositoryOptions.OriginPasswordFile();

    public static Command BuildList(Func<ParseResult, Session> open)
    {
        var flags = new BackupFiles();
        var schedule = new Option<string?>("--schedule") { Description = "instead of --from: ask the nodes of this backup schedule", HelpName = "NAME" };
        var command = new CommandWithExamples(
            "list",
            "List the single backups of a directory or a repository.",
            "kctl backup list --from /mnt/backup",
            "kctl backup list web-01 --schedule nightly") { flags._names, flags._from, schedule, flags._passwordFile };
        return command.Does(open, (parsed, session) =>
        {
            if (ScheduleRestore.NameIn(parsed, schedule, flags._from, flags._passwordFile) is { } scheduled)
            {
                string[] names = parsed.GetValue(flags._names) is [_, ..] given
                    ? given
                    : throw CommandFailure.Invalid("--schedule needs the name of a VM", Remedy.ShowSchedule(scheduled));

                // The node may have to wait for a share that does not answer.
                var client = session.Client.Within(TimeSpan.FromMinutes(2));
                Print(session, [.. names.SelectMany(vm => client.ListBackups(scheduled, vm.Trim()).Value)]);
                return;
            }

            (BackupOrigin origin, ImmutableArray<VmIdentity> vms) = flags.Read(parsed, session);
            Print(session, LocalJob.Run(session, new ListJob(origin, vms).Run));
        });
    }

    public static Command BuildCheck(Func<ParseResult, Session> open)
    {
        var flags = new BackupFiles();
        var boot = new Option<bool>("--boot") { Description = "also start the latest backup of each VM as a temporary clone, which can reach only this host" };
        var timeout = new Option<string?>("--timeout")
        {
            Description = $"how long --boot waits for a sign of life (default {AnswerWait.DefaultTimeout})",
            HelpName = "DURATION",
        };
        var command = new CommandWithExamples(
            "check",
            "Read all backups of a directory or a repository, and name those that cannot be restored.",
            "kctl backup check --from /mnt/backup",
            "kctl backup check web-01 --from /mnt/backup --boot") { flags._names, flags._from, flags._passwordFile, boot, timeout };
        return command.Does(open, (parsed, session) =>
        {
            (BackupOrigin origin, ImmutableArray<VmIdentity> vms) = flags.Read(parsed, session);
            TimeSpan limit = Durations.Parse(parsed.GetValue(timeout) ?? AnswerWait.DefaultTimeout);
            CheckOutcome outcome = LocalJob.Run(session, new CheckJob(origin, vms) { BootTimeout = parsed.GetValue(boot) ? limit : null }.Run);
            Print(session, outcome.Backups);
            session.Out.Flush();
            return outcome.Problem is { } problem ? throw new ProblemException(problem) : ExitCode.Done;
        });
    }

    /// <summary>Adds the identities of the VMs that exist, because the folder of a renamed VM has the old name until its next backup.</summary>
    public static ImmutableArray<VmIdentity> Identify(Session session, string[] names)
    {
        ImmutableArray<VmSummary> present = [];
        try
        {
            present = names.Length == 0 ? [] : session.Client.Within(DaemonTimeout).ListVms().Value;
        }
        catch (ProblemException)
        {
            // Without a daemon, the names of the folders decide.
        }

        return [.. names.Select(name => new VmIdentity(name, present.FirstOrDefault(vm => vm.Name == name)?.InstanceId))];
    }

    private static void Print(Session session, ImmutableArray<SingleBackup> backups) => session.PrintList(
        Reply.From(backups, Replies.Json.ImmutableArraySingleBackup),
        (output, list) => BackupText.WriteSingle(output, list, session.IsWide),
        backup => backup.File);

    /// <summary>People also type the directory without <c>--from</c>. The name of a VM has no slash and no dot.</summary>
    private (BackupOrigin Origin, ImmutableArray<VmIdentity> Vms) Read(ParseResult parsed, Session session)
    {
        string[] words = [.. (parsed.GetValue(_names) ?? []).Select(word => word.Trim())];
        string? path = parsed.GetValue(_from) is null ? Array.Find(words, w => w.AsSpan().ContainsAny('/', '.') || ResticRepository.IsAddress(w)) : null;
        BackupOrigin origin = RepositoryOptions.Origin(session, path ?? parsed.Required(_from), parsed.GetValue(_passwordFile));
        return (origin, Identify(session, [.. words.Where(word => word != path).Distinct(StringComparer.Ordinal)]));
    }
}
