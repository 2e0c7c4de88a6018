using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Operations.Placement;
using Kcore.Daemon.Requests;
using Kcore.Daemon.Tasks;

namespace Kcore.Daemon.Operations.Drains;

/// <summary>The work of one <c>kctl node drain --move</c>: moves the VMs of a node away, or brings them back, one after the other.</summary>
/// <param name="node">The name of the drained node. It may be another one than this.</param>
/// <param name="all">The VMs of the cluster.</param>
/// <param name="isDrained">Returns whether the catalog shows the node as drained.</param>
internal sealed class DrainMoves(string node, DrainRequest drain, ImmutableArray<VmSummary> all, Func<bool> isDrained, IVmMover mover, ApiCaller? caller)
{
    private volatile bool _isCancelled;
    private volatile VmSummary? _moving;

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
        List<(string Vm, Problem Problem)> left = [];
        bool wasKnown = false;
        foreach ((int index, VmSummary vm) in wanted.Index())
        {
            // The catalog shows the request a little later. If it shows the opposite afterwards, a user has changed their mind.
            bool isKnown = isDrained() != drain.Undo;
            wasKnown |= isKnown;
            if (_isCancelled || (wasKnown && !isKnown))
            {
                string cause = _isCancelled
                    ? "the task was cancelled"
                    : drain.Undo ? $"node {node} was drained again" : $"node {node} has left maintenance mode";
                left.Add((vm.Name, new Problem(ErrorCode.FailedPrecondition, cause, [], null)));
                continue;
            }

            task.Keep(new VmProgress { State = $"moving VM '{vm.Name}' ({index + 1} of {wanted.Length})" });
            try
            {
                _moving = vm;
                await mover.MoveAsync(NameOf(vm), request, caller, line => PassOn(task, line), token);
            }
            catch (RefusedException e)
            {
                token.ThrowIfCancellationRequested();
                left.Add((vm.Name, e.Problem));
            }
            finally
            {
                _moving = null;
            }
        }

        if (left is [var first, ..])
        {
            throw Errors.Precondition(
                $"node {node} {(drain.Undo ? "did not get back" : "still has")} {left.Count} of {wanted.Length} VMs",
                first.Problem.Remedy ?? (drain.Undo ? Remedy.MigrateBack(node) : Remedy.MigrateAway(node)),
                [.. left.Select(l => TextOf(l.Vm, l.Problem))]);
        }
    }

    private async Task CancelAsync(CancellationToken token)
    {
        _isCancelled = true;
        try
        {
            // With the name of its node, the request cannot move a VM back that has just left.
            await (_moving is { } vm
                ? mover.MoveAsync($"{vm.Name}@{vm.Node}", new MoveVmRequest { To = vm.Node }, caller, _ => Task.CompletedTask, token)
                : Task.CompletedTask);
        }
        catch (RefusedException)
        {
            // The move is almost complete, and the task ends after it.
        }
    }

    private string NameOf(VmSummary vm) => all.Count(v => v.Name == vm.Name) == 1 ? vm.Name : $"{vm.Name}@{vm.Node}";

    private static Task PassOn(DaemonTask task, VmProgress line)
    {
        if (line.Vm is not null)
        {
            task.Keep(line);
        }
        else if (line.Progress is not null)
        {
            task.Report(line.Progress);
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
