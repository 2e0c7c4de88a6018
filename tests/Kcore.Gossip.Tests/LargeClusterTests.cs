using Kcore.Gossip.Wire;

namespace Kcore.Gossip.Tests;

public sealed class LargeClusterTests
{
    private static readonly TimeSpan Step = TimeSpan.FromMilliseconds(100);

    private readonly LoneCore _node = new(new GossipOptions { IsReport = entry => entry.Key == "report" });
    private ulong _version;

    public LargeClusterTests()
    {
        foreach (int member in Enumerable.Range(2, 99))
        {
            _node.Receive(2, Frames.Member(LoneCore.Peer(member), null));
        }

        _node.Run(TimeSpan.FromSeconds(5), _ => true);
    }

    [Fact]
    public void The_time_before_the_second_probe_counts_towards_the_verdict()
    {
        NodeId crashed = LoneCore.Id(50);
        List<(TimeSpan At, GossipEffect Effect)> all = _node.Run(TimeSpan.FromMinutes(2), member => member != crashed);
        TimeSpan pinged = all.First(e => e.Effect is GossipEffect.Send send && send.To == crashed).At;

        // The direct pings take 0.2 s, and the shortest suspicion among 100 members 3.5 s.
        Assert.Equal((1.7, 3.7), (SecondsUntil(MemberStatus.Suspect), SecondsUntil(MemberStatus.Dead)));

        double SecondsUntil(MemberStatus status) =>
            (all.First(e => e.Effect is GossipEffect.MemberChanged change && change.After.Status == status).At - pinged).TotalSeconds;
    }

    [Fact]
    public void A_single_report_is_relayed_at_once_and_so_is_another_fact_among_many_reports()
    {
        Assert.True(IsRelayed("report"));
        Assert.InRange(Enumerable.Range(0, 50).Count(_ => IsRelayed("report")), 9, 11);
        Assert.All(Enumerable.Range(0, 5), _ => Assert.True(IsRelayed("nic")));
    }

    [Fact]
    public void Reports_that_never_end_delay_a_repair_by_ten_seconds()
    {
        TimeSpan began = _node.Now;
        do
        {
            IsRelayed("report");
            IsRelayed("report");
            IsRelayed("report");
            _node.Receive(3, Frames.Ping(1, LoneCore.Id(1), new StateDigest(_node.Core.CatalogDigest, 0, 0, 0)));
        }
        while (!_node.Kinds().Contains(FrameType.Buckets) && _node.Now - began < TimeSpan.FromMinutes(1));

        Assert.InRange((_node.Now - began).TotalSeconds, 10, 12);
    }

    private bool IsRelayed(string key)
    {
        _node.Receive(2, LoneCore.Delta(2, 1, _version, ++_version, LoneCore.Entry(2, key, _version)));
        return _node.Run(Step, _ => true)
            .Exists(e => e.Effect is GossipEffect.Send send && LoneCore.Unpack(send).Exists(f => f.Type == FrameType.Delta));
    }
}
