using System.CommandLine;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Ctl.Commands.Help;
using Kcore.Ctl.Output;

namespace Kcore.Ctl.Commands.Vms;

/// <summary>Commands for the USB devices, PCI devices and whole disks of hosts.</summary>
internal static class DeviceCommands
{
    public static Command BuildGet(Func<ParseResult, Session> open)
    {
        var target = new Option<string?>("--target-node") { Description = "only those of this node", HelpName = "NODE" };
        var command = new CommandWithExamples(
            "devices",
            "List the USB devices, PCI devices and whole disks of the hosts, and whether a VM can get them (passthrough).",
            "kctl get devices",
            "kctl get devices --target-node node-b") { target };
        return command.Does(open, (parsed, session) => session.PrintReport(
            session.Client.ListDevices(parsed.GetValue(target)), report => (report.Devices, report.Missing), DeviceText.WriteList, device => device.Id));
    }

    public static Command BuildAttach(Func<ParseResult, Session> open)
    {
        var rom = new Option<string?>("--rom")
        {
            Description = "PCI: a file in /usr/local/share/kcore/roms of the host that replaces the ROM, or none to hide the ROM",
            HelpName = "NAME",
        };
        var opregion = new Option<bool>("--igd-opregion") { Description = "PCI: let an integrated Intel GPU drive a monitor" };
        var command = new CommandWithExamples(
            "device",
            "Pass a device of its host through to a VM. A running VM gets a USB device at once, and a PCI device or a whole disk at its next start.",
            "kctl attach device home 10c4:ea60",
            "kctl attach device router 0000:03:00.0",
            "kctl attach device nas /dev/disk/by-id/ata-WDC_WD40EFRX_WD-WCC7K0123456") { rom, opregion };
        return Build(open, command, (parsed, client, vm, id) =>
            client.AttachDevice(vm, new VmDeviceRequest(id) { Rom = parsed.GetValue(rom), IgdOpregion = parsed.GetValue(opregion) }));
    }

    public static Command BuildDetach(Func<ParseResult, Session> open) => Build(
        open,
        new CommandWithExamples(
            "device",
            "Return a device of a VM to its host. A running VM loses a USB device at once, and a PCI device or a whole disk when it stops.",
            "kctl detach device home 10c4:ea60"),
        (_, client, vm, id) => client.DetachDevice(vm, id));

    private static Command Build(
        Func<ParseResult, Session> open, CommandWithExamples command,
        Func<ParseResult, KcoreClient, string, string, Reply<DeviceInfo>> send)
    {
        var vm = new Argument<string?>("VM") { Arity = ArgumentArity.ZeroOrOne, Description = "the VM" };
        var id = new Argument<string?>("ID")
        {
            Arity = ArgumentArity.ZeroOrOne,
            Description = "an id of kctl get devices, VENDOR:PRODUCT, a USB port, a PCI address, or a path in /dev/disk/by-id",
        };
        command.Arguments.Add(vm);
        command.Arguments.Add(id);
        return command.Does(open, (parsed, session) =>
        {
            Reply<DeviceInfo> reply = send(
                parsed,
                session.Client,
                parsed.GetValue(vm)?.Trim() is { Length: > 0 } name
                    ? name
                    : throw CommandFailure.Invalid("a VM is required", Remedy.ListVms),
                parsed.GetValue(id)?.Trim() is { Length: > 0 } text
                    ? text
                    : throw CommandFailure.Invalid("a device is required", Remedy.Run("kctl get devices")));
            session.Print(reply, DeviceText.WriteChanged, device => device.Id);
        });
    }
}
