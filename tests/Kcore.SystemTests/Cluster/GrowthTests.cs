using Kcore.SystemTests.Lab;
using Kcore.TestKit;
using Kcore.TestKit.Lan;

namespace Kcore.SystemTests.Cluster;

/// <summary>A fourth node joins a cluster of three.</summary>
public sealed class GrowthTests(ITestOutputHelper output)
{
    [Trait(Durations.Bench, Durations.Reactions)]
    [Fact]
    public Task Three_nodes_find_each_other_by_mDNS_and_a_fourth_is_programmed() => OwnLan.OnAsync(4, output, async lan =>
    {
        LanNode[] three = [.. lan.Nodes.Take(3)];
        LanNode fourth = lan.Nodes[3];
        foreach (LanNode node in three)
        {
            node.Start(new DaemonSettings { Mdns = true });
        }

        TimeSpan formed = await NodeLan.OneClusterAsync(three, Until.Timeout);
        output.Took("formation", formed);
        await using TestNetwork network = await TestNetwork.CreateAsync(lan, three, "growing", "10.60.0");
        await network.AttachAsync(three[0], "g1");
        await network.AttachAsync(three[1], "g2");
        await network.ForwardingIsExactAsync();
        string indexes = await network.IndexesAsync();

        fourth.Start(new DaemonSettings { Mdns = true });
        await Until.SeenAsync("the fourth node is a member", async () =>
            (await three[0].StatusAsync()).Members.Any(m => m.Name == fourth.Name && m.Status == "alive") ? null : "not yet");
        TimeSpan took = await Until.SeenAsync("the fourth node and the other three have tunnel entries for each other", async () =>
        {
            foreach (LanNode node in lan.Nodes)
            {
                if (await Link.FindAsync(node.Namespace, network.Vxlan) is null)
                {
                    return $"{node.Name} has no {network.Vxlan}";
                }

                string[] floods = [.. (await FdbEntry.OfAsync(node.Namespace, network.Vxlan)).Where(e => e.IsFlood).Select(e => e.Destination).Order(StringComparer.Ordinal)];
                string[] peers = [.. lan.Nodes.Where(n => n != node).Select(n => n.Address).Order(StringComparer.Ordinal)];
                if (!floods.SequenceEqual(peers))
                {
                    return $"{node.Name} floods to [{string.Join(' ', floods)}], expected [{string.Join(' ', peers)}]";
                }
            }

            return null;
        });
        output.Took("new-node-programmed", took);
        Assert.Equal(indexes, await network.IndexesAsync());
    });
}
