using Kcore.Contracts;
using Kcore.SystemTests.Lab;
using Kcore.TestKit;
using Kcore.TestKit.Lan;

namespace Kcore.SystemTests.Cluster;

/// <summary>A LAN of three nodes for tests in which nodes leave and rejoin with a new identity.</summary>
[CollectionDefinition(Name)]
public sealed class DepartingNodes : ICollectionFixture<ThreeNodes>
{
    public const string Name = "departing nodes";
}

/// <summary>Nodes that become unreachable, leave, are removed, or are reset.</summary>
[Collection(DepartingNodes.Name)]
public sealed class DepartureTests(ThreeNodes three, ITestOutputHelper output) : SharedLanTest(three, output)
{
    [Trait(Durations.Bench, Durations.Reactions)]
    [Trait("Category", "slow")]
    [Fact]
    public async Task A_host_whose_link_is_cut_is_withdrawn_until_it_answers_again()
    {
        await ReadyAsync();
        await using TestNetwork network = await TestNetwork.CreateAsync(Lan, Lan.Nodes, "silent", Three.NextSubnet());
        await network.AttachAsync(C, "qc");
        await network.ForwardingIsExactAsync();
        string indexes = await network.IndexesAsync();

        await Lan.PartitionAsync(C);
        TimeSpan withdrawn = await EntriesToAsync(C, network, present: false, A, B);
        NodeDetail cut = (await A.KctlAsync("describe", "node", C.Name, "-o", "json")).OrThrow().Read(ApiJson.Default.NodeDetail);
        Assert.Equal(("dead", "silent"), (cut.Summary.Status, cut.Host));
        Assert.Contains(await A.EventsAsync(), e => e.Type == "HostSilent" && e.Node == cut.Summary.Id);

        // The other nodes restore the entries as soon as the host answers, although its daemon is still paused.
        C.Pause();
        try
        {
            await Lan.HealAsync();
            TimeSpan back = await EntriesToAsync(C, network, present: true, A, B);
            Output.Took("silent-host-withdrawn", withdrawn);
            Output.Took("silent-host-back", back);
        }
        finally
        {
            C.Resume();
        }

        await NodeLan.OneClusterAsync(Lan.Nodes, TimeSpan.FromSeconds(60));
        await network.ForwardingIsExactAsync();
        Assert.Equal(indexes, await network.IndexesAsync());
    }

    [Fact]
    public async Task A_node_that_leaves_even_the_leader_is_taken_out_everywhere_and_comes_back_as_a_new_one()
    {
        await ReadyAsync();
        LanNode leaver = await LeaderAsync();
        LanNode[] others = [.. Lan.Nodes.Where(n => n != leaver)];
        string before = (await leaver.StatusAsync()).NodeId;

        // The leaving node creates the network, because a network must outlive its creator.
        await using TestNetwork network = await TestNetwork.CreateAsync(Lan, [leaver, .. others], "parting", Three.NextSubnet());
        Guest guest = await network.AttachAsync(leaver, "pl");
        await network.AttachAsync(others[0], "po");
        await RefusedAsync(leaver, 4, "NIC pl on network parting", "node", "leave");
        await network.DetachAsync(guest);
        await RefusedAsync(leaver, 4, "(cannot be undone): kctl node leave\n", "node", "reset");

        (await leaver.KctlAsync("node", "drain")).OrThrow();
        await RefusedAsync(leaver, 4, "is in maintenance mode", "attach", "nic", "px", "--network", network.Name);

        // No other node can take its vote, so the drain moves only the leadership.
        await Until.SeenAsync(TimeSpan.FromSeconds(60), "another node leads three voters", async () =>
            await others[0].ClusterAsync() is { Source: "leader", Changing: false, Voters.Length: 3 } report
            && others.Any(n => n.Name == report.Leader) ? null : "not yet");
        Assert.Contains("left Node", (await others[1].KctlAsync("node", "leave", leaver.Name)).OrThrow().Stdout, StringComparison.Ordinal);
        Assert.Contains("unchanged Node", (await leaver.KctlAsync("node", "leave")).OrThrow().Stdout, StringComparison.Ordinal);
        Assert.Equal("left", (await leaver.StatusAsync()).Phase);
        await NodeLan.OneClusterAsync(others, TimeSpan.FromSeconds(60));
        await EntriesToAsync(leaver, network, present: false, others);
        Assert.Equal(["eth0", "lo"], (await Link.AllAsync(leaver.Namespace)).Select(l => l.Name).Order(StringComparer.Ordinal));
        Assert.DoesNotContain("kcore", (await Netns.ExecAsync(leaver.Namespace, "nft", "list", "tables")).OrThrow().Stdout, StringComparison.Ordinal);
        Assert.DoesNotContain((await others[0].StatusAsync()).Members, m => m.Id == before);
        NicInfo next = (await others[1].KctlAsync("attach", "nic", "pn", "--network", network.Name, "-o", "json")).OrThrow().Read(ApiJson.Default.NicInfo);
        Assert.Equal(network.Subnet + ".4/24", next.Address);
        (await others[1].KctlAsync("detach", "nic", "pn", "--network", network.Name)).OrThrow();

        // After a crash and a restart from the same disk, the node must still know that it has left.
        await leaver.KillAsync();
        leaver.Start();
        await Until.SeenAsync("the restarted node still knows that it left", async () =>
            (await leaver.KctlAsync("status")).ExitCode == 6 ? "no answer" : (await leaver.StatusAsync()).Phase == "left" ? null : "not left");
        await leaver.JoinAsync(others[0]);
        await NodeLan.OneClusterAsync(Lan.Nodes, TimeSpan.FromSeconds(60));
        Assert.NotEqual(before, (await leaver.StatusAsync()).NodeId);
        await network.ReadyAsync();
    }

