using Kcore.SystemTests.Lab;
using Kcore.SystemTests.Ui;
using Kcore.TestKit;
using Kcore.TestKit.Faults;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;
using Kcore.TestKit.Vms;

namespace Kcore.SystemTests.Vms;

public sealed class VmDoctorTests(ITestOutputHelper output)
{
    private static readonly TimeSpan Timeout = ProtectedCluster.WaitTimeout;

    [Fact]
    public async Task Another_node_and_its_web_UI_name_a_guest_that_saturates_its_drive_and_one_without_CPU_time()
    {
        string tiny = await RequiresVms.TinyAsync();
        Skip.For(SmallDisk.NotSlowBecause);
        await OwnLan.OnAsync(2, output, async lan =>
        {
            (LanNode owner, LanNode asked) = (lan.Nodes[0], lan.Nodes[1]);
            string slow = Path.Combine(lan.Directory, "slow");
            await using SmallDisk drive = await SmallDisk.MountAsync(owner, slow);
            owner.Start(VmNodes.BiosSettings with { Variables = VmNodes.BiosSettings.Variables.Add("KCORE_STORAGE__SLOW", slow) });
            asked.Start(VmNodes.BiosSettings);
            await NodeLan.OneClusterAsync(lan.Nodes, Timeout);
            (await owner.KctlAsync("create", "network", "private", "--type", "vxlan", "--gateway-ip", "10.92.0.1", "--wait")).OrThrow();
            await CreateAsync(owner, "web", tiny);
            TestVm writer = await CreateAsync(owner, "writer", tiny), busy = await CreateAsync(owner, "busy", tiny);
            await SaysAsync(asked, $"trace {asked.Name} writer:80", "Verdict: the connection works");
            await SaysAsync(asked, $"trace web {NodeLan.Outside}", "Verdict: the connection works");
            await SaysAsync(asked, "trace writer busy:80", "Verdict: the connection works");

            (await owner.KctlAsync("attach", "disk", "writer", "--size", "16M", "--storage", "slow")).OrThrow();
            await drive.LimitWritesAsync(perSecond: 10);
            await RepeatInAsync(writer, "dd if=/dev/zero of=/dev/$(ls /sys/block | grep vd | tail -n 1) bs=64k count=8 conv=fsync");
            await SaysAsync(asked, "doctor vm writer", "Verdict: the guest saturates its disks");
            await SaysAsync(asked, "top disks", " ms ");
            await SaysAsync(asked, "top storages", " slow ");
            await SaysAsync(asked, "doctor vm web", "the disks are idle");

            await using Browser page = await Browser.OpenAsync(asked.Socket, lan.Directory);
            await ShowsAsync(page, "writer", "The guest saturates its disks");
            await StarveAsync(busy, Path.Combine(lan.Directory, "rival.raw"));
            await SaysAsync(asked, "doctor vm busy", "Verdict: the guest gets too little CPU time");
            await ShowsAsync(page, "busy", "The guest gets too little CPU time");
            await SaysAsync(asked, "doctor vm rival", "Verdict: the guest does not answer ARP");
            Assert.Equal(9, (await asked.KctlAsync("doctor", "vm", "rival")).ExitCode);
            (await owner.KctlAsync("stop", "vm", "busy", "--force")).OrThrow();
            await SaysAsync(asked, "doctor vm busy", "Next: kctl start vm busy");
        });
    }

    /// <summary>Makes a guest busy, and lets it share one CPU with another guest that never sleeps.</summary>
    private static async Task StarveAsync(TestVm vm, string image)
    {
        await RepeatInAsync(vm, "true");
        await CreateAsync(vm.Node, "rival", BootSector.WriteImage(image, BootSector.ChangesMemory));
        string cpu = $"{Thread.GetCurrentProcessorId()}";
        foreach (int pid in (await vm.Node.HypervisorsAsync(vm.Name)).Concat(await vm.Node.HypervisorsAsync("rival")))
        {
            await Command.OutputAsync("taskset", "--all-tasks", "--cpu-list", "--pid", cpu, $"{pid}");
        }
    }

    private static async Task RepeatInAsync(TestVm vm, string command) => (await Netns.ExecAsync(
        vm.Node.Namespace, "curl", "--silent", "--fail", "--noproxy", "*", "--max-time", "60",
        "--data-binary", $"(while :; do {command} || :; done) > /dev/null 2>&1 &", $"http://{vm.Address}/cgi-bin/run")).OrThrow();

    /// <summary>The figures are those of some seconds, so a check can miss the load.</summary>
    private static async Task ShowsAsync(Browser page, string vm, string verdict)
    {
        await page.GoAsync($"vms/{vm}");
        await Until.SeenAsync(Timeout, verdict, async () =>
        {
            await page.PressAsync("Check this VM");
            await page.SeesAsync("Verdict", "#doctor");
            return page.Text("#doctor").Contains($"Verdict {verdict}", StringComparison.Ordinal) ? null : page.Text("#doctor");
        });
        page.Run("document.querySelector('#doctor').scrollIntoView({ block: 'end' })");
        Appearance.Desktop.Show(page, $"doctor-{vm}");
    }

    private static Task<TestVm> CreateAsync(LanNode node, string name, string image) =>
        TestVm.CreateAsync(node, name, "private", image, "--firmware", "bios");

    private Task<TimeSpan> SaysAsync(LanNode node, string words, string text) => Until.SeenAsync(Timeout, text, async () =>
    {
        KctlResult result = await node.KctlAsync(words.Split(' '));
        output.WriteLine(result.Stdout);
        return result.Stdout.Contains(text, StringComparison.Ordinal) ? null : result.ToString();
    });
}
