using System.CommandLine;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Ctl.Commands.Arguments;
using Kcore.Ctl.Commands.Help;
using Kcore.Ctl.Commands.Vms;
using Kcore.Ctl.Output;

namespace Kcore.Ctl.Commands.Networks;

internal static class NicCommands
{
    public static Command BuildDescribe(Func<ParseResult, Session> open)
    {
        Argument<string?> name = NameArgument.Create("the NIC (network interface of a guest)");
        var network = new Option<string?>("--network") { Description = "its network, if several have a NIC of this name", HelpName = "NETWORK" };
        var command = new CommandWithExamples("nic", "Show all details of a NIC.", "kctl describe nic web", "kctl describe nic web --network private") { name, network };
        return command.Does(open, (parsed, session) =>
        {
            session.Print(Find(session, parsed.Required(name), parsed.GetValue(network)), NicText.WriteDetail, n => n.Name);
        });
    }

    public static Reply<NicInfo> Find(Session session, string name, string? network) =>
        OneOf.Find(session.Client.ListNics(network), Replies.Json.NicInfo, "NIC", Remedy.ListNics, name, n => [n.Name]);

    public static Command BuildAttach(Func<ParseResult, Session> open)
    {
        Argument<string?> name = NameArgument.Create("name of the NIC (network interface of a guest), unique on its network. Not with --vm");
        var network = new Option<string?>("--network") { Description = "the network (required)", HelpName = "NETWORK" };
        Option<string?> vm = Vm("give this VM of Kcore another NIC, also while it runs");
        var netns = new Option<string?>("--netns") { Description = "create the interface in this network namespace: name, path or process ID. Without it, a TAP device is created", HelpName = "NETNS" };
        var ifname = new Option<string?>("--ifname") { Description = "name of the interface in the namespace (default eth0)", HelpName = "NAME" };
        var ip = new Option<string?>("--ip") { Description = "address (default: the next free one)", HelpName = "IPV4" };
        var mac = new Option<string?>("--mac")
        {
            Description = "MAC (default: derived from the name). With --vm, a new MAC adds a further NIC on a network",
            HelpName = "MAC",
        };
        var target = new Option<string?>("--target-node") { Description = "the node of the guest (default: this one)", HelpName = "NODE" };
        var spoofing = new Option<bool>("--allow-spoofing") { Description = "allow the guest to use other MAC and IP addresses" };
        Option<string[]> vlans = TrunkCommands.Vlans();
        Option<string?> user = TapOwner("(default: root)");
        var command = new CommandWithExamples(
            "nic",
            "Connect a VM (--vm) or another guest to a network. For a guest that Kcore did not create, such as a VM of another hypervisor or a network "
                + "namespace, the command creates its network device and assigns an address.",
            "kctl attach nic --vm db-01 --network private",
            "kctl attach nic web --network private",
            "kctl attach nic web --network private --netns web --ip 10.250.0.7")
        {
            name, vm, network, netns, ifname, ip, mac, target, spoofing, vlans, user,
        };
        return command.Does(open, (parsed, session) =>
        {
            if (VmIn(parsed, vm, Remedy.Run("kctl attach nic --help"), netns, ifname, target, user) is { } owner)
            {
                var added = new VmNicRequest
                {
                    Network = NetworkIn(parsed, name, network, Remedy.Run("kctl attach nic --help")),
                    Ip = parsed.GetValue(ip),
                    MacAddress = parsed.GetValue(mac),
                    AllowSpoofing = parsed.GetValue(spoofing) ? true : null,
                    Vlans = TrunkCommands.Read(parsed, vlans),
                };
                Reply<NicInfo> attached = session.Client.AttachVmNic(owner, added);
                session.Print(attached, NicText.WriteAttached, n => n.Name);
                session.Out.Flush();
                VmReceipts.Warn(session, attached.Value.Warnings ?? []);
                return ExitCode.Done;
            }

            var request = new AttachNicRequest
            {
                Name = parsed.Required(name),
                Network = parsed.Required(network),
                Netns = parsed.GetValue(netns),
                Ifname = parsed.GetValue(ifname),
                Ip = parsed.GetValue(ip),
                Mac = parsed.GetValue(mac),
                AllowSpoofing = parsed.GetValue(spoofing) ? true : null,
                Vlans = TrunkCommands.Read(parsed, vlans),
                TapOwner = parsed.GetValue(user),
            };
            session.Print(session.Client.AttachNic(request, parsed.GetValue(target)), NicText.WriteAttached, n => n.Name);
            return ExitCode.Done;
        });
    }

