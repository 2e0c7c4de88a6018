using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Peers.Forwarding;
using Kcore.Daemon.Tasks;
using Kcore.Daemon.Vms.Commands;
using Kcore.Daemon.Vms.Running;
using Kcore.Gossip;

namespace Kcore.Daemon.Api.Access;

/// <summary>Finds what a request names, on any node, if the rights of its caller depend on it.</summary>
internal sealed class NamedObjects(LocalNode self, TaskBoard tasks, VmReports reports, LocalVms locals, TargetNode target, NodeProxy proxy)
{
    public async Task<TaskInfo> FindTaskAsync(string id, CancellationToken token)
    {
        if (target.Other(TaskBoard.NodeIn(id)) is not { } node)
        {
            return tasks.Find(id).Info;
        }

        TaskReport report = await proxy.SendAsync(node, HttpMethod.Get, Routes.Tasks + "?local=true", null, ApiJson.Default.TaskReport, null, token);
        return report.Tasks.FirstOrDefault(t => string.Equals(t.Id, id, StringComparison.OrdinalIgnoreCase))
            ?? throw Errors.NotFound($"task '{id}' does not exist", Remedy.ListTasks);
    }

    /// <returns>Null if no single VM has this name.</returns>
    public async Task<VmDetail?> FindVmAsync(string name, CancellationToken token)
    {
        try
        {
            (string found, NodeId node) = reports.Locate(name);
            return node == self.Id
                ? reports.Describe(locals.Find(found))
                : await proxy.SendAsync(node, HttpMethod.Get, $"{Routes.Vms}/{Uri.EscapeDataString(found)}", null, ApiJson.Default.VmDetail, null, token);
        }
        catch (RefusedException e) when (e.Problem.Code != ErrorCode.Unavailable)
        {
            return null;
        }
    }
}
