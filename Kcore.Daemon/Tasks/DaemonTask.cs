using System.Collections.Immutable;
using System.Runtime.ExceptionServices;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Reconciliation;

namespace Kcore.Daemon.Tasks;

/// <summary>
/// One task of a <see cref="TaskBoard"/>. Its work writes lines, which any number of clients can follow. A slow client never delays the work.
/// </summary>
/// <param name="begun">The task as it is listed at its start.</param>
/// <param name="cancel">Asks the work to end. It may refuse.</param>
internal sealed class DaemonTask(TaskInfo begun, Func<CancellationToken, Task> cancel)
{
    private readonly Published<Course> _course = new(new Course([], null, null, null));
    private readonly Lock _writing = new();

    /// <summary>Number of cancellations that the work has not refused.</summary>
    private int _cancellations;

    public string Id => begun.Id;

    public bool IsRunning => _course.Current.EndedAt is null;

    /// <summary>Whether the work was refused before it began, and a client has got this answer.</summary>
    public bool IsRefused { get; private set; }

    public TaskInfo Info => _course.Current switch
    {
        { EndedAt: null } now => begun with
        {
            Step = now.Latest?.State ?? now.Kept.LastOrDefault(l => l.State is not null)?.State,
            Progress = now.Latest?.Progress,
        },
        { Failure: null } end => begun with { State = "done", EndedAt = end.EndedAt },
        var end => begun with
        {
            State = IsCancelled ? "cancelled" : "failed",
            EndedAt = end.EndedAt,
            Problem = (end.Failure as RefusedException)?.Problem
                ?? new Problem(ErrorCode.Internal, end.Failure.Message, [], Remedy.Run("journalctl -u kcored")).Shown(),
        },
    };

    public IEnumerable<string> Warnings => _course.Current.Kept.Select(line => line.Warning).OfType<string>();

    public bool IsCancelled => Volatile.Read(ref _cancellations) > 0;

    /// <summary>Reports progress. Clients may miss the line if another one follows soon.</summary>
    public void Report(VmProgress line) => Change(now => now with { Latest = line });

    public void Report(TransferProgress progress) => Report(new VmProgress { Progress = progress });

    /// <summary>Reports a step or a result. Every client gets the line, also one that comes later.</summary>
    public void Keep(VmProgress line) => Change(now => now with { Kept = now.Kept.Add(line), Latest = null });

    public void End(DateTimeOffset at, Exception? failure) => Change(now => now with { EndedAt = at, Failure = failure });

    /// <summary>Passes the lines of the task on until it has ended. Throws what the work has thrown.</summary>
    public async Task FollowAsync(Func<VmProgress, Task> write, CancellationToken token)
    {
        (int written, VmProgress? latest) = (0, null);
        while (true)
        {
            (Course now, long revision) = _course.Read();
            for (; written < now.Kept.Count; written++)
            {
                await write(now.Kept[written]);
            }

            await (now.Latest is null || ReferenceEquals(now.Latest, latest) ? Task.CompletedTask : write(now.Latest));
            latest = now.Latest;
            if (now.Failure is { } failure)
            {
                IsRefused = now is { Kept.IsEmpty: true, Latest: null, Failure: RefusedException } && !IsCancelled;
                ExceptionDispatchInfo.Throw(failure);
            }

            if (now.EndedAt is not null)
            {
                return;
            }

            await _course.ChangedSince(revision, token);
        }
    }

    /// <summary>Cancels the work, and waits for its end. The work may still succeed. Does nothing if it has ended.</summary>
    /// <exception cref="RefusedException">The work cannot be cancelled any more.</exception>
    public async Task CancelAsync(CancellationToken token)
    {
        if (!IsRunning)
        {
            return;
        }

        // Count it first, because the work may end before the call returns.
        Interlocked.Increment(ref _cancellations);
        try
        {
            await cancel(token);
        }
        catch (RefusedException)
        {
            Interlocked.Decrement(ref _cancellations);
            throw;
        }

        await EndedAsync(token);
    }

    public Task EndedAsync(CancellationToken token) => _course.WhenAsync(c => c.EndedAt is not null, token);

    private void Change(Func<Course, Course> change)
    {
        lock (_writing)
        {
            _course.Replace(change(_course.Current));
        }
    }

    private sealed record Course(ImmutableList<VmProgress> Kept, VmProgress? Latest, DateTimeOffset? EndedAt, Exception? Failure);
}
