using Kcore.Contracts;
using Kcore.SystemTests.Lab;
using Kcore.TestKit.Faults;
using Kcore.TestKit.Lan;

namespace Kcore.SystemTests.Vms;

/// <summary>It runs beside other tests on purpose, because they keep the machine busy.</summary>
[Trait("Category", "slow")]
public sealed class SwitchOutageTests(ITestOutputHelper output)
{
    private const int Outages = 30;

    /// <summary>Around the limits of gossip, the replica, the lease, the failover and the streams.</summary>
    private static readonly int[] Seconds = [45, 2, 3, 4, 5, 6, 7, 8, 9, 10, 12, 14, 16, 18, 25];

    [Fact]
    public async Task After_each_outage_of_the_switch_the_same_guest_writes_again_and_no_event_says_that_it_failed()
    {
        string image = await RequiresVms.TinyAsync();
        await OwnLan.OnAsync(4, output, async lan =>
        {
            foreach (LanNode node in lan.Nodes)
            {
                node.Start(VmNodes.BiosSettings);
            }

            await FaultCourse.VotersAsync(lan, 3);
            using ProtectionCourse course = await ProtectionCourse.CreateAsync(lan, image);
            for (int i = 0; i < Outages; i++)
            {
                (int seconds, bool hasCarrier) = (Seconds[i % Seconds.Length], i % 2 == 1);
                long[] seen = await Task.WhenAll(lan.Nodes.Select(node => node.LastEventAsync()));
                TimeSpan silence = await course.WithoutNetworkAsync(TimeSpan.FromSeconds(seconds), hasCarrier);
                EventInfo[] events =
                    [.. (await Task.WhenAll(lan.Nodes.Select((node, n) => node.EventsAsync(seen[n])))).SelectMany(e => e)];
                output.WriteLine($"off for {seconds} s, carrier {hasCarrier}: silent for {silence.TotalSeconds:0.0} s; "
                    + string.Join(' ', events.Select(e => e.Type).Where(type => type.StartsWith("Vm", StringComparison.Ordinal))));
                Assert.DoesNotContain(events, e => e.Type is "VmFailed" or "VmFenced" or "VmTakenOver" or "AutomaticStep");
            }
        });
    }
}
