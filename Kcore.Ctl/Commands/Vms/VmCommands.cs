using System.Collections.Immutable;
using System.CommandLine;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Ctl.Commands.Arguments;
using Kcore.Ctl.Commands.Help;
using Kcore.Ctl.Commands.Images;
using Kcore.Ctl.Commands.Networks;
using Kcore.Ctl.Output;

namespace Kcore.Ctl.Commands.Vms;

/// <summary>Commands that act on an existing VM. Every node accepts them.</summary>
internal static class VmCommands
{
    /// <summary>
    /// Extra time for the daemon's answer. It exceeds the time that the daemon needs to start or kill a hypervisor, so that errors also arrive.
    /// </summary>
    private static readonly TimeSpan Grace = TimeSpan.FromSeconds(120);

    public static Command BuildStart(Func<ParseResult, Session> open)
    {
        Argument<string[]> names = SeveralVms.Names();
        var wait = new Option<bool>("--wait") { Description = "wait until the guest answers a ping" };
        var timeout = new Option<string?>("--timeout") { Description = $"limit for --wait, such as 90s or 5m (default {AnswerWait.DefaultTimeout}). The VM keeps running", HelpName = "DURATION" };
        var command = new CommandWithExamples("vm", "Start VMs.", "kctl start vm web-01", "kctl start vm web-01 web-02 --wait") { names, wait, timeout };
        return command.Does(open, (parsed, session) =>
        {
            TimeSpan? limit = parsed.GetValue(wait) ? Durations.Parse(parsed.GetValue(timeout) ?? AnswerWait.DefaultTimeout) : null;
            var starts = new SeveralVms(session, session.Client.Within(Grace).StartVm)
            {
                Wait = limit is null ? null : AnswerWait.Sharing(session, limit.Value),
            };
            return starts.Change(parsed.GetValue(names));
        });
    }

    public static Command BuildStop(Func<ParseResult, Session> open) => Stop(
        open,
        (client, vm, request) => client.StopVm(vm, request),
        "Shut VMs down. If a guest does not react in time, it is switched off.",
        "kctl stop vm web-01",
        "kctl stop vm web-01 web-02 --timeout 5m");

    public static Command BuildRestart(Func<ParseResult, Session> open) => Stop(
        open, (client, vm, request) => client.RestartVm(vm, request), "Restart VMs. Changes made with kctl set vm take effect.", "kctl restart vm web-01");

