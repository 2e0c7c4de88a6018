using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Vms.Drivers;
using Kcore.Daemon.Vms.Images;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Requests;

namespace Kcore.Daemon.Tests.Vms.Drivers;

public sealed class HardwareChoiceTests
{
    private static readonly HostCapabilities BiosOnly = Launches.Full with { Uefi = null };

    [Fact]
    public void The_firmware_follows_from_the_disk_and_the_host()
    {
        Assert.Equal(VmFirmware.Bios, HardwareChoice.Firmware(VmSample.Record, BootWays.Bios, Launches.Full));
        Assert.Equal(VmFirmware.Uefi, HardwareChoice.Firmware(VmSample.Record, BootWays.Uefi, Launches.Full));
        Assert.Equal(VmFirmware.Uefi, HardwareChoice.Firmware(VmSample.Record, BootWays.Uefi | BootWays.Bios, Launches.Full));
        Assert.Equal(VmFirmware.Uefi, HardwareChoice.Firmware(VmSample.Record, BootWays.Unknown, Launches.Full));
        Assert.Equal(VmFirmware.Bios, HardwareChoice.Firmware(VmSample.Record, BootWays.Uefi | BootWays.Bios, BiosOnly));
        Assert.Equal(VmFirmware.Bios, HardwareChoice.Firmware(VmSample.Record, BootWays.Unknown, BiosOnly));
    }

    [Fact]
    public void A_node_refuses_a_VM_only_if_it_lacks_what_a_user_requested()
    {
        void Check(VmRecord vm, HostCapabilities host, HypervisorKind hypervisor = HypervisorKind.QemuKvm) =>
            HardwareChoice.CheckRequested(vm, vm.Move is { HasTpm: true }, hypervisor, "node-b", host);

        // The firmware of a cloud image follows from its disk and the node.
        VmRecord cloud = VmSample.Record with { Firmware = VmFirmware.Uefi }, asked = cloud with { IsFirmwareRequested = true };
        VmRecord windows = VmSample.Record with { Os = GuestSystem.Windows, Move = new VmMove(1, default, MoveStage.Copying) { HasTpm = true } };
        Check(cloud, BiosOnly);
        Check(cloud, Launches.Full with { Qemu = null }, HypervisorKind.CloudHypervisor);
        Check(asked, Launches.Full);
        Check(asked with { Hypervisor = HypervisorKind.CloudHypervisor }, Launches.Full with { Qemu = null }, HypervisorKind.CloudHypervisor);
        Check(windows, Launches.Full with { Tpm = "/usr/bin/swtpm" });
        Check(windows with { Move = null }, Launches.Full);

        (Action Refused, string Missing, string Next)[] refusals =
        [
            (() => Check(asked, BiosOnly), "UEFI firmware", "apt-get install qemu-system-x86 ovmf"),
            (() => Check(cloud with { Firmware = VmFirmware.SecureUefi }, Launches.Full), "firmware with Secure Boot", "apt-get install qemu-system-x86 ovmf"),
            (() => Check(VmSample.Record with { Os = GuestSystem.Linux }, Launches.Full with { Qemu = null }, HypervisorKind.CloudHypervisor), "QEMU", "apt-get install qemu-system-x86 ovmf"),
            (() => Check(VmSample.Record with { Disks = [new VmDisk("data", 1, 0)] }, Launches.Full with { Qemu = null }, HypervisorKind.CloudHypervisor), "QEMU", "apt-get install qemu-system-x86 ovmf"),
            (() => Check(windows, Launches.Full), "swtpm", "apt-get install swtpm"),
        ];
        Assert.All(refusals, r => Assert.Equal(($"VM 'web-01' cannot run on node node-b, which has no {r.Missing}", r.Next), (Refusal(r.Refused).Message, Refusal(r.Refused).Next)));
    }

    [Fact]
    public void A_disk_that_cannot_boot_is_refused_with_a_remedy()
    {
        VmRecord cloud = VmSample.Record with { Hypervisor = HypervisorKind.CloudHypervisor, Nics = [], Image = new("a", null, null) };

        Assert.Equal("apt-get install qemu-system-x86 ovmf", Refusal(() => HardwareChoice.Firmware(VmSample.Record, BootWays.Uefi, BiosOnly)).Next);
        Assert.Contains("--hypervisor qemu", Refusal(() => HardwareChoice.Firmware(cloud, BootWays.Bios, Launches.Full)).Next, StringComparison.Ordinal);
        Assert.Null(Refusal(() => HardwareChoice.Firmware(VmSample.Record, BootWays.Bios, Launches.Full with { Architecture = System.Runtime.InteropServices.Architecture.Arm64 })).Next);
    }

    [Fact]
    public void A_machine_type_is_given_by_its_name_or_as_the_newest_one()
    {
        Assert.Null(HardwareChoice.CheckMachine("web-01", null, Launches.Full));
        Assert.Equal("pc-q35-7.2", HardwareChoice.CheckMachine("web-01", " Newest", Launches.Full));
        Assert.Equal("pc-q35-7.1", HardwareChoice.CheckMachine("web-01", "pc-q35-7.1", Launches.Full));

        // Without a version, the hardware would change again.
        Assert.Equal(["known: pc-q35-7.2, pc-q35-7.1"], Refusal(() => HardwareChoice.CheckMachine("web-01", "q35", Launches.Full)).Details.ToArray());
    }

    [Fact]
    public void Hardware_that_QEMU_no_longer_provides_is_not_replaced_silently()
    {
        VmRecord old = VmSample.Record with { Machine = "pc-q35-2.4" };
        HardwareChoice.CheckKnown(VmSample.Record, Launches.Full, Remedy.Run(""));
        HardwareChoice.CheckKnown(old with { Machine = "pc-q35-7.1" }, Launches.Full, Remedy.Run(""));
        HardwareChoice.CheckKnown(old with { Hypervisor = HypervisorKind.CloudHypervisor }, Launches.Full, Remedy.Run(""));

        Problem problem = Refusal(() => HardwareChoice.CheckKnown(old, Launches.Full, Remedy.Run("kctl set vm web-01 --machine newest")));
        Assert.Equal("VM 'web-01' has the machine type pc-q35-2.4, which QEMU 7.2.22 does not provide", problem.Message);
        Assert.Equal("kctl set vm web-01 --machine newest", problem.Next);
    }

    private static Problem Refusal(Action choose) => Assert.Throws<RefusedException>(choose).Problem;
}
