using System.Security.Cryptography;
using Kcore.Contracts;
using Kcore.SystemTests.Lab;
using Kcore.TestKit;
using Kcore.TestKit.Lan;

namespace Kcore.SystemTests.Trust;

/// <summary>A node that started without a key joins a cluster with a token.</summary>
public sealed class TokenTests(ITestOutputHelper output)
{
    [Fact]
    public Task A_node_with_a_key_of_its_own_joins_by_token_and_one_that_is_in_use_refuses() => OwnLan.OnAsync(3, output, async lan =>
    {
        LanNode first = lan.Nodes[0], late = lan.Nodes[1], busy = lan.Nodes[2];
        first.Start(new DaemonSettings { SharedKey = false });
        await first.AnswersAsync(TimeSpan.FromSeconds(30));
        late.Start(new DaemonSettings { SharedKey = false });
        busy.Start(new DaemonSettings { Key = Convert.ToHexStringLower(RandomNumberGenerator.GetBytes(32)) });
        await late.AnswersAsync(TimeSpan.FromSeconds(30));
        await busy.AnswersAsync(TimeSpan.FromSeconds(30));
        foreach ((LanNode node, string subnet) in ((LanNode, string)[])[(first, "10.91.0.1"), (busy, "10.92.0.1")])
        {
            (await node.KctlAsync("create", "network", "used", "--type", "vxlan", "--gateway-ip", subnet)).OrThrow();
            await Until.SeenAsync("it has addresses", async () => (await node.DescribeNetworkAsync("used")).Addresses is null ? "no pool" : null);
        }

        await Until.SeenAsync(TimeSpan.FromSeconds(70), "the other two nodes are discovered as nodes of other clusters", async () =>
        {
            LanNeighbour[] heard = [.. (await first.KctlAsync("discover", "-o", "json")).OrThrow().Read(ApiJson.Default.ImmutableArrayLanNeighbour)];
            return heard.Length == 2 && heard.All(h => !h.SharesKey && !h.SameCluster) ? null : string.Join("; ", heard.Select(h => h.ToString()));
        });
        string token = (await first.KctlAsync("cluster", "token")).OrThrow().Stdout.Trim();
        KctlResult refused = await busy.KctlAsync("cluster", "join", token);
        Assert.True(refused.ExitCode == 4 && refused.Stderr.Contains("at home in cluster", StringComparison.Ordinal), refused.ToString());
        KctlResult slip = await late.KctlAsync("cluster", "join", token[..^1]);
        Assert.True(slip.ExitCode == 2, slip.ToString());

        (await late.KctlAsync("cluster", "join", token)).OrThrow();
        TimeSpan took = await NodeLan.OneClusterAsync([first, late], TimeSpan.FromSeconds(60));
        output.WriteLine($"one cluster {took.TotalSeconds:0.0} s after the token was given");
        Assert.Equal("used", Assert.Single((await late.KctlAsync("get", "networks", "-o", "json")).OrThrow().Read(ApiJson.Default.ImmutableArrayNetworkSummary)).Name);
        Assert.Single((await busy.StatusAsync()).Members);

        // The errors lead the node step by step out of its own cluster.
        foreach (string step in (string[])["delete network used", "node reset --forget-key"])
        {
            refused = await busy.KctlAsync("cluster", "join", token);
            Assert.True(refused.Stderr.EndsWith($" (cannot be undone): kctl {step}\n", StringComparison.Ordinal), refused.ToString());
            (await busy.KctlAsync(step.Split(' '))).OrThrow();
        }

        await Until.SeenAsync(TimeSpan.FromSeconds(60), "the node has the token", async () => await busy.KctlAsync("cluster", "join", token) is { ExitCode: not 0 } not ? not.ToString() : null);
        await NodeLan.OneClusterAsync(lan.Nodes, TimeSpan.FromSeconds(60));
    });