    public static Command BuildSet(Func<ParseResult, Session> open)
    {
        Argument<string?> name = Name();
        var machine = new Option<string?>("--machine") { Description = "hardware that QEMU shows to the guest, from the next start: newest, or a type such as pc-q35-7.2", HelpName = "TYPE" };
        Option<string[]> isos = IsoOptions.Files("insert this ISO file into the CD drive, at once; twice for both drives. What was in them is ejected");
        Option<string[]> isoDigests = IsoOptions.Digests();
        var eject = new Option<bool>("--eject") { Description = "empty the CD drives" };
        var fields = new VmFlags(row => row.ChangeHelp);
        Option<bool?> protect = ProtectOptions.Protect();
        Option<string?> copyOn = ProtectOptions.CopyOn();
        var spoofing = new Option<bool?>("--allow-spoofing")
        {
            Description = "allow the guest to use other MAC and IP addresses, as a router needs, at once. --allow-spoofing=false drops such frames again",
            Arity = ArgumentArity.ZeroOrOne,
        };
        Option<string[]> vlans = TrunkCommands.Vlans(", at once. none removes all");
        var network = new Option<string?>("--network")
        {
            Description = "change --ip, --allow-spoofing, --vlans, --link or --nic-model only for the NIC on this network, "
                + "or with this MAC; lan.2 is the second NIC on lan",
            HelpName = "NETWORK",
        };
        var ip = new Option<string?>("--ip")
        {
            Description = "address, from the next start. A VM with several NICs needs --network",
            HelpName = "IPV4",
        };
        var link = new Option<string?>("--link") { Description = "down unplugs the cable of the NICs at once, and up plugs it in", HelpName = "STATE" };
        var hardware = new HardwareOptions();
        Option<string[]> labels = NoteOptions.Labels(), removals = NoteOptions.Removals();
        var keys = new Option<string[]>("--ssh-key")
        {
            Description = "public key (text or file) of the default user, from the next start; repeatable. All other keys of this user stop working",
            HelpName = "KEY",
        };
        Option<string?> password = PasswordOption.Create("password of the default user, for the console, from the next start; '' removes it");
        var command = new CommandWithExamples(
            "vm",
            "Change the size, description, labels, SSH keys, password, high availability, CD drives, NICs or hardware of a VM.",
            "kctl set vm web-01 --cpus 4 --memory 8G",
            "kctl set vm db-01 --disk 80G --protect --label env=prod",
            "kctl set vm web-01 --ssh-key ~/.ssh/id_ed25519.pub")
        {
            name,
        };
        command.AddGroup("Size", [.. fields.For(VmFieldTopic.Size)]);
        command.AddGroup("Description and login", [.. fields.For(VmFieldTopic.Notes), labels, removals, keys, password]);
        command.AddGroup("High availability, start and stop", [protect, copyOn, .. fields.For(VmFieldTopic.Power)]);
        command.AddGroup(
            "Hardware and addresses",
            [
                isos, isoDigests, eject, .. fields.For(VmFieldTopic.Hardware), machine, hardware.NicModel,
                ip, spoofing, vlans, link, network, .. fields.For(VmFieldTopic.Firewall),
            ]);
        command.AddGroup("Hardware of a stopped imported VM", [.. hardware.OfImported]);
        return command.Does(open, (parsed, session) =>
        {
            string vm = parsed.Required(name);
            ImmutableArray<VmDiskRequest>? inserted = IsoOptions.Read(session, parsed, isos, isoDigests);
            if (inserted is not null && parsed.GetValue(eject))
            {
                throw CommandFailure.Invalid(
                    "--iso and --eject exclude each other: --iso also ejects what was in the drives", Remedy.Eject(vm));
            }

            ImmutableSortedDictionary<string, string>? added = NoteOptions.Read(parsed, labels);
            if (added?.FirstOrDefault(l => l is { Key: [_, .., '-'], Value: "" }) is { Key: { } dashed })
            {
                // kubectl removes a label in this way.
                throw CommandFailure.Invalid(
                    $"the key of a label cannot end with '-': {dashed}", Remedy.Run($"kctl set vm {vm} --remove-label {dashed[..^1]}"));
            }

            SetVmRequest request = fields.AddTo(hardware.Read(parsed), parsed, () => session.Client.GetVm(vm).Value.Summary) with
            {
                Labels = added,
                RemoveLabels = NoteOptions.Read(parsed, removals) is { } removed ? [.. removed.Keys] : null,
                SshKeys = UserFiles.SshKeys(session, parsed.GetValue(keys)),
                Password = PasswordOption.Read(session, parsed.GetValue(password)),
                Machine = parsed.GetValue(machine),
                Isos = inserted is { } files ? IsoOptions.Pull(session, vm, files) : parsed.GetValue(eject) ? [] : null,
                Protect = parsed.GetValue(protect),
                CopyOn = parsed.GetValue(copyOn),
                AllowSpoofing = parsed.GetValue(spoofing),
                Vlans = TrunkCommands.Read(parsed, vlans),
                Ip = parsed.GetValue(ip),
                Link = parsed.GetValue(link),
                Network = parsed.GetValue(network),
            };
            if (request == new SetVmRequest())
            {
                throw CommandFailure.Invalid(
                    $"nothing to change was given: {string.Join(", ", command.Groups.SelectMany(g => g.Options).Select(o => o.Name))}",
                    Remedy.Run("kctl set vm --help"));
            }

            VmReceipts.Print(session, session.Client.SetVm(vm, request));
        });
    }

    public static Command BuildDelete(Func<ParseResult, Session> open)
    {
        Argument<string[]> names = SeveralVms.Names();
        var force = new Option<bool>("--force") { Description = "delete the VM even if it runs" };
        var keep = new Option<bool>("--keep-disk") { Description = "keep the boot disk and its snapshots too, and print where they are" };
        var command = new CommandWithExamples(
            "vm",
            "Delete VMs with their boot disks, snapshots and addresses. Data disks and backups are kept.",
            "kctl delete vm web-01",
            "kctl delete vm web-01 --force --keep-disk")
        {
            names, force, keep,
        };
        return command.Does(open, (parsed, session) =>
        {
            (bool isForced, bool keepsDisk) = (parsed.GetValue(force), parsed.GetValue(keep));
            return new SeveralVms(session, vm => session.Client.DeleteVm(vm, isForced, keepsDisk)).Change(parsed.GetValue(names));
        });
    }

