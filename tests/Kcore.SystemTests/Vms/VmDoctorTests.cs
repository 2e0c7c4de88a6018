using Kcore.Contracts;
using Kcore.SystemTests.Ui;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;
using Kcore.TestKit.Vms;
using Xunit.Abstractions;

namespace Kcore.SystemTests.Vms;

public sealed class VmDoctorTests(ITestOutputHelper output)
{
    private static readonly TimeSpan Patience = ProtectedCluster.Patience;

    [SkippableFact]
    public async Task Another_node_and_its_web_UI_name_a_guest_that_saturates_its_drive_and_one_without_CPU_time()
    {
        string tiny = await RequiresVms.TinyAsync();
        await ProtectedCluster.RunAsync(output, async cluster =>
        {
            (LanNode owner, LanNode asked) = (cluster.A, cluster.B);
            await CreateAsync(cluster, "web", tiny);
            TestVm writer = await CreateAsync(cluster, "writer", tiny), busy = await CreateAsync(cluster, "busy", tiny);
            await SaysAsync(asked, $"trace {asked.Name} writer:80", "Verdict: the connection works");
            await SaysAsync(asked, $"trace web {NodeLan.Outside}", "Verdict: the connection works");
            await SaysAsync(asked, "trace writer busy:80", "Verdict: the connection works");

            (await owner.KctlAsync("attach", "disk", "writer", "--size", "64M")).OrThrow();
            await RepeatInAsync(writer, "dd if=/dev/zero of=/dev/$(ls /sys/block | grep vd | tail -n 1) bs=8M count=7 oflag=direct conv=fsync");
            await RepeatInAsync(busy, "true");

            // A guest that never sleeps shares its CPU with the busy one.
            await CreateAsync(cluster, "rival", BootSector.WriteImage($"{cluster.Image}.busy", BootSector.ChangesMemory));
            string cpu = $"{Thread.GetCurrentProcessorId()}";
            foreach (int pid in (await owner.HypervisorsAsync("busy")).Concat(await owner.HypervisorsAsync("rival")))
            {
                await Command.OutputAsync("taskset", "--all-tasks", "--cpu-list", "--pid", cpu, $"{pid}");
            }

            await SaysAsync(asked, "doctor vm writer", "Verdict: the guest saturates its disks");
            await SaysAsync(asked, "doctor vm busy", "Verdict: the guest gets too little CPU time");
            await SaysAsync(asked, "doctor vm web", "the disks are idle");
            await SaysAsync(asked, "doctor vm rival", "Verdict: the guest does not answer ARP");
            Assert.Equal(9, (await asked.KctlAsync("doctor", "vm", "rival")).ExitCode);
            await SaysAsync(asked, "top disks", " ms ");
            await SaysAsync(asked, "top storages", $" {StorageUsage.Default} ");

            await using Browser page = await Browser.OpenAsync(asked.Socket, cluster.Lan.Directory);
            await ShowsAsync(page, "writer", "The guest saturates its disks");
            await ShowsAsync(page, "busy", "The guest gets too little CPU time");
            (await owner.KctlAsync("stop", "vm", "web", "--force")).OrThrow();
            await SaysAsync(asked, "doctor vm web", "Next: kctl start vm web");
        });
    }

    private static async Task RepeatInAsync(TestVm vm, string command) => (await Netns.ExecAsync(
        vm.Node.Namespace, "curl", "--silent", "--fail", "--noproxy", "*", "--max-time", "60",
        "--data-binary", $"(while :; do {command} || :; done) > /dev/null 2>&1 &", $"http://{vm.Address}/cgi-bin/run")).OrThrow();

    /// <summary>The figures are those of some seconds, so a check can miss the load.</summary>
    private static async Task ShowsAsync(Browser page, string vm, string verdict)
    {
        await page.GoAsync($"vms/{vm}");
        await Until.SeenAsync(Patience, verdict, async () =>
        {
            await page.PressAsync("Check this VM");
            await page.SeesAsync("Verdict", "#doctor");
            return page.Text("#doctor").Contains($"Verdict {verdict}", StringComparison.Ordinal) ? null : page.Text("#doctor");
        });
        page.Run("document.querySelector('#doctor').scrollIntoView({ block: 'end' })");
        Appearance.Desktop.Show(page, $"doctor-{vm}");
    }

    private static Task<TestVm> CreateAsync(ProtectedCluster cluster, string name, string image) =>
        TestVm.CreateAsync(cluster.A, name, ProtectedCluster.Network, image, "--firmware", "bios");

    private Task<TimeSpan> SaysAsync(LanNode node, string words, string text) => Until.SeenAsync(Patience, text, async () =>
    {
        KctlResult result = await node.KctlAsync(words.Split(' '));
        output.WriteLine(result.Stdout);
        return result.Stdout.Contains(text, StringComparison.Ordinal) ? null : result.ToString();
    });
}