    public static Command BuildDetach(Func<ParseResult, Session> open)
    {
        Argument<string?> name = NameArgument.Create("the NIC (network interface of a guest)");
        var network = new Option<string?>("--network") { Description = "its network (required)", HelpName = "NETWORK" };
        Option<string?> vm = Vm("detach a NIC of this VM of Kcore, also while it runs. NAME is then its network, MAC, address or device");
        var keep = new Option<bool>("--keep") { Description = "keep address and MAC reserved for a NIC with the same name" };
        var command = new CommandWithExamples(
            "nic",
            "Remove a NIC of a VM (--vm), or the network device of another guest, and release its address (see kctl network reclaim).",
            "kctl detach nic --vm db-01 private",
            "kctl detach nic web --network private",
            "kctl detach nic web --network private --keep") { name, vm, network, keep };
        return command.Does(open, (parsed, session) =>
        {
            if (VmIn(parsed, vm, Remedy.Run("kctl detach nic --help"), keep) is { } owner)
            {
                Reply<NicInfo> detached =
                    session.Client.DetachVmNic(owner, NetworkIn(parsed, name, network, Remedy.Run("kctl detach nic --help")));
                session.Print(detached, NicText.WriteDetached, n => n.Name);
                session.Out.Flush();
                VmReceipts.Warn(session, detached.Value.Warnings ?? []);
                return ExitCode.Done;
            }

            string wanted = parsed.Required(name);
            Reply<ChangeReceipt> body = session.Client.DetachNic(parsed.Required(network), wanted, parsed.GetValue(keep));
            session.PrintReceipt(body);
            return ExitCode.Done;
        });
    }

    /// <param name="more">The end of the description.</param>
    public static Option<string?> TapOwner(string more) =>
        new("--owner") { Description = $"name or ID of the host's user who may open the TAP device {more}", HelpName = "USER" };

    private static Option<string?> Vm(string description) => new("--vm") { Description = description, HelpName = "VM" };

    /// <summary>Returns the VM whose NIC the command changes, or null.</summary>
    /// <param name="others">Options that only other guests have.</param>
    private static string? VmIn(ParseResult parsed, Option<string?> vm, Remedy next, params Option[] others) =>
        parsed.GetResult(vm) is null ? null
        : others.FirstOrDefault(o => parsed.GetResult(o) is { Implicit: false }) is { } other
            ? throw CommandFailure.Invalid($"{other.Name} is for guests that Kcore did not create, and --vm names a VM of Kcore", next)
            : parsed.Required(vm);

    /// <summary>Returns the network of a VM's NIC. It can be given in the place of the name, because NICs of VMs have no names of their own.</summary>
    private static string NetworkIn(ParseResult parsed, Argument<string?> name, Option<string?> network, Remedy next) =>
        (parsed.GetValue(name)?.Trim(), parsed.GetValue(network)) switch
        {
            ({ Length: > 0 } given, null) => given,
            ({ Length: > 0 } given, _) =>
                throw CommandFailure.Invalid($"with --vm, the NIC has no other name, so '{given}' is not needed", next),
            _ => parsed.Required(network),
        };

    public static Command BuildReserve(Func<ParseResult, Session> open)
    {
        Argument<string?> name = NameArgument.Create("name of the NIC (network interface of a guest), unique on its network");
        var network = new Option<string?>("--network") { Description = "the vxlan network (required)", HelpName = "NETWORK" };
        var ip = new Option<string?>("--ip") { Description = "address (default: the next free one)", HelpName = "IPV4" };
        var mac = new Option<string?>("--mac") { Description = "MAC of the guest (default: derived from the name)", HelpName = "MAC" };
        var command = new CommandWithExamples(
            "nic",
            "Reserve an address and a MAC for a guest. The next VM or NIC with this name gets them, on any node. kctl unreserve nic ends this.",
            "kctl reserve nic web --network private",
            "kctl reserve nic web --network private --mac 52:54:00:12:34:56 --ip 10.250.0.7") { name, network, ip, mac };
        return command.Does(open, (parsed, session) =>
        {
            var request = new ReserveNicRequest { Name = parsed.Required(name), Network = parsed.Required(network), Ip = parsed.GetValue(ip), Mac = parsed.GetValue(mac) };
            session.Print(
                session.Client.ReserveAddress(request), NicText.WriteReserved, r => r.Name);
        });
    }

