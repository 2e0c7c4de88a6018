using System.CommandLine;
using System.Text.Json.Nodes;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Ctl.Commands.Arguments;
using Kcore.Ctl.Commands.Disks;
using Kcore.Ctl.Commands.Help;
using Kcore.Ctl.Commands.Vms;
using Kcore.Ctl.Output;
using Kcore.Transfers.Formats;
using Kcore.Transfers.Restores;

namespace Kcore.Ctl.Commands.Backups;

/// <summary>The commands <c>kctl restore vm</c> and <c>kctl restore disk</c>.</summary>
internal static class RestoreVm
{
    public static Command Build(Func<ParseResult, Session> open)
    {
        Argument<string[]> names = new("NAME") { Arity = ArgumentArity.ZeroOrMore, Description = "names of the VMs in the backup" };
        var all = new Option<bool>("--all") { Description = "the VMs that existed last, with the networks, firewall groups and schedules of a lost cluster" };
        Option<string?> from = RepositoryOptions.From(), passwordFile = RepositoryOptions.OriginPasswordFile(), backup = Backup();
        Option<string?> schedule = ScheduleRestore.Option();
        var limit = new RateOption();
        var other = new Option<string?>("--as")
        {
            Description = "restore a clone with this name; it gets other addresses and its own identity",
            HelpName = "NEW",
        };
        var stopped = new Option<bool>("--stopped") { Description = "do not start the VM" };
        var target = new Option<string?>("--target-node")
        {
            Description = "the node that gets the VM (default: this one; --all spreads the VMs over all nodes)",
            HelpName = "NODE",
        };
        var storage = new Option<string?>("--storage")
        {
            Description = "a storage of kctl get storage for the VM (default: the one that it had)",
            HelpName = "NAME",
        };
        var networks = new Option<string[]>("--network")
        {
            Description = "use this network instead of those in the backup; repeatable, once for each NIC",
            HelpName = "NETWORK",
        };
        var replace = new Option<bool>("--replace") { Description = "if the VM exists, give it the disks of the backup; its present disks become a snapshot" };
        var force = new Option<bool>("--force") { Description = "with --replace, also while the VM runs: shut it down first, and start it again afterwards" };
        var otherMachine = new Option<bool>("--other-machine")
        {
            Description = "with --replace or --owner-is-off, accept the backup of another machine that had the same name",
        };
        var ownerIsOff = new Option<bool>("--owner-is-off")
        {
            Description = "confirm that the silent host of the VM is switched off; the cluster then gives that VM up for the restored one",
        };
        var command = new CommandWithExamples(
            "vm",
            "Create VMs from backups, with their networks and firewall groups if these are missing.",
            "kctl restore vm web-01 --schedule nightly",
            "kctl restore vm web-01 --from /mnt/backup --as test-01 --network lab",
            "kctl restore vm --all --from sftp:backup@far.example:/srv/kcore --password-file /root/restic-password")
        {
            names, all, from, schedule, passwordFile, backup, other, stopped, target, storage, networks, replace, force, otherMachine,
            ownerIsOff, limit,
        };
        return command.Does(open, (parsed, session) =>
        {
            if (ScheduleRestore.NameIn(parsed, schedule, from, passwordFile, all) is { } scheduled)
            {
                return ScheduleRestore.Vms(session, scheduled, parsed.GetValue(names), parsed.GetValue(networks), new RestoreBackupRequest
                {
                    Vm = "",
                    As = GivenText.Of(parsed.GetValue(other)),
                    Backup = GivenText.Of(parsed.GetValue(backup)),
                    Stopped = parsed.GetValue(stopped) ? true : null,
                    TargetNode = GivenText.Of(parsed.GetValue(target)),
                    StorageName = GivenText.Of(parsed.GetValue(storage)),
                    Limit = ScheduleRestore.TextOf(limit.Read(parsed)),
                    Replace = parsed.GetValue(replace) ? true : null,
                    Force = parsed.GetValue(force) ? true : null,
                    OtherMachine = parsed.GetValue(otherMachine) ? true : null,
                    OwnerIsOff = parsed.GetValue(ownerIsOff) ? true : null,
                });
            }

            BackupOrigin origin = RepositoryOptions.Origin(session, parsed.Required(from), parsed.GetValue(passwordFile));

            // --all includes the VMs that are named beside it.
            string[] given = parsed.GetValue(all) ? [] : parsed.GetValue(names) ?? [];
            return Run(session, new RestoreJob(origin, [.. given.Select(GivenText.Of).OfType<string>().Distinct(StringComparer.Ordinal)])
            {
                IsAll = parsed.GetValue(all),
                As = GivenText.Of(parsed.GetValue(other)),
                Backup = GivenText.Of(parsed.GetValue(backup)),
                IsStopped = parsed.GetValue(stopped),
                TargetNode = GivenText.Of(parsed.GetValue(target)),
                Storage = GivenText.Of(parsed.GetValue(storage)),
                Networks = [.. (parsed.GetValue(networks) ?? []).Select(network => network.Trim())],
                Limit = limit.Read(parsed),
                Replaces = parsed.GetValue(replace),
                Forces = parsed.GetValue(force),
                AcceptsOtherMachine = parsed.GetValue(otherMachine),
                OwnerIsOff = parsed.GetValue(ownerIsOff),
            });
        });
    }

