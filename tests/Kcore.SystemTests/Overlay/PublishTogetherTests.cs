using Kcore.SystemTests.Lab;
using Kcore.TestKit;
using Kcore.TestKit.Lan;

namespace Kcore.SystemTests.Overlay;

/// <summary>Published ports of one network, which users of several hosts change at the same time.</summary>
public sealed class PublishTogetherTests(ITestOutputHelper output)
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(60);

    [Fact]
    public Task Ports_that_two_hosts_publish_at_the_same_time_are_all_kept() => OwnLan.OnAsync(2, output, async lan =>
    {
        lan.Nodes[0].Start(new DaemonSettings());
        lan.Nodes[1].Start(new DaemonSettings());
        await NodeLan.OneClusterAsync(lan.Nodes, Timeout);
        await using TestNetwork network = await TestNetwork.CreateAsync(lan, lan.Nodes, "shop", "10.90.0");
        await network.AttachAsync(lan.Nodes[1], "web-01");
        await Task.WhenAll(Enumerable.Range(0, 10).Select(async i => (await lan.Nodes[i % 2].KctlAsync("publish", $"{8000 + i}:web-01:80")).OrThrow()));
        foreach (LanNode node in lan.Nodes)
        {
            await Until.SeenAsync(Timeout, $"{node.Name} knows all ports", async () =>
                (await node.KctlAsync("describe", "network", "shop")).Stdout is var shown && Enumerable.Range(0, 10).All(i => shown.Contains($"*:{8000 + i}/tcp -> web-01:80", StringComparison.Ordinal)) ? null : shown);
        }
    });
}
