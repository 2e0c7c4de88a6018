using Kcore.Contracts;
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
    public async Task Another_node_names_a_silent_guest_one_without_CPU_time_and_the_load_of_a_disk()
    {
        string tiny = await RequiresVms.TinyAsync();
        await ProtectedCluster.RunAsync(output, async cluster =>
        {
            (LanNode owner, LanNode asked) = (cluster.A, cluster.B);
            await CreateAsync(cluster, "web", tiny);
            await CreateAsync(cluster, "writer", BootSector.WriteImage($"{cluster.Image}.writer", BootSector.WritesRecords(ticks: 1)));
            await CreateAsync(cluster, "busy", BootSector.WriteImage($"{cluster.Image}.busy", BootSector.ChangesMemory));

            // Two guests that never sleep share one CPU.
            await CreateAsync(cluster, "rival", $"{cluster.Image}.busy");
            string cpu = $"{Thread.GetCurrentProcessorId()}";
            foreach (int pid in (await owner.HypervisorsAsync("busy")).Concat(await owner.HypervisorsAsync("rival")))
            {
                await Command.OutputAsync("taskset", "--all-tasks", "--cpu-list", "--pid", cpu, $"{pid}");
            }

            await SaysAsync(asked, "doctor vm busy", "the guest gets too little CPU time");
            await SaysAsync(asked, "doctor vm busy", "Verdict: the guest does not answer ARP");
            Assert.Equal(9, (await asked.KctlAsync("doctor", "vm", "busy")).ExitCode);
            (await owner.KctlAsync("delete", "vm", "busy", "--force")).OrThrow();
            (await owner.KctlAsync("delete", "vm", "rival", "--force")).OrThrow();

            await SaysAsync(asked, "doctor vm writer", " requests of ");
            await SaysAsync(asked, "top disks", " ms ");
            await SaysAsync(asked, "top storages", $" {StorageUsage.Default} ");
            await SaysAsync(asked, "doctor vm web", "the guest answers at ");
            (await owner.KctlAsync("stop", "vm", "web")).OrThrow();
            await SaysAsync(asked, "doctor vm web", "Next: kctl start vm web");
        });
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
