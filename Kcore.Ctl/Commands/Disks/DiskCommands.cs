using System.CommandLine;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Ctl.Commands.Arguments;
using Kcore.Ctl.Commands.Help;
using Kcore.Ctl.Commands.Vms;
using Kcore.Ctl.Output;

namespace Kcore.Ctl.Commands.Disks;

/// <summary>Commands for data disks of VMs, and for disks that were kept.</summary>
internal static class DiskCommands
{
    public static Command BuildAttach(Func<ParseResult, Session> open)
    {
        Argument<string?> vm = Vm();
        var size = new Option<string?>("--size") { Description = "100G; a bare number is GiB", HelpName = "SIZE" };
        var name = new Option<string?>("--name")
        {
            Description = "name of the disk, by which the guest finds it, too (default: its former name, or disk1, disk2, ...)",
            HelpName = "NEW",
        };
        var storage = new Option<string?>("--storage") { Description = "directory for the disk, by its name in the configuration of the VM's node", HelpName = "STORAGE" };
        var from = new Option<string?>("--from") { Description = "attach this detached disk instead of a new one (kctl get disks)", HelpName = "DISK" };
        Option<bool?> backup = Backup();
        var command = new CommandWithExamples(
            "disk",
            "Attach a new or a detached disk to a VM, also to a running one (hot-plug).",
            "kctl attach disk db-01 --size 100G",
            "kctl attach disk db-01 --size 100G --name data --storage fast",
            "kctl attach disk db-02 --from db-01-data") { vm, size, name, storage, from, backup };
        return command.Does(open, (parsed, session) =>
        {
            string wanted = Required(parsed, vm, "VM");
            var request = new AttachDiskRequest
            {
                Name = parsed.GetValue(name),
                SizeBytes = Sizes.Parse("--size", parsed.GetValue(size), ByteSize.GiB),
                StorageName = parsed.GetValue(storage),
                From = parsed.GetValue(from),
                Backup = parsed.GetValue(backup),
            };
            if (request is { SizeBytes: null, From: null })
            {
                throw CommandFailure.Invalid("--size is required for a new disk", Remedy.Run("kctl attach disk --help"));
            }

            Print(session, session.Client.AttachDisk(wanted, request), DiskText.WriteAttached);
        });
    }

    public static Command BuildDetach(Func<ParseResult, Session> open)
    {
        Argument<string?> vm = Vm(), disk = Disk();
        var command = new CommandWithExamples(
            "disk",
            "Detach a disk from a VM, also from a running one. Unmount it in the guest first. The disk is kept until kctl delete disk.",
            "kctl detach disk db-01 data") { vm, disk };
        return command.Does(open, (parsed, session) =>
        {
            Print(session, session.Client.DetachDisk(Required(parsed, vm, "VM"), Required(parsed, disk, "disk")), DiskText.WriteDetached);
        });
    }

    public static Command BuildSet(Func<ParseResult, Session> open)
    {
        Argument<string?> vm = Vm(), disk = Disk();
        var size = new Option<string?>("--size")
        {
            Description = "200G or +50G, at once; a bare number is GiB. A disk can only grow",
            HelpName = "SIZE",
        };
        Option<bool?> backup = Backup();
        var command = new CommandWithExamples(
            "disk",
            "Resize a data disk of a VM, also of a running one, or leave it out of backups. A disk can only grow.",
            "kctl set disk db-01 data --size 200G",
            "kctl set disk db-01 media --backup=false") { vm, disk, size, backup };
        return command.Does(open, (parsed, session) =>
        {
            bool? isBackedUp = parsed.GetValue(backup);
            string? sizeText = isBackedUp is null ? parsed.Required(size) : parsed.GetValue(size);
            (string owner, string name) = (Required(parsed, vm, "VM"), Required(parsed, disk, "disk"));
            long? bytes = Sizes.Parse("--size", sizeText, ByteSize.GiB, () => SizeOf(session.Client, owner, name));
            Reply<DiskInfo> changed = session.Client.SetDisk(owner, name, new SetDiskRequest { SizeBytes = bytes, Backup = isBackedUp });
            Print(session, changed, DiskText.WriteChanged);
        });
    }

