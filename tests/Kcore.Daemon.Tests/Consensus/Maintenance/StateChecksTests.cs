using Kcore.Daemon.Consensus.Maintenance;

namespace Kcore.Daemon.Tests.Consensus.Maintenance;

public sealed class StateChecksTests
{
    [Fact]
    public void Members_compare_after_many_entries_or_after_some_time_and_never_while_nothing_is_written()
    {
        var checks = new StateChecks();
        Assert.False(checks.IsDue(500, At(0)));
        Assert.False(checks.IsDue(500 + StateChecks.EveryEntries - 1, At(1)));
        Assert.True(checks.IsDue(500 + StateChecks.EveryEntries, At(1)));
        Assert.False(checks.IsDue(500 + StateChecks.EveryEntries, At(1) - TimeSpan.FromTicks(1)));
        checks.Done(1530, At(3));
        Assert.False(checks.IsDue(1530, At(100)));
        Assert.False(checks.IsDue(1531, At(9)));
        Assert.True(checks.IsDue(1531, At(13)));

        // A new leader starts counting again.
        checks.Forget();
        Assert.False(checks.IsDue(9999, At(50)));
    }

    private static TimeSpan At(int minutes) => TimeSpan.FromMinutes(minutes);
}
