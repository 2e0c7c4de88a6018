using System.Collections.Concurrent;
using System.Collections.Immutable;
using Kcore.Daemon.Findings;
using Kcore.Daemon.Reconciliation;
using Kcore.TestKit;

namespace Kcore.Daemon.Tests.Reconciliation;

public sealed class ReconcilerTests : IAsyncLifetime
{
    private readonly SteppedTime _time = new();
    private readonly RecordedLog _log = new();
    private readonly Published<Wishes> _wishes = new(new Wishes([]));
    private readonly CancellationTokenSource _stop = new();
    private readonly Shelf _shelf;
    private readonly Task _running;

    public ReconcilerTests()
    {
        _shelf = new Shelf(_wishes, _time, _log);
        _running = _shelf.RunAsync(_stop.Token);
    }

    [Fact]
    public async Task Missing_steps_begin_in_their_order_and_no_more_at_once_than_allowed()
    {
        _shelf.Answer = (_, token) => Task.Delay(TimeSpan.FromSeconds(10), _time, token).ContinueWith(_ => (StepFailure?)null, TaskScheduler.Default);
        _wishes.Replace(new Wishes(["c", "a", "b", "d"]));

        await BegunAsync(3, isClockStopped: true);
        Assert.Equal(["c", "a", "b"], _shelf.Begun.Select(b => b.Step));
        await BegunAsync(4);
        Assert.Equal("d", _shelf.Begun.Last().Step);
        Assert.True(_shelf.Begun.Last().At >= TimeSpan.FromSeconds(10));
    }

    [Fact]
    public async Task A_pause_that_ends_during_a_turn_is_noticed()
    {
        var shelf = new Shelf(new(new Wishes(["a"])), new HastyTime(), _log) { Answer = (_, _) => Task.FromResult<StepFailure?>(new StepFailure("the shelf is full")) };
        Task running = shelf.RunAsync(_stop.Token);
        using var limit = new CancellationTokenSource(TimeSpan.FromMinutes(1));
        while (shelf.Begun.Count < 10 && !running.IsCompleted)
        {
            await Task.Delay(1, limit.Token);
        }

        Assert.False(running.IsCompleted, running.Exception?.Message);
    }

    [Fact]
    public async Task A_change_while_the_rule_runs_leads_to_another_turn()
    {
        // The rule has read the old wishes when they are replaced.
        _shelf.AfterReading = () =>
        {
            _shelf.AfterReading = null;
            _wishes.Replace(new Wishes(["late"]));
        };
        _wishes.Replace(new Wishes([]));

        await BegunAsync(1, isClockStopped: true);
        Assert.Equal("late", _shelf.Begun.Single().Step);
    }

    [Fact]
    public async Task A_completed_step_does_not_run_again_before_the_snapshots_show_its_result()
    {
        _shelf.IsResultShown = false;
        _wishes.Replace(new Wishes(["a"]));
        await BegunAsync(1, isClockStopped: true);

        // Other news arrives meanwhile, and the rule still misses the step.
        _wishes.Replace(new Wishes(["a", "b"]));
        await BegunAsync(2, isClockStopped: true);
        Assert.Equal(["a", "b"], _shelf.Begun.Select(b => b.Step));
        await BegunAsync(3);
        Assert.True(_shelf.Begun.Last().At >= TimeSpan.FromMilliseconds(200));
    }

    [Trait("Category", "long")]
    [Fact]
    public async Task A_step_that_fails_for_an_hour_is_tried_at_most_once_a_minute_and_its_cause_is_logged_once()
    {
        _shelf.Answer = (_, _) => Task.FromResult<StepFailure?>(new StepFailure("the disk is full"));
        _wishes.Replace(new Wishes(["a", "b"]));
        await BegunAsync(2, isClockStopped: true);
        Assert.Empty(_shelf.Findings);

        await BegunAsync(2 * 20);
        TimeSpan[] times = [.. _shelf.Begun.Where(b => b.Step == "a").Select(b => b.At)];
        Assert.True(times[1] - times[0] >= TimeSpan.FromSeconds(0.9));
        Assert.All(times.Skip(10).Zip(times.Skip(9)), pair => Assert.True(pair.First - pair.Second >= TimeSpan.FromSeconds(54)));
        Assert.Equal(["Maintenance of the shelf waits: the disk is full"], _log.Lines);
        Finding finding = Assert.Single(_shelf.Findings);
        Assert.Equal(
            ("the daemon keeps failing to maintain the shelf: the disk is full", Severity.Warning), (finding.Text, finding.Severity));

        _shelf.Answer = (_, _) => Task.FromResult<StepFailure?>(null);
        await BegunAsync(_shelf.Begun.Count + 2);
        await Until.SeenAsync(TimeSpan.FromSeconds(30), "no finding", () => Task.FromResult(_shelf.Findings.Any() ? "a finding" : null));
    }

