using Kcore.Daemon.Vms.Migration;
using Kcore.Daemon.Vms.Records;

namespace Kcore.Daemon.Tests.Vms.Migration;

public sealed class DepartureRulesTests
{
    [Fact]
    public void The_source_deletes_its_disks_only_after_the_receipt_of_the_target() => Assert.Equal([MoveNews.TakenOver], NewsThatLead(null, MoveStage.Done));

    [Fact]
    public void A_guest_that_was_sent_stays_only_if_nobody_can_hand_it_over() =>
        Assert.All([MoveStage.Sending, MoveStage.Asking], stage => Assert.Equal([MoveNews.Aborted], NewsThatLead(stage, MoveStage.TakingBack)));

    /// <param name="start">Null for any other stage.</param>
    private static IEnumerable<MoveNews> NewsThatLead(MoveStage? start, MoveStage end) =>
        from stage in Enum.GetValues<MoveStage>()
        from news in Enum.GetValues<MoveNews>()
        where stage == (start ?? stage) && stage != end && DepartureRules.Next(stage, isLive: true, news) == end
        select news;
}