    [Fact]
    public Task Clusters_in_use_stay_apart_until_a_token_moves_one_also_after_a_restart() => OwnLan.OnAsync(2, output, async lan =>
    {
        LanNode spare = lan.Nodes[0], home = lan.Nodes[1];
        await lan.PartitionAsync(spare);
        foreach ((LanNode node, LanNode other) in ((LanNode, LanNode)[])[(spare, home), (home, spare)])
        {
            node.Start(new DaemonSettings { Mdns = false, Join = [other.Address] });
            await node.AnswersAsync();
            await NodeLan.OneClusterAsync([node], TimeSpan.FromSeconds(60));

            // Such a network leaves no trace in the Raft log.
            (await node.KctlAsync("create", "network", node.Name, "--type", "nat", "--gateway-ip", "10.93.0.1")).OrThrow();
        }

        string cluster = (await home.StatusAsync()).ClusterId!;
        await lan.HealAsync();
        await Until.SeenAsync("both report the conflict", async () => await HasConflictAsync(home) && await HasConflictAsync(spare)
            ? null
            : "not yet");

        await lan.PartitionAsync(spare);
        (await spare.KctlAsync("cluster", "join", (await home.KctlAsync("cluster", "token")).OrThrow().Stdout.Trim())).OrThrow();
        await spare.TerminateAsync();
        await lan.HealAsync();
        spare.Start(spare.Settings);
        await spare.AnswersAsync();

        await NodeLan.OneClusterAsync(lan.Nodes, TimeSpan.FromSeconds(60));
        Assert.Equal(cluster, (await spare.StatusAsync()).ClusterId);
        await Until.SeenAsync("the conflict is over", async () => await HasConflictAsync(home) ? "not yet" : null);
        await Until.SeenAsync("the events tell of the change", async () =>
            (await spare.EventsAsync()).Any(e => e.Type == "ClusterJoined" && e.Message.Contains(cluster, StringComparison.Ordinal))
                ? null
                : "not yet");

        static async Task<bool> HasConflictAsync(LanNode node) =>
            ((await node.StatusAsync()).Findings ?? []).Any(f => f is { Check: "cluster", Kind: "conflict" });
    });

    [Fact]
    public Task A_node_that_is_joining_is_not_alone_and_can_leave() => OwnLan.OnAsync(2, output, async lan =>
    {
        LanNode first = lan.Nodes[0], late = lan.Nodes[1];
        first.Start(new DaemonSettings { SharedKey = false });
        late.Start(new DaemonSettings { Key = Convert.ToHexStringLower(RandomNumberGenerator.GetBytes(32)) });
        await first.AnswersAsync(TimeSpan.FromSeconds(30));
        await late.AnswersAsync(TimeSpan.FromSeconds(30));
        await NodeLan.OneClusterAsync([first], TimeSpan.FromSeconds(60));
        await NodeLan.OneClusterAsync([late], TimeSpan.FromSeconds(60));
        Assert.EndsWith("(cannot be undone): kctl node reset\n", (await late.KctlAsync("node", "leave")).Stderr, StringComparison.Ordinal);

        (await late.KctlAsync("cluster", "join", (await first.KctlAsync("cluster", "token")).OrThrow().Stdout.Trim())).OrThrow();

        // On a slow host, the join can outlast the wait of one command.
        await Until.SeenAsync(TimeSpan.FromSeconds(120), "the node has left", async () =>
        {
            KctlResult left = await late.KctlAsync("node", "leave");
            Assert.DoesNotContain("kctl node reset", left.Stderr, StringComparison.Ordinal);
            return left.ExitCode == 0 ? null : left.ToString();
        });
    });

    [Fact]
    public Task A_node_that_joined_by_token_without_a_cluster_of_its_own_admits_others() => OwnLan.OnAsync(3, output, async lan =>
    {
        LanNode first = lan.Nodes[0], waiting = lan.Nodes[1], last = lan.Nodes[2];
        first.Start(new DaemonSettings { SharedKey = false });
        await first.AnswersAsync(TimeSpan.FromSeconds(30));
        waiting.Start(new DaemonSettings { Key = Convert.ToHexStringLower(RandomNumberGenerator.GetBytes(32)), Extra = ["--found", "never"] });
        string token = (await first.KctlAsync("cluster", "token")).OrThrow().Stdout.Trim();
        await Until.SeenAsync("the node has the token", async () =>
            await waiting.KctlAsync("cluster", "join", token) is { ExitCode: not 0 } not ? not.ToString() : null);
        await NodeLan.OneClusterAsync([first, waiting], TimeSpan.FromSeconds(60));

        // The last node can ask only the second one.
        last.Start(new DaemonSettings { Mdns = false, Key = await File.ReadAllTextAsync(waiting.KeyPath), Join = [waiting.Address], Extra = ["--found", "never"] });
        await NodeLan.OneClusterAsync(lan.Nodes, TimeSpan.FromSeconds(30));
    });
}
