using System.Collections.Immutable;
using Kcore.Daemon.Attachments;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Nics.Reserve;
using Kcore.Daemon.Tests.Attachments;

namespace Kcore.Daemon.Tests.Nics.Reserve;

public sealed class ReservePlannerTests
{
    private static readonly ReserveRecord Empty = ReserveRecord.New(Uid.NewRandom());
    private static readonly ReserveRecord Two = Empty.Told(new NetworkUid(1), [ReserveRecordTests.Grant(254, 7), ReserveRecordTests.Grant(253, 7)]);
    private static readonly ReserveRow Top = Two.Highest(new NetworkUid(1), null, _ => false)!;

    [Fact]
    public void A_reserve_that_is_not_full_is_asked_for_and_a_full_one_once_after_the_start()
    {
        Assert.Equal([new ReserveStep.Ask(new NetworkUid(1))], Plan(Empty, 2, confirmed: [1]));
        Assert.Equal([new ReserveStep.Ask(new NetworkUid(1))], Plan(Two, 2, confirmed: []));
        Assert.Empty(Plan(Two, 2, confirmed: [1]));
        Assert.Equal([new ReserveStep.Ask(new NetworkUid(1))], Plan(Two, 3, confirmed: [1]));
    }

    [Fact]
    public void A_nic_tells_the_log_itself_and_only_then_is_its_address_settled_and_another_asked_for()
    {
        ReserveRecord used = Two.Taken(Top, new AttachmentId(100));
        ReserveRow row = used.Rows[(new NetworkUid(1), Top.Address)];
        Assert.Empty(Plan(used, 2, [1], Nic(100, grant: 7)));
        Assert.Equal([new ReserveStep.Settle(row)], Plan(used, 2, [1], Nic(100, grant: null)));
        Assert.Equal([new ReserveStep.Ask(new NetworkUid(1))], Plan(used.Settled(row), 2, [1], Nic(100, grant: null)));
    }

    [Fact]
    public void The_address_of_a_nic_that_is_gone_is_burned()
    {
        ReserveRecord used = Two.Taken(Top, new AttachmentId(100));
        Assert.Equal([new ReserveStep.Return(used.Rows[(new NetworkUid(1), Top.Address)])], Plan(used, 2, [1]));
    }

    [Fact]
    public void Addresses_that_were_given_up_are_returned_and_no_others_are_requested()
    {
        ReserveRecord given = Two.GivenUp(new NetworkUid(1));
        Assert.Equal(given.Rows.Values.Select(r => new ReserveStep.Return(r)), Plan(given, 0, [1]));
    }

    [Fact]
    public void Of_a_network_that_is_not_known_the_log_is_asked_and_nothing_dropped()
    {
        Assert.Equal(
            [new ReserveStep.Ask(new NetworkUid(1))],
            ReservePlanner.Plan(Two, new Dictionary<NetworkUid, int>(), Set(), new HashSet<NetworkUid> { new(1) }).ToArray());
    }

    [Theory]
    [InlineData(0, 0, false)]
    [InlineData(2.9, 2.9, false)]
    [InlineData(0, 3, true)]
    [InlineData(0.3, 3600, true)]
    [InlineData(5.9, -1, false)]
    [InlineData(6, -1, true)]
    public void The_reserve_is_due_when_no_quorum_is_known_for_a_while_or_no_answer_came_for_longer(double waited, double without, bool isDue) =>
        Assert.Equal(isDue, ReservePolicy.IsDue(TimeSpan.FromSeconds(waited), without < 0 ? null : TimeSpan.FromSeconds(without)));

    private static AttachmentSet Set(params AttachmentRecord[] records) => new(records.ToImmutableSortedDictionary(r => r.Id, r => r));

    private static AttachmentSet Nic(UInt128 id, ulong? grant) => Set(AttachmentTableTests.Record(id, address: "10.250.0.254") with { Grant = grant });

    private static ReserveStep[] Plan(ReserveRecord book, int wanted, HashSet<UInt128> confirmed, AttachmentSet? nics = null) =>
        [.. ReservePlanner.Plan(book, new Dictionary<NetworkUid, int> { [new NetworkUid(1)] = wanted }, nics ?? Set(), confirmed.Select(id => new NetworkUid(id)).ToHashSet())];
}
