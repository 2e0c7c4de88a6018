using System.Diagnostics;
using System.Globalization;
using Kcore.Contracts;
using Kcore.SystemTests.Lab;
using Kcore.TestKit;
using Kcore.TestKit.Lan;

namespace Kcore.SystemTests.Consensus;

/// <summary>Address allocation while voters fail, stop or become unreachable.</summary>
public sealed class VoterTests(ITestOutputHelper output)
{
    [Trait(Durations.Bench, Durations.Reactions)]
    [Fact]
    public async Task Three_nodes_vote_and_the_leader_may_die_for_good()
    {
        await using VoterCluster cluster = await VoterCluster.StartAsync(3, 3, output);
        LanNode founder = await cluster.LeaderAsync();
        LanNode[] others = [.. cluster.Lan.Nodes.Where(n => n != founder)];

        Task<KctlResult>[] calls = [.. Enumerable.Range(0, 60).Select(i => cluster.AttachAsync(cluster.Lan.Nodes[i % 3]))];
        await Task.WhenAny(calls);
        long killed = Stopwatch.GetTimestamp();
        await founder.KillAsync();
        TimeSpan gap = await cluster.UntilAttachedAsync(others[0], killed);
        output.Took("leader-killed", gap);
        KctlResult[] done = await Task.WhenAll(calls);
        Say("exit codes: " + string.Join(", ", done.GroupBy(d => d.ExitCode).Select(g => $"{g.Key} × {g.Count()}")));
        Assert.All(done, d => Assert.True(d.ExitCode is 0 or 6 or 11, $"Expected an address or a clear refusal: {d}"));

        // The disk of the dead leader is lost as well. The other nodes do not need it.
        Directory.Delete(founder.DataDirectory, recursive: true);
        foreach (LanNode node in others)
        {
            Assert.Equal(0, (await cluster.AttachAsync(node)).ExitCode);
        }

        await Until.SeenAsync("all NICs of the survivors have an address", async () =>
        {
            foreach (LanNode node in others)
            {
                if ((await node.NicsAsync(VoterCluster.Network)).FirstOrDefault(n => n.Node == node.Name && n.Address is null) is { } waiting)
                {
                    return $"{waiting.Name} on {node.Name} waits";
                }
            }

            return null;
        });
        await cluster.NoDuplicatesAsync();

        // A voter counts as lost once it has been silent for some seconds.
        ClusterReport report = await others[0].ClusterAsync();
        await Until.SeenAsync("the dead voter is reported", async () =>
        {
            report = await others[0].ClusterAsync();
            return report.Margin == 0 && report.Degraded.Any(d => d.Contains(founder.Name, StringComparison.Ordinal))
                ? null
                : $"{report.Margin} more may fail, degraded: {string.Join("; ", report.Degraded)}";
        });
        Assert.True(report.Quorum);
        Assert.Equal(3, report.Voters.Length);
        Assert.Equal(9, (await others[0].KctlAsync("cluster", "status")).ExitCode);
        Assert.Contains(await others[0].EventsAsync(), e => e.Type == "VoterAdded");
    }

    [Trait("Category", "slow")]
    [Fact]
    public async Task A_leader_that_stops_or_is_asked_to_hands_over_without_a_gap()
    {
        await using VoterCluster cluster = await VoterCluster.StartAsync(3, 3, output);
        LanNode first = await cluster.LeaderAsync();
        LanNode second = cluster.Lan.Nodes.First(n => n != first);

        long asked = Stopwatch.GetTimestamp();
        KctlResult transfer = (await cluster.Lan.Nodes.Last(n => n != second).KctlAsync("cluster", "transfer-leader", second.Name)).OrThrow();
        Assert.Contains($"node {second.Name} leads", transfer.Stdout, StringComparison.Ordinal);
        Say($"transfer-leader answered after {Stopwatch.GetElapsedTime(asked).TotalMilliseconds:0} ms");
        Assert.Equal(second, await cluster.LeaderAsync());

        long stopped = Stopwatch.GetTimestamp();
        Task<int> stopping = second.TerminateAsync();
        TimeSpan gap = await cluster.UntilAttachedAsync(first, stopped);
        Say($"leader stopped with SIGTERM to the next address: {gap.TotalMilliseconds:0} ms");
        Assert.Equal(0, await stopping);
        Assert.Contains("leader's seat went to", second.LogTail(200), StringComparison.Ordinal);
        Assert.Equal(3, (await first.KctlAsync("cluster", "transfer-leader", "node-x")).ExitCode);

        // Kill all daemons at once, so that none can transfer its leadership.
        foreach (LanNode node in cluster.Running.ToArray())
        {
            await node.KillAsync();
        }

        foreach (LanNode node in cluster.Lan.Nodes)
        {
            node.Start();
        }

        await NodeLan.OneClusterAsync(cluster.Lan.Nodes, TimeSpan.FromSeconds(60));
        await cluster.VotersAsync(3);
        Assert.Equal(0, (await cluster.AttachAsync(second)).ExitCode);
        await cluster.NoDuplicatesAsync();
    }

