using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Events;
using Kcore.Daemon.Operations.Drains;
using Kcore.Daemon.Operations.Placement;
using Kcore.Daemon.Requests;
using Kcore.Daemon.Tasks;
using Microsoft.Extensions.Logging.Abstractions;

namespace Kcore.Daemon.Tests.Operations.Drains;

/// <summary>The drain of node-a, which has the VMs db and web. Another node has a VM web, too.</summary>
public sealed class DrainMovesTests : IVmMover
{
    private readonly List<string> _moves = [];
    private Func<string, Task> _move = _ => Task.CompletedTask;
    private bool _isDrained = true;

    [Fact]
    public async Task All_VMs_of_the_node_move_and_those_that_stay_are_named()
    {
        _move = vm => vm == "db"
            ? throw new RefusedException(ErrorCode.FailedPrecondition, "it is on nat", next: Remedy.ListNetworks)
            : Task.CompletedTask;

        Problem problem = (await EndOfAsync(Start(new DrainRequest { BytesPerSecond = 5 }))).Problem!;

        Assert.Equal(["db to any, draining, 5", "web@node-a to any, draining, 5"], _moves);
        Assert.Equal(("node node-a still has 1 of 2 VMs", "kctl get networks"), (problem.Message, problem.Next));
        Assert.Equal("VM 'db': it is on nat (kctl get networks)", Assert.Single(problem.Details));
    }

    [Fact]
    public async Task Undo_brings_back_the_VMs_that_the_drain_has_moved_also_if_the_catalog_is_late()
    {
        Assert.Equal("done", (await EndOfAsync(Start(new DrainRequest { Undo = true }))).State);
        Assert.Equal(["other to node-a"], _moves);
    }

    [Fact]
    public async Task No_further_move_begins_after_the_end_of_the_drain()
    {
        _move = _ => Task.FromResult(_isDrained = false);

        Problem problem = (await EndOfAsync(Start(new DrainRequest()))).Problem!;

        Assert.Equal(["db to any, draining"], _moves);
        Assert.Equal("VM 'web': node node-a has left maintenance mode", Assert.Single(problem.Details));
    }

    [Fact]
    public async Task Two_VMs_move_at_once_and_cancelling_undoes_both()
    {
        TaskCompletionSource begun = new(), moving = new();
        _move = _ => _moves.Count switch
        {
            1 => moving.Task,
            2 => Task.WhenAll(Task.FromResult(begun.TrySetResult()), moving.Task),
            3 => Task.CompletedTask,
            _ => Task.FromResult(moving.TrySetException(new RefusedException(ErrorCode.FailedPrecondition, "undone"))),
        };
        DaemonTask task = Start(new DrainRequest());
        await begun.Task;

        await task.CancelAsync(default);

        Assert.Equal(["db@node-a to node-a", "web@node-a to node-a"], _moves[2..].Order(StringComparer.Ordinal));
        Assert.Equal(("cancelled", "node node-a still has 2 of 2 VMs"), (task.Info.State, task.Info.Problem?.Message));
    }

    [Fact]
    public async Task With_a_limit_one_VM_moves_at_a_time_and_cancelling_begins_no_other()
    {
        TaskCompletionSource begun = new(), moving = new();
        _move = vm => vm == "db"
            ? Task.WhenAll(Task.FromResult(begun.TrySetResult()), moving.Task)
            : Task.FromResult(moving.TrySetException(new RefusedException(ErrorCode.FailedPrecondition, "undone")));
        DaemonTask task = Start(new DrainRequest { BytesPerSecond = 5 });
        await begun.Task;
        Assert.Equal("moving VM 'db' (1 of 2)", task.Info.Step);

        await task.CancelAsync(default);

        Assert.Equal(["db to any, draining, 5", "db@node-a to node-a"], _moves);
        Assert.Equal(("cancelled", "node node-a still has 2 of 2 VMs"), (task.Info.State, task.Info.Problem?.Message));
    }

    Task IVmMover.MoveAsync(string vm, MoveVmRequest request, ApiCaller? caller, Func<VmProgress, Task> report, CancellationToken token)
    {
        _moves.Add($"{vm} to {request.To ?? "any"}{(request.Draining == true ? ", draining" : "")}{(request.BytesPerSecond is { } rate ? $", {rate}" : "")}");
        return _move(vm);
    }

    private static VmSummary Vm(string name, string node, string? from = null) =>
        new("vm-00000001", name, 1, 1, 1, "Running", null, node, null) { DrainedFrom = from };

    private static async Task<TaskInfo> EndOfAsync(DaemonTask task)
    {
        await task.EndedAsync(default);
        return task.Info;
    }

    private DaemonTask Start(DrainRequest request)
    {
        VmSummary[] all = [Vm("web", "node-a"), Vm("db", "node-a"), Vm("other", "node-b", "node-a"), Vm("web", "node-c", "node-b")];
        var board = new TaskBoard("node-b", new EventActors(TimeProvider.System), null, TimeProvider.System, NullLogger.Instance, CancellationToken.None);
        return board.Start(new DrainMoves("node-a", request, [.. all], () => _isDrained, this, caller: null).Plan);
    }
}
