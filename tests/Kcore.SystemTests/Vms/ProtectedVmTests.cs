using Kcore.Contracts;
using Kcore.SystemTests.Lab;
using Kcore.TestKit;
using Kcore.TestKit.Faults;
using Kcore.TestKit.Lan;

namespace Kcore.SystemTests.Vms;

/// <summary>
/// A protected VM with two disks survives what happens to its node. After each cut, both disks must equal their copies, except for the writes in flight.
/// <c>./dev bench vms protect</c> repeats this, and measures the times.
/// </summary>
[Collection(Alone.Name)]
public sealed class ProtectedVmTests(ITestOutputHelper output)
{
    /// <summary>Longer than a node may run the VM without an answer of the log.</summary>
    private static readonly TimeSpan _outage = TimeSpan.FromSeconds(25);

    [Fact]
    public async Task A_failed_switch_only_freezes_the_guest_and_after_the_loss_of_its_node_it_starts_on_another_one_with_all_that_it_had_flushed()
    {
        string image = await RequiresVms.TinyAsync();
        await OwnLan.OnAsync(4, output, async lan =>
        {
            foreach (LanNode node in lan.Nodes)
            {
                node.Start(VmNodes.BiosSettings);
            }

            await FaultCourse.VotersAsync(lan, 3);
            using ProtectionCourse course = await ProtectionCourse.CreateAsync(lan, image, hasSecondDisk: true);
            LanNode observer = lan.Nodes[3];
            (await observer.KctlAsync("set", "vm", "protected", "--label", "env=prod")).OrThrow();
            long seen = await lan.Nodes[1].LastEventAsync();
            output.WriteLine($"without the LAN: silent for {await course.WithoutNetworkAsync(_outage)}");
            Assert.DoesNotContain(await lan.Nodes[1].EventsAsync(seen), e => e.Type == "VmFailed");
            await course.GrowSecondDiskAsync();
            output.WriteLine($"power cut: {await course.CutAsync(hasPower: false)}");
            output.WriteLine($"cable cut: {await course.CutAsync(hasPower: true)}");
            await Until.SeenAsync("the VM is listed with its label and as protected, and its copy is no guest", async () =>
            {
                KctlResult list = await observer.KctlAsync("get", "vms", "-l", "env=prod", "-o", "json"), top = await observer.KctlAsync("top", "-o", "json");
                return list.Read(ApiJson.Default.ImmutableArrayVmSummary) is [{ Protected: true }]
                    && top.Read(ApiJson.Default.UsageReport) is { Missing.IsEmpty: true } usage
                    && usage.Nodes.Count(n => n.Guests.Any(g => g.Name == "protected")) == 1
                    ? null
                    : list.Stdout + top.Stdout;
            });
        });
    }
}
