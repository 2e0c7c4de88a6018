using System.Collections.Immutable;
using System.CommandLine;
using System.Text.Json.Nodes;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Ctl.Commands.Arguments;
using Kcore.Ctl.Commands.Help;
using Kcore.Ctl.Commands.Vms;
using Kcore.Ctl.Output;
using Kcore.Transfers;
using Kcore.Transfers.Files;
using Kcore.Transfers.Restores;
using Kcore.Transfers.Store;

namespace Kcore.Ctl.Commands.Backups;

/// <summary>The commands <c>kctl backup files</c> and <c>kctl restore file</c>. With <c>--from</c>, they need no daemon.</summary>
internal sealed class GuestFileCommands
{
    /// <summary>The node may have to wake a share, and to prepare libguestfs without KVM.</summary>
    private static readonly TimeSpan NodeTimeout = TimeSpan.FromMinutes(10);

    private readonly Argument<string?> _vm = new("VM") { Arity = ArgumentArity.ZeroOrOne, Description = "name of the VM in the backup" };
    private readonly Argument<string?> _path = new("PATH") { Arity = ArgumentArity.ZeroOrOne, Description = "the path in the guest" };
    private readonly Option<string?> _from = RepositoryOptions.From(), _passwordFile = RepositoryOptions.OriginPasswordFile();
    private readonly Option<string?> _schedule = ScheduleRestore.Option(), _backup = RestoreVm.Backup();

    private readonly Option<string?> _fileSystem = new("--filesystem")
    {
        Description = "read only this file system, such as /dev/sdb1 (default: all, as the guest mounts them)",
        HelpName = "DEVICE",
    };

    /// <summary>Passes the content of a file, or a tar archive of a directory, to its argument.</summary>
    private delegate void Content(Action<Stream> read);

    public static Command BuildList(Func<ParseResult, Session> open)
    {
        var flags = new GuestFileCommands();
        CommandWithExamples command = flags.AddTo(new CommandWithExamples(
            "files",
            "List a directory of the guest in a backup.",
            "kctl backup files web-01 /etc --from /mnt/backup",
            "kctl backup files db-01 --schedule nightly --filesystem /dev/sdb1"));
        return command.Does(open, (parsed, session) =>
        {
            Print(session, LocalJob.Run(session, context => flags.Open(parsed, session, context, hasContent: true, (list, _) => list)));
        });
    }

    public static Command BuildRestore(Func<ParseResult, Session> open)
    {
        var flags = new GuestFileCommands();
        var to = new Option<string?>("--to") { Description = "the directory that gets it (default: the present one)", HelpName = "DIR" };
        CommandWithExamples command = flags.AddTo(new CommandWithExamples(
            "file",
            "Fetch a file or a directory of the guest from a backup. Nothing is overwritten.",
            "kctl restore file web-01 /etc/nginx/nginx.conf --from /mnt/backup",
            "kctl restore file web-01 /var/www --schedule nightly --to /root") { to });
        return command.Does(open, (parsed, session) =>
        {
            string directory = UserFiles.Expand(session, GivenText.Of(parsed.GetValue(to)) ?? ".");
            string path = GuestPath.Of(parsed.GetValue(flags._path) is { Length: > 0 } given
                ? given
                : throw CommandFailure.Invalid("the path in the guest is required", parsed.HelpCommand()));
            string target = FetchedFiles.TargetOf(directory, path);
            (FetchedFiles fetched, GuestFileList found) = LocalJob.Run(
                session, context => flags.Open(parsed, session, context, hasContent: false, (list, content) =>
                {
                    var files = new FetchedFiles(context.Report, list.Entry);
                    files.Store(target, content.Invoke);
                    return (files, list);
                }));
            PrintFetched(session, target, fetched);
            FailIfIncomplete(target, fetched, found);
        });
    }

    private static void FailIfIncomplete(string target, FetchedFiles fetched, GuestFileList found)
    {
        List<string> gaps = [.. (found.Unmounted ?? []).Select(GuestPath.Describe)];
        if (gaps.Count > 0)
        {
            gaps.Add("--filesystem reads one file system of the backup, and kctl backup files lists them");
        }

        if (fetched.LeftOut > 0)
        {
            gaps.Add($"the warnings name what is left out ({fetched.LeftOut})");
        }

        if (gaps.Count > 0)
        {
            var problem = new Problem(ErrorCode.FailedPrecondition, $"{target} lacks files of the guest", [.. gaps], null);
            throw new CommandFailure(problem, ExitCode.Partial);
        }
    }

