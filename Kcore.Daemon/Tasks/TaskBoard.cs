using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Events;
using Kcore.Daemon.Reconciliation;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Tasks;

/// <summary>What a task does. <see cref="TaskInfo"/> explains the values.</summary>
/// <param name="Work">Its token is cancelled when the daemon stops, and by a user unless <see cref="Cancel"/> is set.</param>
internal sealed record TaskPlan(string Kind, string Subject, string Text, Func<DaemonTask, CancellationToken, Task> Work)
{
    /// <summary>Makes the work end. For work that goes on even if nobody waits for it.</summary>
    public Func<CancellationToken, Task>? Cancel { get; init; }

    /// <summary>Returns why it is too late to cancel the work, or null.</summary>
    public Func<RefusedException?>? TooLate { get; init; }

    /// <summary>The types of the events that the loop of the VM records for the work. They name the user of the task.</summary>
    public ImmutableArray<EventType> Events { get; init; } = [];

    /// <summary>Whether a running task with the same text is used instead of a new one.</summary>
    public bool IsIdempotent { get; init; }

    /// <summary>Whether the next daemon begins the work again by itself, so that nobody needs to learn of an interruption.</summary>
    public bool IsRepeated { get; init; }
}

/// <summary>Runs the long work of this node, independently of the connections of users.</summary>
/// <param name="journal">Lets the tasks that a restart interrupts end as failed ones. Null stores nothing.</param>
/// <param name="stopping">Cancelled when the daemon begins to stop.</param>
internal sealed partial class TaskBoard(
    string node, EventActors actors, TaskJournal? journal, TimeProvider time, ILogger logger, CancellationToken stopping)
{
    public const int RunningMax = 256;

    /// <summary>Number of ended tasks that stay in the list.</summary>
    public const int EndedMax = 50;

    private readonly Lock _listing = new();
    private ImmutableList<DaemonTask> _tasks = [.. (journal?.TakeInterrupted() ?? []).Select(task => Interrupted(task, time.GetUtcNow()))];

    /// <summary>Replaced when a task has ended.</summary>
    public Published<object> Ended { get; } = new(new object());

    public ImmutableArray<TaskInfo> List() => [.. _tasks.Where(t => !t.IsRefused).Select(t => t.Info)];

    /// <summary>Returns the name of the node in the id of a task. Null if the text is not an id.</summary>
    public static string? NodeIn(string id) => id is [_, .., '-', _, _, _, _, _, _] && id[^6..].All(char.IsAsciiHexDigit) ? id[..^7] : null;

    /// <exception cref="RefusedException">NotFound.</exception>
    public DaemonTask Find(string id) => _tasks.Find(t => string.Equals(t.Id, id, StringComparison.OrdinalIgnoreCase))
        ?? throw Errors.NotFound($"task '{id}' does not exist", Remedy.ListTasks);

    /// <summary>Begins a task on behalf of <see cref="EventActors.Current"/>.</summary>
    /// <exception cref="RefusedException">ResourceExhausted.</exception>
    public DaemonTask Start(TaskPlan plan)
    {
        lock (_listing)
        {
            ImmutableList<DaemonTask> running = _tasks.FindAll(t => t.IsRunning);
            if (plan.IsIdempotent && running.Find(t => t.Info.Text == plan.Text) is { } same)
            {
                return same;
            }

            if (running.Count >= RunningMax)
            {
                throw Errors.Exhausted($"node {node} runs {RunningMax} tasks already", Remedy.ListTasks);
            }

            var cancelled = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            Func<CancellationToken, Task> cancel = plan.Cancel ?? (_ => Task.FromResult(cancelled.TrySetResult()));
            string id = $"{node}-{(int)(Uid.NewRandom() & 0xffffff):x6}";
            var task = new DaemonTask(
                new TaskInfo(id, plan.Kind, plan.Subject, plan.Text, node, EventActors.Current?.Name, "running", time.GetUtcNow()),
                token => plan.TooLate?.Invoke() is { } refusal ? throw refusal : cancel(token));
            _tasks = _tasks.RemoveAll(t => t.IsRefused);
            _tasks = _tasks.RemoveRange([.. _tasks.Where(t => !t.IsRunning).SkipLast(EndedMax)]).Add(task);
            _ = WorkAsync(task, plan, cancelled.Task);
            return task;
        }
    }

    /// <summary>Lets the daemon end only after its tasks, which remove what they have not finished.</summary>
    public async Task RunAsync(CancellationToken token)
    {
        await Task.Delay(Timeout.InfiniteTimeSpan, time, token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await Task.WhenAll(_tasks.Select(t => t.EndedAsync(CancellationToken.None)));
    }

    private static DaemonTask Interrupted(TaskInfo info, DateTimeOffset now)
    {
        var task = new DaemonTask(info, _ => Task.CompletedTask);
        task.Keep(new VmProgress { State = "Interrupted" });
        task.End(now, Errors.Unavailable("the task was interrupted, because kcored has ended", "the command can be repeated"));
        return task;
    }

    private async Task WorkAsync(DaemonTask task, TaskPlan plan, Task cancelled)
    {
        using IDisposable onBehalf = actors.Begin(EventActors.Current, plan.Subject, plan.Events);
        using var ended = CancellationTokenSource.CreateLinkedTokenSource(stopping);
        TaskJournal? stored = plan.IsRepeated ? null : journal;
        Exception? failure = null;
        try
        {
            // The caller holds a lock.
            await Task.Yield();
            stored?.Begin(task.Info);
            Task work = plan.Work(task, ended.Token);
            await (await Task.WhenAny(work, cancelled) == cancelled ? ended.CancelAsync() : Task.CompletedTask);
            await work;
        }
        catch (OperationCanceledException) when (ended.IsCancellationRequested)
        {
            failure = stopping.IsCancellationRequested
                ? RefusedException.Stopped()
                : Errors.Precondition($"the task '{plan.Text}' was cancelled", Remedy.ListTasks);
        }
        catch (Exception e)
        {
            failure = e;
            if (e is not RefusedException)
            {
                Log.Failed(logger, plan.Text, e);
            }
        }

        if (failure is null || !stopping.IsCancellationRequested)
        {
            stored?.End(task.Id);
        }

        task.End(time.GetUtcNow(), failure);
        Ended.Replace(new object());
    }

    private static partial class Log
    {
        [LoggerMessage(1510, LogLevel.Error, "The task '{Task}' failed")]
        public static partial void Failed(ILogger logger, string task, Exception cause);
    }
}
