using System.Diagnostics;

namespace Kcore.Bench.Membership;

/// <summary>The state of a member, as seen by an agent.</summary>
internal enum Standing
{
    Unknown,
    Alive,
    Suspect,
    Dead,
    Left,
}

/// <summary>
/// All reports of the agents, with the time of each (<see cref="Stopwatch"/> ticks). One reader per
/// agent writes them, and the course waits for them.
/// </summary>
internal sealed class Sightings
{
    private readonly Lock _door = new();
    private readonly Dictionary<(string Agent, string Subject), (Standing Standing, long At)> _standings = [];
    private readonly Dictionary<(string Agent, string Update), long> _updates = [];
    private readonly Dictionary<Standing, long> _counts = [];
    private TaskCompletionSource _changed = NewSignal();

    /// <param name="ago">The age of the report.</param>
    public void Say(string agent, string subject, Standing standing, TimeSpan ago = default)
    {
        long at = Stopwatch.GetTimestamp() - (long)(ago.TotalSeconds * Stopwatch.Frequency);
        lock (_door)
        {
            // A refuted suspicion does not change since when a member is known.
            if (_standings.GetValueOrDefault((agent, subject)).Standing != standing)
            {
                _standings[(agent, subject)] = (standing, at);
            }

            _counts[standing] = _counts.GetValueOrDefault(standing) + 1;
        }

        Pulse();
    }

    public void SayUpdate(string agent, string update)
    {
        long at = Stopwatch.GetTimestamp();
        lock (_door)
        {
            _updates.TryAdd((agent, update), at);
        }

        Pulse();
    }

    /// <summary>Clears the view of an agent, because a restarted agent knows no members.</summary>
    public void Forget(string agent)
    {
        lock (_door)
        {
            foreach ((string Agent, string Subject) key in _standings.Keys.Where(k => k.Agent == agent).ToList())
            {
                _standings.Remove(key);
            }
        }
    }

    public (Standing Standing, long At) Of(string agent, string subject)
    {
        lock (_door)
        {
            return _standings.GetValueOrDefault((agent, subject));
        }
    }

    /// <summary>When the agent received the update. Null if it has not.</summary>
    public long? UpdateAt(string agent, string update)
    {
        lock (_door)
        {
            return _updates.TryGetValue((agent, update), out long at) ? at : null;
        }
    }

    /// <summary>How often any agent reported this state of any member.</summary>
    public long Count(Standing standing)
    {
        lock (_door)
        {
            return _counts.GetValueOrDefault(standing);
        }
    }

    /// <summary>Waits until the condition holds. Returns false if it does not hold in time.</summary>
    public async Task<bool> WaitAsync(Func<bool> holds, TimeSpan within)
    {
        using CancellationTokenSource limit = new(within);
        while (true)
        {
            Task changed;
            lock (_door)
            {
                changed = _changed.Task;
            }

            if (holds())
            {
                return true;
            }

            try
            {
                await changed.WaitAsync(limit.Token);
            }
            catch (OperationCanceledException)
            {
                return holds();
            }
        }
    }

    private void Pulse()
    {
        TaskCompletionSource signal;
        lock (_door)
        {
            signal = _changed;
            _changed = NewSignal();
        }

        signal.SetResult();
    }

    private static TaskCompletionSource NewSignal() => new(TaskCreationOptions.RunContinuationsAsynchronously);
}
