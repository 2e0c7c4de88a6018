using System.Collections.Immutable;
using Kcore.Daemon.Reconciliation;

namespace Kcore.Daemon.Vms.Running;

/// <summary>The running jobs of this node, by the names of their VMs. <see cref="JobRules"/> decides which may overlap.</summary>
internal sealed class VmJobs(TimeProvider time)
{
    private readonly Lock _turn = new();

    public Published<ImmutableList<RunningJob>> Current { get; } = new([]);

    public bool Has(string vm, Job job) => !Current.Current.IsEmpty && Of(vm, job).Any();

    /// <summary>Begins a job, which runs until the result is disposed.</summary>
    /// <exception cref="Catalog.RefusedException">Another job prevents it.</exception>
    public async Task<RunningJob> BeginAsync(string vm, Job job, CancellationToken token)
    {
        using var limit = new TimeLimit(JobRules.LongestWait, time, token);
        RunningJob result;
        while (!TryBegin(vm, job, token, out result))
        {
            Overlap overlap = JobRules.Of(result.Kind, job);
            if (overlap == Overlap.Refuse || (overlap == Overlap.Wait && limit.IsOver))
            {
                throw JobRules.Refusal(vm, result.Kind, job);
            }

            await result.Ended.WaitAsync(overlap == Overlap.Wait ? limit.Token : token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            token.ThrowIfCancellationRequested();
        }

        return result;
    }

    /// <summary>Begins a job without waiting.</summary>
    /// <inheritdoc cref="BeginAsync"/>
    public RunningJob Begin(string vm, Job job, CancellationToken token) =>
        TryBegin(vm, job, token, out RunningJob result) ? result : throw JobRules.Refusal(vm, result.Kind, job);

    /// <summary>Begins a job without waiting. Returns null if another job prevents it.</summary>
    public RunningJob? TryBegin(string vm, Job job, CancellationToken token) => TryBegin(vm, job, token, out RunningJob result) ? result : null;

    /// <summary>Cancels the jobs of a kind, and waits for their end.</summary>
    public Task CancelAsync(string vm, Job job) => Task.WhenAll(Of(vm, job).Select(running => running.CancelAsync()));

    /// <summary>Waits for the end of the jobs of a kind, but at most for <see cref="JobRules.LongestWait"/>.</summary>
    public Task SettleAsync(string vm, Job job, CancellationToken token) => Current.WhenAsync(_ => !Has(vm, job), JobRules.LongestWait, time, token);

    private IEnumerable<RunningJob> Of(string vm, Job job) => Current.Current.Where(j => j.Vm == vm && j.Kind == job);

    /// <param name="result">The new job, or the one that prevents it.</param>
    private bool TryBegin(string vm, Job job, CancellationToken token, out RunningJob result)
    {
        lock (_turn)
        {
            // The strictest rule comes first, so that a refused job cancels nothing.
            foreach (RunningJob other in Current.Current.Where(j => j.Vm == vm).OrderByDescending(j => JobRules.Of(j.Kind, job)))
            {
                Overlap overlap = JobRules.Of(other.Kind, job);
                if (overlap is Overlap.Cancel or Overlap.Replace)
                {
                    _ = other.CancelAsync();
                }

                if (overlap is not (Overlap.Allow or Overlap.Cancel))
                {
                    result = other;
                    return false;
                }
            }

            result = new RunningJob(vm, job, Remove, token);
            Current.Replace(Current.Current.Add(result));
            return true;
        }
    }

    private void Remove(RunningJob job)
    {
        lock (_turn)
        {
            Current.Replace(Current.Current.Remove(job));
        }
    }
}

/// <summary>A job of <see cref="VmJobs"/>. Disposing it ends the job.</summary>
internal sealed class RunningJob(string vm, Job kind, Action<RunningJob> remove, CancellationToken token) : IDisposable
{
    private readonly CancellationTokenSource _cancellation = CancellationTokenSource.CreateLinkedTokenSource(token);
    private readonly TaskCompletionSource _ended = new(TaskCreationOptions.RunContinuationsAsynchronously);

    public string Vm => vm;

    public Job Kind => kind;

    /// <summary>Cancelled by the caller's token, or by another job.</summary>
    public CancellationToken Token => _cancellation.Token;

    public Task Ended => _ended.Task;

    /// <summary>Cancels the job, and waits for its end.</summary>
    public async Task CancelAsync()
    {
        try
        {
            await _cancellation.CancelAsync();
        }
        catch (ObjectDisposedException)
        {
            // The job has just ended by itself.
        }

        await Ended;
    }

    public void Dispose()
    {
        remove(this);
        _cancellation.Dispose();
        _ended.TrySetResult();
    }
}
