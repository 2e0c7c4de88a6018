using Kcore.Contracts;
using Kcore.SystemTests.Lab;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;

namespace Kcore.SystemTests.Cluster;

/// <summary>Nodes that are removed although they still have guests, and how they rejoin.</summary>
public sealed class ForcedDepartureTests(ITestOutputHelper output)
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(40);

    [Trait("Category", "slow")]
    [Fact]
    public Task If_two_nodes_have_the_same_name_the_one_whose_id_is_given_is_removed() => OwnLan.OnAsync(3, output, async lan =>
    {
        LanNode asked = lan.Nodes[0], stays = lan.Nodes[1], goes = lan.Nodes[2];
        foreach (LanNode node in lan.Nodes)
        {
            node.Start();
        }

        await NodeLan.OneClusterAsync(lan.Nodes, Timeout);
        await Until.SeenAsync(Timeout, "all three nodes vote", async () =>
            (await asked.StatusAsync()).Consensus.Voters is { Length: 3 } ? null : "not yet");
        foreach (LanNode node in (LanNode[])[stays, goes])
        {
            await node.TerminateAsync();
            node.Start(new DaemonSettings { Name = "debian" });
            await node.AnswersAsync();
        }

        await Until.SeenAsync(Timeout, "both are seen under their new name", async () =>
            (await asked.StatusAsync()).Members.Count(m => m is { Name: "debian", Status: "alive" }) == 2 ? null : "not yet");
        string kept = (await stays.StatusAsync()).NodeId, gone = (await goes.StatusAsync()).NodeId;

        KctlResult refused = await asked.KctlAsync("node", "remove", "debian", "--force");
        Assert.True(refused.ExitCode == 2 && refused.Stderr.Contains(kept[..8], StringComparison.Ordinal) && refused.Stderr.Contains(gone[..8], StringComparison.Ordinal), refused.ToString());
        Assert.Contains("2 nodes are called 'debian'", (await asked.KctlAsync("doctor")).Stdout, StringComparison.Ordinal);

        Assert.Contains("removed Node 'debian'", (await asked.KctlAsync("node", "remove", gone[..8], "--force")).OrThrow().Stdout, StringComparison.Ordinal);
        Assert.Equal([kept], (await asked.StatusAsync()).Members.Where(m => m.Name == "debian").Select(m => m.Id));
        Assert.Contains(kept, (await asked.KctlAsync("describe", "node", "debian")).OrThrow().Stdout, StringComparison.Ordinal);
    });

    [Fact]
    public Task A_forced_leave_a_forced_removal_and_a_reset_leave_nothing_behind_and_the_node_rejoins_with_a_token() => OwnLan.OnAsync(3, output, async lan =>
    {
        LanNode stays = lan.Nodes[0], removed = lan.Nodes[1], leaves = lan.Nodes[2];
        foreach (LanNode node in lan.Nodes)
        {
            node.Start(new DaemonSettings { Mdns = true });
        }

        await NodeLan.OneClusterAsync(lan.Nodes, Timeout);
        await NodeLan.SettledAsync(lan.Nodes);
        await using TestNetwork network = await TestNetwork.CreateAsync(lan, lan.Nodes, "forced", "10.68.0");
        Guest home = await lan.AttachAsync(stays, "forced", "home");
        Guest cut = await lan.AttachAsync(removed, "forced", "cut");
        Guest lost = await lan.AttachAsync(leaves, "forced", "lost");

        // A node with a guest leaves.
        KctlResult refused = await leaves.KctlAsync("node", "leave");
        Assert.True(refused.ExitCode == 4 && refused.Stderr.Contains("NIC lost on network forced", StringComparison.Ordinal) && refused.Stderr.Contains("--force", StringComparison.Ordinal), refused.ToString());
        string left = (await leaves.StatusAsync()).NodeId;
        Assert.Contains("left Node", (await leaves.KctlAsync("node", "leave", "--force")).OrThrow().Stdout, StringComparison.Ordinal);
        await NothingOfOursAsync(leaves);
        await NodeLan.OneClusterAsync([stays, removed], Timeout);
        await WithoutAsync(network, leaves, stays, removed);
        Assert.DoesNotContain(await stays.NicsAsync("forced"), n => n.Name == "lost");
        await lan.RemoveGuestAsync(lost);

        // The node rejoins with a token and a new identity, and its next guest gets a new address.
        await leaves.JoinAsync(stays);
        await NodeLan.OneClusterAsync(lan.Nodes, Timeout);
        Assert.NotEqual(left, (await leaves.StatusAsync()).NodeId);
        await network.ReadyAsync();
        Guest again = await lan.AttachAsync(leaves, "forced", "again");
        Assert.NotEqual(lost.Address, again.Address);
        await Until.SeenAsync("the new guest is reached", async () => await AnswersAsync(home, again) ? null : "no answer");
        await NodeLan.SettledAsync(lan.Nodes);

        // If a running node is removed, guests on it can still use their gateway, but guests on other nodes no longer reach them.
        string gone = (await removed.StatusAsync()).NodeId;
        KctlResult alive = await stays.KctlAsync("node", "remove", removed.Name);
        Assert.True(alive.ExitCode == 4 && alive.Stderr.Contains("is alive", StringComparison.Ordinal), alive.ToString());
        Assert.Contains("removed Node", (await stays.KctlAsync("node", "remove", removed.Name, "--force")).OrThrow().Stdout, StringComparison.Ordinal);
        await Until.SeenAsync(Timeout, "the node knows that it was removed", async () => (await removed.StatusAsync()).Phase is var phase && phase == "removed" ? null : phase);
        await NodeLan.OneClusterAsync([stays, leaves], Timeout);
        await WithoutAsync(network, removed, stays, leaves);
        Assert.False(await AnswersAsync(home, cut), "A guest of a removed node still answers guests of other nodes");
        Assert.Equal(0, (await cut.ExecAsync("ping", "-n", "-c", "1", "-W", "1", network.Gateway)).ExitCode);
        Assert.DoesNotContain(await stays.NicsAsync("forced"), n => n.Name == "cut");

        // A reset with --forget-key creates a new key and a cluster of one node, which does not find the others.
        string oldKey = await File.ReadAllTextAsync(removed.KeyPath);
        (await removed.KctlAsync("node", "reset", "--force", "--forget-key")).OrThrow();
        await Until.SeenAsync(Timeout, "the node is the only member of a new cluster", async () =>
            (await removed.KctlAsync("status")).ExitCode == 6 ? "no answer" : await removed.StatusAsync() is { Phase: "member", Members.Length: 1 } s && s.NodeId != gone ? null : "not yet");
        Assert.NotEqual(oldKey, await File.ReadAllTextAsync(removed.KeyPath));
        Assert.NotEqual((await stays.StatusAsync()).ClusterId, (await removed.StatusAsync()).ClusterId);
        Assert.Empty((await removed.KctlAsync("get", "networks", "-o", "json")).OrThrow().Read(ApiJson.Default.ImmutableArrayNetworkSummary));
        await NothingOfOursAsync(removed);
        await lan.RemoveGuestAsync(cut);

        await removed.JoinAsync(stays);
        await NodeLan.OneClusterAsync(lan.Nodes, Timeout);
        await network.ReadyAsync();
        Guest last = await lan.AttachAsync(removed, "forced", "last");
        Assert.Equal(5, new HashSet<string>([home.Address, cut.Address, lost.Address, again.Address, last.Address], StringComparer.Ordinal).Count);
        await Until.SeenAsync("guests reach each other", async () => await AnswersAsync(home, last) && await AnswersAsync(again, last) ? null : "no answer");
        foreach (Guest guest in (Guest[])[home, again, last])
        {
            await lan.DetachAsync(guest);
        }
    });

    private static async Task<bool> AnswersAsync(Guest from, Guest to) =>
        (await from.ExecAsync("ping", "-n", "-c", "1", "-W", "1", to.Address)).ExitCode == 0;

    private static Task WithoutAsync(TestNetwork network, LanNode gone, params LanNode[] others) => Until.SeenAsync(
        $"no node has tunnel entries for {gone.Name}",
        async () =>
        {
            foreach (LanNode node in others)
            {
                if ((await FdbEntry.OfAsync(node.Namespace, network.Vxlan)).Any(e => e.Destination == gone.Address))
                {
                    return $"{node.Name} has one";
                }
            }

            return null;
        });

    private static async Task NothingOfOursAsync(LanNode node)
    {
        await Until.SeenAsync($"no device and no nftables table of Kcore is on {node.Name}", async () =>
            await Command.OutputAsync("ip", "-n", node.Namespace, "-o", "link", "show", "group", "27491") is { Length: > 0 } devices ? devices
            : (await Netns.ExecAsync(node.Namespace, "nft", "list", "tables")).OrThrow().Stdout is var tables && tables.Contains("kcore", StringComparison.Ordinal) ? tables
            : null);
    }
}
