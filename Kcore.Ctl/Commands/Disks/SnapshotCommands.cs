using System.CommandLine;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Ctl.Commands.Help;
using Kcore.Ctl.Commands.Vms;
using Kcore.Ctl.Output;

namespace Kcore.Ctl.Commands.Disks;

/// <summary>Commands for snapshots, whose full name is VM/SNAPSHOT.</summary>
internal static class SnapshotCommands
{
    /// <summary>After the name of a VM, these words are more likely a misplaced verb than the name of a new snapshot.</summary>
    private static readonly string[] Verbs =
        ["list", "ls", "get", "show", "info", "describe", "help", "create", "delete", "rm", "remove", "restore", "revert", "rollback"];

    public static Command BuildCreate(Func<ParseResult, Session> open)
    {
        Argument<string?> name = NameArgument.Create("the VM");
        Argument<string?> snapshot = new("NEW")
        {
            Arity = ArgumentArity.ZeroOrOne,
            Description = "name of the snapshot (default: made from the time)",
        };
        var flag = new Option<string?>("--name") { Description = "the same as the argument NEW", HelpName = "NEW" };
        var command = new CommandWithExamples(
            "vm",
            "Take a snapshot of all disks of a VM, which keeps running.",
            "kctl snapshot vm web-01",
            "kctl snapshot vm web-01 before-upgrade") { name, snapshot, flag };
        return command.Does(open, (parsed, session) =>
        {
            string vm = parsed.Required(name);
            (string? given, string? flagged) = (parsed.GetValue(snapshot), parsed.GetValue(flag));
            if (given is not null && flagged is not null)
            {
                throw CommandFailure.Invalid($"the snapshot has two names: '{given}' and '{flagged}'", parsed.HelpCommand());
            }

            if (Verbs.Contains(given, StringComparer.OrdinalIgnoreCase))
            {
                throw CommandFailure.Invalid(
                    $"'{given}' looks like a command", parsed.HelpCommand(), $"for a snapshot with this name, write --name {given}");
            }

            Reply<SnapshotInfo> body = LongRequest.Run(
                session,
                $"snapshot of VM '{vm}'",
                ("the snapshot goes on", Next: Remedy.ListTasks),
                show => session.Client.CreateSnapshot(vm, new SnapshotRequest { Name = given ?? flagged }, show));
            session.Print(body, SnapshotText.WriteCreated, SnapshotText.NameOf);
        });
    }

    public static Command BuildGet(Func<ParseResult, Session> open)
    {
        Argument<string?> name = new("VM") { Arity = ArgumentArity.ZeroOrOne, Description = "only those of this VM" };
        var command = new CommandWithExamples("snapshots", "List the snapshots of all VMs.", "kctl get snapshots", "kctl get snapshots web-01") { name };
        return command.Does(open, (parsed, session) =>
        {
            Reply<SnapshotReport> body = session.Client.ListSnapshots(parsed.GetValue(name)?.Trim() is { Length: > 0 } vm ? vm : null);
            return session.PrintReport(
                body, r => (r.Snapshots, r.Missing), (output, snapshots) => SnapshotText.WriteList(output, snapshots, session.Times), SnapshotText.NameOf);
        });
    }

    public static Command BuildRollback(Func<ParseResult, Session> open)
    {
        Argument<string?> name = new("VM") { Arity = ArgumentArity.ZeroOrOne, Description = "the VM, or VM/SNAPSHOT as one word" };
        Argument<string?> second = new("SNAPSHOT") { Arity = ArgumentArity.ZeroOrOne, Description = "name of its snapshot" };
        var force = new Option<bool>("--force") { Description = "also while the VM runs: shut it down first, and start it again afterwards" };
        var command = new CommandWithExamples(
            "vm",
            "Restore the disks of a VM from a snapshot. The present disks become another snapshot.",
            "kctl rollback vm web-01 before-upgrade",
            "kctl rollback vm web-01/before-upgrade --force") { name, second, force };
        return command.Does(open, (parsed, session) =>
        {
            (string vm, string snapshot) = Split(FullName(parsed.GetValue(name)?.Trim() ?? "", parsed.GetValue(second)?.Trim()));
            VmReceipts.Print(session, LongRequest.Run(
                session,
                $"VM '{vm}'",
                ("the roll back goes on", Next: Remedy.ListTasks),
                show => session.Client.RollBackVm(vm, snapshot, new RollbackRequest { Force = parsed.GetValue(force) ? true : null }, show)));
        });
    }

    public static Command BuildDelete(Func<ParseResult, Session> open)
    {
        Argument<string?> name = new("SNAPSHOT")
        {
            Arity = ArgumentArity.ZeroOrOne,
            Description = "VM/SNAPSHOT, as kctl get snapshots -o name lists it",
        };
        var command = new CommandWithExamples("snapshot", "Delete a snapshot of a VM.", "kctl delete snapshot web-01/before-upgrade") { name };
        return command.Does(open, (parsed, session) =>
        {
            (string vm, string snapshot) = Split(parsed.GetValue(name)?.Trim() ?? "");
            session.PrintReceipt(session.Client.DeleteSnapshot(vm, snapshot));
        });
    }

    private static string FullName(string vm, string? snapshot)
    {
        if (snapshot is null)
        {
            return vm;
        }

        string name = $"{vm}/{snapshot}";
        return name.Count(c => c == '/') == 1 ? name : throw CommandFailure.Invalid(
            $"'{vm} {snapshot}' is no snapshot, which is written as VM SNAPSHOT or VM/SNAPSHOT", Remedy.ListSnapshots(vm.Split('/')[0]));
    }

    private static (string Vm, string Snapshot) Split(string name) => name.Split('/', 2) is [{ Length: > 0 } vm, { Length: > 0 } snapshot]
        ? (vm, snapshot)
        : throw CommandFailure.Invalid(
            name.Length == 0 ? "a snapshot is required, as VM/SNAPSHOT" : $"'{name}' is no snapshot, which is written as VM/SNAPSHOT",
            name.Split('/')[0] is [_, ..] owner ? Remedy.ListSnapshots(owner) : Remedy.Run("kctl get snapshots"));
}
