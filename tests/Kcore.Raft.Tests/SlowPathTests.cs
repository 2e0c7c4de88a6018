namespace Kcore.Raft.Tests;

/// <summary>The messages of the leader stop for a while, again and again, as behind a full uplink.</summary>
public sealed class SlowPathTests
{
    private readonly Room _room = new(3);

    public SlowPathTests()
    {
        _room.Elect(1);
        _room.Tick(6);
    }

    [Fact]
    public void A_leader_on_a_slow_path_outlasts_gaps_above_the_election_timeout()
    {
        Gaps(6, 6, 15, 15, 15, 15);

        Assert.Equal(RaftRole.Leader, _room[1].Role);
        Assert.DoesNotContain(_room.Sent, message => message is RaftMessage.VoteRequest && message.From != Members.Id(1));
    }

    [Theory]
    [InlineData(1, 0, 20)]
    [InlineData(5, 0, 30)]
    [InlineData(5, 300, 20)]
    public void Only_repeated_and_recent_gaps_delay_the_election_after_a_crash(int gaps, int calmTicks, int ticksMax)
    {
        Gaps([.. Enumerable.Repeat(6, gaps)]);
        _room.Tick(calmTicks);

        _room.IsLost = message => message.From == Members.Id(1) || message.To == Members.Id(1);
        _room.Tick(ticksMax);

        Assert.Contains(_room.Sent, message => message is RaftMessage.VoteRequest && message.From != Members.Id(1));
        Assert.NotEqual(RaftRole.Leader, _room[1].Role);
    }

    private void Gaps(params int[] lengths)
    {
        foreach (int ticks in lengths)
        {
            _room.IsLost = message => message.From == Members.Id(1);
            _room.Tick(ticks);
            _room.IsLost = _ => false;
            _room.Tick(6);
        }
    }
}
