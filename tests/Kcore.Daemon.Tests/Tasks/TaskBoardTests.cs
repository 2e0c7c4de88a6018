using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Events;
using Kcore.Daemon.Tasks;
using Microsoft.Extensions.Logging.Abstractions;

namespace Kcore.Daemon.Tests.Tasks;

public sealed class TaskBoardTests : IDisposable
{
    private readonly CancellationTokenSource _stopping = new();
    private readonly EventActors _actors = new(TimeProvider.System);
    private readonly TaskBoard _board;

    public TaskBoardTests() => _board = new TaskBoard("node-a", _actors, null, TimeProvider.System, NullLogger.Instance, _stopping.Token);

    private static TaskPlan Endless => new("pull", "x", "wait", (_, token) => Task.Delay(Timeout.Infinite, token));

    public void Dispose() => _stopping.Dispose();

    [Fact]
    public async Task The_work_goes_on_for_its_user_when_the_client_is_gone_and_a_later_client_gets_the_result()
    {
        var release = new TaskCompletionSource();
        DaemonTask task;
        using (_actors.Begin(new EventActor("root", "admin", "node-b", "kctl"), "", []))
        {
            task = _board.Start(new TaskPlan("pull", "x", "download", async (own, _) =>
            {
                own.Report(new TransferProgress("x", 1, 2));
                await release.Task;
                own.Keep(new VmProgress { State = EventActors.Current?.Name });
            }));
        }

        using var gone = new CancellationTokenSource();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => task.FollowAsync(_ => gone.CancelAsync(), gone.Token));
        TaskInfo running = Assert.Single(_board.List());
        Assert.Equal(("running", 1, "admin as root", "node-a"), (running.State, running.Progress?.DoneBytes, running.User, TaskBoard.NodeIn(running.Id)));

        release.SetResult();
        await task.EndedAsync(default);
        HashSet<string?> lines = [];
        await _board.Find(running.Id.ToUpperInvariant()).FollowAsync(line => Task.FromResult(lines.Add(line.State)), default);
        Assert.Equal("admin as root", Assert.Single(lines));
        Assert.Equal("done", task.Info.State);
    }

    [Fact]
    public async Task A_cancelled_task_ends_and_its_client_is_told()
    {
        DaemonTask task = _board.Start(Endless);
        await task.CancelAsync(default);

        RefusedException told = await Assert.ThrowsAsync<RefusedException>(() => task.FollowAsync(_ => Task.CompletedTask, default));
        Assert.Equal(("the task 'wait' was cancelled", "cancelled"), (told.Message, Assert.Single(_board.List()).State));
    }

    [Fact]
    public async Task A_refusal_is_listed_until_a_client_has_got_it()
    {
        DaemonTask task = _board.Start(Endless with { Work = (_, _) => throw new RefusedException(ErrorCode.NotFound, "no such image") });
        await task.EndedAsync(default);
        Assert.Equal("no such image", Assert.Single(_board.List()).Problem?.Message);

        await Assert.ThrowsAsync<RefusedException>(() => task.FollowAsync(_ => Task.CompletedTask, default));
        Assert.Empty(_board.List());
    }

    [Fact]
    public async Task Repeated_work_is_joined_and_the_daemon_ends_after_its_tasks()
    {
        Task loop = _board.RunAsync(_stopping.Token);
        Assert.Same(_board.Start(Endless with { IsIdempotent = true }), _board.Start(Endless with { IsIdempotent = true }));

        await _stopping.CancelAsync();
        await loop;
        Assert.Equal(ErrorCode.Unavailable, Assert.Single(_board.List()).Problem?.Code);
    }

    [Fact]
    public async Task Running_and_ended_tasks_are_limited()
    {
        DaemonTask[] all = [.. Enumerable.Range(0, TaskBoard.RunningMax).Select(_ => _board.Start(Endless))];
        Assert.Equal(ErrorCode.ResourceExhausted, Assert.Throws<RefusedException>(() => _board.Start(Endless)).Problem.Code);

        await Task.WhenAll(all.Select(t => t.CancelAsync(default)));
        await _board.Start(Endless).CancelAsync(default);
        Assert.Equal(all[^TaskBoard.EndedMax..].Select(t => t.Id), _board.List().SkipLast(1).Select(t => t.Id));
    }

    [Fact]
    public async Task A_task_that_fails_after_a_refused_cancellation_is_listed_as_failed()
    {
        var work = new TaskCompletionSource();
        DaemonTask task = _board.Start(
            Endless with { Work = (_, _) => work.Task, Cancel = _ => throw new RefusedException(ErrorCode.FailedPrecondition, "too late") });
        await Assert.ThrowsAsync<RefusedException>(() => task.CancelAsync(default));

        work.SetException(new RefusedException(ErrorCode.Unavailable, "the other node went away"));
        await task.EndedAsync(default);

        Assert.Equal("failed", task.Info.State);
    }
}
