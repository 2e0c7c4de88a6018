using System.Collections.Immutable;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.RegularExpressions;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Vms.Drivers;
using Kcore.Daemon.Vms.Starting;

namespace Kcore.Daemon.Vms.Moves;

/// <summary>
/// A running guest that moves to another node. Its new hypervisor must have exactly the same hardware. It therefore gets the arguments of the present one, not those of
/// the next start, which a user or a new version of Kcore may have changed meanwhile. Pure.
/// </summary>
/// <param name="Qemu">The version of the running QEMU.</param>
/// <param name="Machine">The machine type of the guest with its version.</param>
/// <param name="Arguments">The command line of the hypervisor without the program.</param>
/// <param name="Directory">The directory of the VM's files on the present node, which occurs in the arguments. As is <paramref name="Sockets"/>.</param>
/// <param name="Processor">Null if QEMU emulates the processor.</param>
internal sealed partial record LiveGuest(string Qemu, string Machine, ImmutableArray<string> Arguments, string Directory, string Sockets, HostProcessor? Processor, DateTimeOffset? BootedAt)
{
    private const string FirmwareCode = "\"node-name\":\"firmware\"";

    /// <summary>Makes QEMU wait for a guest, and not continue it by itself.</summary>
    private static readonly string[] _waiting = ["-incoming", "defer", "-S"];

    /// <summary>The memory of the guest in bytes, which may differ from that of the next start.</summary>
    public long MemoryBytes => GuestSize.Of(Arguments)?.MemoryBytes ?? 0;

    /// <summary>The MAC addresses of the guest's NICs, in the order in which <see cref="StartOn"/> expects their devices.</summary>
    [JsonIgnore]
    public ImmutableArray<string> Macs => [.. Arguments.Where(a => a.Contains(",netdev=", StringComparison.Ordinal)).Select(a => Mac().Match(a).Groups["mac"].Value)];

    /// <summary>Whether the guest runs with KVM. Older nodes name their processor also for an emulated guest that has moved to them.</summary>
    [JsonIgnore]
    public bool HasKvm => Processor is not null && KindOf(Arguments) == HypervisorKind.QemuKvm;

    /// <summary>Returns the kind of a running QEMU. The record of the VM names KVM also after an emulated guest has moved to a host with KVM.</summary>
    public static HypervisorKind KindOf(IReadOnlyList<string> arguments) =>
        arguments.Zip(arguments.Skip(1)).Contains(("-accel", "kvm")) ? HypervisorKind.QemuKvm : HypervisorKind.QemuTcg;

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
    public void Check(VmRecord vm, string node, HostCapabilities host, HostProcessor processor)
    {
        string? obstacle =
            host.Qemu is not { } qemu ? "it has no QEMU"
            : HasKvm && host.KvmFault is { } fault ? $"it has no KVM ({fault})"
            : Version.TryParse(Qemu, out Version? present) && qemu.Version < present ? $"its QEMU {qemu.Version} is older than {present}"
            : host.Machines?.Known.Contains(Machine) == false ? $"its QEMU {qemu.Version} does not provide the machine type {Machine}"
            : Arguments.Contains(Tpm.Device) ? "its TPM cannot change the node meanwhile"
            : FirmwareOn(host) is null && Arguments.Any(a => a.Contains(FirmwareCode, StringComparison.Ordinal)) ? $"it has no UEFI firmware ({HypervisorChoice.InstallQemu(host.Architecture)})"
            : HotPlug.HasVhost(Arguments) && !host.HasVhostNet ? "it lacks /dev/vhost-net (modprobe vhost_net)"
            : HasKvm ? Processor!.Obstacle(processor)
            : null;
        if (obstacle is not null)
        {
            throw new RefusedException(
                ErrorCode.FailedPrecondition,
                $"VM '{vm.Name}' cannot move to node {node} while it runs: {obstacle}",
                ["--to can name another node", "--offline stops the VM first and starts it there"],
                $"kctl move vm {vm.Name} --to {node} --offline");
        }
    }

    /// <summary>Returns the start of a hypervisor that waits for the guest.</summary>
    /// <param name="files">The files of the VM on this node.</param>
    /// <param name="devices">The TAP devices on this node, in the order of <see cref="Macs"/>.</param>
    /// <param name="hasDirectIo">As <see cref="VmLaunch.HasDirectIo"/>.</param>
    /// <param name="further">The further disks on this node.</param>
    public VmStart StartOn(VmRecord vm, VmFiles files, HostCapabilities host, ImmutableArray<string> devices, bool hasDirectIo, ImmutableArray<PluggedDisk> further)
    {
        int nic = 0;
        string Translate(string argument, string option) => option switch
        {
            "-M" => MachineName().Replace(argument, Machine, 1),
            "-netdev" => Device().Replace(argument, "ifname=" + QemuCommand.Escape(devices[nic++]), 1),
            "-blockdev" when argument.Contains(FirmwareCode, StringComparison.Ordinal) && FirmwareOn(host) is { } uefi =>
                FileName().Replace(argument, $"\"filename\":\"{JsonEncodedText.Encode(uefi.Code)}\"", 1),
            "-blockdev" => argument.Replace("\"direct\":true", hasDirectIo ? "\"direct\":true" : "\"direct\":false", StringComparison.Ordinal),
            _ => argument,
        };
        return new VmStart(
            vm.Name,
            KindOf(Arguments),
            MemoryBytes,
            devices,
            [files.Disk, files.Seed, .. further.Select(d => d.Path)],
            files.Sockets,
            host.Qemu!.Path,
            [
                .. Arguments.Select((a, i) => Translate(a, i == 0 ? "" : Arguments[i - 1])
                    .Replace(Directory + "/", files.Directory + "/", StringComparison.Ordinal)
                    .Replace(Sockets + "/", files.Sockets + "/", StringComparison.Ordinal)),
                .. further.SelectMany(d => HotPlug.Arguments(d)),
                .. _waiting,
            ]);
    }

    private UefiFirmware? FirmwareOn(HostCapabilities host) => Arguments.Contains(GuestHardware.ProtectsVariables) ? host.SecureUefi : host.Uefi;

    [GeneratedRegex("^[^,]+", RegexOptions.None, matchTimeoutMilliseconds: 1000)]
    private static partial Regex MachineName();

    // A comma in a value is doubled.
    [GeneratedRegex("ifname=([^,]|,,)+", RegexOptions.ExplicitCapture, matchTimeoutMilliseconds: 1000)]
    private static partial Regex Device();

    [GeneratedRegex(",mac=(?<mac>[0-9a-f:]+)", RegexOptions.ExplicitCapture, matchTimeoutMilliseconds: 1000)]
    private static partial Regex Mac();

    [GeneratedRegex("\"filename\":\"([^\"\\\\]|\\\\.)*\"", RegexOptions.ExplicitCapture, matchTimeoutMilliseconds: 1000)]
    private static partial Regex FileName();
}
