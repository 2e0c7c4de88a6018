using System.Text.Json;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Validation;
using Kcore.Daemon.Events;
using Kcore.Daemon.Peers.Forwarding;
using Kcore.Daemon.Requests;
using Kcore.Daemon.Tasks;
using Kcore.Daemon.Vms.Commands;
using Kcore.Daemon.Vms.Running;
using Kcore.Gossip;

namespace Kcore.Daemon.Operations.Placement;

/// <summary>Moves the VMs of any node, for a request or a drain.</summary>
internal interface IVmMover
{
    /// <summary>Moves a VM, and waits for the end of the move. A request that names the present node of the VM cancels its move.</summary>
    /// <param name="vm">As in the path of a request.</param>
    /// <param name="report">Gets the progress, and the receipt.</param>
    /// <exception cref="RefusedException">The VM has not moved, or its node does not answer.</exception>
    Task MoveAsync(string vm, MoveVmRequest request, ApiCaller? caller, Func<VmProgress, Task> report, CancellationToken token);
}

/// <summary>Makes each move a task of the node that has the VM.</summary>
internal sealed class MoveTasks(
    LocalNode self, CatalogHub catalog, TaskBoard tasks, TargetChoice choice, VmMigrations moves, VmRelocation relocation, LocalVms locals,
    VmReports reports, NodeProxy proxy) : IVmMover
{
    /// <summary>Makes all checks of <see cref="MoveAsync"/>, and changes nothing.</summary>
    /// <exception cref="RefusedException">The VM cannot move.</exception>
    public async Task<VmReceipt> TryAsync(string vm, MoveVmRequest request, ApiCaller? caller, CancellationToken token)
    {
        (string name, NodeId node) = reports.Locate(vm);
        if (node == self.Id)
        {
            using Reservation trial = choice.Reservations.Begin(isDryRun: true);
            NodeId to = await choice.ChooseAsync(locals.Find(name), request, trial, caller, token);
            return IsRelocation(to, request)
                ? relocation.Try(name, request.StorageName!)
                : await moves.TryAsync(locals.Find(name), to, request, token);
        }

        string path = $"{Routes.Vms}/{Uri.EscapeDataString(vm)}{Routes.Move}?dryRun=true";
        return (
            await proxy.SendAsync(
                node, HttpMethod.Post, path, request, ApiJson.Default.MoveVmRequest, Replies.Json.VmProgress, caller, token)).Vm!;
    }

    public async Task MoveAsync(string vm, MoveVmRequest request, ApiCaller? caller, Func<VmProgress, Task> report, CancellationToken token)
    {
        (string name, NodeId node) = reports.Locate(vm);
        if (node != self.Id)
        {
            await AskAsync(node, vm, request, caller, report, token);
            return;
        }

        using Reservation reservation = choice.Reservations.Begin(isDryRun: false);
        NodeId to = await choice.ChooseAsync(locals.Find(name), request, reservation, caller, token);
        request = request with { To = to.ToString() };
        if (IsRelocation(to, request))
        {
            await tasks.Start(RelocationOf(name, request.StorageName!)).FollowAsync(report, token);
            return;
        }

        await (to == self.Id
            ? moves.MoveAsync(locals.Find(name), request, report, token)
            : tasks.Start(PlanOf(name, to, request)).FollowAsync(report, token));
    }

    private bool IsRelocation(NodeId to, MoveVmRequest request) => to == self.Id && !string.IsNullOrWhiteSpace(request.StorageName);

    private TaskPlan RelocationOf(string vm, string storage) => new(
        "move-disk",
        vm,
        $"move VM {vm} to storage {ObjectName.Check(storage.Trim(), "storage")}",
        async (task, token) => task.Keep(new VmProgress { Vm = await relocation.MoveAsync(vm, storage, task.Report, token) }));

    private TaskPlan PlanOf(string vm, NodeId to, MoveVmRequest request) => new(
        "move",
        vm,
        $"move VM {vm} to node {catalog.Current.Current.NameOf(to)}",
        (task, token) => moves.MoveAsync(locals.Find(vm), request, line => Write(task, line), token))
    {
        IsIdempotent = true,
        Events = [EventTypes.VmMoved, EventTypes.VmMoveFailed],
        Cancel = token => moves.MoveAsync(locals.Find(vm), new MoveVmRequest { To = self.Id.ToString() }, _ => Task.CompletedTask, token),
    };

    private static Task Write(DaemonTask task, VmProgress line)
    {
        (line.Vm is null ? (Action<VmProgress>)task.Report : task.Keep)(line);
        return Task.CompletedTask;
    }

    private async Task AskAsync(NodeId node, string vm, MoveVmRequest request, ApiCaller? caller, Func<VmProgress, Task> report, CancellationToken token)
    {
        using var body = JsonContent.Create(request, ApiJson.Default.MoveVmRequest);
        string path = $"{Routes.Vms}/{Uri.EscapeDataString(vm)}{Routes.Move}";
        await using NodeAnswer answer = await proxy.RequestAsync(node, HttpMethod.Post, path, body, caller, token);
        using var lines = new StreamReader(answer.Body);
        try
        {
            while (await lines.ReadLineAsync(token) is { } text)
            {
                VmProgress line = answer.Response.IsSuccessStatusCode
                    ? JsonSerializer.Deserialize(text, Replies.Json.VmProgress)!
                    : new VmProgress { Problem = JsonSerializer.Deserialize(text, Replies.Json.Problem) };
                await (line.Problem is { } p ? throw new RefusedException(p) : report(line));
                if (line.Vm is not null)
                {
                    return;
                }
            }
        }
        catch (Exception e) when (e is IOException or JsonException)
        {
            // Reported below, like an answer that ends early.
        }

        throw Errors.Unavailable(
            $"node {answer.Node.Name} went away during the move of VM '{vm}'", Remedy.ShowState(vm), "the move may go on");
    }
}
