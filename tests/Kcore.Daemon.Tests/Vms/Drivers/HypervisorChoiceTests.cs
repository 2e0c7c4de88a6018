using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Vms.Drivers;
using Kcore.Daemon.Vms.Records;

namespace Kcore.Daemon.Tests.Vms.Drivers;

public sealed class HypervisorChoiceTests
{
    [Fact]
    public void Each_start_chooses_between_KVM_and_emulation()
    {
        Assert.Equal(HypervisorKind.QemuKvm, HypervisorChoice.ForStart(HypervisorKind.QemuTcg, Launches.Full));
        Assert.Equal(HypervisorKind.QemuTcg, HypervisorChoice.ForStart(HypervisorKind.QemuKvm, Launches.Full with { KvmFault = "no device" }));
        Assert.Equal(HypervisorKind.CloudHypervisor, HypervisorChoice.ForStart(HypervisorKind.CloudHypervisor, Launches.Full));
    }

    [Fact]
    public void On_arm64_the_errors_name_the_firmware_of_Cloud_Hypervisor_for_arm64()
    {
        HostCapabilities arm = Launches.Full with { Architecture = System.Runtime.InteropServices.Architecture.Arm64, CloudHypervisorFirmware = null };
        Func<object>[] refused =
            [() => HypervisorChoice.Choose(arm, "cloud-hypervisor"), () => CloudHypervisorCommand.For(Launches.Web with { Firmware = null }, arm)];

        Assert.All(refused, r => Assert.Contains("CLOUDHV_EFI.fd", Assert.Throws<RefusedException>(r).Message, StringComparison.Ordinal));
    }

    private static readonly HostCapabilities Empty = new() { Architecture = System.Runtime.InteropServices.Architecture.X64, KvmFault = "/dev/kvm: No such file or directory" };

    [Fact]
    public void A_new_VM_gets_Cloud_Hypervisor_only_on_request()
    {
        HostCapabilities host = Launches.Full;
        Assert.Equal(HypervisorKind.QemuKvm, Choose(host));
        Assert.Equal(HypervisorKind.QemuTcg, Choose(host with { KvmFault = "none" }));
        Assert.Equal(HypervisorKind.QemuKvm, Choose(host, " QEMU "));
        Assert.Equal(HypervisorKind.CloudHypervisor, Choose(host with { Qemu = null }, "cloud-hypervisor"));
    }

    [Fact]
    public void A_host_with_only_Cloud_Hypervisor_says_what_to_install_or_to_ask_for()
    {
        Problem problem = Refusal(Launches.Full with { Qemu = null }, null);
        Assert.Equal("apt-get install qemu-system-x86 ovmf", problem.Next);
        Assert.Contains("--hypervisor cloud-hypervisor", Assert.Single(problem.Details), StringComparison.Ordinal);
    }

    [Fact]
    public void A_VM_from_another_node_keeps_Cloud_Hypervisor_where_it_can_run_and_never_gets_it_anew()
    {
        const HypervisorKind Cloud = HypervisorKind.CloudHypervisor;
        HostCapabilities host = Launches.Full;
        Assert.Equal(Cloud, HypervisorChoice.ForArrival(Cloud, host));
        Assert.Equal(HypervisorKind.QemuKvm, HypervisorChoice.ForArrival(Cloud, host with { CloudHypervisorFirmware = null }));
        Assert.Equal(HypervisorKind.QemuKvm, HypervisorChoice.ForArrival(Cloud, host with { CloudHypervisor = new("/c", new Version(50, 9)) }));
        Assert.Throws<RefusedException>(() => HypervisorChoice.ForArrival(HypervisorKind.QemuKvm, host with { Qemu = null }));
    }

    [Fact]
    public void What_makes_a_VM_slow_or_unusual_is_said()
    {
        Assert.Empty(HypervisorChoice.Choose(Launches.Full, "qemu").Warnings);
        Assert.Collection(
            HypervisorChoice.Choose(Launches.Full with { KvmFault = "/dev/kvm: no", Uefi = null }, "qemu").Warnings,
            warning => Assert.Equal("no KVM, so the VM runs 10 to 30 times slower (/dev/kvm: no)", warning),
            warning => Assert.Equal("no UEFI firmware, so the VM boots by BIOS (apt-get install qemu-system-x86 ovmf)", warning));
    }

    [Fact]
    public void Without_a_hypervisor_the_command_that_installs_one_is_named()
    {
        Problem problem = Refusal(Empty with { Faults = ["/opt/qemu does not exist"] }, null);
        Assert.Equal(ErrorCode.FailedPrecondition, problem.Code);
        Assert.Equal("/opt/qemu does not exist", Assert.Single(problem.Details));
        Assert.Equal("apt-get install qemu-system-x86 ovmf", problem.Next);
        Assert.Equal("apt-get install qemu-system-arm qemu-efi-aarch64", Refusal(Launches.Full with { Architecture = System.Runtime.InteropServices.Architecture.Arm64, Uefi = null }, "qemu").Next);
    }

    [Fact]
    public void A_hypervisor_that_was_asked_for_is_not_replaced()
    {
        Assert.Contains("not installed", Refusal(Launches.Full with { CloudHypervisor = null }, "cloud-hypervisor").Message, StringComparison.Ordinal);
        Assert.Contains("KVM", Refusal(Launches.Full with { KvmFault = "x" }, "cloud-hypervisor").Message, StringComparison.Ordinal);
        Assert.Equal(ErrorCode.InvalidArgument, Refusal(Launches.Full, "xen").Code);
    }

    private static HypervisorKind Choose(HostCapabilities host, string? asked = null) => HypervisorChoice.Choose(host, asked).Kind;

    private static Problem Refusal(HostCapabilities host, string? asked) => Assert.Throws<RefusedException>(() => HypervisorChoice.Choose(host, asked)).Problem;
}