    [Fact]
    public async Task Failed_steps_are_tried_at_once_when_their_causes_may_be_gone()
    {
        _shelf.Answer = (step, _) => step == "a" ? throw new Obstacle("refused") : Task.FromResult<StepFailure?>(null);
        _wishes.Replace(new Wishes(["a"]));
        await BegunAsync(1, isClockStopped: true);
        _wishes.Replace(new Wishes(["a", "b"]));
        await BegunAsync(2, isClockStopped: true);
        Assert.Equal(["a", "b"], _shelf.Begun.Select(b => b.Step));

        _shelf.RetriesFailed = true;
        _wishes.Replace(new Wishes(["a", "b"]));
        await BegunAsync(3, isClockStopped: true);
        Assert.Equal("a", _shelf.Begun.Last().Step);
    }

    [Fact]
    public async Task An_unexpected_exception_of_a_step_is_logged_once_with_its_stack_and_does_not_end_the_loop()
    {
        _shelf.Answer = (step, _) => step == "a" ? throw new KeyNotFoundException("no such thing") : Task.FromResult<StepFailure?>(null);
        _wishes.Replace(new Wishes(["a", "b"]));
        await BegunAsync(10);

        Assert.Contains("b", _shelf.Begun.Select(b => b.Step));
        Assert.Equal(["Maintenance of the shelf waits: unexpected KeyNotFoundException: no such thing"], _log.Lines);
        Assert.Contains(nameof(ReconcilerTests), Assert.Single(_log.Exceptions).StackTrace, StringComparison.Ordinal);
        Assert.Equal(
            "the daemon keeps failing to maintain the shelf: unexpected KeyNotFoundException: no such thing",
            Assert.Single(_shelf.Findings).Text);
    }

    [Fact]
    public async Task An_exception_of_the_rule_ends_the_loop()
    {
        _shelf.AfterReading = () => throw new KeyNotFoundException("no such thing");
        _wishes.Replace(new Wishes(["a"]));
        await Assert.ThrowsAsync<KeyNotFoundException>(() => _running.WaitAsync(TimeSpan.FromMinutes(1)));
    }

    [Fact]
    public async Task A_loop_that_is_cancelled_ends_after_its_steps()
    {
        var cancelled = new TaskCompletionSource();
        _shelf.Answer = async (_, token) =>
        {
            try
            {
                await Task.Delay(Timeout.InfiniteTimeSpan, _time, token);
            }
            finally
            {
                Assert.False(_running.IsCompleted);
                cancelled.SetResult();
            }

            return null;
        };
        _wishes.Replace(new Wishes(["a"]));
        await BegunAsync(1);
        await _stop.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => _running);
        Assert.True(cancelled.Task.IsCompletedSuccessfully);
    }

    public ValueTask InitializeAsync() => ValueTask.CompletedTask;

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await _running.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _stop.Dispose();
    }

    /// <summary>
    /// Waits until this number of steps has begun, and advances the clock meanwhile. The loop may react late, so a step may begin later than it could, but never
    /// earlier.
    /// </summary>
    private async Task BegunAsync(int count, bool isClockStopped = false)
    {
        using var limit = new CancellationTokenSource(TimeSpan.FromMinutes(1));
        while (_shelf.Begun.Count < count)
        {
            await Task.Delay(1, limit.Token);
            _time.Advance(isClockStopped ? TimeSpan.Zero : TimeSpan.FromMilliseconds(200));
        }
    }

    /// <summary>A clock that advances whenever it is read. Every wait ends immediately.</summary>
    private sealed class HastyTime : TimeProvider
    {
        private long _elapsed;

        public override long TimestampFrequency => TimeSpan.TicksPerSecond;

        public override long GetTimestamp() => Interlocked.Add(ref _elapsed, TimeSpan.FromMilliseconds(500).Ticks);

        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period) => base.CreateTimer(callback, state, TimeSpan.Zero, period);
    }

    private sealed record Wishes(ImmutableArray<string> Things);

    private sealed class Obstacle(string message) : ObstacleException(message);

    /// <summary>Puts wished things on a shelf.</summary>
    private sealed class Shelf(Published<Wishes> wishes, TimeProvider time, RecordedLog log) : Reconciler<string>("the shelf", time, log)
    {
        private readonly ConcurrentDictionary<string, bool> _present = [];

        public ConcurrentQueue<(string Step, TimeSpan At)> Begun { get; } = [];

        public Func<string, CancellationToken, Task<StepFailure?>> Answer { get; set; } = (_, _) => Task.FromResult<StepFailure?>(null);

        public Action? AfterReading { get; set; }

        public bool IsResultShown { get; set; } = true;

        public bool RetriesFailed { get; set; }

        protected override int AtOnce => 3;

        protected override IEnumerable<string> Plan(Watch read)
        {
            ImmutableArray<string> things = read.Read(wishes).Things;
            AfterReading?.Invoke();
            if (RetriesFailed)
            {
                RetriesFailed = false;
                RetryFailed();
            }

            return things.Where(t => !_present.ContainsKey(t));
        }

        protected override async Task<StepFailure?> DoAsync(string step, CancellationToken token)
        {
            Begun.Enqueue((step, Now));
            StepFailure? failure = await Answer(step, token);
            if (failure is null && IsResultShown)
            {
                _present[step] = true;
            }

            return failure;
        }
    }
}
