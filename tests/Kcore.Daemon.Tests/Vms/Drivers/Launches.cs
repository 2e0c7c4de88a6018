using System.Net.NetworkInformation;
using Kcore.Daemon.Vms.Drivers;
using Kcore.Daemon.Vms.Records;

namespace Kcore.Daemon.Tests.Vms.Drivers;

/// <summary>An example VM and example hosts, for tests of command lines.</summary>
internal static class Launches
{
    public static readonly HostCapabilities Full = new()
    {
        Architecture = System.Runtime.InteropServices.Architecture.X64,
        Qemu = new InstalledProgram("/usr/bin/qemu-system-x86_64", new Version(7, 2, 22)),
        Machines = new QemuMachines("pc-q35-7.2", ["q35", "pc-q35-7.2", "pc-q35-7.1"]),
        HasVhostNet = true,
        CloudHypervisor = new InstalledProgram("/usr/bin/cloud-hypervisor", new Version(53, 0)),
        CloudHypervisorFirmware = "/usr/share/cloud-hypervisor/CLOUDHV.fd",
        Uefi = new UefiFirmware("/usr/share/OVMF/OVMF_CODE_4M.fd", "/usr/share/OVMF/OVMF_VARS_4M.fd"),
    };

    public static readonly VmLaunch Web = new(
        "web-01",
        HypervisorKind.QemuKvm,
        2,
        512L << 20,
        "/var/lib/kcore-vm/web-01/disk0.raw",
        "/var/lib/kcore-vm/web-01/seed.iso",
        "/usr/share/OVMF/OVMF_CODE_4M.fd",
        "/var/lib/kcore-vm/web-01/vars.fd",
        "/var/lib/kcore-vm/web-01/console.log",
        "/run/kcore-vm/web-01",
        [new VmLaunchNic("tap-0b9d9f06", PhysicalAddress.Parse("52:54:00:0b:9d:9f"), 1450)])
    {
        Machine = "pc-q35-7.1",
    };

    /// <summary>Returns the argument after each occurrence of an option.</summary>
    public static string[] After(this VmCommand command, string option) =>
        [.. command.Arguments.Zip(command.Arguments.Skip(1)).Where(pair => pair.First == option).Select(pair => pair.Second)];
}
