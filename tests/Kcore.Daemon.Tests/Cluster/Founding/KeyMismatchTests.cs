using System.Net;
using Kcore.Daemon.Cluster.Discovery;
using Kcore.Daemon.Cluster.Founding;
using Kcore.Daemon.Tests.Catalog;
using Kcore.Gossip;

namespace Kcore.Daemon.Tests.Cluster.Founding;

public sealed class KeyMismatchTests
{
    private static readonly UInt128 Cluster = 77;
    private static readonly NodeId Here = new(1), There = new(2), Third = new(3);

    [Fact]
    public void A_node_that_had_this_key_before_or_is_alone_against_others_is_told_to_join()
    {
        Assert.StartsWith("node node-2 (192.0.2.2) is locked out", Find(decides: false, Members(MemberStatus.Dead)), StringComparison.Ordinal);
        Assert.StartsWith("node 192.0.2.2 (192.0.2.2) is locked out", Find(decides: false, new MembershipView(1, Here, [TestFacts.Member(Here), TestFacts.Member(Third)])), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(true, "the node at 192.0.2.2 has another key for this cluster: create a token on the one whose key is right")]
    [InlineData(false, "the cluster has moved to another key")]
    public void A_node_that_has_met_nobody_since_its_start_may_have_been_away(bool decides, string expected) =>
        Assert.StartsWith(expected, Find(decides, Members()), StringComparison.Ordinal);

    [Fact]
    public void Members_that_answer_nodes_with_the_key_and_other_clusters_are_no_mismatch()
    {
        Assert.Null(Find(true, Members(MemberStatus.Alive)));
        Assert.Null(Find(true, Members(MemberStatus.Dead), Heard(There) with { OtherFingerprints = "ours" }));
        Assert.Null(Find(true, Members(MemberStatus.Dead), Heard(There) with { ClusterId = 78 }));
        Assert.Null(Find(true, Members(MemberStatus.Dead), Heard(Here)));
    }

    private static string? Find(bool decides, MembershipView members, Announcement? heard = null) => KeyMismatch.Find(
        Cluster, members, [new Neighbour(new DiscoveredPeer(heard ?? Heard(There), [IPAddress.Parse("192.0.2.2")], "eth0", false), default)], f => f == "ours", decides);

    private static Announcement Heard(NodeId node) => new(node.Value, "theirs", Cluster, 1, false, 7946, 7947);

    private static MembershipView Members(params MemberStatus[] others) => new(1, Here,
        [TestFacts.Member(Here), .. others.Zip([There, Third], (status, node) => TestFacts.Member(node, status))]);
}
