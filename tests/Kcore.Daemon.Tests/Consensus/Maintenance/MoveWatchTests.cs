using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Consensus.Maintenance;
using Kcore.Daemon.Consensus.State;
using static Kcore.Daemon.Tests.Catalog.TestFacts;

namespace Kcore.Daemon.Tests.Consensus.Maintenance;

public sealed class MoveWatchTests
{
    private static readonly CatalogView Pending = CatalogViewBuilder.Build([Move(70, 5, begun: 10)]);

    [Fact]
    public void A_preparation_that_nobody_completes_is_given_up_after_an_hour_and_not_before()
    {
        var watch = new MoveWatch();
        Assert.Empty(watch.Due(Pending, TimeSpan.FromHours(5)));
        Assert.Empty(watch.Due(Pending, TimeSpan.FromHours(5.99)));
        Assert.Equal(new ConsensusCommand.AbortMove(new MoveId(70)), Assert.Single(watch.Due(Pending, TimeSpan.FromHours(6))));
    }

    [Fact]
    public void The_NICs_of_a_moving_VM_wait_until_its_disk_was_copied()
    {
        var watch = new MoveWatch();
        CatalogView With(VmState state) => CatalogViewBuilder.Build([Move(70, 5, begun: 10), Vm(A, VmFact(1, "web-01", state, 1))]);
        Assert.Empty(watch.Due(With(VmState.Moving), TimeSpan.Zero));
        Assert.Empty(watch.Due(With(VmState.Moving), TimeSpan.FromHours(9)));
        Assert.Empty(watch.Due(With(VmState.Running), TimeSpan.FromHours(9)));
        Assert.Single(watch.Due(With(VmState.Running), TimeSpan.FromHours(10)));
    }

    [Fact]
    public void The_NICs_of_a_protected_VM_are_released_soon_after_the_end_of_a_claim()
    {
        var watch = new MoveWatch();
        TimeSpan start = TimeSpan.FromMinutes(10);
        CatalogView With(bool isClaimed, VmState state = VmState.Running) => CatalogViewBuilder.Build(
            [Move(70, 5, begun: 10), Vm(A, VmFact(1, "web-01", state, 1)), Row(new ProtectionFact(1, "web-01", A, B, true, isClaimed))]);

        Assert.Empty(watch.Due(With(isClaimed: false, VmState.Moving), TimeSpan.Zero));
        Assert.Empty(watch.Due(With(isClaimed: false, VmState.Moving), start / 4));
        Assert.Empty(watch.Due(With(isClaimed: true), start / 3));
        Assert.Empty(watch.Due(With(isClaimed: true), start / 2));
        Assert.Empty(watch.Due(With(isClaimed: false), start));
        Assert.Empty(watch.Due(With(isClaimed: false), start + (MoveWatch.UnclaimedLimit * 0.99)));
        Assert.Equal(new ConsensusCommand.AbortMove(new MoveId(70)), Assert.Single(watch.Due(With(isClaimed: false), start + MoveWatch.UnclaimedLimit)));
    }

    [Fact]
    public void What_was_handed_over_is_never_given_up_and_a_new_leader_counts_anew()
    {
        var watch = new MoveWatch();
        CatalogView over = CatalogViewBuilder.Build([Move(70, 5, begun: 10, handedOver: 20)]);
        watch.Due(over, TimeSpan.Zero);
        Assert.Empty(watch.Due(over, TimeSpan.FromHours(9)));
        watch.Due(Pending, TimeSpan.Zero);
        watch.Forget();
        Assert.Empty(watch.Due(Pending, TimeSpan.FromHours(9)));
    }
}
