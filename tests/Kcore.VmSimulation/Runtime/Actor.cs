namespace Kcore.VmSimulation.Runtime;

/// <summary>Something that gets events, and the clock that it reads. Its events wait while it is frozen, and are dropped after its end.</summary>
/// <param name="rate">The speed of its clock.</param>
internal class Actor(Scheduler scheduler, double rate = 1) : TimeProvider
{
    private readonly List<Action> _held = [];

    public Scheduler Scheduler => scheduler;

    public bool IsAlive { get; private set; } = true;

    public bool IsFrozen { get; private set; }

    public bool IsWorking => IsAlive && !IsFrozen;

    /// <summary>Closed at its end.</summary>
    public List<IDisposable> Resources { get; } = [];

    public override long TimestampFrequency => TimeSpan.TicksPerSecond;

    public override long GetTimestamp() => (long)(scheduler.Now.Ticks * rate);

    public override DateTimeOffset GetUtcNow() => scheduler.UtcNow;

    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
    {
        var timer = new Alarm(this, () => callback(state), rate);
        timer.Change(dueTime, period);
        return timer;
    }

    public void After(TimeSpan delay, Action action) => scheduler.After(delay, () => Deliver(action));

    /// <summary>Lets a short random time pass, in which others can act.</summary>
    public Task PauseAsync(CancellationToken token = default) => Task.Delay(scheduler.Latency() + TimeSpan.FromMilliseconds(1), this, token);

    public void Deliver(Action action)
    {
        if (IsWorking)
        {
            action();
        }
        else if (IsAlive)
        {
            _held.Add(action);
        }
    }

    public void Freeze() => IsFrozen = true;

    public void Thaw()
    {
        IsFrozen = false;
        _held.ForEach(action => After(TimeSpan.Zero, action));
        _held.Clear();
    }

    /// <summary>Stops all its tasks at their next await. No <c>finally</c> block has an effect.</summary>
    public void End()
    {
        IsAlive = false;
        Array.ForEach([.. Resources], resource => resource.Dispose());
        Resources.Clear();
    }

    private sealed class Alarm(Actor owner, Action ring, double rate) : ITimer
    {
        private int _setting;

        public bool Change(TimeSpan dueTime, TimeSpan period)
        {
            int setting = ++_setting;
            if (dueTime != Timeout.InfiniteTimeSpan)
            {
                // Real timers are late. Without this, a loop could wait for the same moment for ever.
                owner.After((dueTime / rate) + TimeSpan.FromMilliseconds(1), () =>
                {
                    if (setting == _setting)
                    {
                        Change(period > TimeSpan.Zero ? period : Timeout.InfiniteTimeSpan, period);
                        ring();
                    }
                });
            }

            return true;
        }

        public void Dispose() => _setting++;

        public ValueTask DisposeAsync()
        {
            Dispose();
            return ValueTask.CompletedTask;
        }
    }
}
