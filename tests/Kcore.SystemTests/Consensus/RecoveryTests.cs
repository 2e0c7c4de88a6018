using Kcore.Contracts;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;

namespace Kcore.SystemTests.Consensus;

/// <summary>Three daemons whose majority is lost, or wrongly assumed to be lost, and the recovery of the third with <c>kcored recover</c>.</summary>
public sealed class RecoveryTests(ITestOutputHelper output)
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(120);

    [Trait("Category", "slow")]
    [Fact]
    public async Task After_the_loss_of_two_disks_the_survivor_is_recovered_and_the_other_two_rejoin_empty()
    {
        await using VoterCluster cluster = await VoterCluster.StartAsync(3, 3, output);
        LanNode leader = await cluster.LeaderAsync();
        LanNode survivor = cluster.Lan.Nodes.Last(n => n != leader);
        LanNode[] lost = [.. cluster.Lan.Nodes.Where(n => n != survivor)];
        await AttachEverywhereAsync(cluster, 2);
        ReservedNetwork spare = await ReservedNetwork.CreateAsync(cluster.Lan);

        // During the partition, the survivor misses new leases, and the others do not know which reserve addresses it uses.
        await cluster.Lan.PartitionAsync(survivor);
        await spare.AttachAsync(lost[0], "unheard");
        string alone = await spare.AttachAsync(survivor, "alone");
        Assert.Equal(spare.ParkedOf(survivor)[0], alone);
        Assert.Equal(0, (await cluster.AttachAsync(lost[0])).ExitCode);
        Assert.Equal(0, (await cluster.AttachAsync(lost[1])).ExitCode);
        foreach (LanNode node in lost)
        {
            await node.KillAsync();
            Directory.Delete(node.DataDirectory, recursive: true);
        }

        await cluster.Lan.HealAsync();
        Assert.Contains("stop kcored first", (await RecoverAsync(survivor, "--lost", lost[0].Name, "--lost", lost[1].Name, "--yes")).Stderr, StringComparison.Ordinal);
        await survivor.TerminateAsync();
        output.WriteLine((await RecoverAsync(survivor, "--show")).Stdout);
        Assert.Contains("nothing is said of", (await RecoverAsync(survivor, "--lost", lost[0].Name, "--yes")).Stderr, StringComparison.Ordinal);
        Assert.Contains("recover there", (await RecoverAsync(survivor, "--lost", lost[0].Name, "--survivor", lost[1].Name + "=999:1", "--yes")).Stderr, StringComparison.Ordinal);
        Assert.Contains("--yes does it", (await RecoverAsync(survivor, "--lost", lost[0].Name, "--lost", lost[1].Name)).Stdout, StringComparison.Ordinal);
        CommandResult done = await RecoverAsync(survivor, "--lost", lost[0].Name, "--lost", lost[1].Name, "--yes");
        output.WriteLine(done.Stdout);
        Assert.Equal(0, done.ExitCode);

        survivor.Start();
        await survivor.AnswersAsync();
        await Until.SeenAsync(Timeout, "the survivor leads alone", async () =>
            (await survivor.ClusterAsync()) is { Epoch: 2, Quorum: true, Voters.Length: 1, HeldBack: > 0 } ? null : "not yet");
        Assert.Equal(9, (await survivor.KctlAsync("cluster", "status")).ExitCode);
        Assert.Equal(0, (await cluster.AttachAsync(survivor)).ExitCode);
        await spare.AttachAsync(survivor, "after");

        // The lost nodes start with empty disks, so they are new nodes with old names.
        foreach (LanNode node in lost)
        {
            await Until.SeenAsync(Timeout, $"{node.Name} is removed", async () =>
            {
                KctlResult removed = await survivor.KctlAsync("node", "remove", node.Name, "--force");
                return removed.ExitCode == 0 ? null : removed.Stderr;
            });
            node.Start();
        }

        await NodeLan.OneClusterAsync(cluster.Lan.Nodes, Timeout);
        await cluster.VotersAsync(3, Timeout);
        await AttachEverywhereAsync(cluster, 1);
        await cluster.NoDuplicatesAsync();
        await spare.AttachAsync(lost[0], "again");

        // The lost nodes may have used their reserves, so no address of these reserves may be allocated again.
        foreach (LanNode node in cluster.Lan.Nodes)
        {
            await Until.SeenAsync(Timeout, $"{node.Name} knows the lease that came out of the reserve", async () =>
                (await ReservedNetwork.SeenByAsync(node)).Leases.Any(l => l.Nic == "alone" && l.Address == alone) ? null : "not yet");
        }

        spare.HasNoDuplicates([.. lost.SelectMany(spare.ParkedOf)]);
        (await survivor.KctlAsync("cluster", "recover-finalize")).OrThrow();
        Assert.Null((await survivor.ClusterAsync()).HeldBack);
        await AttachEverywhereAsync(cluster, 1);
        await cluster.NoDuplicatesAsync();
    }

    [Trait("Category", "slow")]
    [Fact]
    public async Task Recovery_despite_a_running_majority_is_a_conflict_until_that_majority_loses_its_quorum()
    {
        await using VoterCluster cluster = await VoterCluster.StartAsync(3, 3, output);
        LanNode leader = await cluster.LeaderAsync();
        LanNode survivor = cluster.Lan.Nodes.Last(n => n != leader);
        LanNode[] others = [.. cluster.Lan.Nodes.Where(n => n != survivor)];
        await AttachEverywhereAsync(cluster, 1);
        await cluster.Lan.PartitionAsync(survivor);
        Assert.Equal(0, (await cluster.AttachAsync(others[0])).ExitCode);
        await survivor.TerminateAsync();
        Assert.Equal(0, (await RecoverAsync(survivor, "--lost", others[0].Name, "--lost", others[1].Name, "--yes")).ExitCode);
        survivor.Start();
        await survivor.AnswersAsync();
        Assert.Equal(0, (await cluster.AttachAsync(survivor)).ExitCode);
        await cluster.Lan.HealAsync();
        foreach (LanNode node in cluster.Lan.Nodes)
        {
            await Until.SeenAsync(Timeout, $"{node.Name} reports the conflict", async () =>
                (await node.StatusAsync()) is { Phase: "conflict" } ? null : "not yet");
        }

        // Both clusters still allocate addresses, independently of each other.
        Assert.Equal(0, (await cluster.AttachAsync(others[0])).ExitCode);
        Assert.Equal(0, (await cluster.AttachAsync(survivor)).ExitCode);
        Assert.Equal(1u, (await others[0].ClusterAsync()).Epoch);
        Assert.Equal(2u, (await survivor.ClusterAsync()).Epoch);
        await cluster.NoDuplicatesAsync();

        // The old majority loses its quorum. Its remaining node joins the recovered cluster and keeps its disk, its guests and their addresses.
        await others[1].KillAsync();
        Directory.Delete(others[1].DataDirectory, recursive: true);
        await Until.SeenAsync(Timeout, $"{others[0].Name} joins the recovered cluster", async () => (await others[0].ClusterAsync()).Epoch == 2 ? null : "not yet");
        Assert.True(Directory.Exists(Path.Combine(others[0].DataDirectory, "raft", "outgrown")));
        string[] told = [.. cluster.Told.Keys];
        await Until.SeenAsync(Timeout, "the recovered log knows every lease of the node", async () =>
        {
            string[] missing = [.. (await others[0].NicsAsync(VoterCluster.Network)).Where(n => n.Node == others[0].Name).Select(n => n.AttachmentId).Except(await LeasesAsync(survivor), StringComparer.Ordinal)!];
            return missing.Length == 0 ? null : string.Join(", ", missing);
        });
        Assert.Contains(await others[0].EventsAsync(), e => e.Type == "AddressAdopted");
        Assert.Equal(told.Length, cluster.Told.Count);
        Assert.Equal(0, (await cluster.AttachAsync(others[0])).ExitCode);
        Assert.Equal(0, (await cluster.AttachAsync(survivor)).ExitCode);
        await cluster.NoDuplicatesAsync();
    }

    private static async Task<IEnumerable<string>> LeasesAsync(LanNode node)
    {
        KctlResult ips = (await node.KctlAsync("get", "ips", "--network", VoterCluster.Network, "-o", "json")).OrThrow();
        return ips.Read(ApiJson.Default.NetworkAddresses).Leases.Select(l => l.AttachmentId);
    }

    private static async Task AttachEverywhereAsync(VoterCluster cluster, int each)
    {
        foreach (LanNode node in cluster.Lan.Nodes)
        {
            for (int i = 0; i < each; i++)
            {
                KctlResult attached = await cluster.AttachAsync(node);
                Assert.True(attached.ExitCode == 0, attached.ToString());
            }
        }
    }

    private static Task<CommandResult> RecoverAsync(LanNode node, params IReadOnlyList<string> arguments) =>
        Command.RunAsync(Binaries.Daemon, ["recover", "--data-dir", node.DataDirectory, .. arguments]);
}
