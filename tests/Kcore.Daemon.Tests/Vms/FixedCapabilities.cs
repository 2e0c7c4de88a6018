using System.Runtime.InteropServices;
using Kcore.Daemon.Vms.Drivers;

namespace Kcore.Daemon.Tests.Vms;

/// <summary>A host with QEMU 7.2, for tests that start no guest.</summary>
internal sealed class FixedCapabilities : ICapabilityProbe
{
    public Task<HostCapabilities> ReadAsync(CancellationToken token) => Task.FromResult(new HostCapabilities
    {
        Architecture = RuntimeInformation.OSArchitecture,
        Qemu = new InstalledProgram("/nowhere/qemu", new Version(7, 2, 22)),
        Machines = new QemuMachines("pc-q35-7.2", ["q35", "virt"]),
        Uefi = new UefiFirmware("/nowhere/code.fd", "/nowhere/vars.fd"),
        KvmFault = "/dev/kvm: does not exist",
    });
}