    public static Command BuildUnreserve(Func<ParseResult, Session> open)
    {
        Argument<string?> name = NameArgument.Create("the NIC (network interface of a guest)");
        var network = new Option<string?>("--network") { Description = "its network (required)", HelpName = "NETWORK" };
        var command = new CommandWithExamples("nic", "Release an address that kctl reserve nic or kctl detach nic --keep has reserved. New guests do not get it before kctl network reclaim, unless the network reuses addresses.", "kctl unreserve nic web --network private") { name, network };
        return command.Does(open, (parsed, session) =>
        {
            string wanted = parsed.Required(name);
            session.PrintReceipt(session.Client.UnreserveAddress(parsed.Required(network), wanted));
        });
    }

    public static Command BuildMove(Func<ParseResult, Session> open)
    {
        Argument<string?> name = NameArgument.Create("the NIC (network interface of a guest)");
        var network = new Option<string?>("--network") { Description = "its network (required)", HelpName = "NETWORK" };
        var to = new Option<string?>("--to") { Description = "the new node", HelpName = "NODE" };
        var prepare = new Option<bool>("--prepare") { Description = "create the device on the new node, but keep the NIC on the old one" };
        var complete = new Option<bool>("--complete") { Description = "switch to the prepared device" };
        var abort = new Option<bool>("--abort") { Description = "cancel a prepared move" };
        var netns = new Option<string?>("--netns") { Description = "network namespace on the new node: name, path or process ID. Without it, a TAP device is created", HelpName = "NETNS" };
        var ifname = new Option<string?>("--ifname") { Description = "name of the interface in that namespace (default eth0)", HelpName = "NAME" };
        var force = new Option<bool>("--force") { Description = "also if its old node does not answer. First make sure that the guest does not run there" };
        var command = new CommandWithExamples(
            "nic",
            "Move a NIC to another node, for a guest that Kcore did not create. It keeps MAC and address. If the guest runs while it moves: use --prepare, move the guest, then use --complete. For VMs of Kcore: kctl move vm.",
            "kctl move nic web --network private --to node-b",
            "kctl move nic web --network private --to node-b --prepare",
            "kctl move nic web --network private --complete")
        {
            name, network, to, prepare, complete, abort, netns, ifname, force,
        };
        return command.Does(open, (parsed, session) =>
        {
            string[] steps = [.. new[] { (prepare, "prepare"), (complete, "complete"), (abort, "abort") }.Where(s => parsed.GetValue(s.Item1)).Select(s => s.Item2)];
            if (steps.Length > 1)
            {
                throw CommandFailure.Invalid($"--{steps[0]} and --{steps[1]} are two steps of a move", Remedy.Run("kctl move nic --help"));
            }

            string on = parsed.Required(network), wanted = parsed.Required(name);
            var request = new MoveNicRequest
            {
                To = steps is ["complete"] or ["abort"] ? parsed.GetValue(to) : parsed.Required(to),
                Step = steps.FirstOrDefault(),
                Netns = parsed.GetValue(netns),
                Ifname = parsed.GetValue(ifname),
                Force = parsed.GetValue(force) ? true : null,
            };
            Reply<MovedNic> moved = session.Client.MoveNic(on, wanted, request);
            session.Print(moved, NicText.WriteMoved, m => m.Nic?.Name ?? "");
            if (session.IsText && steps is [] or ["prepare"] && moved.Value is { Verb: not "unchanged", Nic.Netns: null })
            {
                session.Out.WriteLine(Printable.Of(
                    $"The new device belongs to root. On node {moved.Value.To}, kctl set nic --owner gives it to another user."));
            }
        });
    }
}