    [Fact]
    public async Task A_host_gone_for_good_is_removed_from_two_nodes_at_once_and_its_old_disk_is_refused()
    {
        await ReadyAsync();
        await LeaderAsync();
        string before = (await C.StatusAsync()).NodeId;
        await using TestNetwork network = await TestNetwork.CreateAsync(Lan, [C, A, B], "forgone", Three.NextSubnet());
        Guest guest = await network.AttachAsync(C, "gc");
        await RefusedAsync(A, 4, "is alive", "node", "remove", C.Name);
        await RefusedAsync(C, 4, "kctl node leave", "node", "remove", C.Name);
        await RefusedAsync(A, 3, "not known", "node", "remove", "node-x");
        await C.KillAsync();
        await Until.SeenAsync("the killed node is considered dead", async () =>
            (await A.StatusAsync()).Members.Single(m => m.Id == before).Status == "dead" ? null : "not yet");
        await RefusedAsync(A, 4, "NIC gc on network forgone", "node", "remove", C.Name);

        KctlResult[] twice = await Task.WhenAll(A.KctlAsync("node", "remove", C.Name, "--force"), B.KctlAsync("node", "remove", C.Name, "--force"));
        Assert.All(twice, r => Assert.Equal(0, r.ExitCode));
        Assert.Contains("unchanged Node", (await B.KctlAsync("node", "remove", C.Name)).OrThrow().Stdout, StringComparison.Ordinal);
        await NodeLan.OneClusterAsync([A, B], TimeSpan.FromSeconds(60));
        await EntriesToAsync(C, network, present: false, A, B);
        Assert.Contains(await A.EventsAsync(), e => e.Type == "MemberRemoved" && e.Node == before);

        // The network still exists after the removal of its creator and its only NIC, and can be deleted.
        Assert.Empty(await A.NicsAsync(network.Name));
        (await B.KctlAsync("delete", "network", network.Name)).OrThrow();

        C.Start();
        await Until.SeenAsync(TimeSpan.FromSeconds(60), "the removed node learns that it was removed", async () =>
            (await C.KctlAsync("status")).ExitCode == 6 ? "no answer" : (await C.StatusAsync()).Phase is "removed" ? null : (await C.StatusAsync()).Phase);
        Assert.Equal(2, (await A.StatusAsync()).Members.Length);
        (await C.KctlAsync("node", "reset", "--force")).OrThrow();
        await C.JoinAsync(A);
        await NodeLan.OneClusterAsync(Lan.Nodes, TimeSpan.FromSeconds(60));
        Assert.NotEqual(before, (await C.StatusAsync()).NodeId);
        await Lan.RemoveGuestAsync(guest);
    }

    [Trait("Category", "slow")]
    [Fact]
    public async Task A_leave_cut_off_or_killed_at_any_moment_can_be_repeated()
    {
        await ReadyAsync();
        await LeaderAsync();
        await Lan.PartitionAsync(C);
        await Until.SeenAsync("the node knows that it has no quorum", async () => (await C.StatusAsync()).Consensus.Quorum ? "it sees a quorum" : null);
        await RefusedAsync(C, 11, "no quorum", "node", "leave");
        await Lan.HealAsync();
        await NodeLan.OneClusterAsync(Lan.Nodes, TimeSpan.FromSeconds(60));
        Assert.False((await A.KctlAsync("describe", "node", C.Name, "-o", "json")).OrThrow().Read(ApiJson.Default.NodeDetail).Summary.Drained);

        // A pending leave completes by itself if the partition heals before the leave times out.
        await Lan.PartitionAsync(C);
        await Until.SeenAsync("the node knows again that it has no quorum", async () => (await C.StatusAsync()).Consensus.Quorum ? "it sees a quorum" : null);
        Task<KctlResult> patient = C.KctlAsync("node", "leave");
        await Task.Delay(TimeSpan.FromSeconds(3));
        await Lan.HealAsync();
        Assert.Contains("left Node", (await patient).OrThrow().Stdout, StringComparison.Ordinal);
        await C.JoinAsync(A);
        await NodeLan.OneClusterAsync(Lan.Nodes, TimeSpan.FromSeconds(60));
        await LeaderAsync();

        // Kill the daemon later in the leave in each round. A repeated leave must succeed from every intermediate state.
        for (int milliseconds = 300; ; milliseconds += 700)
        {
            Assert.True(milliseconds < 10_000, "The leave did not complete although the daemon ran for ten seconds.");
            Task<KctlResult> leaving = C.KctlAsync("node", "leave");
            await Task.Delay(milliseconds);
            await C.KillAsync();
            bool done = (await leaving).ExitCode == 0;
            C.Start();
            await Until.SeenAsync(TimeSpan.FromSeconds(60), "the node has left, or is a member again", async () =>
                (await C.KctlAsync("status")).ExitCode == 6 ? "no answer"
                : await C.StatusAsync() is { Phase: "left" } or { Phase: "member", Members.Length: 3 } ? null : "neither");
            if (done || (await C.StatusAsync()).Phase == "left")
            {
                break;
            }
        }

        await NodeLan.OneClusterAsync([A, B], TimeSpan.FromSeconds(60));
        await C.JoinAsync(A);
        await NodeLan.OneClusterAsync(Lan.Nodes, TimeSpan.FromSeconds(60));
    }

