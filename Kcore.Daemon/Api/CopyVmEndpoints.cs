using Kcore.Contracts;
using Kcore.Daemon.Api.Forwarding;
using Kcore.Daemon.Api.Tasks;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Validation;
using Kcore.Daemon.Vms;
using Kcore.Daemon.Vms.Schedules;
using Kcore.Gossip;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;

namespace Kcore.Daemon.Api;

/// <summary>
/// Copies a VM for clients that cannot transfer disks, such as the web page. The node of the new VM runs <c>kctl create vm --from</c> as a task.
/// </summary>
internal sealed class CopyVmEndpoints(
    LocalNode self, CatalogHub catalog, VmReports reports, TargetNode target, NodeProxy proxy, TaskBoard tasks, OwnKctl kctl) : IApiEndpoints
{
    /// <summary>The first feature level whose nodes have this route.</summary>
    private const int Level = 13;

    public void Map(IEndpointRouteBuilder routes) => routes.MapPost(Routes.Vms + "/{name}" + Routes.Copy, CopyAsync);

    private async Task CopyAsync(HttpContext context)
    {
        CopyVmRequest request = await ApiMessage.Body(context, ApiJson.Default.CopyVmRequest);
        string original = ApiMessage.Value(context, "name"), name = ObjectName.Check(request.Name, "VM");
        string source = string.IsNullOrWhiteSpace(request.Snapshot) ? original : $"{original}/{ObjectName.Check(request.Snapshot, "snapshot")}";
        NodeId home = reports.Locate(original).Node;
        NodeId node = string.IsNullOrWhiteSpace(request.TargetNode) ? home : target.Other(request.TargetNode) ?? self.Id;
        if (node != self.Id)
        {
            CheckVersion(node, name, source);
            await proxy.ForwardAsync(context, node, $"VM '{name}'", request with { TargetNode = node.ToString() }, ApiJson.Default.CopyVmRequest);
            return;
        }

        string[] command = ["create", "vm", name, $"--from={source}", .. request.Stopped == true ? ["--stopped"] : Array.Empty<string>()];
        await ProgressLines.FollowAsync(context, tasks.Start(new TaskPlan("copy", name, $"copy VM {source} to {name}", async (task, token) =>
        {
            task.Report(new VmProgress { State = "Copying" });
            task.Keep(new VmProgress { Vm = (await kctl.RunAsync(command, cleansUp: true, token)).Read(ApiJson.Default.VmReceipt) });
        })));
    }

    private void CheckVersion(NodeId node, string name, string source)
    {
        if (catalog.Current.Current.View.Nodes.GetValueOrDefault(node) is { Level: < Level } older)
        {
            throw new RefusedException(
                ErrorCode.FailedPrecondition,
                $"node {older.Name} runs version {older.Version}, which copies VMs only with kctl",
                [$"upgrade kcored on {older.Name}, or run the command there"],
                $"kctl create vm {name} --from {source}");
        }
    }
}
