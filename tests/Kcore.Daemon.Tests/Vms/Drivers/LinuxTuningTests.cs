using Kcore.Contracts;
using Kcore.Daemon.Tests.Vms.Commands;
using Kcore.Daemon.Vms.Drivers;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Requests;
using Cpus = System.Runtime.InteropServices.Architecture;

namespace Kcore.Daemon.Tests.Vms.Drivers;

public sealed class LinuxTuningTests
{
    private const string Queues = "rx_queue_size=1024";

    private static readonly VmLaunch Tuned = Launches.Web with { IsTunedForLinux = true };

    [Fact]
    public void Only_a_tuned_VM_has_long_queues_and_it_needs_KVM_to_lose_its_HPET()
    {
        Assert.DoesNotMatch("hpet|rx_queue", LineOf(Launches.Web, Launches.Full));
        Assert.Matches($"hpet=off.*{Queues}", LineOf(Tuned, Launches.Full));
        Assert.DoesNotMatch("hpet", LineOf(Tuned with { Hypervisor = HypervisorKind.QemuTcg }, Launches.Full));
        Assert.DoesNotMatch("hpet", LineOf(Tuned, Launches.Full with { Architecture = Cpus.Arm64 }));
    }

    [Theory]
    [InlineData("10.1.3", true, false)]
    [InlineData("10.2.0", true, true)]
    [InlineData("11.0.0", true, true)]
    [InlineData("11.0.0", false, false)]
    public void A_tuned_VM_loses_the_offload_for_tunnels_if_its_QEMU_has_one(string version, bool isTuned, bool expected)
    {
        HostCapabilities host = Launches.Full with { Qemu = new InstalledProgram("/usr/bin/qemu-system-x86_64", Version.Parse(version)) };
        string[] globals = QemuCommand.For(Launches.Web with { IsTunedForLinux = isTuned }, host).After("-global");

        Assert.Equal(expected, globals.Contains("virtio-net-device.host_tunnel=off"));
        Assert.Equal(expected, globals.Contains("virtio-net-device.host_tunnel_csum=off"));
    }

    [Fact]
    public void An_existing_VM_is_tuned_only_on_request()
    {
        VmRecord old = VmSample.Record;

        Assert.False(VmJson.Read(VmJson.Write(new VmComparison(old).AndMachine("pc-q35-7.1", null).Apply(old)))!.IsTunedForLinux);
        Assert.True(new VmComparison(old).AndMachine(null, null, tunesForLinux: true).Apply(old).IsTunedForLinux);
    }

    [Fact]
    public async Task A_new_Linux_VM_starts_with_long_queues_and_other_kinds_of_VMs_get_none()
    {
        await using VmBench bench = await VmBench.StartAsync();
        await bench.CreateAsync("web");
        string line = await File.ReadAllTextAsync($"/proc/{Assert.Single(bench.Processes())}/cmdline");
        Assert.Contains(Queues, line, StringComparison.Ordinal);

        VmRecord vm = VmSample.Record;
        VmRecord[] others =
        [
            vm with { Os = GuestSystem.Windows }, vm with { Os = GuestSystem.Other }, vm with { Hardware = new VmHardware() },
            vm with { Hypervisor = HypervisorKind.CloudHypervisor },
        ];
        Assert.DoesNotContain(others, HardwareChoice.TunesForLinux);
    }

    private static string LineOf(VmLaunch launch, HostCapabilities host) => string.Join(' ', QemuCommand.For(launch, host).Arguments);
}
