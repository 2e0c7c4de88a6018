using System.Collections.Concurrent;
using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Operations.Placement;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Requests;
using Kcore.Daemon.Tasks;
using Kcore.Transfers;

namespace Kcore.Daemon.Operations.Drains;

/// <summary>The work of one <c>kctl node drain --move</c>: moves the VMs of a node away, or brings them back.</summary>
/// <param name="node">The name of the drained node. It may be another one than this.</param>
/// <param name="all">The VMs of the cluster.</param>
/// <param name="isDrained">Returns whether the catalog shows the node as drained.</param>
internal sealed class DrainMoves(string node, DrainRequest drain, ImmutableArray<VmSummary> all, Func<bool> isDrained, IVmMover mover, ApiCaller? caller)
{
    /// <summary>More migrations would share the link, and busy guests would be slowed down for longer. A limit allows only one.</summary>
    private const int AtOnce = 3;

    private readonly ConcurrentDictionary<VmSummary, bool> _moving = new(ReferenceEqualityComparer.Instance);
    private volatile bool _isCancelled;
    private volatile bool _wasKnown;

    public TaskPlan Plan => new("drain", node, drain.Undo ? $"bring the VMs of node {node} back" : $"move the VMs off node {node}", RunAsync)
    {
        IsIdempotent = true,
        Cancel = CancelAsync,
    };

    private async Task RunAsync(DaemonTask task, CancellationToken token)
    {
        VmSummary[] wanted =
            [.. all.Where(v => drain.Undo ? v.DrainedFrom == node && v.Node != node : v.Node == node).OrderBy(v => v.Name, StringComparer.Ordinal)];
        var request = new MoveVmRequest
        {
            To = drain.Undo ? node : null,
            Draining = drain.Undo ? null : true,
            BytesPerSecond = drain.BytesPerSecond,
            TimeoutSeconds = drain.TimeoutSeconds,
        };
        using var places = new SemaphoreSlim(drain.BytesPerSecond is null ? AtOnce : 1);
        List<Task<Problem?>> moves = [];
        Task earlier = Task.CompletedTask;
        foreach ((int index, VmSummary vm) in wanted.Index())
        {
            var output = new OutputTurn();
            Task begun = BeginAfterAsync(earlier, output);
            string step = $"moving VM '{vm.Name}' ({index + 1} of {wanted.Length})";
            moves.Add(MoveAsync(vm, request, places, line => PassOn(task, output, line), step, token));
            earlier = Task.WhenAll(begun, moves[^1]);
        }

        await earlier;
        (string Vm, Problem Problem)[] left =
            [.. wanted.Zip(await Task.WhenAll(moves)).Where(end => end.Second is not null).Select(end => (end.First.Name, end.Second!))];
        if (left is [var first, ..])
        {
            throw Errors.Precondition(
                $"node {node} {(drain.Undo ? "did not get back" : "still has")} {left.Length} of {wanted.Length} VMs",
                first.Problem.Remedy ?? (drain.Undo ? Remedy.MigrateBack(node) : Remedy.MigrateAway(node)),
                [.. left.Select(l => TextOf(l.Vm, l.Problem))]);
        }
    }

    private static async Task BeginAfterAsync(Task earlier, OutputTurn output)
    {
        await earlier;
        output.Begin();
    }

    /// <returns>Why the VM has not moved. Null if it has.</returns>
    private async Task<Problem?> MoveAsync(
        VmSummary vm, MoveVmRequest request, SemaphoreSlim places, Func<VmProgress, Task> report, string step, CancellationToken token)
    {
        using Turn place = await Turn.TakeAsync(places, token);
        string? cause = WhyEnded();
        if (cause is not null)
        {
            return new Problem(ErrorCode.FailedPrecondition, cause, [], null);
        }

        try
        {
            _moving[vm] = true;
            await report(new VmProgress { State = step });
            await mover.MoveAsync(NameOf(vm), request, caller, line => report(line with { State = null }), token);
            return null;
        }
        catch (RefusedException e)
        {
            token.ThrowIfCancellationRequested();
            return e.Problem;
        }
        finally
        {
            _moving.TryRemove(vm, out _);
        }
    }

    private string? WhyEnded()
    {
        // The catalog shows the request a little later. If it shows the opposite afterwards, a user has changed their mind.
        bool isKnown = isDrained() != drain.Undo;
        _wasKnown |= isKnown;
        return (_isCancelled, _wasKnown && !isKnown) switch
        {
            (true, _) => "the task was cancelled",
            (_, true) => drain.Undo ? $"node {node} was drained again" : $"node {node} has left maintenance mode",
            _ => null,
        };
    }

    private Task CancelAsync(CancellationToken token)
    {
        _isCancelled = true;
        return Task.WhenAll(_moving.Keys.Select(vm => UndoAsync(vm, token)));
    }

    private async Task UndoAsync(VmSummary vm, CancellationToken token)
    {
        try
        {
            // With the name of its node, the request cannot move a VM back that has just left.
            await mover.MoveAsync($"{vm.Name}@{vm.Node}", new MoveVmRequest { To = vm.Node }, caller, _ => Task.CompletedTask, token);
        }
        catch (RefusedException)
        {
            // The move is almost complete, and the task ends after it.
        }
    }

    private string NameOf(VmSummary vm) => all.Count(v => v.Name == vm.Name) == 1 ? vm.Name : $"{vm.Name}@{vm.Node}";

    private static Task PassOn(DaemonTask task, OutputTurn output, VmProgress line)
    {
        if (line.Vm is not null || line.State is not null)
        {
            output.Write(() => task.Keep(line));
        }
        else if (line.Progress is not null)
        {
            output.Show(() => task.Report(line.Progress));
        }

        return Task.CompletedTask;
    }

    private static string TextOf(string vm, Problem problem)
    {
        string subject = $"VM '{vm}'";
        string text = problem.Message.Contains(subject, StringComparison.Ordinal) ? problem.Message : $"{subject}: {problem.Message}";
        return problem.Remedy is { } next ? $"{text} ({next})" : text;
    }
}
