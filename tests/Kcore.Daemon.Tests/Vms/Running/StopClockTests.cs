using Kcore.Daemon.Vms.Running;

namespace Kcore.Daemon.Tests.Vms.Running;

public sealed class StopClockTests
{
    private static readonly TimeSpan Begun = TimeSpan.FromSeconds(100);

    [Fact]
    public void A_guest_is_asked_again_and_killed_once()
    {
        StopClock clock = new(Begun);

        string steps = string.Concat(Enumerable.Range(0, 14).Select(s => clock.Next(Begun + TimeSpan.FromSeconds(s), TimeSpan.FromSeconds(12)) switch
        {
            StopStep.PressPowerButton => 'p',
            StopStep.Kill => 'k',
            _ => '.',
        }));

        Assert.Equal("p....p....p.k.", steps);
    }

    [Fact]
    public void A_guest_is_killed_also_if_each_request_lasts_until_the_next_one()
    {
        StopClock clock = new(Begun);

        Assert.Equal(
            [StopStep.PressPowerButton, StopStep.PressPowerButton, StopStep.Kill],
            Enumerable.Range(0, 3).Select(i => clock.Next(Begun + TimeSpan.FromSeconds(6 * i), TimeSpan.FromSeconds(10))).ToList());
    }

    [Fact]
    public void Timeout_that_ends_during_a_stop_kills_at_the_next_look()
    {
        StopClock clock = new(Begun);

        Assert.Equal(StopStep.PressPowerButton, clock.Next(Begun, TimeSpan.FromSeconds(90)));
        Assert.Equal(StopStep.Kill, clock.Next(Begun + TimeSpan.FromSeconds(1), TimeSpan.Zero));
    }
}
