using FsCheck;
using FsCheck.Fluent;
using Kcore.Daemon.Cluster.Founding;

namespace Kcore.Daemon.Tests.Cluster.Founding;

public sealed class MeetingRuleTests
{
    private static readonly UInt128 Small = 1;
    private static readonly UInt128 Large = (UInt128.One << 127);

    [Theory]
    [InlineData(true, true, nameof(MeetingOutcome.Nothing), nameof(MeetingOutcome.Yield))]
    [InlineData(true, false, nameof(MeetingOutcome.Yield), nameof(MeetingOutcome.Nothing))]
    [InlineData(false, true, nameof(MeetingOutcome.Nothing), nameof(MeetingOutcome.Yield))]
    [InlineData(false, false, nameof(MeetingOutcome.Conflict), nameof(MeetingOutcome.Conflict))]
    public void A_virgin_yields_to_one_that_is_not_and_of_two_virgins_the_larger_yields(bool smallVirgin, bool largeVirgin, string small, string large)
    {
        Assert.Equal(small, MeetingRule.Decide(new(Small, !smallVirgin), new(Large, !largeVirgin)).ToString());
        Assert.Equal(large, MeetingRule.Decide(new(Large, !largeVirgin), new(Small, !smallVirgin)).ToString());
    }

    [Fact]
    public void A_node_with_a_token_moves_only_to_the_named_cluster_and_nobody_moves_to_it()
    {
        Standing mover = new(Small, IsInUse: true, Moves: true), empty = new(Large, IsInUse: false);

        Assert.Equal(MeetingOutcome.Yield, MeetingRule.Decide(mover, empty, isNamed: true));
        Assert.Equal(MeetingOutcome.Nothing, MeetingRule.Decide(mover, empty with { IsInUse = true }));
        Assert.Equal(MeetingOutcome.Nothing, MeetingRule.Decide(empty, mover));
        Assert.Equal(MeetingOutcome.Nothing, MeetingRule.Decide(mover, empty with { Moves = true }, isNamed: true));
        Assert.Equal(MeetingOutcome.Nothing, MeetingRule.Decide(mover with { Moves = false }, empty, isNamed: true));
    }

