using Kcore.Daemon.Vms.HighAvailability;
using Kcore.Gossip;
using static Kcore.Daemon.Tests.Catalog.TestFacts;

namespace Kcore.Daemon.Tests.Vms.HighAvailability;

public sealed class ReplicaReviewTests
{
    private ReplicaReview _review = new();
    private TimeSpan _now;

    [Fact]
    public void A_network_fault_counts_after_30_seconds_and_ends_with_the_repair()
    {
        Check(B, 6, network: "no carrier");
        Assert.Null(_review.LastingFaultOf(B));
        Check(B, 1, network: "no carrier");
        Assert.Equal("no carrier", _review.LastingFaultOf(B));
        Assert.Null(_review.LastingFaultOf(C));
        Check(B, 1);
        Assert.Null(_review.LastingFaultOf(B));
    }

    [Theory]
    [InlineData(1, "no carrier")]
    [InlineData(12, null)]
    public void A_loose_cable_counts_unless_its_faults_are_rare(int goodChecks, string? expected)
    {
        for (int i = 0; i < 10; i++)
        {
            Check(B, goodChecks);
            Check(B, 1, network: "no carrier");
        }

        Assert.Equal(expected, _review.LastingFaultOf(B));
    }

    [Fact]
    public void Checks_in_quick_succession_count_once()
    {
        for (int i = 0; i < 20; i++)
        {
            _review = _review.AfterCheck(B, "no carrier", null, TimeSpan.FromMilliseconds(200 * i));
        }

        Assert.Null(_review.LastingFaultOf(B));
    }

    [Fact]
    public void A_replica_does_not_return_to_a_node_whose_dry_runs_have_failed_for_minutes()
    {
        Check(B, 24, obstacle: "no memory");
        Assert.Null(_review.LastingFaultOf(B));
        Check(B, 24, obstacle: "no memory");
        Assert.Equal("no memory", _review.LastingFaultOf(B));
        Check(C, 1, obstacle: "no memory");
        Assert.Null(_review.LastingFaultOf(C));
        Assert.Equal((true, false), (_review.Avoids(B, _now), _review.Avoids(C, _now)));
    }

    [Fact]
    public void A_node_that_has_refused_the_replica_is_avoided_for_a_day()
    {
        Check(C, 1);
        _review = _review.AfterRefusals([C], _now);
        Check(B, 1);
        Assert.True(_review.Avoids(C, _now + TimeSpan.FromHours(23)));
        Assert.False(_review.Avoids(C, _now + TimeSpan.FromHours(25)));
    }

    [Theory]
    [InlineData(24, true)]
    [InlineData(400, false)]
    public void Three_losses_in_ten_minutes_make_a_node_unreliable_but_end_no_replica(int seconds, bool isUnreliable)
    {
        for (int i = 0; i < 3; i++)
        {
            _now += TimeSpan.FromSeconds(seconds);
            _review = _review.AfterLoss(B, _now);
        }

        Assert.Equal(isUnreliable, _review.UnreliabilityOf(B, "node-b", _now) is not null);
        Assert.Null(_review.LastingFaultOf(B));
    }

    private void Check(NodeId peer, int count, string? network = null, string? obstacle = null)
    {
        for (int i = 0; i < count; i++)
        {
            _now += ProtectionVerdict.Interval;
            _review = _review.AfterCheck(peer, network, obstacle, _now);
        }
    }
}
