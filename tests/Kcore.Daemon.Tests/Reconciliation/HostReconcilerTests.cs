using System.Collections.Concurrent;
using Kcore.Daemon.Reconciliation;
using Kcore.TestKit;

namespace Kcore.Daemon.Tests.Reconciliation;

public sealed class HostReconcilerTests : IAsyncLifetime
{
    private readonly SteppedTime _time = new();
    private readonly Published<string> _wish = new("a");
    private readonly CancellationTokenSource _stop = new();
    private readonly Guard _guard;
    private readonly Task _running;

    public HostReconcilerTests()
    {
        _guard = new Guard(_wish, _time, new RecordedLog());
        _running = _guard.RunAsync(_stop.Token);
    }

    [Fact]
    public async Task The_host_is_checked_at_once_after_a_change_and_otherwise_after_the_interval()
    {
        await CheckedAsync(1, TimeSpan.Zero);
        _wish.Replace("b");
        await CheckedAsync(2, TimeSpan.Zero);
        _wish.Replace("c");
        await CheckedAsync(3, TimeSpan.Zero);
        Assert.Equal(["a", "b", "c"], _guard.Checks.Select(c => c.Wish));

        await CheckedAsync(4, TimeSpan.FromMilliseconds(500));
        Assert.True(_guard.Checks.Last().At >= Guard.Interval);
    }

    [Fact]
    public async Task A_failed_check_is_repeated_after_a_pause()
    {
        _guard.IsFailing = true;
        _wish.Replace("b");
        await CheckedAsync(3, TimeSpan.FromMilliseconds(200));
        TimeSpan[] times = [.. _guard.Checks.Select(c => c.At)];
        Assert.True(times[2] - times[1] >= TimeSpan.FromSeconds(0.9));

        _guard.IsFailing = false;
        await CheckedAsync(5, TimeSpan.FromMilliseconds(200));
    }

    public ValueTask InitializeAsync() => ValueTask.CompletedTask;

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await _running.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _stop.Dispose();
    }

    private async Task CheckedAsync(int count, TimeSpan step)
    {
        using var limit = new CancellationTokenSource(TimeSpan.FromMinutes(1));
        while (_guard.Checks.Count < count)
        {
            await Task.Delay(1, limit.Token);
            _time.Advance(step);
        }
    }

    private sealed class Guard(Published<string> wish, TimeProvider time, RecordedLog log) : HostReconciler("the guard", time, log)
    {
        public static readonly TimeSpan Interval = TimeSpan.FromSeconds(5);

        public ConcurrentQueue<(string Wish, TimeSpan At)> Checks { get; } = [];

        public bool IsFailing { get; set; }

        protected override Task CheckAsync(Watch read, CancellationToken token)
        {
            Checks.Enqueue((read.Read(wish), Now));
            read.Within(Interval);
            return IsFailing ? throw new IOException("the host does not answer") : Task.CompletedTask;
        }
    }
}
