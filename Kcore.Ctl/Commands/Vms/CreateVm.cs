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

/// <summary><c>kctl create vm</c>: converts the flags into a request. The daemon validates the values.</summary>
internal sealed class CreateVm
{
    private readonly Argument<string?> _name = NameArgument.Create("1 to 63 letters, digits, '-' and '_'; also the host name of the guest");
    private readonly Option<string[]> _networks = new("--network") { Description = "connect the VM to this network; up to 8 times (default: the network default)", HelpName = "NETWORK" };
    private readonly Option<string?> _image = new("--image") { Description = "name or alias (kctl get images), https URL, or path on the VM's node. Required, except with --iso, --os, --from or -f", HelpName = "IMAGE" };
    private readonly Option<string[]> _isos = IsoOptions.Files("boot from this ISO file and install a system on an empty disk; a second one can have drivers. Name, https URL, or path on the VM's node");
    private readonly Option<string[]> _isoDigests = IsoOptions.Digests();
    private readonly Option<string?> _from = new("--from")
    {
        Description = "clone the disk and settings of this VM, or of a snapshot (VM/SNAPSHOT), instead of an image; the other options change the clone",
        HelpName = "VM",
    };
    private readonly Option<string?> _sha256 =
        new("--image-sha256", "--image-digest") { Description = "a SHA-256 or SHA-512; required for a URL", HelpName = "DIGEST" };
    private readonly Option<string[]> _keys = new("--ssh-key") { Description = "public key (text or file) that may log in; repeatable (default: /etc/kcore/authorized_keys of the VM's node)", HelpName = "KEY" };
    private readonly Option<string?> _userData = new("--user-data") { Description = "cloud-init user data, instead of --ssh-key; - is standard input", HelpName = "FILE" };
    private readonly Option<string?> _password = PasswordOption.Create("password of the default user, for the console");
    private readonly Option<string[]> _labels = NoteOptions.Labels();
    private readonly Option<bool> _anyNode = new("--any-node")
    {
        Description = "choose the node that has the most free memory, and is not in maintenance mode",
    };
    private readonly Option<string[]> _ips = new("--ip") { Description = "address on the first network. Repeat the flag for the second one", HelpName = "IPV4" };
    private readonly Option<string[]> _macs = new("--mac") { Description = "MAC on the first network. Repeat the flag for the second one", HelpName = "MAC" };
    private readonly Option<bool> _spoofing = new("--allow-spoofing") { Description = "allow other MAC and IP addresses on all NICs, as a router needs" };
    private readonly Option<string[]> _vlans = TrunkCommands.Vlans(". With several networks: NETWORK=VLANS");
    private readonly Option<string[]> _publish = new("--publish") { Description = "forward a port of the hosts to the VM: HOSTPORT:GUESTPORT[/udp]; repeatable. Needs --network", HelpName = "PORTS" };
    private readonly Option<string?> _target = new("--target-node") { Description = "the node that runs the VM (default: this one)", HelpName = "NODE" };
    private readonly VmFlags _fields = new(row => row.Help);
    private readonly Option<bool> _stopped = new("--stopped") { Description = "create the VM without starting it" };
    private readonly Option<bool?> _protect = ProtectOptions.Protect();
    private readonly Option<string?> _copyOn = ProtectOptions.CopyOn();
    private readonly Option<bool> _wait = new("--wait") { Description = "wait until the guest answers a ping" };
    private readonly Option<string?> _timeout = new("--timeout") { Description = $"limit for --wait, such as 90s or 5m (default {AnswerWait.DefaultTimeout}). The VM is kept", HelpName = "DURATION" };

    private CreateVm()
    {
    }

