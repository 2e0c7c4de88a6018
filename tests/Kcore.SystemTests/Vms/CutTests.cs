using Kcore.Contracts;
using Kcore.SystemTests.Lab;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Vms;
using static Kcore.SystemTests.Vms.ProtectedCluster;

namespace Kcore.SystemTests.Vms;

/// <summary>Some nodes cannot reach the leader, although all of them reach a majority.</summary>
public sealed class CutTests(ITestOutputHelper output)
{
    [Fact]
    public Task A_VM_whose_node_cannot_send_to_the_leader_with_its_replica_goes_on_and_gets_another_one() => RunAsync(output, async c =>
    {
        await TestVm.CreateAsync(c.A, "db", Network, c.Image, ["--firmware", "bios", "--protect"]);
        await ProtectedAsync(c.A, "db");
        (LanNode leader, LanNode third) = (await c.A.VmAsync("db")).Copy!.Node == c.B.Name ? (c.B, c.C) : (c.C, c.B);
        int guest = Assert.Single(await c.A.HypervisorsAsync("db"));
        await SucceedsAsync(leader, "cluster", "transfer-leader", leader.Name);

        await c.Lan.CutOneWayAsync(c.A, leader);

        await StatusSaysAsync(third, $"no direct connection between nodes {c.A.Name} and {leader.Name}");
        await SucceedsAsync(leader, "set", "vm", "db", "--label", "env=prod");
        await Until.SeenAsync(WaitTimeout, "the third node has the replica", async () =>
            (await c.A.VmAsync("db")).Copy is var copy && copy is { IsComplete: true } && copy.Node == third.Name ? null : $"{copy}");
        await IsAsync(c.A, "db", "Running");
        Assert.Equal([guest], await c.A.HypervisorsAsync("db"));
        output.WriteLine((await third.KctlAsync("status")).Stdout);

        await c.Lan.HealAsync();
        await SucceedsAsync(third, "status");
    });

    /// <summary>Eight nodes have voters, learners, and a node that does not receive the log.</summary>
    [Fact]
    [Trait("Category", "slow")]
    public Task Nodes_of_every_role_read_and_change_the_log_without_a_way_to_the_leader() => OwnLan.OnAsync(8, output, async lan =>
    {
        foreach (LanNode node in lan.Nodes)
        {
            node.Start();
        }

        await NodeLan.OneClusterAsync(lan.Nodes, WaitTimeout);
        await SucceedsAsync(lan.Nodes[0], "create", "network", Network, "--type", "vxlan", "--gateway-ip", "10.92.0.1", "--wait");
        ClusterReport log = null!;
        await Until.SeenAsync(WaitTimeout, "five voters have a leader", async () =>
            (log = await lan.Nodes[0].ClusterAsync()) is { Voters.Length: 5, Leader: not null } ? null : $"{log}");
        LanNode leader = lan.Nodes.Single(node => node.Name == log.Leader);
        IEnumerable<LanNode> followers = lan.Nodes.Where(node => node != leader && log.Voters.Any(voter => voter.Name == node.Name));
        LanNode[] cutOff = [.. lan.Nodes.Except([leader, .. followers.Take(2)])];

        await lan.SplitAsync([leader], cutOff);

        foreach (LanNode node in cutOff)
        {
            await lan.AttachAsync(node, Network, $"on-{node.Name}");
            await Until.SeenAsync(WaitTimeout, $"a quorum confirms a read of {node.Name}", async () =>
                await node.KctlAsync("get", "ips", "--network", Network) is var read && read is { ExitCode: 0, Stderr: "" }
                    ? null
                    : $"{read}");
        }

        output.WriteLine($"the leader was {leader.Name}, and is {(await leader.ClusterAsync()).Leader}");
    });

    private static Task<TimeSpan> SucceedsAsync(LanNode node, params string[] command) => Until.SeenAsync(
        WaitTimeout, $"kctl {string.Join(' ', command)} succeeds on {node.Name}",
        async () => await node.KctlAsync(command) is { ExitCode: not 0 } failed ? $"{failed}" : null);
}
