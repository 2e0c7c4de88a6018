using System.Collections.Immutable;
using Kcore.Daemon.Consensus.Voters;
using Kcore.Raft;

namespace Kcore.Daemon.Tests.Consensus.Voters;

// The text "mbbmm" has the site of each of the nodes 1 to 5. A capital letter is a node in maintenance, and w is a remote witness.
public sealed partial class VoterPolicyTests
{
    [Theory]
    [InlineData("mbbmm", "123 +45", "124 +35")] // the main office has grown
    [InlineData("bbmmm", "123 +45", "134 +25")] // the leader keeps its vote
    [InlineData("aabbw", "123 +45", "135 +24")] // the witness decides between equal sites
    [InlineData("aabb", "123 +4", null)]
    [InlineData("abcaabc", "12346 +57", null)] // racks, of which each may fail
    [InlineData("mmmmm", "123 +45", null)]
    [InlineData("mMbbm", "123 +45", "135 +24")] // the vote of a drained node stays at its site
    [InlineData("mMbbM", "134 +25", null)] // a drained node gets no vote for its site
    [InlineData("mmbbmm", "123 +4", "123 +45")]
    public void The_side_with_more_nodes_keeps_the_quorum_if_a_line_fails(string sites, string configuration, string? expected) =>
        Assert.Equal(expected, DecideAt(Situation(configuration, At(sites)) with { SinceSiteChange = Long }));

    [Fact]
    public void The_larger_site_has_a_spare() =>
        Assert.Equal("12345 +68", DecideAt(Situation("12345 +67", At("mmmbbbbmm")) with { SinceSiteChange = Long }));

    [Fact]
    public void A_site_that_has_just_changed_moves_no_vote_but_decides_who_gets_a_free_one()
    {
        Assert.Null(DecideAt(Situation("123 +45", At("mbbmm")) with { SinceSiteChange = Rules.SitesSteadyFor - Second }));
        Assert.Equal("135 +24", DecideAt(Situation("123 +45", At("mMbbm"))));
    }

    [Fact]
    public void The_sites_are_steady_from_their_last_change()
    {
        var clock = new SiteClock();
        Assert.Equal(TimeSpan.Zero, clock.Observe(At("mmb"), mayBeStale: false, Long));
        Assert.Equal(Long, clock.Observe(At("mmb"), mayBeStale: false, 2 * Long));
        Assert.Equal(TimeSpan.Zero, clock.Observe(At("mnb"), mayBeStale: false, 3 * Long));
        Assert.Equal(TimeSpan.Zero, clock.Observe(At("mnb"), mayBeStale: true, 4 * Long));
        clock.Reset();
        Assert.Equal(TimeSpan.Zero, clock.Observe(At("mnb"), mayBeStale: false, 5 * Long));
    }

    [Theory]
    [InlineData("wmm", 2)]
    [InlineData("bmm", 2)]
    [InlineData("wab", 2)]
    [InlineData("wMm", 3)]
    [InlineData("Mwm", 3)]
    [InlineData("wMM", null)]
    [InlineData("mmw", null)]
    [InlineData("abc", null)]
    public void The_leadership_leaves_a_remote_site(string sites, int? successor) =>
        Assert.Equal(successor is null ? null : Member(successor.Value), VoterPolicy.Successor(Situation("123", At(sites)), Rules)?.To);

    [Fact]
    public void A_witness_in_the_LAN_of_the_servers_may_lead() =>
        Assert.Null(VoterPolicy.Successor(Situation("123", Node(1) with { IsWitness = true }, Node(2), Node(3)), Rules));

    [Theory]
    [InlineData("mbbmm", "the site m has 3 of 5 nodes, but 1 of 3 votes: if its line fails, it loses the quorum")]
    [InlineData("aabbw", "the site a has 2 of 5 nodes, but 2 of 3 votes: if its line fails, the other sites lose the quorum")]
    [InlineData("mmbbm", null)]
    public void The_finding_names_the_line(string sites, string? text) =>
        Assert.Equal(text, new SiteVotes(At(sites)).Risk([Member(1), Member(2), Member(3)]));

    [Fact]
    public void Every_layout_of_three_sites_comes_to_rest_without_a_risk()
    {
        var random = new Random(1);
        for (int round = 0; round < 500; round++)
        {
            string sites = new(random.GetItems("aaabbc".AsSpan(), random.Next(3, 10)));
            VoterSituation situation = Situation(sites.Length < 7 ? "123" : "12345", At(sites)) with { SinceSiteChange = Long };
            for (int step = 0; step < 10; step++)
            {
                Configuration next = VoterPolicy.Decide(situation, Rules)?.Target ?? situation.Configuration;
                situation = situation with { Configuration = next };
            }

            Assert.True(VoterPolicy.Decide(situation, Rules) is null, sites);
            Assert.True(new SiteVotes(situation.Nodes).Risk(situation.Configuration.Voters) is null, sites);
        }
    }

    private static ImmutableArray<VoterNode> At(string sites) =>
    [
        .. sites.Select((site, i) => Node(i + 1) with
        {
            Site = $"{char.ToLowerInvariant(site)}",
            InMaintenance = char.IsUpper(site),
            IsWitness = site == 'w',
        }),
    ];

    private static string? DecideAt(VoterSituation situation) =>
        VoterPolicy.Decide(situation, Rules) is { } decision ? Show(decision.Target) : null;
}
