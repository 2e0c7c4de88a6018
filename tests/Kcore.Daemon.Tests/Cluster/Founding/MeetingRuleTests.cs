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
        Assert.Equal(small, MeetingRule.Decide(Small, smallVirgin, Large, largeVirgin).ToString());
        Assert.Equal(large, MeetingRule.Decide(Large, largeVirgin, Small, smallVirgin).ToString());
    }

    [Fact]
    public void A_node_with_a_token_moves_also_to_a_cluster_with_a_larger_id()
    {
        Assert.Equal(MeetingOutcome.Yield, MeetingRule.Decide(Small, true, Large, true, mineMoves: true));
        Assert.Equal(MeetingOutcome.Nothing, MeetingRule.Decide(Large, true, Small, true, otherMoves: true));
        Assert.Equal(MeetingOutcome.Nothing, MeetingRule.Decide(Small, false, Large, true, mineMoves: true));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_cluster_has_nothing_to_decide_with_itself(bool virgin) =>
        Assert.Equal(MeetingOutcome.Nothing, MeetingRule.Decide(Small, virgin, Small, !virgin));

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
            List<(UInt128 Id, bool Virgin, bool Moves)> left = [.. clusters];
            while (left.FirstOrDefault(c => left.Any(o => Decide(c, o) == MeetingOutcome.Yield)) is var yields && yields.Id != UInt128.Zero)
            {
                // A cluster may yield only if there is another one that does not have to yield itself.
                Assert.Contains(left, o => left.All(x => Decide(o, x) != MeetingOutcome.Yield));
                left.Remove(yields);
            }

            return left.Count == Math.Max(1, clusters.Count(c => !c.Virgin));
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

    private static MeetingOutcome Decide((UInt128 Id, bool Virgin, bool Moves) mine, (UInt128 Id, bool Virgin, bool Moves) other) =>
        MeetingRule.Decide(mine.Id, mine.Virgin, other.Id, other.Virgin, mine.Moves, other.Moves);

    private static Arbitrary<(UInt128 Id, bool Virgin, bool Moves)[]> Clusters(int count) =>
        (from ids in Gen.ArrayOf(ArbMap.Default.GeneratorFor<UInt128>(), count)
         from virgin in Gen.ArrayOf(ArbMap.Default.GeneratorFor<bool>(), count)
         from moves in Gen.ArrayOf(ArbMap.Default.GeneratorFor<bool>(), count)
         where ids.Append(UInt128.Zero).Distinct().Count() == count + 1
         select ids.Select((id, i) => (Id: id, Virgin: virgin[i], Moves: moves[i])).ToArray()).ToArbitrary();

    [Fact]
    public void Of_two_clusters_without_addresses_the_younger_one_dissolves()
    {
        var founded = new DateTimeOffset(2027, 1, 1, 0, 0, 0, TimeSpan.Zero);
        foreach (int seconds in Enumerable.Range(1, 100))
        {
            (UInt128 older, UInt128 younger) = (MeetingRule.NewClusterId(founded), MeetingRule.NewClusterId(founded.AddSeconds(seconds)));

            Assert.Equal(MeetingOutcome.Nothing, MeetingRule.Decide(older, true, younger, true));
            Assert.Equal(MeetingOutcome.Yield, MeetingRule.Decide(younger, true, older, true));
        }
    }
}
