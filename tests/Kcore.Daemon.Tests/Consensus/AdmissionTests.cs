using System.Net;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Cluster.Founding;
using Kcore.Daemon.Consensus.Voters;
using Kcore.Daemon.Tests.Catalog;
using Kcore.Daemon.Tests.Consensus.State;
using Kcore.Gossip;
using Kcore.Raft;

namespace Kcore.Daemon.Tests.Consensus;

/// <summary>Nodes whose version is too old for the cluster.</summary>
public sealed class AdmissionTests
{
    private static readonly UInt128 Store = Commands.Id(70);
    private static readonly NodeSoftware Present = new(FeatureLevel.Current, "0.5.0");

    [Fact]
    public async Task A_node_before_the_last_release_is_not_admitted_even_if_it_could_read_the_log()
    {
        await using var node = new LoneNode();
        await node.StartAsync();
        var request = new JoinRequest("node-b", Store, new NodeSoftware(FeatureLevel.Oldest - 1, "0.3.0"));
        Assert.InRange(node.Catalog.Current.Current.View.LogLevel, 0, request.Software.Level);

        JoinRefusal? refusal = await node.Consensus.AdmitAsync(TestFacts.B, request, default);

        Assert.Equal(RefusalReason.VersionTooOld, refusal?.Reason);
        Assert.EndsWith(
            $"needed: {FeatureLevel.Oldest}); upgrade kcored on node-b, it then joins by itself", refusal?.Text, StringComparison.Ordinal);
        Assert.Null(
            await node.Consensus.AdmitAsync(TestFacts.B, request with { Software = new NodeSoftware(FeatureLevel.Oldest, "0.4.0") }, default));
    }

    [Fact]
    public async Task A_node_that_cannot_read_the_log_is_not_admitted_and_joins_after_its_upgrade()
    {
        await using var node = new LoneNode();
        await node.StartAsync();
        ulong index = node.Consensus.Status!.AppliedIndex;
        ReadOnlyMemory<byte> level = FactCodec.Encode(new LogLevelFact(FeatureLevel.Current));
        var write = new LocalWrite(FactKeys.LogLevel, (ushort)FactKind.LogLevel, level, Version: index + 1);
        await node.Cluster.PutClusterAsync(new GossipInput.PutCluster(index, index + 1, 1, [write]), default);
        await node.Catalog.Current.WhenAsync(s => s.View.LogLevel == FeatureLevel.Current, default).WaitAsync(TimeSpan.FromSeconds(30));

        JoinRefusal? refusal = await node.Consensus.AdmitAsync(
            TestFacts.B, new JoinRequest("node-b", Store, new NodeSoftware(FeatureLevel.Oldest, "0.4.0")), default);
        Assert.Contains("upgrade kcored on node-b", refusal?.Text, StringComparison.Ordinal);
        Assert.Contains($"(feature level {FeatureLevel.Oldest}, needed: {FeatureLevel.Current})", refusal?.Text, StringComparison.Ordinal);
        Assert.Equal(RefusalReason.VersionTooOld, refusal?.Reason);
        Assert.Single(node.Catalog.Current.Current.View.Admissions);

        Assert.Null(await node.Consensus.AdmitAsync(TestFacts.B, new JoinRequest("node-b", Store, Present), default));
    }

    [Fact]
    public async Task A_second_node_of_a_name_is_refused_without_an_entry_of_the_log_and_with_the_command_that_frees_the_name()
    {
        await using var node = new LoneNode();
        await node.StartAsync();
        Assert.Null(await node.Consensus.AdmitAsync(TestFacts.B, new JoinRequest("h5", Store, Present), default));
        await node.Catalog.Current.WhenAsync(s => s.View.Admissions.Length == 2, default).WaitAsync(TimeSpan.FromSeconds(30));
        ulong before = node.Consensus.Status!.AppliedIndex;

        JoinRefusal? refusal = await node.Consensus.AdmitAsync(
            TestFacts.C, new JoinRequest("h5", Commands.Id(71), Present), default);

        Assert.Contains("kctl node remove h5", refusal?.Text, StringComparison.Ordinal);
        Assert.Equal(RefusalReason.NameTaken, refusal?.Reason);
        Assert.Equal(before, node.Consensus.Status!.AppliedIndex);
        Assert.Null(await node.Consensus.AdmitAsync(TestFacts.B, new JoinRequest("h5", Store, Present), default));
    }

    [Fact]
    public void Only_a_node_that_can_read_all_of_the_log_is_given_it()
    {
        var member = new MemberId(TestFacts.B.Value, Store);
        var fact = new NodeFact("node-b", IPAddress.Loopback, false, "0.1.0", 1500, "eth0", false, Store) { Level = 1 };

        Assert.True(VoterLoop.IsReady(member, MemberStatus.Alive, fact, 1));
        Assert.False(VoterLoop.IsReady(member, MemberStatus.Alive, fact, 2));
        Assert.False(VoterLoop.IsReady(member, MemberStatus.Alive, null, 0));
        Assert.False(VoterLoop.IsReady(member, MemberStatus.Suspect, fact, 1));
        Assert.False(VoterLoop.IsReady(member, MemberStatus.Alive, fact with { Store = 1 }, 1));
    }
}