    public static Command BuildMove(Func<ParseResult, Session> open)
    {
        Argument<string?> vm = Vm(), disk = Disk();
        var storage = new Option<string?>("--storage")
        {
            Description = "a storage of the VM's node, as kctl get storage shows it",
            HelpName = "STORAGE",
        };
        var command = new CommandWithExamples(
            "disk", "Move a data disk to another storage of its node. The VM keeps running.", "kctl move disk db-01 data --storage fast")
        {
            vm, disk, storage,
        };
        return command.Does(open, (parsed, session) =>
        {
            (string owner, string name) = (Required(parsed, vm, "VM"), Required(parsed, disk, "disk"));
            var request = new MoveDiskRequest(parsed.Required(storage));
            Reply<DiskInfo> moved = LongRequest.Run(
                session,
                $"disk '{name}'",
                ("the move goes on", Remedy.ListTasks),
                show => session.Client.MoveDisk(owner, name, request, show));
            Print(session, moved, DiskText.WriteMoved);
        });
    }

    public static Command BuildGet(Func<ParseResult, Session> open)
    {
        Argument<string?> vm = Vm();
        vm.Description = "only those of this VM";
        var command = new CommandWithExamples("disks", "List the disks of all VMs, and the detached disks.", "kctl get disks", "kctl get disks db-01") { vm };
        return command.Does(open, (parsed, session) =>
        {
            Reply<DiskReport> body = session.Client.ListDisks(parsed.GetValue(vm)?.Trim() is { Length: > 0 } only ? only : null);
            return session.PrintReport(body, r => (r.Disks, r.Missing), (output, disks) => DiskText.WriteList(output, disks, session.IsWide), DiskText.NameOf);
        });
    }

    public static Command BuildGetStorages(Func<ParseResult, Session> open)
    {
        var command = new CommandWithExamples("storages", "List the storages of all nodes, and what fills them.", "kctl get storage");
        return command.Does(open, (_, session) => session.PrintReport(
            session.Client.ListStorages(),
            report => (report.Storages, report.Missing),
            (output, storages) => StorageText.WriteList(output, storages, session.IsWide),
            StorageText.NameOf));
    }

    public static Command BuildDelete(Func<ParseResult, Session> open)
    {
        Argument<string?> name = NameArgument.Create("the detached disk, as kctl get disks shows it");
        var target = new Option<string?>("--target-node") { Description = "the node of the disk, if several have one with this name", HelpName = "NODE" };
        var command = new CommandWithExamples("disk", "Delete a disk that belongs to no VM, with everything on it.", "kctl delete disk db-01-data") { name, target };
        return command.Does(open, (parsed, session) =>
        {
            session.PrintReceipt(session.Client.DeleteKeptDisk(parsed.Required(name), parsed.GetValue(target)));
        });
    }

    public static void Print(Session session, Reply<DiskInfo> body, Action<TextWriter, DiskInfo> text)
    {
        session.Print(body, text, DiskText.NameOf);
        session.Out.Flush();
        VmReceipts.Warn(session, body.Value.Warnings ?? []);
        if (session.IsText && DiskText.Remark(body.Value) is { } remark)
        {
            session.Surroundings.Error.WriteLine(Printable.Of(remark));
        }
    }

    private static long SizeOf(KcoreClient client, string vm, string disk) =>
        client.GetVm(vm).Value.Disks.OrEmpty().FirstOrDefault(d => d.Name == disk)?.SizeBytes
        ?? throw new CommandFailure(new Problem(ErrorCode.NotFound, $"VM '{vm}' has no disk '{disk}'", [], Remedy.ListDisksOf(vm)));

    private static Option<bool?> Backup() => new("--backup")
    {
        Description = "--backup=false leaves the disk out of backups and snapshots",
        Arity = ArgumentArity.ZeroOrOne,
    };

    private static Argument<string?> Vm() => new("VM") { Arity = ArgumentArity.ZeroOrOne, Description = "the VM" };

    private static Argument<string?> Disk() => new("DISK") { Arity = ArgumentArity.ZeroOrOne, Description = "the disk, as kctl get disks shows it" };

    private static string Required(ParseResult parsed, Argument<string?> argument, string what) =>
        parsed.GetValue(argument)?.Trim() is { Length: > 0 } name
            ? name
            : throw CommandFailure.Invalid($"a {what} is required", what == "VM" ? Remedy.ListVms : Remedy.ListDisks);
}
