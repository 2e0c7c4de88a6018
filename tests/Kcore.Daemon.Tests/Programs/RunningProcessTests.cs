using System.Diagnostics;
using Kcore.Daemon.Programs;
using Kcore.TestKit;
using Kcore.TestKit.Processes;

namespace Kcore.Daemon.Tests.Programs;

public sealed class RunningProcessTests
{
    [Fact]
    public async Task The_end_of_a_process_is_told_when_it_comes_and_also_to_whoever_asks_afterwards()
    {
        using Process sleeping = Command.Start("sleep", ["600"]);
        RunningProcess seen = RunningProcess.FindAll((pid, _) => pid == sleeping.Id ? "it" : null).Select(p => new RunningProcess(p.Pid, p.StartTime)).Single();
        Task ended = seen.EndedAsync();
        await Task.Delay(50);
        Assert.False(ended.IsCompleted);

        seen.EndAtOnce();
        await ended.WaitAsync(Until.Timeout);

        Assert.False(seen.IsAlive);
        Assert.True(seen.EndedAsync().IsCompleted);
    }

    [Fact]
    public async Task A_process_that_a_signal_stopped_is_recognised_until_it_goes_on()
    {
        using Process sleeping = Command.Start("sleep", ["600"]);
        RunningProcess seen = RunningProcess.Find(sleeping.Id, _ => true)!;
        try
        {
            Assert.False(seen.IsStopped);
            await SignalAsync("-STOP");
            Assert.True(SpinWait.SpinUntil(() => seen.IsStopped, Until.Timeout));
            await SignalAsync("-CONT");
            Assert.True(SpinWait.SpinUntil(() => !seen.IsStopped, Until.Timeout));
            Assert.True(seen.IsAlive);
        }
        finally
        {
            seen.EndAtOnce();
        }

        Task SignalAsync(string signal) => Command.OutputAsync("kill", signal, $"{sleeping.Id}");
    }

    [Fact]
    public void A_stopped_process_is_replaced_when_it_was_not_continued_within_the_limit()
    {
        StopLimit limit = new(TimeSpan.FromSeconds(5));

        Assert.Equal(
            [false, false, false, false, true],
            new[] { (false, 0), (true, 1), (false, 5), (true, 6), (true, 11) }.Select(look => limit.IsOver(look.Item1, TimeSpan.FromSeconds(look.Item2))));
    }

    [Fact]
    public void A_process_that_reuses_the_id_of_an_ended_one_is_not_mistaken_for_it() =>
        Assert.True(new RunningProcess(Environment.ProcessId, 1).EndedAsync().IsCompleted);

    [Fact]
    public void A_process_is_started_again_at_once_until_it_has_ended_soon_after_its_start_three_times_in_a_row()
    {
        RestartPause pause = new();
        TimeSpan soon = TimeSpan.FromSeconds(1), late = TimeSpan.FromMinutes(1);

        Assert.Equal([0, 0, 1, 2, 4, 8, 16, 30, 30], Enumerable.Range(0, 9).Select(_ => pause.After(soon).TotalSeconds));
        Assert.True(pause.IsHopeless);
        Assert.Equal([0, 0, 0, 1], new[] { late, soon, soon, soon }.Select(lived => pause.After(lived).TotalSeconds));
    }
}