    private static void PrintFetched(Session session, string target, FetchedFiles fetched)
    {
        if (session.Format is OutputFormat.Json or OutputFormat.Yaml)
        {
            session.PrintDocument(new JsonObject { ["path"] = target, ["files"] = fetched.Count, ["bytes"] = fetched.Bytes });
            return;
        }

        string amount = $"{fetched.Count} {(fetched.Count == 1 ? "file" : "files")}, {ByteSize.Text(fetched.Bytes)}";
        session.Out.WriteLine(Printable.Of(session.IsText ? $"restored {target} ({amount})" : target));
    }

    private static void Print(Session session, GuestFileList list)
    {
        ImmutableArray<GuestFile> files = list.Entry.Kind == GuestFile.Directory ? list.Files : [list.Entry];
        if (session.Format == OutputFormat.Name)
        {
            files.ToList().ForEach(file => session.Out.WriteLine(Printable.Of(file.Name)));
            return;
        }

        session.Print(Reply.From(list, Replies.Json.GuestFileList), (output, _) => Write(output, files, session.Times), name: null);
        if (session.IsText && list.OmittedFiles > 0)
        {
            session.Surroundings.Error.WriteLine($"The directory has {list.OmittedFiles} further files. kctl restore file fetches all.");
        }

        if (session.IsText)
        {
            VmReceipts.Warn(session, (list.Unmounted ?? []).Select(GuestPath.Describe));
        }

        if (session.IsText && list is { Path: "/", FileSystems.Length: > 1 })
        {
            string all = string.Join(", ", list.FileSystems.Select(f => $"{f.Device} ({f.Type})"));
            session.Surroundings.Error.WriteLine(Printable.Of($"--filesystem can choose one of: {all}"));
        }
    }

    private static void Write(TextWriter output, ImmutableArray<GuestFile> files, TimeText times) => Table.Write(
        output,
        [new("KIND"), new("SIZE", Right: true), new(times.IsExact ? "CHANGED" : "AGE"), new("NAME")],
        files.Select(f => ImmutableArray.Create(
            f.Kind, f.Kind == GuestFile.Regular ? ByteSize.Text(f.Bytes) : "", times.Of(f.ChangedAt), f.Name)));

    private CommandWithExamples AddTo(CommandWithExamples command)
    {
        command.Add(_vm);
        command.Add(_path);
        Array.ForEach([_from, _schedule, _passwordFile, _backup, _fileSystem], command.Add);
        return command;
    }

    /// <param name="hasContent">Whether the files of a directory are needed.</param>
    private T Open<T>(ParseResult parsed, Session session, TransferContext context, bool hasContent, Func<GuestFileList, Content, T> use)
    {
        (string vm, string path) = (parsed.Required(_vm), GuestPath.Of(parsed.GetValue(_path)));
        (string? backup, string? fileSystem) = (GivenText.Of(parsed.GetValue(_backup)), GivenText.Of(parsed.GetValue(_fileSystem)));
        string? schedule = ScheduleRestore.NameIn(parsed, _schedule, _from, _passwordFile);
        if (schedule is null)
        {
            BackupOrigin origin = RepositoryOptions.Origin(session, parsed.Required(_from), parsed.GetValue(_passwordFile));
            using var browser = new BackupBrowser(context, origin, new VmIdentity(vm, null), backup);
            GuestFileList found = browser.List(path, fileSystem, hasContent);
            return use(found, read => browser.Read(found, read));
        }

        KcoreClient client = session.Client.Within(NodeTimeout);
        context.Report.Activity($"opening the backup of VM '{vm}'");
        string chosen = backup ?? client.ListBackups(schedule, vm).Value.LastOrDefault()?.Name
            ?? throw CommandFailure.Invalid($"schedule '{schedule}' has no backup of VM '{vm}'", Remedy.ShowSchedule(schedule));
        var file = new FileInBackup(schedule, vm, chosen, path, fileSystem);
        return use(client.ListBackupFiles(file).Value, read => client.GetBackupFile(file, read));
    }
}
