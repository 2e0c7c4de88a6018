using System.CommandLine;
using Kcore.Contracts;
using Kcore.Ctl.Backups;
using Kcore.Ctl.Client;
using Kcore.Ctl.Output;
using Kcore.Ctl.Restores;

namespace Kcore.Ctl.Commands;

/// <summary>The commands <c>kctl restore vm</c> and <c>kctl restore disk</c>.</summary>
internal static class RestoreVm
{
    public static Command Build(Func<ParseResult, Session> open)
    {
        Argument<string[]> names = new("NAME") { Arity = ArgumentArity.ZeroOrMore, Description = "names of the VMs in the backup" };
        var all = new Option<bool>("--all") { Description = "all VMs of the directory, with the groups and schedules of a lost cluster" };
        Option<string?> from = BackupPlace.Option();
        var limit = new RateOption();
        var other = new Option<string?>("--as") { Description = "restore a copy with this name; it gets other addresses and its own identity", HelpName = "NEW" };
        var stopped = new Option<bool>("--stopped") { Description = "do not start the VM" };
        var target = new Option<string?>("--target-node") { Description = "the node that gets the VM (default: this one)", HelpName = "NODE" };
        var networks = new Option<string[]>("--network")
        {
            Description = "use this network instead of those in the backup; repeatable, once for each NIC",
            HelpName = "NETWORK",
        };
        var replace = new Option<bool>("--replace") { Description = "if the VM exists, give it the disks of the backup; its present disks become a snapshot" };
        var force = new Option<bool>("--force") { Description = "with --replace, also while the VM runs: shut it down first, and start it again afterwards" };
        var command = new CommandWithExamples(
            "vm",
            "Create VMs from backups, with their networks and groups if these are missing.",
            "kctl restore vm web-01 --from /mnt/backup",
            "kctl restore vm web-01 --from /mnt/backup --as test-01 --network lab",
            "kctl restore vm --all --from /mnt/backup") { names, all, from, other, stopped, target, networks, replace, force, limit };
        return command.Does(open, (parsed, session) =>
        {
            var place = new BackupPlace(parsed.Required(from));
            string[] given = parsed.GetValue(names) ?? [];
            string[] wanted = parsed.GetValue(all) || (given.Length == 0 && place.HasOneVm) ? place.Vms() : given;
            var restore = new VmRestore(session, place)
            {
                Copy = Trimmed(parsed.GetValue(other)),
                IsAll = parsed.GetValue(all),
                IsStopped = parsed.GetValue(stopped),
                TargetNode = Trimmed(parsed.GetValue(target)),
                Networks = [.. (parsed.GetValue(networks) ?? []).Select(network => network.Trim())],
                Pace = limit.Pace(parsed, session),
                Replaces = parsed.GetValue(replace),
                Forces = parsed.GetValue(force),
            };
            return restore.Copy is null || wanted.Length == 1
                ? SeveralVms.Change(session, wanted, restore.Run)
                : throw CommandFailure.Invalid($"--as names one copy, but {wanted.Length} VMs were given", "kctl help restore vm");
        });
    }

    public static Command BuildDisk(Func<ParseResult, Session> open)
    {
        Argument<string?> name = new("VM") { Arity = ArgumentArity.ZeroOrOne, Description = "name of the VM in the backup" };
        Option<string?> from = BackupPlace.Option();
        var limit = new RateOption();
        var disk = new Option<string?>("--disk") { Description = "the disk in the backup (default: disk0, from which the VM boots)", HelpName = "NAME" };
        var to = new Option<string?>("--attach-to") { Description = "the VM that gets the disk (default: the VM of the backup)", HelpName = "VM" };
        var command = new CommandWithExamples(
            "disk",
            "Attach one disk of a backup read-only to a VM, to fetch single files.",
            "kctl restore disk web-01 --from /mnt/backup",
            "kctl restore disk db-01 --from /mnt/backup --disk data --attach-to rescue") { name, from, disk, to, limit };
        return command.Does(open, (parsed, session) =>
        {
            var place = new BackupPlace(parsed.Required(from));
            string vm = Trimmed(parsed.GetValue(name)) ?? (place.HasOneVm ? place.Vms()[0] : parsed.Required(name));
            SendingPace? pace = limit.Pace(parsed, session);
            using IDisposable? held = place.Hold(session, vm);
            var stored = StoredVm.Open(place.Of(vm)[^1], vm, options: null);
            string? asked = Trimmed(parsed.GetValue(disk));
            string wanted = stored.Disks.FirstOrDefault(d => asked is null ? BackupFolder.DiskOf(stored.Backup, d) == place.Path : d == asked)
                ?? stored.Disks.FirstOrDefault(d => d.Equals(asked ?? NbdClient.BootDisk, StringComparison.OrdinalIgnoreCase))
                ?? throw CommandFailure.Instead($"the backup has no disk '{asked}'", asked!, stored.Disks[^1], $"it has {string.Join(", ", stored.Disks)}");
            Attach(session, stored, wanted, Trimmed(parsed.GetValue(to)) ?? stored.Request.Name, pace);
        });
    }

    /// <summary>The disk arrives as a kept one, so that an interruption leaves nothing that <c>kctl get disks</c> does not show.</summary>
    private static void Attach(Session session, StoredVm stored, string disk, string vm, SendingPace? pace)
    {
        VmDetail present = Replies.Read(session.Client.Get(Paths.Vm(vm)), Replies.Json.VmDetail);
        string name = Enumerable.Range(1, int.MaxValue).Select(i => i == 1 ? "restored" : $"restored-{i}").First(n => present.Disks.All(d => d.Name != n));
        var request = new AttachDiskRequest { Name = name, From = new DiskTransfer(session, stored, vm, pace).ToKeptDisk(disk, name), ReadOnly = true };
        DiskCommands.Print(session, session.Client.Post(Paths.Vm(vm) + Routes.VmDisks, request, Replies.Json.AttachDiskRequest), DiskText.WriteAttached);
        if (session.IsText)
        {
            session.Surroundings.Error.WriteLine(Printable.Of(
                $"Detach it before the guest boots again, because its file systems have the UUIDs of the original: kctl detach disk {vm} {name}"));
        }
    }

    private static string? Trimmed(string? text) => string.IsNullOrWhiteSpace(text) ? null : text.Trim();

    /// <summary>
    /// Leaves out a protection that is impossible now, because the VM must return all the same. After the loss of all hosts, the first new one has no other for the copy.
    /// The node that a user had chosen for the copy may be gone, or this one.
    /// </summary>
    /// <returns>The request, and why it asks for less than before. Null if it is the same.</returns>
    internal static (CreateVmRequest Request, Problem? Reason) Protectable(Session session, CreateVmRequest request)
    {
        Problem? reason = null;
        for (; request.Protect == true || request.CopyOn is not null; request = request with { Protect = request.CopyOn is null ? null : true, CopyOn = null })
        {
            try
            {
                VmFromDisk.Check(session, request);
                break;
            }
            catch (CommandFailure failure) when (failure.Problem.Code is ErrorCode.FailedPrecondition or ErrorCode.InvalidArgument or ErrorCode.NotFound)
            {
                reason ??= failure.Problem;
            }
        }

        return (request, reason);
    }
}
