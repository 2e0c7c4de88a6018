using System.Collections.Immutable;
using System.CommandLine;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Ctl.Commands.Accounts;
using Kcore.Ctl.Commands.Arguments;
using Kcore.Ctl.Commands.Backups;
using Kcore.Ctl.Commands.Clusters;
using Kcore.Ctl.Commands.Disks;
using Kcore.Ctl.Commands.Help;
using Kcore.Ctl.Commands.Images;
using Kcore.Ctl.Commands.Manifests;
using Kcore.Ctl.Commands.Monitoring;
using Kcore.Ctl.Commands.Networks;
using Kcore.Ctl.Commands.Nodes;
using Kcore.Ctl.Commands.Typos;
using Kcore.Ctl.Commands.Vms;
using Kcore.Ctl.Output;
using Kcore.Transfers.Manifests;

namespace Kcore.Ctl.Commands;

/// <summary>Builds and runs the commands of kctl. Every error is converted into a message and an exit code here.</summary>
internal static class CommandLine
{
    public static ExitCode Run(string[] args, Surroundings surroundings)
    {
        using var globals = new GlobalOptions();
        RootCommand root = Build(globals, surroundings);
        if (args is [Completion.Verb, .. var typed])
        {
            return Complete(root, [.. typed], globals, surroundings);
        }

        // Blanks at the ends come from copied text. Keep line feeds, which tell the text of a key from the name of its file.
        ImmutableArray<string> words = ImpliedKind.Add(root, [.. args.Select(word => BooleanFlag.Normalise(root, word.Trim(' ', '\t', '\r', '\u00a0')))]);
        words = words.IsEmpty ? ["--help"] : words;
        ParseResult parsed = root.Parse(words);
        if (IsRejected(parsed) && Habits.Translate(root, words, () => Client(globals, parsed, surroundings)) is { } meant)
        {
            words = meant;
            parsed = root.Parse(words);
        }

        OutputFormat format = globals.FormatForErrors(parsed);
        ExitCode code = ExitCode.Done;
        try
        {
            code = Watching.IsWanted(parsed) ? Watching.Run(words, surroundings) : Run(parsed, words, format, globals, surroundings);
            surroundings.Out.Flush();
        }
        catch (IOException e) when (OutputErrors.IsReaderGone(e))
        {
            // Keep the exit code of the command.
        }
        catch (IOException e)
        {
            CommandFailure failure = OutputErrors.Incomplete(e);
            ErrorText.Write(surroundings.Error, failure, format, surroundings.ColourErrors);
            return failure.ExitCode;
        }

        return code;
    }

    private static ExitCode Complete(RootCommand root, ImmutableArray<string> typed, GlobalOptions globals, Surroundings surroundings)
    {
        try
        {
            ParseResult parsed = root.Parse(Completion.Normalise(root, typed));
            IEnumerable<string> Existing(string kind) => ObjectNames.Existing(Client(globals, parsed, surroundings), kind, parsed);
            foreach (string candidate in Completion.Of(root, typed, Existing))
            {
                surroundings.Out.WriteLine(candidate);
            }

            surroundings.Out.Flush();
            return ExitCode.Done;
        }
        catch (ProblemException failure)
        {
            return failure.ExitCode;
        }
    }

