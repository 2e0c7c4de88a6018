using System.Collections.Immutable;
using Kcore.Daemon.Findings;
using Kcore.Netlink;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Reconciliation;

/// <summary>A loop that runs for as long as the daemon, and shows what it cannot do.</summary>
internal interface IReconciler : IFindingSource
{
    Task RunAsync(CancellationToken stoppingToken);
}

/// <summary>
/// A loop that keeps something as it should be. It asks the rule <see cref="Plan"/> which steps are missing, performs them, and asks again when a snapshot that
/// the rule has read changes or a step ends. A failed step is repeated with growing pauses. Its cause is logged once and becomes a finding if it lasts.
/// </summary>
/// <remarks>
/// An unexpected exception of a step is such a cause too, because one record or host state that cannot be processed must not end the daemon. An exception of the
/// rule ends it: without its rule the loop would do nothing, and nobody would notice.
/// </remarks>
/// <param name="subject">What the loop maintains, for messages, such as "address pools".</param>
/// <param name="longestPause">The longest pause between two attempts of a step. A minute if null.</param>
internal abstract partial class Reconciler<TStep>(string subject, TimeProvider time, ILogger logger, TimeSpan? longestPause = null) : IReconciler
    where TStep : notnull
{
    /// <summary>Changes of the leader and short network failures end within this time, so they are no findings.</summary>
    private static readonly TimeSpan Lasting = TimeSpan.FromSeconds(15);

    /// <summary>Pause after a failed attempt that needs no longer one.</summary>
    private static readonly TimeSpan Shortest = TimeSpan.FromMilliseconds(200);

    private readonly Dictionary<object, Task<StepFailure?>> _running = [];

    // The clock is the seed, so that nodes differ and a simulation can be repeated.
    private readonly FailedAttempts<object> _attempts =
        new(TimeSpan.FromSeconds(1), longestPause ?? TimeSpan.FromMinutes(1), new Random(time.GetTimestamp().GetHashCode()));

    private readonly Dictionary<string, Exception> _unexpected = new(StringComparer.Ordinal);
    private readonly long _started = time.GetTimestamp();
    private ImmutableDictionary<string, TimeSpan> _causes = ImmutableDictionary<string, TimeSpan>.Empty;

    public virtual IEnumerable<Finding> Findings => Volatile.Read(ref _causes)
        .Where(c => Now - c.Value >= Lasting && !IsFoundElsewhere(c.Key))
        .Select(c => FindingKinds.ReconcilerStuck.For(subject, $"the daemon keeps failing to maintain {subject}: {c.Key}"));

    protected TimeSpan Now => time.GetElapsedTime(_started);

    protected TimeProvider Time => time;

    protected ILogger Logger => logger;

    /// <summary>Maximum number of steps in progress.</summary>
    protected virtual int AtOnce => 1;

    /// <summary>
    /// Pause after a completed step. The snapshots show the result of a step a little later, and until then the step would seem to be missing.
    /// </summary>
    protected virtual TimeSpan Settling => Shortest;

    public async Task RunAsync(CancellationToken stoppingToken)
    {
        var read = new Watch(time);
        try
        {
            while (true)
            {
                // First the results, because the snapshots that are read afterwards contain them.
                foreach ((object key, Task<StepFailure?> step) in _running.Where(r => r.Value.IsCompleted).ToArray())
                {
                    _running.Remove(key);
                    End(key, await step);
                }

                // All pauses are compared with the same moment. Otherwise the loop would not wake up for a pause that ends during the turn.
                TimeSpan now = Now;
                Begin(Plan(read), now, stoppingToken);
                Report();
                foreach (Task step in _running.Values)
                {
                    read.Until(step);
                }

                if (_attempts.NextAfter(now) is { } next)
                {
                    read.Within(next - now);
                }

                await read.ChangedAsync(stoppingToken);
            }
        }
        finally
        {
            // The token ends them too. No step may run on after the loop.
            await Task.WhenAll(_running.Values.Cast<Task>()).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    /// <summary>Returns the missing steps in the order in which they should begin. Changes nothing.</summary>
    /// <param name="read">Every snapshot must be read with it, and every moment at which the answer may change must be reported to it.</param>
    protected abstract IEnumerable<TStep> Plan(Watch read);

    /// <summary>Performs one step. It must be possible to repeat it.</summary>
    /// <returns>Null if the step is done.</returns>
    protected abstract Task<StepFailure?> DoAsync(TStep step, CancellationToken token);

    /// <summary>A rule calls this when it notices a change that may have ended the causes of earlier failures. All failed steps then begin at once.</summary>
    protected void RetryFailed() => _attempts.RemoveFailed();

    /// <summary>Whether another finding names this cause of failed steps already.</summary>
    protected virtual bool IsFoundElsewhere(string cause) => false;

    /// <summary>Identifies a step in later turns, so that it does not run twice at the same time and a failure delays its repetition.</summary>
    protected virtual object KeyOf(TStep step) => step;

    private void Begin(IEnumerable<TStep> steps, TimeSpan now, CancellationToken token)
    {
        var due = new HashSet<object>();
        foreach (TStep step in steps)
        {
            object key = KeyOf(step);
            if (due.Add(key) && _running.Count < AtOnce && !_running.ContainsKey(key) && _attempts.IsDue(key, now))
            {
                _running[key] = TryAsync(step, token);
            }
        }

        _attempts.RemoveExcept(key => due.Contains(key) || _running.ContainsKey(key));
    }

    private async Task<StepFailure?> TryAsync(TStep step, CancellationToken token)
    {
        try
        {
            return await DoAsync(step, token);
        }
        catch (ObstacleException e)
        {
            return new StepFailure(e.Message, e.NeedsPause);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or NetlinkException)
        {
            return new StepFailure(e.Message);
        }
        catch (Exception e) when (!token.IsCancellationRequested)
        {
            return new StepFailure($"unexpected {e.GetType().Name}: {e.Message}") { Unexpected = e };
        }
    }

    private void End(object key, StepFailure? failure)
    {
        if (failure?.Unexpected is { } unexpected)
        {
            _unexpected[failure.Cause] = unexpected;
        }

        if (failure is null)
        {
            _attempts.Remove(key);
            _attempts.Rest(key, Now + Settling);
        }
        else if (failure.NeedsPause)
        {
            _attempts.Add(key, failure.Cause, Now);
        }
        else
        {
            _attempts.IsNews(key, failure.Cause);
            _attempts.Rest(key, Now + (Settling > Shortest ? Settling : Shortest));
        }
    }

    /// <summary>Many steps often fail for the same reason, so each reason is logged once, not once for each step.</summary>
    private void Report()
    {
        ImmutableDictionary<string, TimeSpan> before = _causes;
        if (before.IsEmpty && _unexpected.Count == 0 && _attempts.Causes.Count == 0)
        {
            return;
        }

        var causes = _attempts.Causes.ToImmutableDictionary(c => c, c => before.GetValueOrDefault(c, Now), StringComparer.Ordinal);
        foreach (string cause in causes.Keys.Where(c => !before.ContainsKey(c)))
        {
            Log.Waits(logger, subject, cause, _unexpected.GetValueOrDefault(cause));
        }

        _unexpected.Clear();
        Volatile.Write(ref _causes, causes);
    }

    private static partial class Log
    {
        [LoggerMessage(1000, LogLevel.Warning, "Maintenance of {Subject} waits: {Cause}")]
        public static partial void Waits(ILogger logger, string subject, string cause, Exception? unexpected);
    }
}
