using Kcore.Daemon.Catalog.Facts;
using Kcore.Gossip;
using Kcore.Gossip.Wire;
using Kcore.Simulation.Engine;

namespace Kcore.Simulation.Gossip;

/// <summary>While the catalog changes all the time, digests hardly ever agree. Only a difference that lasts may be reported.</summary>
public sealed class ConstantChangeTests
{
    private static readonly TimeSpan ChangeInterval = TimeSpan.FromMilliseconds(50);

    /// <summary>The nodes that currently report a difference, each with the peer that it names.</summary>
    private readonly HashSet<(NodeId Node, NodeId Peer)> _reported = [];
    private int _reports;
    private int _streams;
    private int _changes;

    [Theory]
    [InlineData(10, 0)]
    [InlineData(100, 0)]
    [InlineData(60, 0.02)]
    public void A_healthy_cluster_reports_no_difference_and_opens_few_streams(int count, double loss)
    {
        const int Seconds = 20;
        GossipCluster cluster = Start(count);
        cluster.Network.Loss = loss;

        Change(cluster, Seconds);

        double streamRate = (double)_streams / count / Seconds;
        Assert.True(_reports == 0 && streamRate < 0.1, $"{_reports} reports, {streamRate:0.00} streams per node and second");
    }

    [Theory]
    [InlineData(10, true)]
    [InlineData(40, true)]
    [InlineData(40, false)]
    public void Nodes_that_stay_behind_are_reported_until_they_have_caught_up(int count, bool comparisonsArrive)
    {
        GossipCluster cluster = Start(count);
        FrameType[] facts = [FrameType.Delta, FrameType.Snapshot, FrameType.Floating];
        FrameType[] lost = comparisonsArrive ? facts : [.. facts, FrameType.Buckets, FrameType.Heads];
        cluster.Network.StreamFailure = 1;
        cluster.Network.Swallow = payload => Contains(payload, lost);

        Change(cluster, seconds: 15);
        Assert.All(cluster.Nodes, node => Assert.Contains(_reported, report => report.Node == node.Id));

        cluster.Network.StreamFailure = 0;
        cluster.Network.Swallow = null;
        Change(cluster, seconds: 60);
        Assert.Empty(_reported);
    }

    [Fact]
    public void One_fact_that_does_not_arrive_is_reported_while_all_others_do()
    {
        GossipCluster cluster = Start(40);
        SimulatedNode owner = cluster.Nodes[1];
        byte[] marker = "this fact is always lost"u8.ToArray();
        cluster.Network.StreamFailure = 1;
        cluster.Network.Swallow = payload => payload.Span.IndexOf(marker) >= 0;
        cluster.Put(owner, new LocalWrite("lost", (ushort)FactKind.Nic, marker));

        Change(cluster, seconds: 20);

        Assert.Contains(_reported, report => report.Node == owner.Id || report.Peer == owner.Id);
    }

    private static bool Contains(ReadOnlyMemory<byte> payload, FrameType[] types)
    {
        ReadOnlySpan<byte> rest = payload.Span;
        while (rest.Length > 0)
        {
            if (types.Contains((FrameType)rest[0]))
            {
                return true;
            }

            int length = (rest[1] << 8) | rest[2];
            rest = rest[(Frames.HeaderBytes + length)..];
        }

        return false;
    }

    private GossipCluster Start(int count)
    {
        var cluster = new GossipCluster(1, count) { Trace = null };
        cluster.StartAll();
        cluster.RunUntil(() => cluster.InSync() && cluster.AllSeeAll(), TimeSpan.FromMinutes(1), "a full view", TimeSpan.FromSeconds(1));
        foreach (SimulatedNode node in cluster.Nodes)
        {
            cluster.Put(node, new LocalWrite("node", (ushort)FactKind.Node, new byte[10]));
        }

        cluster.RunFor(TimeSpan.FromSeconds(15));
        cluster.Watch = Watch;
        return cluster;
    }

    /// <summary>The first node writes every second change, as the leader does for leases. The others rotate over all nodes.</summary>
    private void Change(GossipCluster cluster, int seconds)
    {
        TimeSpan end = cluster.Now + TimeSpan.FromSeconds(seconds);
        while (cluster.Now < end)
        {
            _changes++;
            int writer = _changes % 2 == 0 ? 0 : _changes / 2 % cluster.Nodes.Count;
            var write = new LocalWrite($"nic-{_changes % 7}", (ushort)FactKind.Nic, BitConverter.GetBytes(_changes));
            cluster.Put(cluster.Nodes[writer], write);
            cluster.RunFor(ChangeInterval);
        }
    }

    private void Watch(SimulatedNode node, GossipEffect effect)
    {
        switch (effect)
        {
            case GossipEffect.DigestDiverged diverged:
                _reports++;
                _reported.Add((node.Id, diverged.Peer));
                break;
            case GossipEffect.DigestAgreed agreed:
                _reported.Remove((node.Id, agreed.Peer));
                break;
            case GossipEffect.MemberChanged { After.IsActive: false } gone:
                _reported.Remove((node.Id, gone.After.Id));
                break;
            case GossipEffect.OpenStream:
                _streams++;
                break;
        }
    }
}
