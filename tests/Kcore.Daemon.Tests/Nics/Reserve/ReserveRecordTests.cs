using System.Net;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Consensus.State;
using Kcore.Daemon.Nics.Reserve;

namespace Kcore.Daemon.Tests.Nics.Reserve;

public sealed class ReserveRecordTests
{
    private static readonly ReserveRecord Two = ReserveRecord.New(Uid.NewRandom()).Told(new NetworkUid(1), [Grant(254, 7), Grant(253, 7)]);

    internal static ParkedAddress Grant(byte last, ulong index) => new(new IPAddress([10, 250, 0, last]), index);

    internal static uint Number(byte last) => Ipv4.ToNumber(new IPAddress([10, 250, 0, last]));

    [Fact]
    public void The_highest_address_goes_first_and_each_once()
    {
        ReserveRow first = Two.Highest(new NetworkUid(1), null, _ => false)!;
        Assert.Equal(Number(254), first.Address);
        ReserveRecord left = Two.Taken(first, new AttachmentId(100));
        Assert.Equal(Number(253), left.Highest(new NetworkUid(1), null, _ => false)!.Address);
        ReserveRecord none = left.Taken(left.Highest(new NetworkUid(1), null, _ => false)!, new AttachmentId(101));
        Assert.Null(none.Highest(new NetworkUid(1), null, _ => false));
        Assert.Null(none.Highest(new NetworkUid(2), null, _ => false));
        Assert.False(none.HasAny(new NetworkUid(1)));
        Assert.Equal(2, none.CountOf(new NetworkUid(1)));
    }

    [Fact]
    public void An_address_that_is_seen_in_use_is_not_offered_whatever_the_record_says()
    {
        Assert.Equal(Number(253), Two.Highest(new NetworkUid(1), null, a => a == Number(254))!.Address);
        Assert.Null(Two.Highest(new NetworkUid(1), Number(254), a => a == Number(254)));
        Assert.Null(Two.Highest(new NetworkUid(1), Number(9), _ => false));
    }

    [Fact]
    public void A_used_address_is_not_offered_again_by_an_answer_of_the_log_that_does_not_know_yet()
    {
        ReserveRecord used = Two.Taken(Two.Highest(new NetworkUid(1), null, _ => false)!, new AttachmentId(100)).Told(new NetworkUid(1), [Grant(254, 7), Grant(253, 7)]);
        Assert.Equal(Number(253), used.Highest(new NetworkUid(1), null, _ => false)!.Address);
        Assert.Equal(ReserveUse.Used, used.Rows[(new NetworkUid(1), Number(254))].Use);

        // The address also stays used if the log no longer has the grant.
        Assert.Equal(ReserveUse.Used, used.Told(new NetworkUid(1), [Grant(253, 7)]).Rows[(new NetworkUid(1), Number(254))].Use);
    }

    [Fact]
    public void An_address_that_was_given_up_stays_so_until_the_log_has_ended_the_grant()
    {
        ReserveRecord given = Two.GivenUp(new NetworkUid(1));
        Assert.False(given.HasAny(new NetworkUid(1)));
        Assert.False(given.Told(new NetworkUid(1), [Grant(254, 7), Grant(253, 7)]).HasAny(new NetworkUid(1)));
        ReserveRecord told = given.Told(new NetworkUid(1), [Grant(253, 7)]);
        Assert.Equal(Number(253), Assert.Single(told.Rows.Values).Address);

        // The address was granted again, so the previous grant has ended.
        Assert.Equal(Number(253), told.Told(new NetworkUid(1), [Grant(253, 9)]).Highest(new NetworkUid(1), null, _ => false)!.Address);
    }

    [Fact]
    public void An_answer_that_no_log_gives_does_no_harm()
    {
        ReserveRecord told = ReserveRecord.New(Uid.NewRandom()).Told(new NetworkUid(1), [Grant(254, 7), Grant(254, 9), Grant(253, 0), Grant(252, ulong.MaxValue)]);
        Assert.Equal((Number(254), 9ul), (Assert.Single(told.Rows.Values).Address, told.Rows.Values.Single().GrantIndex));
    }

    [Fact]
    public void What_is_used_can_not_be_given_up()
    {
        ReserveRecord book = Two.Taken(Two.Highest(new NetworkUid(1), null, _ => false)!, new AttachmentId(100)).GivenUp(new NetworkUid(1));
        Assert.Equal([ReserveUse.GivenUp, ReserveUse.Used], book.Rows.Values.Select(r => r.Use));
    }

    [Fact]
    public void What_the_log_does_not_have_any_more_is_not_used()
    {
        // The disk of this node is an old copy. The address was used and released after the copy was made.
        Assert.Equal(Number(253), Assert.Single(Two.Told(new NetworkUid(1), [Grant(253, 7)]).Rows.Values).Address);
        Assert.Empty(Two.Told(new NetworkUid(1), []).Rows);
        Assert.Equal(2, Two.Told(new NetworkUid(2), []).Rows.Count);
    }
}
