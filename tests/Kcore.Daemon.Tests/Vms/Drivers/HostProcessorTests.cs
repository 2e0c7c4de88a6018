using Kcore.Daemon.Tests.Vms.Monitors;
using Kcore.Daemon.Vms.Monitors;
using Kcore.Daemon.Vms.Records;
using Kcore.TestKit.Vms;

namespace Kcore.Daemon.Tests.Vms.Drivers;

public sealed class HostProcessorTests
{
    private const string Amd64 = "processor\t: 0\nvendor_id\t: GenuineIntel\ncpu family\t: 6\nmodel\t\t: 85\nmodel name\t: Intel(R) Xeon(R)\nmicrocode\t: 0x5003303\nflags\t\t: fpu sse2 avx512f\n\nprocessor\t: 1\nflags\t\t: other\n";
    private const string Arm64 = "processor\t: 0\nFeatures\t: fp asimd aes\nCPU implementer\t: 0x41\nCPU architecture: 8\nCPU part\t: 0xd0c\n\n";

    [Fact]
    public void A_processor_is_read_on_both_architectures()
    {
        HostProcessor intel = HostProcessor.Parse(Amd64), arm = HostProcessor.Parse(Arm64);
        Assert.Equal(("GenuineIntel 6 85", 0x5003303UL), (intel.Model, intel.Microcode));
        Assert.Equal<string>(["avx512f", "fpu", "sse2"], intel.Flags);
        Assert.Equal(("0x41 8 0xd0c", 0UL), (arm.Model, arm.Microcode));
        Assert.Equal<string>(["aes", "asimd", "fp"], arm.Flags);
        Assert.Null(HostProcessor.Read().Obstacle(HostProcessor.Read()));
    }

    [Fact]
    public void Words_that_the_kernel_makes_up_prevent_no_move_between_old_and_new_nodes()
    {
        HostProcessor debian12 = HostProcessor.Parse(
            Amd64.Replace("fpu", "fpu hwp ibpb_exit_to_user ida invpcid invpcid_single smx", StringComparison.Ordinal));
        HostProcessor debian13 = HostProcessor.Parse(Amd64.Replace("fpu", "fpu invpcid", StringComparison.Ordinal));

        // An older source sends all words, and an older target requires all that it gets.
        Assert.Null(debian12.Obstacle(debian13));
        Assert.Equal<string>(["avx512f", "invpcid", "sse2"], debian12.ForGuest().Flags);
        Assert.Equal<string>(["aes", "asimd", "fp"], HostProcessor.Parse(Arm64).ForGuest().Flags);
    }

    [Fact]
    public void The_features_that_both_hypervisors_name_decide()
    {
        HostProcessor host = HostProcessor.Parse(Amd64), guest = host with { GuestFeatures = ["md-clear", "vmx"] };
        Assert.Equal("its CPU lacks vmx", guest.Obstacle(host with { GuestFeatures = ["gds-no", "md-clear"] }));
        Assert.Null(guest.Obstacle(host with { GuestFeatures = ["gds-no", "md-clear", "vmx"] }));
        Assert.Null(guest.Obstacle(host));
    }

    [Fact]
    public async Task A_hypervisor_that_waits_for_its_guest_names_the_features()
    {
        DirectoryInfo directory = Directory.CreateTempSubdirectory("kcore-features-");
        try
        {
            await using QemuGuest qemu = await QemuGuest.StartAsync(directory.FullName, BootSector.ChangesMemory, null, "-S", "-incoming", "defer");
            await using var monitor = (QmpMonitor)await qemu.ConnectAsync();
            string[] features = [.. await GuestProcessor.FeaturesAsync(monitor, default) ?? []];
            Assert.Contains("sse2", features);
            Assert.DoesNotContain("sgx", features);
        }
        finally
        {
            directory.Delete(recursive: true);
        }
    }

    [Theory]
    [InlineData("fpu sse2 avx512f", "fpu sse2 avx512f amx", "0x6000000", null)]
    [InlineData("model\t\t: 85", "model\t\t: 79", "0x5003303", "its CPU is another model (GenuineIntel 6 79 instead of GenuineIntel 6 85)")]
    [InlineData("fpu sse2 avx512f", "fpu", "0x5003303", "its CPU lacks avx512f, sse2")]
    [InlineData("fpu sse2 avx512f", "fpu sse2 avx512f", "0x5003302", "its microcode is older (0x5003302 instead of 0x5003303)")]
    public void A_running_guest_needs_all_features_of_its_processor(string text, string other, string microcode, string? obstacle) =>
        Assert.Equal(obstacle, HostProcessor.Parse(Amd64).Obstacle(HostProcessor.Parse(Amd64.Replace(text, other, StringComparison.Ordinal).Replace("0x5003303", microcode, StringComparison.Ordinal))));
}