    /// <summary>Builds all commands. Tests compare them with the completion scripts and the man page.</summary>
    internal static RootCommand Build(GlobalOptions globals, Surroundings surroundings)
    {
        Session Open(ParseResult parsed) => new(surroundings, globals.Format(parsed), Client(globals, parsed, surroundings));

        var root = new RootCommand(Overview.Summary);
        root.Options.OfType<VersionOption>().Single().Action = new PrintVersion();
        globals.AddTo(root);
        HelpWithExamples.AddTo(root);
        root.Add(ManifestCommands.Creating(
            new Command("create", "Create a VM, a network, a firewall group, a backup schedule, a user, a token, or everything in a YAML file (-f).")
            {
                ManifestCommands.Creating(CreateVm.Build(Open), Open, m => m is Manifest.Vm),
                ManifestCommands.Creating(CreateNetwork.Build(Open), Open, m => m is Manifest.Network),
                ManifestCommands.Creating(ScheduleCommands.BuildCreate(Open), Open, m => m is Manifest.Backup),
                ManifestCommands.Creating(GroupCommands.BuildCreate(Open), Open, m => m is Manifest.Group),
                AccountCommands.Users.BuildCreate(Open), AccountCommands.Tokens.BuildCreate(Open),
                AlertCommands.BuildCreate(Open),
            },
            Open));
        root.Add(ManifestCommands.BuildApply(Open));
        root.Add(GetCommands.Build(Open));
        root.Add(DescribeCommands.Build(Open));
        root.Add(ManifestCommands.Deleting(
            new Command(
                "delete",
                "Delete a VM, detached disk, snapshot, network, image, user, token, firewall group or backup schedule, or everything in a YAML file (-f).")
            {
                VmCommands.BuildDelete(Open), DiskCommands.BuildDelete(Open), SnapshotCommands.BuildDelete(Open), DeleteNetwork.Build(Open), ImageCommands.BuildDelete(Open), ScheduleCommands.BuildDelete(Open), GroupCommands.BuildDelete(Open),
                AccountCommands.Users.BuildDelete(Open), AccountCommands.Tokens.BuildDelete(Open), LoginCommands.BuildDelete(Open),
                AlertCommands.BuildDelete(Open),
            },
            Open));
        root.Add(new Command("start", "Start a VM.") { VmCommands.BuildStart(Open) });
        root.Add(new Command("stop", "Shut a VM down.") { VmCommands.BuildStop(Open) });
        root.Add(new Command("restart", "Shut a VM down and start it again.") { VmCommands.BuildRestart(Open) });
        root.Add(new Command("console", "Open the serial console or the VNC console of a VM.") { ConsoleCommand.Build(Open) });
        root.Add(ConsoleCommand.BuildLogs(Open));
        root.Add(SshCommand.Build(Open, () => surroundings.Variable(RemoteHost.Variable)));
        root.Add(new Command("set", "Change a VM, a disk, a network, a NIC, a firewall group, a backup schedule, a user or the cluster.")
        {
            VmCommands.BuildSet(Open), DiskCommands.BuildSet(Open), SetNetwork.Build(Open), GroupCommands.BuildSet(Open), ScheduleCommands.BuildSet(Open),
            TrunkCommands.BuildSet(Open), SetCluster.Build(Open), AccountCommands.BuildRenewal(Open), AccountCommands.BuildSetUser(Open),
        });
        root.Add(new Command("pull", "Download an image.") { ImageCommands.BuildPull(Open) });
        root.Add(new Command("attach", "Attach a NIC (network interface of a guest) to a network, or a disk or a device of the host to a VM.")
        {
            NicCommands.BuildAttach(Open), DiskCommands.BuildAttach(Open), DeviceCommands.BuildAttach(Open),
        });
        root.Add(new Command("detach", "Detach a NIC from a network, or a disk or a device of the host from a VM.")
        {
            NicCommands.BuildDetach(Open), DiskCommands.BuildDetach(Open), DeviceCommands.BuildDetach(Open),
        });
        root.Add(new Command("reserve", "Reserve an address for a NIC, also before it exists.") { NicCommands.BuildReserve(Open) });
        root.Add(new Command("unreserve", "Release a reserved address.") { NicCommands.BuildUnreserve(Open) });
        root.Add(PublishCommands.BuildPublish(Open));
        root.Add(PublishCommands.BuildUnpublish(Open));
        root.Add(new Command("backup", "Back up VMs, and list, check or delete their backups.")
        {
            BackupVm.Build(Open), BackupFiles.BuildList(Open), BackupFiles.BuildCheck(Open), DeleteBackups.Build(Open),
            GuestFileCommands.BuildList(Open),
        });
        root.Add(new Command("restore", "Restore a VM, one of its disks or a file from a backup.")
        {
            RestoreVm.Build(Open), RestoreVm.BuildDisk(Open), GuestFileCommands.BuildRestore(Open),
        });
        root.Add(new Command("snapshot", "Take a snapshot of all disks of a VM.") { SnapshotCommands.BuildCreate(Open) });
        root.Add(new Command("rollback", "Restore the disks of a VM from a snapshot.") { SnapshotCommands.BuildRollback(Open) });
        root.Add(new Command("import", "Bring a VM from Proxmox, libvirt or an OVA.") { ImportVm.Build(Open) });
        root.Add(new Command("export", "Copy the disk of a VM to a file.") { ExportVm.Build(Open) });
        root.Add(new Command("move", "Move a VM (live migration) or a NIC to another node, or a disk; also called kctl migrate.")
        {
            VmCommands.BuildMove(Open), NicCommands.BuildMove(Open), DiskCommands.BuildMove(Open),
        });
        root.Add(new Command("clone", "Create a VM with the disks and settings of another one.") { CloneVm.Build(Open) });
        root.Add(new Command("rename", "Give a VM another name.") { RenameVm.Build(Open) });
        root.Add(new Command("failover", "Continue a protected VM with its replica on another node.") { VmCommands.BuildFailover(Open) });
        root.Add(new Command("cancel", "Cancel a task, such as a drain, move, backup or download.") { TaskCommands.BuildCancel(Open) });
        root.Add(NodeCommands.BuildConfirm(Open));
        root.Add(NetworkCommands.Build(Open));
        root.Add(NodeCommands.Build(Open));
        root.Add(ClusterCommands.Build(Open));
        root.Add(ClusterCommands.BuildDiscover(Open));
        root.Add(NodeViews.BuildStatus(Open));
        root.Add(AcknowledgeCommand.Build(Open));
        root.Add(DoctorCommand.Build(Open));
        root.Add(TraceCommand.Build(Open));
        root.Add(NodeViews.BuildPlan(Open));
        root.Add(TopCommand.Build(Open));
        root.Add(UiCommand.Build(parsed => Client(globals, parsed, surroundings), surroundings));
        root.Add(InventoryCommand.Build(Open));
        root.Add(EventsCommand.Build(Open));
        root.Add(WaitCommand.Build(Open));
        root.Add(NodeViews.BuildVersion(Open));
        root.Add(CompletionCommand.Build(Open));
        root.Add(HelpCommand.Build(root));
        CommandAliases.AddTo(root);
        return root;
    }

