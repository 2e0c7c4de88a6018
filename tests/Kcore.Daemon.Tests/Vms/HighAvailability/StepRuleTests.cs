using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Findings;
using Kcore.Daemon.Operations.Health;
using Kcore.Daemon.Vms.HighAvailability;

namespace Kcore.Daemon.Tests.Vms.HighAvailability;

public sealed class StepRuleTests
{
    private static readonly DateTimeOffset _noon = new(2026, 5, 1, 12, 0, 0, TimeSpan.Zero);

    [Theory]
    [InlineData(0, 10)]
    [InlineData(9, 1)]
    [InlineData(10, 0)]
    [InlineData(-1, 11)]
    [InlineData(-600, 0)]
    public void The_latest_step_delays_the_next_one_unless_its_date_is_absurd(int minutesAgo, int wait)
    {
        StepFact[] taken = [new(1, StepReason.LanLost, _noon.AddHours(-1)), new(1, StepReason.LanLost, _noon.AddMinutes(-minutesAgo))];

        Assert.Equal(TimeSpan.FromMinutes(wait), StepRule.WaitOf(1, StepReason.LanLost, taken, _noon));
    }

    [Fact]
    public void Other_VMs_and_other_reasons_delay_nothing() => Assert.Equal(
        TimeSpan.Zero,
        StepRule.WaitOf(1, StepReason.LanLost, [new(2, StepReason.LanLost, _noon), new(1, StepReason.DriveFailed, _noon)], _noon));

    [Fact]
    public void Each_step_is_a_finding_of_its_own_with_its_cause()
    {
        var details = ImmutableSortedDictionary<string, string>.Empty.Add("vm", "db");
        var first = new EventInfo(0, _noon, "AutomaticStep", null, "node-a", null, "it moved, because of a cable", details);

        Finding[] found = [.. RecentEvents.Of([first, first with { Time = _noon.AddMinutes(20) }], _ => true)];

        Assert.Equal([$"{first.Message} (at 12:00 UTC)", $"{first.Message} (at 12:20 UTC)"], found.Select(f => f.Text));
        Assert.All(found, f => Assert.Equal(FindingNature.Event, f.Nature));
    }
}