    public static Command Build(Func<ParseResult, Session> open)
    {
        var flags = new CreateVm();
        VmFlags fields = flags._fields;
        var command = new CommandWithExamples(
            "vm",
            "Create a virtual machine and start it.",
            "kctl create vm web-01 --image debian-13 --ssh-key ~/.ssh/id_ed25519.pub",
            "kctl create vm web-01 --network private --image ubuntu-24.04 --cpus 2 --memory 4096 --wait",
            "kctl create vm db-01 --network private --image debian-13 --disk 100G --target-node node-b")
        {
            flags._name,
        };
        command.AddGroup(
            "Usual options", [flags._image, flags._networks, flags._keys, .. fields.For(VmFieldTopic.Size), flags._wait, flags._timeout]);
        command.AddGroup("Description and login", [.. fields.For(VmFieldTopic.Notes), flags._labels, flags._password, flags._userData]);
        command.AddGroup("Node and high availability", flags._target, flags._anyNode, flags._protect, flags._copyOn);
        command.AddGroup("Start and stop", [flags._stopped, .. fields.For(VmFieldTopic.Power)]);
        command.AddGroup(
            "Addresses and ports",
            [flags._ips, flags._macs, flags._publish, flags._spoofing, flags._vlans, .. fields.For(VmFieldTopic.Firewall)]);
        command.AddGroup("Other sources of the system", flags._from, flags._sha256, flags._isos, flags._isoDigests);
        command.AddGroup("Hardware", [.. fields.For(VmFieldTopic.Hardware)]);
        return command.Does(open, (parsed, session) => flags.Run(session, parsed));
    }

    private ExitCode Run(Session session, ParseResult parsed)
    {
        TimeSpan? wait = parsed.GetValue(_wait) ? Durations.Parse(parsed.GetValue(_timeout) ?? AnswerWait.DefaultTimeout) : null;
        if (wait is not null && parsed.GetValue(_stopped))
        {
            throw CommandFailure.Invalid("--wait and --stopped exclude each other: a VM that does not run cannot answer");
        }

        CreateVmRequest request = Read(session, parsed);
        ImmutableArray<string> ports = [.. (parsed.GetValue(_publish) ?? []).Select(p => PortRule(request.Name, p))];
        if (!ports.IsEmpty)
        {
            _ = Publish(session, request, request.TargetNode ?? session.Client.GetVersion().Value.Node, ports, isDry: true);
        }

        bool? allowSpoofing = parsed.GetResult(_spoofing) is { Implicit: false } ? parsed.GetValue(_spoofing) : null;
        Reply<VmReceipt> body = parsed.GetValue(_from) is { } source
            ? CloneVm.Send(session, source, request, allowSpoofing)
            : Send(session, WithSpoofing(request, allowSpoofing), update: false);
        VmReceipt receipt = VmReceipts.Read(body);
        if (session.IsText)
        {
            string network = request.Nics?.FirstOrDefault()?.Network ?? receipt.Vm.Networks?.FirstOrDefault() ?? "default";
            VmText.WriteCreated(session.Out, receipt, network, hasScreen: request.Os is not null || request.Isos is not null);
            session.Out.Flush();
            VmReceipts.Warn(session, receipt);
        }

        if (VmReceipts.FailureOf(receipt) is { } failure)
        {
            throw failure;
        }

        if (!ports.IsEmpty)
        {
            Reply<ChangeReceipt> published = Publish(session, request, receipt.Vm.Node, ports, isDry: false);
            if (session.IsText)
            {
                session.PrintReceipt(published);
                session.Out.Flush();
            }
        }

        if (wait is { } timeout)
        {
            string? address = AnswerWait.Run(session, request.Name, timeout);
            if (session.IsText && receipt.Vm.Address is null)
            {
                session.Out.WriteLine(Printable.Of($"VM '{request.Name}' answers at {address}"));
            }
        }

        if (!session.IsText)
        {
            session.Print(body, VmText.WriteReceipt, r => r.Vm.Name);
        }

        return ExitCode.Done;
    }

    private static CreateVmRequest WithSpoofing(CreateVmRequest request, bool? allow) => allow is null
        ? request
        : request with { Nics = [.. (request.Nics ?? [new VmNicRequest()]).Select(n => n with { AllowSpoofing = allow.Value ? true : null })] };