    public static Command BuildMove(Func<ParseResult, Session> open)
    {
        Argument<string?> name = Name();
        var to = new Option<string?>("--to")
        {
            Description = "the target node (default: the one with the replica, or a suitable one with the most free capacity)",
            HelpName = "NODE",
        };
        var storage = new Option<string?>("--storage")
        {
            Description = "its storage on the target node. Without --to, a stopped VM moves to this storage of its own node",
            HelpName = "NAME",
        };
        var offline = new Option<bool>("--offline") { Description = "shut the VM down first, and start it on the target node" };
        var dryRun = new Option<bool>("--dry-run") { Description = "only check whether the VM can move, and name the node that would get it" };
        var limits = new MoveLimitFlags();
        var command = new CommandWithExamples(
            "vm",
            "Move a VM to another node. A running VM moves by live migration, and keeps its addresses and connections. kctl migrate vm does the same.",
            "kctl move vm web-01",
            "kctl move vm web-01 --to node-b --offline",
            "kctl move vm web-01 --storage fast")
        {
            name, to, storage, offline, dryRun, limits.Bandwidth, limits.Timeout,
        };
        return command.Does(open, (parsed, session) =>
        {
            string vm = parsed.Required(name);
            MoveVmRequest request = limits.Read(parsed) with
            {
                To = parsed.GetValue(to),
                StorageName = GivenText.Of(parsed.GetValue(storage)),
                Offline = parsed.GetValue(offline) ? true : null,
            };
            if (!parsed.GetValue(dryRun))
            {
                VmReceipts.Print(session, Move(session, vm, request));
                return;
            }

            session.Print(
                session.Client.MoveVm(vm, request, dryRun: true),
                (output, plan) => output.WriteLine(Printable.Of($"VM '{plan.Vm.Name}' would {Outcome(plan, request)} (dry run)")),
                plan => plan.Vm.Name);
        });
    }

    private static string Outcome(VmReceipt plan, MoveVmRequest request) => (plan.Verb, request.StorageName) switch
    {
        ("unchanged", _) => $"stay on node {plan.Vm.Node}",
        (_, null) => $"move to node {plan.Vm.Node}",
        _ => $"move to storage {request.StorageName} of node {plan.Vm.Node}",
    };

    public static Command BuildFailover(Func<ParseResult, Session> open)
    {
        Argument<string?> name = Name();
        var force = new Option<bool>("--force") { Description = "use the replica even if it may lack the latest writes of the guest" };
        var ownerIsOff = new Option<bool>("--owner-is-off") { Description = "confirm that the silent host of the VM is switched off" };
        var command = new CommandWithExamples(
            "vm",
            "Continue a protected VM with its replica on another node, because its host or its disk is lost. A running guest is switched off at once.",
            "kctl failover vm db-01",
            "kctl failover vm db-01 --force --owner-is-off")
        {
            name, force, ownerIsOff,
        };
        return command.Does(open, (parsed, session) =>
        {
            VmReceipts.Print(session, session.Client.Within(Grace).FailOverVm(parsed.Required(name), parsed.GetValue(force), parsed.GetValue(ownerIsOff)));
        });
    }

    /// <summary>Moves a VM and shows the progress.</summary>
    public static Reply<VmReceipt> Move(Session session, string vm, MoveVmRequest request) => LongRequest.Run(
        session, $"VM '{vm}'", ($"the move of VM '{vm}' may go on", Next: Remedy.ShowState(vm)),
        show => session.Client.MoveVm(vm, request, show));

    private static Command Stop(
        Func<ParseResult, Session> open, Func<KcoreClient, string, StopVmRequest, Reply<VmReceipt>> send, string description, params string[] examples)
    {
        Argument<string[]> names = SeveralVms.Names();
        var timeout = new Option<string?>("--timeout")
        {
            Description = "limit for the shutdown, such as 5m (default: the shutdown timeout of the VM). Then the VM is switched off",
            HelpName = "DURATION",
        };
        var force = new Option<bool>("--force") { Description = "switch the VM off at once, without shutdown" };
        var command = new CommandWithExamples("vm", description, [.. examples]) { names, timeout, force };
        return command.Does(open, (parsed, session) =>
        {
            TimeSpan? waitTimeout = parsed.GetValue(timeout) is { } text ? Durations.Parse(text, TimeSpan.FromHours(1)) : null;
            var request = new StopVmRequest { TimeoutSeconds = waitTimeout is { } p ? (int)Math.Ceiling(p.TotalSeconds) : null, Force = parsed.GetValue(force) ? true : null };
            var stops = new SeveralVms(session, vm => send(session.Client, vm, request))
            {
                ProgressOf = parsed.GetValue(force) ? null : vm => $"waiting for VM '{vm}' to shut down",
            };
            return stops.Change(parsed.GetValue(names));
        });
    }

    private static Argument<string?> Name() => NameArgument.Create("the VM. If two nodes have a VM with this name: NAME@NODE");
}
