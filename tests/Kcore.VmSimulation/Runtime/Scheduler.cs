namespace Kcore.VmSimulation.Runtime;

/// <summary>
/// Runs the events of all hosts in the order of a virtual clock. The thread pool of this program has one thread, so the continuations of an event run in
/// a fixed order too, also those that .NET queues itself.
/// </summary>
/// <param name="journal">Receives a line for everything that happens. Null if nobody reads it.</param>
internal sealed class Scheduler(int seed, TextWriter? journal)
{
    private const int MostTurns = 100_000;

    /// <summary>An average run has 8,000 steps.</summary>
    private const int MostSteps = 500_000;

    private readonly PriorityQueue<Action, (TimeSpan At, long Number)> _events = new();
    private readonly List<(Func<bool> Condition, TaskCompletionSource<bool> Met)> _watches = [];
    private long _scheduled;
    private (int Notes, TaskCompletionSource? Written) _awaited;

    /// <summary>
    /// Whether each choice has a fixed result. A run then stays the same if other code draws more or fewer random numbers.
    /// </summary>
    public bool IsSteady { get; init; }

    public Random Random { get; } = new(seed);

    public TimeSpan Now { get; private set; }

    public DateTimeOffset UtcNow => DateTimeOffset.UnixEpoch.AddYears(50) + Now;

    public long Steps { get; private set; }

    /// <summary>The first broken promise. It ends the run.</summary>
    public string? Violation { get; private set; }

    public bool OneIn(int number) => !IsSteady && Random.Next(number) == 0;

    public T Pick<T>(IReadOnlyList<T> items) => items[IsSteady ? 0 : Random.Next(items.Count)];

    /// <summary>Returns a time between two numbers of seconds. Each order of magnitude is equally likely.</summary>
    public TimeSpan Between(double least, double most) =>
        TimeSpan.FromSeconds(least * Math.Pow(most / least, IsSteady ? 0.5 : Random.NextDouble()));

    /// <summary>Returns the time that a message or a short operation takes.</summary>
    public TimeSpan Latency() => OneIn(200) ? Between(0.05, 0.8) : Between(0.0001, 0.02);

    public void After(TimeSpan delay, Action action) => _events.Enqueue(action, (Now + delay, _scheduled++));

    public Task DelayAsync(TimeSpan delay)
    {
        var over = new TaskCompletionSource();
        After(delay, over.SetResult);
        return over.Task;
    }

    /// <summary>Waits for a condition. Returns false if it does not hold within the limit.</summary>
    public async Task<bool> UntilAsync(Func<bool> condition, double seconds)
    {
        for (TimeSpan end = Now + TimeSpan.FromSeconds(seconds); !condition(); await DelayAsync(TimeSpan.FromSeconds(0.5)))
        {
            if (Now >= end)
            {
                return false;
            }
        }

        return true;
    }

    /// <summary>As <see cref="UntilAsync"/>, but returns before the next event after the condition has become true.</summary>
    public Task<bool> AtOnceWhenAsync(Func<bool> condition, double seconds)
    {
        var met = new TaskCompletionSource<bool>(TaskCreationOptions.RunContinuationsAsynchronously);
        _watches.Add((condition, met));
        After(TimeSpan.FromSeconds(seconds), () => met.TrySetResult(false));
        return met.Task;
    }

    /// <summary>Waits until some notes were written. A fault then hits a step of a protocol, however short the step is.</summary>
    public Task AfterNotesAsync(int notes, TimeSpan limit)
    {
        _awaited = (notes, new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously));
        return Task.WhenAny(_awaited.Written.Task, DelayAsync(limit));
    }

    public void Note(string line)
    {
        journal?.WriteLine($"{Now.TotalSeconds,9:0.000} {line}");
        if (--_awaited.Notes == 0)
        {
            _awaited.Written?.SetResult();
        }
    }

    public void Fail(string violation)
    {
        Violation ??= $"at {Now.TotalSeconds:0.000} s, {violation}";
        Note("VIOLATION: " + violation);
    }

    /// <summary>Lets work run beside the caller. An exception is a violation.</summary>
    public void Observe(Task work) => _ = work.ContinueWith(
        failed => Fail($"unexpected {failed.Exception!.InnerException}"), CancellationToken.None, TaskContinuationOptions.OnlyOnFaulted,
        TaskScheduler.Default);

    /// <param name="check">Runs after each event and its continuations.</param>
    public async Task RunAsync(Task story, Action check)
    {
        Observe(story);
        while (true)
        {
            for (int turns = 0; ThreadPool.PendingWorkItemCount > 0; turns++)
            {
                if (turns == MostTurns)
                {
                    // The loop would also run beside all later seeds.
                    throw new InvalidOperationException($"seed {seed}: at {Now.TotalSeconds:0.000} s, a loop runs without waiting");
                }

                await Task.Yield();
            }

            check();
            if (_watches.RemoveAll(watch => watch.Met.Task.IsCompleted || (watch.Condition() && watch.Met.TrySetResult(true))) > 0)
            {
                continue;
            }

            if (story.IsCompleted || Violation is not null || !_events.TryDequeue(out Action? action, out (TimeSpan At, long) key))
            {
                return;
            }

            Now = key.At;
            action();
            if (++Steps == MostSteps)
            {
                Fail("the run does not end");
            }
        }
    }
}
