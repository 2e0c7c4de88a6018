using System.Globalization;
using Kcore.SystemTests.Lab;
using Kcore.TestKit;
using Kcore.TestKit.Lan;

namespace Kcore.SystemTests.Overlay;

/// <summary>Counts the work of a node for the NICs of another one.</summary>
public sealed class BystanderTests(ITestOutputHelper output)
{
    private const int Samples = 15;

    [Fact]
    public Task A_foreign_NIC_wakes_few_loops_and_needs_no_complete_pass_among_10_and_among_200() => OwnLan.OnAsync(2, output, async lan =>
    {
        // The first node leads the log, which is work of its own.
        (LanNode source, LanNode bystander) = (lan.Nodes[0], lan.Nodes[1]);
        source.Start();
        await source.AnswersAsync();
        await NodeLan.OneClusterAsync([source], Until.Timeout);
        bystander.Start();
        await NodeLan.OneClusterAsync(lan.Nodes, Until.Timeout);
        TestNetwork network = await TestNetwork.CreateAsync(lan, lan.Nodes, "crowd", "10.69.0");
        using NodeApi api = new(source.Socket, Until.Timeout), observed = new(bystander.Socket, Until.Timeout);
        int count = 0;
        foreach (int size in (int[])[10, 200])
        {
            await Parallel.ForAsync(count, size, async (number, _) => await api.AttachAsync(network.Name, $"nic{number}"));
            count = size;
            await HasAllAsync();
            List<(long Wakeups, long Passes)> costs = [];
            for (int i = 0; i < Samples; i++)
            {
                (long wakeups, long passes) = await CountersAsync();
                await api.AttachAsync(network.Name, $"nic{count++}");
                await HasAllAsync();
                (long Wakeups, long Passes) after = await CountersAsync();
                costs.Add((after.Wakeups - wakeups, after.Passes - passes));
            }

            // The median leaves out the periodic work.
            output.WriteLine($"Among {size} NICs, as (woken loops, complete passes): {string.Join(' ', costs)}");
            Assert.InRange(costs.Select(cost => cost.Wakeups).Order().ElementAt(Samples / 2), 1, 2);
            Assert.Equal(0, costs.Select(cost => cost.Passes).Order().ElementAt(Samples / 2));
            Assert.Equal(0, (await bystander.KctlAsync("plan")).ExitCode);
        }

        Task HasAllAsync() => Until.SeenAsync($"the entries of {count} NICs", async () =>
        {
            int found = (await FdbEntry.OfAsync(bystander.Namespace, network.Vxlan)).Count(e => e.Mac != "00:00:00:00:00:00");
            return found == count ? null : $"{found} entries";
        });

        async Task<(long, long)> CountersAsync()
        {
            string[] lines = (await observed.MetricsAsync()).Split('\n');
            return (ValueOf("kcore_catalog_wakeups_total", lines), ValueOf("kcore_reconcile_passes_total", lines));
        }
    });

    private static long ValueOf(string metric, string[] lines) =>
        long.Parse(
            lines.Single(line => line.StartsWith($"{metric} ", StringComparison.Ordinal)).Split(' ')[1], CultureInfo.InvariantCulture);
}