    [Trait(Durations.Bench, Durations.Reactions)]
    [Trait("Category", "slow")]
    [Fact]
    public async Task Without_a_quorum_attaching_says_who_is_missing_and_completes_by_itself()
    {
        await using VoterCluster cluster = await VoterCluster.StartAsync(3, 3, output);
        LanNode here = cluster.Lan.Nodes[0];
        LanNode[] others = [cluster.Lan.Nodes[1], cluster.Lan.Nodes[2]];
        Guest guest = await cluster.Lan.AttachAsync(here, VoterCluster.Network, "old");
        Guest leaving = await cluster.Lan.AttachAsync(here, VoterCluster.Network, "leaving");
        foreach (LanNode node in others)
        {
            await node.KillAsync();
        }

        long asked = Stopwatch.GetTimestamp();
        KctlResult refused = await cluster.AttachAsync(here, "waiting");
        output.Took("refusal-without-quorum", Stopwatch.GetElapsedTime(asked));
        Assert.Equal(11, refused.ExitCode);
        Assert.Contains("quorum", refused.Stderr, StringComparison.Ordinal);

        // A node that is short of CPU time gives each silent member 5 s, so the first refusal can come before it suspects both.
        await Until.SeenAsync("both voters are suspected", async () =>
            (await here.StatusAsync()).Members.Count(m => m.Status == "alive") is > 1 and var alive ? $"{alive} are alive" : null);
        refused = await cluster.AttachAsync(here, "waiting");
        foreach (LanNode node in others)
        {
            Assert.Contains($"voter {node.Name}: missing", refused.Stderr, StringComparison.Ordinal);
        }

        Assert.Contains("since: ", refused.Stderr, StringComparison.Ordinal);
        NicInfo waiting = (await here.NicsAsync(VoterCluster.Network)).Single(n => n.Name == "waiting");
        Assert.Equal("PendingAddress", waiting.State);
        Assert.Contains("it completes by itself when ", refused.Stderr, StringComparison.Ordinal);

        // Nothing is left of a VM that could complete later.
        KctlResult vm = await here.KctlAsync("create", "vm", "web", "--network", VoterCluster.Network, "--image", "/nowhere.img");
        Assert.Contains("VM 'web' was not created", vm.Stderr, StringComparison.Ordinal);
        Assert.Contains("try again when ", vm.Stderr, StringComparison.Ordinal);
        Assert.Contains("lost for good: kcored recover --lost ", vm.Stderr, StringComparison.Ordinal);
        Assert.DoesNotContain("by itself", vm.Stderr, StringComparison.Ordinal);

        // Without a quorum, existing guests work and NICs can be detached.
        await guest.PingAsync(guest.Nic.Gateway);
        await cluster.Lan.DetachAsync(leaving);
        Assert.DoesNotContain(await here.NicsAsync(VoterCluster.Network), n => n.Name == "leaving");
        Assert.Equal(9, (await here.KctlAsync("status")).ExitCode);
        StatusReport status = await here.StatusAsync();
        Assert.False(status.Consensus.Quorum);
        Assert.NotNull(status.Consensus.Since);

        others[0].Start();
        await Until.SeenAsync(TimeSpan.FromSeconds(30), "the NIC completes by itself under its id", async () =>
        {
            NicInfo now = (await here.NicsAsync(VoterCluster.Network)).Single(n => n.Name == "waiting");
            return now.State == "Ready" && now.AttachmentId == waiting.AttachmentId ? null : $"{now.State} {now.AttachmentId}";
        });
        // A node can vote before its API answers, so wait for the API.
        await others[0].AnswersAsync();
        await cluster.NoDuplicatesAsync();
    }

    [Trait(Durations.Bench, Durations.Reactions)]
    [Trait("Category", "slow")]
    [Fact]
    public async Task A_leader_that_is_paused_deaf_or_mute_is_replaced_and_comes_back_as_a_follower()
    {
        await using VoterCluster cluster = await VoterCluster.StartAsync(5, 3, output);
        foreach (string fault in (string[])["paused", "deaf", "mute"])
        {
            LanNode old = await cluster.LeaderAsync();
            LanNode other = cluster.Lan.Nodes.First(n => n != old);
            long begun = Stopwatch.GetTimestamp();
            switch (fault)
            {
                case "paused": old.Pause(); break;
                case "deaf": await cluster.Lan.DeafenAsync(old); break;
                default: await cluster.Lan.MuteAsync(old); break;
            }

            TimeSpan gap = await cluster.UntilAttachedAsync(other, begun);
            output.Took("leader-unreachable", gap);
            old.Resume();
            await cluster.Lan.HealAsync();
            await NodeLan.OneClusterAsync(cluster.Lan.Nodes, TimeSpan.FromSeconds(60));
            await cluster.VotersAsync(3);
            Assert.Equal(0, (await cluster.AttachAsync(old)).ExitCode);
            Assert.NotEqual(old, await cluster.LeaderAsync());
        }

        await cluster.NoDuplicatesAsync();
    }

    private void Say(string line) => output.WriteLine(line);

    private void Say(FormattableString line) => output.WriteLine(line.ToString(CultureInfo.InvariantCulture));
}