    public static Command BuildDisk(Func<ParseResult, Session> open)
    {
        Argument<string?> name = new("VM") { Arity = ArgumentArity.ZeroOrOne, Description = "name of the VM in the backup" };
        Option<string?> from = RepositoryOptions.From(), passwordFile = RepositoryOptions.OriginPasswordFile(), backup = Backup();
        Option<string?> schedule = ScheduleRestore.Option();
        var limit = new RateOption();
        var disk = new Option<string?>("--disk") { Description = "the disk in the backup (default: disk0, from which the VM boots)", HelpName = "NAME" };
        var to = new Option<string?>("--attach-to") { Description = "the VM that gets the disk (default: the VM of the backup)", HelpName = "VM" };
        var inPlace = new Option<bool>("--read-only")
        {
            Description = "make no copy: the VM reads the backup, so its node must reach the directory",
        };
        var command = new CommandWithExamples(
            "disk",
            "Attach one disk of a backup read-only to a VM, to fetch single files.",
            "kctl restore disk web-01 --from /mnt/backup --read-only",
            "kctl restore disk db-01 --from /mnt/backup --disk data --attach-to rescue")
        {
            name, from, schedule, passwordFile, backup, disk, to, inPlace, limit,
        };
        return command.Does(open, (parsed, session) =>
        {
            (string? which, string? part, string? vm) =
                (GivenText.Of(parsed.GetValue(backup)), GivenText.Of(parsed.GetValue(disk)), GivenText.Of(parsed.GetValue(to)));
            Reply<DiskInfo> attached = ScheduleRestore.NameIn(parsed, schedule, from, passwordFile) is { } scheduled
                ? ScheduleRestore.Disk(session, scheduled, new RestoreBackupRequest
                {
                    Vm = parsed.Required(name),
                    Backup = which,
                    Disk = part ?? NbdClient.BootDisk,
                    AttachTo = vm,
                    ReadOnly = parsed.GetValue(inPlace) ? true : null,
                    Limit = ScheduleRestore.TextOf(limit.Read(parsed)),
                })
                : LocalJob.Run(session, new DiskRestoreJob(
                    RepositoryOptions.Origin(session, parsed.Required(from), parsed.GetValue(passwordFile)), GivenText.Of(parsed.GetValue(name)))
                {
                    Backup = which,
                    Disk = part,
                    AttachTo = vm,
                    IsInPlace = parsed.GetValue(inPlace),
                    Limit = limit.Read(parsed),
                }.Run);
            DiskCommands.Print(session, attached, DiskText.WriteAttached);
            if (session.IsText)
            {
                session.Surroundings.Error.WriteLine(Printable.Of(
                    "Detach it before the guest boots again, because its file systems have the UUIDs of the original: "
                    + $"kctl detach disk {attached.Value.Vm} {attached.Value.Name}"));
            }
        });
    }

    public static Option<string?> Backup() =>
        new("--backup") { Description = "the backup, as kctl backup list names it (default: the latest one)", HelpName = "NAME" };

    private static ExitCode Run(Session session, RestoreJob job)
    {
        using var report = new ConsoleReport(session.Surroundings, session.Format, LongRequest.ShowsProgress(session)) { ResultHasWarnings = true };
        using var restoration = new Restoration(LocalJob.ContextOf(session, report), job);
        if (!job.IsAll || !restoration.Vms.IsEmpty)
        {
            var restores = new SeveralVms(session, vm => Restore(session, report, restoration, vm)) { IsOneAtATime = true };
            return restores.Change(restoration.Vms);
        }

        if (session.Format is OutputFormat.Json or OutputFormat.Yaml)
        {
            session.PrintDocument(new JsonArray());
        }

        return ExitCode.Done;
    }

    /// <returns>The receipt. In text, it lacks the warnings that were printed already.</returns>
    private static Reply<VmReceipt> Restore(Session session, ConsoleReport report, Restoration restoration, string vm)
    {
        Reply<VmReceipt> receipt = restoration.Run(vm);
        report.Clear();
        VmReceipt rest = receipt.Value with
        {
            Fields = receipt.Value.Fields.OrEmpty(),
            Warnings = receipt.Value.Warnings.OrEmpty().RemoveAll(report.Warned.Contains),
        };
        return session.IsText ? Reply.From(rest, Replies.Json.VmReceipt) : receipt;
    }
}
