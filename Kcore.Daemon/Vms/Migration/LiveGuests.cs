using System.Collections.Immutable;
using System.Text.Json;
using System.Text.RegularExpressions;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Vms.Drivers;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Running;

namespace Kcore.Daemon.Vms.Migration;

/// <summary>Translates the command line of a running guest from one host to another. Pure.</summary>
internal static partial class LiveGuests
{
    private const string FirmwareCode = "\"node-name\":\"firmware\"";

    /// <summary>Makes QEMU wait for a guest, and not continue it by itself.</summary>
    private static readonly string[] _waiting = ["-incoming", "defer", "-S"];

    /// <param name="commandLine">The arguments of the running hypervisor, beginning with the program.</param>
    /// <param name="nics">The NICs with ports that the guest has at present. It may have got or lost them since its start.</param>
    public static LiveGuest Of(
        string qemu, string machine, IReadOnlyList<string> commandLine, VmFiles files, HostProcessor? processor, DateTimeOffset? bootedAt, params IReadOnlyCollection<VmLaunchNic> nics) => new(
        qemu,
        machine,
        [
            .. GuestHardware.WithoutIsos(HotPlug.WithoutDevices([.. commandLine.Skip(1).Where(a => !_waiting.Contains(a, StringComparer.Ordinal))])),
            .. HotPlug.Arguments(nics, HotPlug.HasVhost(commandLine)),
        ],
        files.Directory,
        files.Sockets,
        processor,
        bootedAt);

    /// <summary>Refuses a guest that could not continue on this host.</summary>
    /// <param name="node">The name of this node.</param>
    /// <param name="processor">The processor of this host.</param>
    /// <exception cref="RefusedException">FailedPrecondition.</exception>
    public static void Check(this LiveGuest guest, VmRecord vm, string node, HostCapabilities host, HostProcessor processor)
    {
        string? obstacle =
            host.Qemu is not { } qemu ? "it has no QEMU"
            : guest.HasKvm && host.KvmFault is { } fault ? $"it has no KVM ({fault})"
            : Version.TryParse(guest.Qemu, out Version? present) && qemu.Version < present ? $"its QEMU {qemu.Version} is older than {present}"
            : host.Machines?.Known.Contains(guest.Machine) == false ? $"its QEMU {qemu.Version} does not provide the machine type {guest.Machine}"
            : Tpm.IsIn(guest.Arguments) && host.Tpm is null ? "it has no swtpm (apt-get install swtpm)"
            : FirmwareOn(guest, host) is null && guest.Arguments.Any(a => a.Contains(FirmwareCode, StringComparison.Ordinal)) ? $"it has no UEFI firmware ({HypervisorChoice.InstallQemu(host.Architecture)})"
            : vm is { Hardware.UefiLayout: not null, Firmware: not VmFirmware.Bios } && FirmwareOn(guest, host) is { } uefi && !host.IsSmall(uefi)
                ? "it lacks the 2 MB build of the UEFI firmware"
            : HotPlug.HasVhost(guest.Arguments) && !host.HasVhostNet ? "it lacks /dev/vhost-net (modprobe vhost_net)"
            : guest.HasKvm ? ProcessorOption.Obstacle(guest, host.Processors, processor)
            : null;
        if (obstacle is not null)
        {
            throw Errors.Precondition(
                $"VM '{vm.Name}' cannot be live-migrated to node {node}: {obstacle}",
                Remedy.MigrateOffline(vm.Name, node), "--to can name another node", "--offline stops the VM first and starts it there");
        }
    }

    /// <summary>Returns the start of a hypervisor that waits for the guest.</summary>
    /// <param name="files">The files of the VM on this node.</param>
    /// <param name="devices">The TAP devices on this node, in the order of <see cref="LiveGuest.Macs"/>.</param>
    /// <param name="hasDirectIo">As <see cref="VmLaunch.HasDirectIo"/>.</param>
    /// <param name="dataDisks">The data disks on this node.</param>
    /// <param name="isos">As <see cref="IsoDrives.PathsIn"/>.</param>
    public static VmStart StartOn(
        this LiveGuest guest, VmRecord vm, VmFiles files, HostCapabilities host, ImmutableArray<string> devices, bool hasDirectIo,
        ImmutableArray<PluggedDisk> dataDisks, params ImmutableArray<string?> isos)
    {
        int nic = 0;
        string Translate(string argument, string option) => option switch
        {
            "-M" => MachineName().Replace(argument, guest.Machine, 1),
            "-netdev" => Device().Replace(argument, "ifname=" + QemuCommand.Escape(devices[nic++]), 1),
            "-blockdev" when argument.Contains(FirmwareCode, StringComparison.Ordinal) && FirmwareOn(guest, host) is { } uefi =>
                FileName().Replace(argument, $"\"filename\":\"{JsonEncodedText.Encode(uefi.Code)}\"", 1),
            "-blockdev" => argument.Replace("\"direct\":true", hasDirectIo ? "\"direct\":true" : "\"direct\":false", StringComparison.Ordinal),
            _ => argument,
        };
        var command = new VmCommand(
            host.Qemu!.Path,
            [
                .. guest.Arguments.Select((a, i) => Translate(a, i == 0 ? "" : guest.Arguments[i - 1])
                    .Replace(guest.Directory + "/", files.Directory + "/", StringComparison.Ordinal)
                    .Replace(guest.Sockets + "/", files.Sockets + "/", StringComparison.Ordinal)),
                .. dataDisks.SelectMany(d => HotPlug.Arguments(d)),
                .. _waiting,
            ]);

        command = command with { Arguments = [.. GuestHardware.WithIsos(command.Arguments, isos)] };

        // QEMU sends the state of the TPM with the memory, and the new swtpm writes it to its file.
        command = Tpm.IsIn(guest.Arguments) ? Tpm.Before(command, host.Tpm!, files.Tpm, files.Sockets, vm.Hardware) : command;
        return new VmStart(
            vm.Name,
            LiveGuest.KindOf(guest.Arguments),
            guest.MemoryBytes,
            devices,
            [files.Disk, files.Seed, .. dataDisks.Select(d => d.Path), .. isos.OfType<string>()],
            files.Sockets,
            command.Program,
            command.Arguments);
    }

    private static UefiFirmware? FirmwareOn(LiveGuest guest, HostCapabilities host) =>
        guest.Arguments.Contains(GuestHardware.ProtectsVariables) ? host.SecureUefi : host.Uefi;

    [GeneratedRegex("^[^,]+", RegexOptions.None, Timeout.Infinite)]
    private static partial Regex MachineName();

    // A comma in a value is doubled.
    [GeneratedRegex("ifname=([^,]|,,)+", RegexOptions.ExplicitCapture, Timeout.Infinite)]
    private static partial Regex Device();

    [GeneratedRegex("\"filename\":\"([^\"\\\\]|\\\\.)*\"", RegexOptions.ExplicitCapture, Timeout.Infinite)]
    private static partial Regex FileName();
}
