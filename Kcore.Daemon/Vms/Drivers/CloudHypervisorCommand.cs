using System.Runtime.InteropServices;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Naming;
using Kcore.Daemon.Vms.Files;

namespace Kcore.Daemon.Vms.Drivers;

/// <summary>Computes the command line of a Cloud Hypervisor process, version 51 or later.</summary>
internal static class CloudHypervisorCommand
{
    /// <summary>Id of the boot disk in requests to Cloud Hypervisor's API.</summary>
    public const string DiskId = "disk0";

    /// <summary>
    /// Keeps the process after a shutdown of its guest. Without it, that looks like an error of a vCPU or a device, which also exits with 0.
    /// </summary>
    public const string OutlivesGuest = "--no-shutdown";

    private const int FirstToOutliveGuest = 52, FirstWithSystemUuid = 53;

    /// <summary>Returns the file name of the UEFI firmware (docs/uefi.md in the sources of Cloud Hypervisor).</summary>
    public static string FirmwareName(Architecture architecture) => architecture == Architecture.Arm64 ? "CLOUDHV_EFI.fd" : "CLOUDHV.fd";

    /// <exception cref="RefusedException">FailedPrecondition: Cloud Hypervisor or its firmware is missing, or its options cannot represent a path.</exception>
    public static VmCommand For(VmLaunch launch, HostCapabilities host)
    {
        if (host.CloudHypervisor is not { } program || program.Version < HypervisorChoice.OldestCloudHypervisor)
        {
            throw Refused(launch, $"Cloud Hypervisor {HypervisorChoice.OldestCloudHypervisor} or later is not installed");
        }

        if (launch.Firmware is not { } firmware)
        {
            throw Refused(launch, $"the firmware {FirmwareName(host.Architecture)} is missing");
        }

        string Path(string path) => Quote(path) ?? throw Refused(launch, $"Cloud Hypervisor cannot take the path '{path}': it holds a quote, a bracket or a blank at its end");

        string uuid = program.Version.Major >= FirstWithSystemUuid ? "system_uuid" : "uuid";
        return new VmCommand(
            program.Path,
            [
                "--api-socket", $"path={Path(System.IO.Path.Combine(launch.Sockets, VmSockets.Control))}",
                "--cpus", $"boot={launch.Cpus}",
                "--memory", $"size={launch.MemoryBytes >> 20}M",
                "--firmware", firmware,
                "--disk",
                $"path={Path(launch.Disk)},image_type=raw,id={DiskId}{(launch is { Identity: not null, Cpus: > 1 } ? $",num_queues={launch.Cpus}" : "")}",
                $"path={Path(launch.Seed)},image_type=raw,readonly=on,id=seed",

                // Do not set mtu=: it changes the MTU of the TAP device, which requires CAP_NET_ADMIN. The seed tells the guest its MTU.
                .. launch.Nics.IsEmpty ? [] : launch.Nics.Select(nic => $"tap={Path(nic.Device)},mac={DerivedNames.MacText(nic.Mac)}").Prepend("--net"),
                "--serial", $"socket={Path(System.IO.Path.Combine(launch.Sockets, VmSockets.Console))}",
                "--console", "off",
                .. program.Version.Major >= FirstToOutliveGuest ? (string[])[OutlivesGuest] : [],
                .. launch.Identity is { } identity ? (string[])["--platform", $"{uuid}={identity.Uuid}", "--balloon", "size=0,free_page_reporting=on"] : [],
            ]);
    }

    /// <summary>
    /// Quotes a value for an option list; null if the value cannot be represented. Quotes protect commas. Quotes themselves cannot be escaped, brackets have a
    /// meaning even inside quotes, and blanks at both ends are lost.
    /// </summary>
    public static string? Quote(string value) =>
        value.IndexOfAny(['"', '[', ']']) >= 0 || value != value.Trim() ? null
        : value.Contains(',', StringComparison.Ordinal) ? $"\"{value}\""
        : value;

    private static RefusedException Refused(VmLaunch launch, string reason) => Errors.Precondition(
        $"VM '{launch.Name}' cannot start: {reason}",
        Remedy.ShowVm(launch.Name), "a VM that is created with --hypervisor qemu does not need it");
}
