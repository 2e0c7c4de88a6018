using Kcore.SystemTests.Lab;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;

namespace Kcore.SystemTests.Trust;

/// <summary>A node and a copy of it, with the same disk and machine id, run at the same time.</summary>
public sealed class TwinTests(ITestOutputHelper output)
{
    [Trait("Category", "slow")]
    [Theory]
    [InlineData(true, 1)]
    [InlineData(false, 1)]
    [InlineData(false, 2)]
    public Task Of_two_nodes_with_one_identity_one_becomes_a_new_node_and_the_other_keeps_all(bool mdns, int starts) => OwnLan.OnAsync(4, output, async lan =>
    {
        LanNode[] three = [.. lan.Nodes.Take(3)];
        LanNode original = lan.Nodes[2], copy = lan.Nodes[3];
        DaemonSettings settings = new() { Mdns = mdns, Join = mdns ? [] : [lan.Nodes[0].Address] };
        foreach (LanNode node in three)
        {
            node.Start(settings);
        }

        await NodeLan.OneClusterAsync(three, TimeSpan.FromSeconds(60));
        string id = (await original.StatusAsync()).NodeId;
        await original.TerminateAsync();
        (await Command.RunAsync("cp", ["-a", original.DataDirectory, copy.Directory])).OrThrow();

        // The more often the original starts before the copy, the more likely the other nodes consider messages of the copy stale.
        for (int start = 1; start <= starts; start++)
        {
            if (start > 1)
            {
                await original.TerminateAsync();
            }

            original.Start(settings);
            await NodeLan.OneClusterAsync(three, TimeSpan.FromSeconds(60));
        }

        copy.Start(settings);
        TimeSpan took = await NodeLan.OneClusterAsync(lan.Nodes, TimeSpan.FromSeconds(60));
        output.WriteLine($"four nodes {took.TotalSeconds:0.0} s after the copy was started");

        // The node that keeps the identity may restart once more, because the other nodes saw the copy start later.
        await Until.SeenAsync("one has the identity, the other a new one, and the conflict is an event", async () =>
        {
            string[] ids = [(await original.StatusAsync()).NodeId, (await copy.StatusAsync()).NodeId];
            bool isTold = (await original.EventsAsync()).Concat(await copy.EventsAsync())
                .Any(e => e.Type == "Conflict" && e.Message.Contains("identity", StringComparison.Ordinal));
            return ids.Contains(id) && ids[0] != ids[1] && isTold ? null : $"{ids[0]} and {ids[1]}, told: {isTold}";
        });
        Assert.True(original.IsRunning && copy.IsRunning);
    });
}