    private static Reply<ChangeReceipt> Publish(Session session, CreateVmRequest request, string? node, ImmutableArray<string> rules, bool isDry)
    {
        string network = request.Nics is [{ Network: { Length: > 0 } first }, ..] && first != "default" ? first
            : throw CommandFailure.Invalid("--publish needs --network: the network 'default' forwards no ports", Remedy.ListNetworks);
        return PublishCommands.Publish(session, network, node, rules, isDry);
    }

    /// <summary>Returns the port rule of a network.</summary>
    /// <param name="ports">Such as <c>443:443</c>. The name of the VM can be between the ports, as in other commands.</param>
    private static string PortRule(string name, string ports) => ports.Split(':') switch
    {
        [var host, var guest] => $"{host}:{name}:{guest}",
        [_, var vm, _] when vm == name => ports,
        _ => throw CommandFailure.Invalid(
            $"--publish has the form HOSTPORT:GUESTPORT or HOSTPORT:GUESTPORT/udp, not '{ports}'",
            Remedy.Declare("kctl create vm --help")),
    };

    public static Reply<VmReceipt> Send(Session session, CreateVmRequest request, bool update) => LongRequest.Run(
        session,
        $"VM '{request.Name}'",
        ($"VM '{request.Name}' is created all the same", Next: Remedy.ShowState(request.Name)),
        show => session.Client.CreateVm(request, update, show));

    private CreateVmRequest Read(Session session, ParseResult parsed)
    {
        string name = parsed.Required(_name);
        string? image = UserFiles.Image(session, parsed.GetValue(_image));
        ImmutableArray<VmDiskRequest>? isos = IsoOptions.Read(session, parsed, _isos, _isoDigests);
        if (parsed.GetValue(_password) == "-" && parsed.GetValue(_userData) == "-")
        {
            throw CommandFailure.Invalid(
                "--password and --user-data cannot both read standard input", Remedy.Declare("kctl create vm --help"));
        }

        CreateVmRequest plain = _fields.AddTo(new CreateVmRequest { Name = name }, parsed);
        return plain with
        {
            Labels = NoteOptions.Read(parsed, _labels),
            Nics = Nics(session, parsed),
            Disks = parsed.GetValue(_from) is not null ? null
                : string.IsNullOrWhiteSpace(image) ? isos is not null || plain.Os is not null ? null
                    : throw CommandFailure.Invalid(
                        "--image is required", Remedy.ListImages,
                        "--iso installs a system from an ISO file")
                : [new VmDiskRequest { Image = image, Sha256 = parsed.GetValue(_sha256) }],
            Isos = isos,
            SshKeys = UserFiles.SshKeys(session, parsed.GetValue(_keys)),
            Password = PasswordOption.Read(session, parsed.GetValue(_password)),
            UserData = UserFiles.UserData(session, parsed.GetValue(_userData)),
            DesiredState = parsed.GetValue(_stopped) ? "stopped" : null,
            Protect = parsed.GetValue(_protect),
            CopyOn = parsed.GetValue(_copyOn),
            TargetNode = parsed.GetValue(_target),
            AnyNode = parsed.GetValue(_anyNode) ? true : null,
        };
    }

    private ImmutableArray<VmNicRequest>? Nics(Session session, ParseResult parsed)
    {
        string[] networks = parsed.GetValue(_networks) ?? [];
        ImmutableArray<VmNicRequest>? nics =
            NicFlags.Read(session, parsed.GetValue(_from), networks, parsed.GetValue(_ips) ?? [], parsed.GetValue(_macs) ?? []);
        ImmutableArray<string?> vlans = TrunkCommands.ByNetwork(parsed, _vlans, networks);
        return nics?.Select((nic, i) => nic with { Vlans = vlans.ElementAtOrDefault(i) ?? nic.Vlans }).ToImmutableArray();
    }
}