    [Fact]
    public void Several_voters_outrank_a_smaller_id_unless_the_other_node_compares_only_ids()
    {
        Standing three = new(Large, IsInUse: false, Voters: 3), spare = new(Small, IsInUse: false);

        Assert.Equal(MeetingOutcome.Nothing, MeetingRule.Decide(three, spare));
        Assert.Equal(MeetingOutcome.Yield, MeetingRule.Decide(spare, three));
        Assert.Equal(MeetingOutcome.Yield, MeetingRule.Decide(three, spare with { Voters = 0 }));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_cluster_has_nothing_to_decide_with_itself(bool virgin) =>
        Assert.Equal(MeetingOutcome.Nothing, MeetingRule.Decide(new(Small, !virgin), new(Small, virgin)));

    [Fact]
    public void Two_clusters_never_both_yield_and_always_agree_on_a_conflict() =>
        Prop.ForAll(Clusters(2), pair =>
        {
            MeetingOutcome mine = Decide(pair[0], pair[1]);
            MeetingOutcome theirs = Decide(pair[1], pair[0]);
            return (mine, theirs) is (MeetingOutcome.Yield, MeetingOutcome.Nothing) or (MeetingOutcome.Nothing, MeetingOutcome.Yield)
                or (MeetingOutcome.Conflict, MeetingOutcome.Conflict);
        }).QuickCheckThrowOnFailure();

    [Fact]
    public void Yielding_never_goes_in_a_circle_so_any_number_of_clusters_ends_in_one_or_in_a_conflict() =>
        Prop.ForAll(Clusters(8), clusters =>
        {
            List<Standing> left = [.. clusters];
            while (left.FirstOrDefault(c => left.Any(o => Decide(c, o) == MeetingOutcome.Yield)) is var yields && yields.Id != UInt128.Zero)
            {
                // A cluster may yield only if there is another one that does not have to yield itself.
                Assert.Contains(left, o => left.All(x => Decide(o, x) != MeetingOutcome.Yield));
                left.Remove(yields);
            }

            return left.Count == Math.Max(1, clusters.Count(c => c.IsInUse));
        }).QuickCheckThrowOnFailure();

    [Theory]
    [InlineData(1, false, 1, true, MeetingOutcome.Nothing)]
    [InlineData(1, false, 2, true, MeetingOutcome.Follow)]
    [InlineData(1, false, 2, false, MeetingOutcome.Follow)]
    [InlineData(1, true, 2, true, MeetingOutcome.Conflict)]
    [InlineData(2, true, 1, true, MeetingOutcome.Conflict)]
    [InlineData(2, true, 1, false, MeetingOutcome.Nothing)]
    [InlineData(2, false, 1, false, MeetingOutcome.Nothing)]
    public void Of_two_epochs_of_one_cluster_the_older_follows_unless_it_decides(uint mine, bool mineDecides, uint other, bool otherDecides, object outcome) =>
        Assert.Equal((MeetingOutcome)outcome, MeetingRule.DecideEpochs(mine, mineDecides, other, otherDecides));

    [Fact]
    public void A_node_that_a_later_epoch_has_replaced_follows_it_in_spite_of_a_quorum()
    {
        Assert.Equal(MeetingOutcome.Follow, MeetingRule.DecideEpochs(1, true, 2, true, isReplaced: true));
        Assert.Equal(MeetingOutcome.Nothing, MeetingRule.DecideEpochs(2, true, 1, false, isReplaced: true));
    }

    private static MeetingOutcome Decide(Standing mine, Standing other) => MeetingRule.Decide(mine, other);

    private static Arbitrary<Standing[]> Clusters(int count) =>
        (from ids in Gen.ArrayOf(ArbMap.Default.GeneratorFor<UInt128>(), count)
         from virgin in Gen.ArrayOf(ArbMap.Default.GeneratorFor<bool>(), count)
         from voters in Gen.ArrayOf(Gen.Choose(1, 3), count)
         where ids.Append(UInt128.Zero).Distinct().Count() == count + 1
         select ids.Select((id, i) => new Standing(id, !virgin[i], voters[i])).ToArray()).ToArbitrary();

    [Fact]
    public void Of_two_clusters_without_addresses_the_younger_one_dissolves()
    {
        var founded = new DateTimeOffset(2027, 1, 1, 0, 0, 0, TimeSpan.Zero);
        foreach (int seconds in Enumerable.Range(1, 100))
        {
            (UInt128 older, UInt128 younger) = (MeetingRule.NewClusterId(founded), MeetingRule.NewClusterId(founded.AddSeconds(seconds)));

            Assert.Equal(MeetingOutcome.Nothing, MeetingRule.Decide(new(older, false), new(younger, false)));
            Assert.Equal(MeetingOutcome.Yield, MeetingRule.Decide(new(younger, false), new(older, false)));
        }
    }

    [Theory]
    [InlineData(1u, 2u, 2u, 1u, true)]
    [InlineData(2u, 1u, 1u, 2u, false)]
    [InlineData(1u, 2u, 2u, 3u, false)]
    [InlineData(1u, 3u, 2u, 1u, false)]
    public void Of_two_nodes_with_the_token_of_each_other_the_older_one_stays(uint mine, uint target, uint other, uint theirs, bool stays)
    {
        MeetingOutcome outcome = MeetingRule.Decide(Moving(mine, target), Moving(other, theirs), isNamed: target == other);
        Assert.Equal(stays ? MeetingOutcome.Stay : MeetingOutcome.Nothing, outcome);

        static Standing Moving(uint id, uint to) => HelloMessage.Decode(
            new HelloMessage("node", new(id, 1), Virgin: true, new(1, 7946)) { Moves = true, Target = to }.Encode()).Standing;
    }
}
