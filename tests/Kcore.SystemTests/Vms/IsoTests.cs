using Kcore.Contracts;
using Kcore.SystemTests.Ui;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;
using Kcore.TestKit.Vms;

namespace Kcore.SystemTests.Vms;

/// <summary>VMs whose system a user installs: they boot from an ISO file, and have a screen.</summary>
public sealed class IsoTests(VmNodes nodes, ITestOutputHelper output) : VmTest(nodes, output)
{
    [Fact]
    public async Task A_VM_boots_from_an_ISO_file_and_is_operated_through_the_page_of_another_node()
    {
        Chromium.Require();
        await ReadyAsync();
        string iso = await GuestImages.MakeIsoAsync(Nodes.Image, Nodes.A.Directory);
        KctlResult refused = await Nodes.A.KctlAsync(TestVm.CreateWords("setup", VmNodes.Network, iso));
        Assert.True(refused.ExitCode == 2, refused.ToString());
        Assert.Contains($"Next: kctl create vm setup --network {VmNodes.Network} --iso {iso} ", refused.Stderr, StringComparison.Ordinal);

        (await Nodes.A.KctlAsync("create", "vm", "setup", "--network", VmNodes.Network, "--iso", iso, "--os", "windows", "--firmware", "uefi", "--disk", "1G", "--cpus", "1", "--memory", "256M")).OrThrow();
        await Until.SeenAsync(VmTimes.Boot, "the system of the ISO file runs", async () =>
            await Nodes.B.KctlAsync("console", "vm", "setup", "--log") is var log && log.Stdout.Contains(TestVm.ReadyLine, StringComparison.Ordinal) ? null : log.ToString());
        if (File.Exists("/usr/bin/swtpm"))
        {
            await Until.SeenAsync(VmTimes.Boot, "the kernel of the guest has found a TPM 2.0", async () =>
            {
                CommandResult said = await Command.RunAsync(
                    Binaries.Ctl, ["console", "vm", "setup"], new Dictionary<string, string>(StringComparer.Ordinal) { ["KCORE_SOCKET"] = Nodes.B.Socket }, "echo found=TPM$(cat /sys/class/tpm/tpm0/tpm_version_major)\n");
                return said.Stdout.Contains("found=TPM2", StringComparison.Ordinal) ? null : said.ToString();
            });
        }

        await using (Browser page = await Browser.OpenAsync(Nodes.B.Socket, Nodes.B.Directory))
        {
            await page.GoAsync("vms/setup");
            await page.PressAsync("VNC console");
            await page.SeesScreenAsync();
            page.AssertNoErrors();

            // A system that switches itself off stays off, also while its screen is shown.
            await Command.RunAsync(Binaries.Ctl, ["console", "vm", "setup"], new Dictionary<string, string>(StringComparer.Ordinal) { ["KCORE_SOCKET"] = Nodes.B.Socket }, "poweroff -f\n");
            await Until.SeenAsync(VmTimes.Boot, "the VM is off", async () =>
                (await Nodes.A.VmAsync("setup")).Summary.State == "Stopped" ? null : (await Nodes.A.KctlAsync("events")).Stdout);
        }

        (await Nodes.B.KctlAsync("set", "vm", "setup", "--eject")).OrThrow();
        VmDetail detail = (await Nodes.B.KctlAsync("describe", "vm", "setup", "-o", "json")).OrThrow().Read(ApiJson.Default.VmDetail);
        Assert.Equal(("windows", "uefi", null, null), (detail.Spec!.Os, detail.Spec.Firmware, detail.Spec.Isos, detail.Spec.Disks));
        (await Nodes.B.KctlAsync("delete", "vm", "setup", "--force")).OrThrow();
    }

    [Fact]
    public async Task A_VM_takes_its_ISO_file_along()
    {
        await ReadyAsync();
        string iso = await GuestImages.MakeIsoAsync(Nodes.Image, Nodes.B.Directory);
        byte[] content = await File.ReadAllBytesAsync(iso);
        TestVm vm = await TestVm.CreateAsync(Nodes.B, "seen", VmNodes.Network, Nodes.Sector, "--os", "linux");
        (await Nodes.B.KctlAsync("set", "vm", "seen", "--iso", iso)).OrThrow();

        // Only node B has the file in its cache.
        await MovesAsync(Nodes.C);
        await MovesAsync(Nodes.B);
        (await Nodes.B.KctlAsync("set", "vm", "seen", "--eject")).OrThrow();
        (await Nodes.B.KctlAsync("move", "vm", "seen", "--to", Nodes.C.Name)).OrThrow();
        Assert.Empty(IsosOn(Nodes.C));
        await vm.DeleteAsync();

        async Task MovesAsync(LanNode to)
        {
            (await Nodes.B.KctlAsync("move", "vm", "seen", "--to", to.Name)).OrThrow();
            Assert.Equal((to.Name, "Running"), ((await vm.SummaryAsync()).Node, (await vm.SummaryAsync()).State));
            string file = Assert.Single(IsosOn(to));
            Assert.True((await File.ReadAllBytesAsync(file)).AsSpan().SequenceEqual(content));
            Assert.Contains(",drive=iso0,", await Command.OutputAsync("pgrep", ["-af", file]), StringComparison.Ordinal);
        }

        static string[] IsosOn(LanNode node) =>
            [.. Directory.GetFiles(Path.Combine(node.VmDirectory, "vms", "seen"), "*.iso").Where(f => Path.GetFileName(f) != "seed.iso")];
    }
}
