using Kcore.Daemon.Cluster;
using Kcore.Daemon.Findings;

namespace Kcore.Daemon.Tests.Cluster;

public sealed class ClusterFindingsTests
{
    [Fact]
    public void A_node_without_a_cluster_is_a_finding_with_the_reason()
    {
        Assert.Equal("not in a cluster yet", Assert.Single(ClusterFindings.Membership(ClusterState.Initial)).Text);

        Finding finding = Assert.Single(ClusterFindings.Membership(ClusterState.Initial with { Phase = ClusterPhase.Joining, Obstacle = "no member answers" }));

        Assert.Equal("not in a cluster: no member answers", finding.Text);
        Assert.Equal("this node is joining", finding.TextInCheck);
    }

    [Fact]
    public void A_member_with_a_conflict_is_a_finding_and_one_without_is_none()
    {
        ClusterState member = ClusterState.Initial with { Phase = ClusterPhase.Member };

        Assert.Empty(ClusterFindings.Membership(member));
        Assert.Equal("ClusterConflict: another cluster has the same key", Assert.Single(ClusterFindings.Membership(member with { Conflicts = ["another cluster has the same key"] })).Text);
    }
}