    /// <exception cref="IOException">The output cannot be written.</exception>
    private static ExitCode Run(ParseResult parsed, ImmutableArray<string> words, OutputFormat format, GlobalOptions globals, Surroundings surroundings)
    {
        try
        {
            RepositoryOptions.RefuseCredentials(parsed, words);
            if (IsRejected(parsed))
            {
                throw UsageError.Explain(parsed, words);
            }

            return (ExitCode)parsed.Invoke(new InvocationConfiguration
            {
                EnableDefaultExceptionHandler = false,
                ProcessTerminationTimeout = null,
                Output = surroundings.Out,
                Error = surroundings.Error,
            });
        }
        catch (ProblemException e)
        {
            ProblemException failure = e.Replacement is not null ? NameCorrection.Replaced(e, parsed, words)
                : e.Problem.Code == ErrorCode.NotFound ? NameCorrection.Of(e, parsed, words, Client(globals, parsed, surroundings))
                : e.Problem.Reason == Reasons.NeedsRoot ? WithSudo(e, parsed, words)
                : e;
            ErrorText.Write(surroundings.Error, ManifestCommands.HasFile(parsed) ? failure : InFlags(failure, parsed), format, surroundings.ColourErrors);
            return failure.ExitCode;
        }
        catch (OperationCanceledException)
        {
            return ExitCode.Interrupted;
        }
        catch (Exception e) when (e is not IOException)
        {
            var problem = new Problem(
                ErrorCode.Internal, $"kctl failed: {e.Message}",
                [$"{e.GetType().Name}", "this is a bug in kctl: please report the command and this text"], Remedy.Run("kctl version"));
            ErrorText.Write(surroundings.Error, new CommandFailure(problem), format, surroundings.ColourErrors);
            return ExitCode.Internal;
        }
    }

    private static bool IsRejected(ParseResult parsed) => parsed.Action is not HelpWithExamples && UnknownWords.IsInvalid(parsed);

    private static ProblemException WithSudo(ProblemException failure, ParseResult parsed, ImmutableArray<string> words)
    {
        Correction.Line line = Correction.Line.Of(parsed, words);
        string typed = CommandText.Of([.. line.Path.Select(command => command.Name), .. line.Rest]);
        return failure.With(failure.Problem with { Remedy = Remedy.Run($"sudo {typed}") });
    }

    private static ProblemException InFlags(ProblemException failure, ParseResult parsed) =>
        failure.With(FlagNames.In(failure.Problem, parsed.CommandResult.Command.Options.Select(o => o.Name).ToHashSet(StringComparer.Ordinal)));

    private static KcoreClient Client(GlobalOptions globals, ParseResult parsed, Surroundings surroundings) =>
        new(globals.Endpoint(parsed, surroundings), surroundings.Interrupted);
}
