using Kcore.SystemTests.Lab;
using Kcore.TestKit;
using Kcore.TestKit.Faults;
using Kcore.TestKit.Lan;

namespace Kcore.SystemTests.Survival;

/// <summary>A failure that lasts is reported once. It does not fill the cluster's log, the journal or the network.</summary>
public sealed class FloodTests(ITestOutputHelper output)
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(40);

    /// <summary>Long enough for thousands of attempts if the daemon did not back off.</summary>
    private static readonly TimeSpan Watched = TimeSpan.FromSeconds(6);

    [Trait("Category", "slow")]
    [Fact]
    public Task A_nic_on_a_node_with_a_full_disk_adds_one_entry_to_the_clusters_log() => OwnLan.OnAsync(2, output, async lan =>
    {
        LanNode full = lan.Nodes[1];
        await using SmallDisk disk = await SmallDisk.MountAsync(full);
        try
        {
            await FormAsync(lan.Nodes);
            (await lan.Nodes[0].KctlAsync("create", "network", "up", "--type", "vxlan", "--gateway-ip", "10.31.0.1", "--wait")).OrThrow();
            await NodeLan.SettledAsync(lan.Nodes);
            disk.Fill();
            ulong before = await CommittedAsync(lan.Nodes[0]);
            int lines = LinesOf(full);

            KctlResult refused = await full.KctlAsync("attach", "nic", "web", "--network", "up");
            await Task.Delay(Watched);

            Assert.True(refused.ExitCode == 0 || refused.Stderr.Contains("disk", StringComparison.Ordinal), refused.ToString());
            Assert.InRange(await CommittedAsync(lan.Nodes[0]) - before, 0UL, 10UL);
            Assert.InRange(LinesOf(full) - lines, 0, 20);

            disk.Free();
            await Until.SeenAsync(Timeout, "NICs are attached again", async () =>
                (await full.KctlAsync("attach", "nic", "web", "--network", "up")) is { ExitCode: 0 } ? null : "refused");
        }
        finally
        {
            await full.KillAsync();
        }
    });

    [Trait("Category", "slow")]
    [Fact]
    public Task A_replaced_host_with_an_old_name_is_told_the_command_once_and_joins_after_it() => OwnLan.OnAsync(3, output, async lan =>
    {
        LanNode replaced = lan.Nodes[2];
        await FormAsync(lan.Nodes);
        await NodeLan.SettledAsync(lan.Nodes);
        await replaced.KillAsync();
        Directory.Delete(replaced.DataDirectory, recursive: true);
        replaced.Start();
        await Until.SeenAsync(Timeout, "the replaced host names the command", () =>
            Task.FromResult(CountOf(replaced, $"kctl node remove {replaced.Name}") > 0 ? null : replaced.LogTail(5)));
        ulong before = await CommittedAsync(lan.Nodes[0]);
        await Task.Delay(Watched);

        Assert.InRange(await CommittedAsync(lan.Nodes[0]) - before, 0UL, 2UL);
        Assert.Equal(1, CountOf(replaced, "does not admit this node"));

        await Until.SeenAsync(Timeout, "the old node is removed", async () =>
            (await lan.Nodes[0].KctlAsync("node", "remove", replaced.Name)) is { ExitCode: 0 } ? null : "refused");
        await replaced.JoinAsync(lan.Nodes[0]);
        await NodeLan.OneClusterAsync(lan.Nodes, Timeout);
    });

    private static async Task FormAsync(IReadOnlyList<LanNode> nodes)
    {
        foreach (LanNode node in nodes)
        {
            node.Start(new DaemonSettings { Mdns = true });
        }

        await NodeLan.OneClusterAsync(nodes, TimeSpan.FromSeconds(60));
    }

    private static async Task<ulong> CommittedAsync(LanNode node) => (await node.ClusterAsync()).Commit;

    private static int LinesOf(LanNode node) => File.ReadLines(node.LogPath).Count();

    private static int CountOf(LanNode node, string words) => File.ReadLines(node.LogPath).Count(l => l.Contains(words, StringComparison.Ordinal));
}