    [Trait("Category", "slow")]
    [Fact]
    public async Task A_node_that_lost_its_vote_while_its_daemon_was_down_finds_the_leader_and_can_leave()
    {
        await ReadyAsync();
        LanNode leader = await LeaderAsync();
        LanNode leaver = Lan.Nodes.Last(n => n != leader);
        string id = (await leaver.StatusAsync()).NodeId;

        // Without streams, the node announces its leave by gossip, but can neither complete it nor receive the log.
        const string NoStreams = "add table inet streams; add chain inet streams in { type filter hook input priority 0; }; "
            + "add rule inet streams in meta l4proto tcp drop";
        (await Netns.ExecAsync(leaver.Namespace, "nft", NoStreams)).OrThrow();
        Task<KctlResult> interrupted = leaver.KctlAsync("node", "leave");
        await Until.SeenAsync("the leader knows that the node is leaving", async () =>
            (await leader.KctlAsync("get", "nodes")).Stdout.Contains("drained", StringComparison.Ordinal) ? null : "not yet");
        await leaver.KillAsync();
        await interrupted;
        (await Netns.ExecAsync(leaver.Namespace, "nft", "delete table inet streams")).OrThrow();
        await Until.SeenAsync("the stopped node is no longer a voter", async () =>
            (await leader.ClusterAsync()).Voters.All(v => v.NodeId != id) ? null : "it is one");

        // The last configuration that this node received lists it as a voter, but no node leads that configuration any more.
        leaver.Start();
        await Until.SeenAsync("the node sees the leader", async () =>
            (await leaver.KctlAsync("status")).ExitCode == 6 ? "no answer"
            : await leaver.ClusterAsync() is { Source: "leader", Quorum: true } && (await leaver.StatusAsync()).Consensus.Quorum ? null : "no leader");
        Assert.Contains("left Node", (await leaver.KctlAsync("node", "leave")).OrThrow().Stdout, StringComparison.Ordinal);
        await leaver.JoinAsync(leader);
        await NodeLan.OneClusterAsync(Lan.Nodes, TimeSpan.FromSeconds(60));
    }

    private static async Task RefusedAsync(LanNode node, int exitCode, string text, params string[] words)
    {
        KctlResult result = await node.KctlAsync(words);
        Assert.True(result.ExitCode == exitCode && result.Stderr.Contains(text, StringComparison.Ordinal), $"Expected exit code {exitCode} and '{text}': {result}");
    }

    /// <summary>Waits until the nodes have forwarding entries for the target, or have none.</summary>
    private static Task<TimeSpan> EntriesToAsync(LanNode target, TestNetwork network, bool present, params LanNode[] nodes) => Until.SeenAsync(
        $"{string.Join(" and ", nodes.Select(n => n.Name))} {(present ? "have" : "have no")} entries towards {target.Name}",
        async () =>
        {
            foreach (LanNode node in nodes)
            {
                if ((await FdbEntry.OfAsync(node.Namespace, network.Vxlan)).Any(e => e.Destination == target.Address) != present)
                {
                    return $"{node.Name} {(present ? "has none" : "has some")}";
                }
            }

            return null;
        });

    /// <summary>Waits for three voters and returns the leader. Before that, a node that the test stops may be the only voter.</summary>
    private async Task<LanNode> LeaderAsync()
    {
        string? leader = null;
        await Until.SeenAsync(TimeSpan.FromSeconds(60), "three vote and one leads", async () =>
        {
            ClusterReport report = await A.ClusterAsync();
            leader = report.Leader;
            return report is { Source: "leader", Changing: false, Voters.Length: 3 } ? null : $"{report.Voters.Length} vote";
        });
        return Lan.Nodes.Single(n => n.Name == leader);
    }
}
