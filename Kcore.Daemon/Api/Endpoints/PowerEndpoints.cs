using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Events;
using Kcore.Daemon.Operations.Placement;
using Kcore.Daemon.Peers.Forwarding;
using Kcore.Daemon.Requests;
using Kcore.Daemon.Vms.Commands;
using static Kcore.Daemon.Requests.Audience;
using static Kcore.Daemon.Requests.Declaration;

namespace Kcore.Daemon.Api.Endpoints;

/// <summary>The routes that decide whether and where a VM runs.</summary>
internal sealed class PowerEndpoints(
    VmRoutes vmRoutes, VmPower power, MoveTasks moves, VmReports reports, LocalNode self, NodeProxy proxy, VmFailover failover, VmAbandonment abandonment)
    : IApiEndpoints
{
    public IEnumerable<ApiRoute> Declare() =>
    [
        Post<VmReceipt>(Operator, "/v1/vms/{name}/start", "startVm", "Starts a VM.")
            .Answers(call => power.StartAsync(call.Name, call.Token)).Through(vmRoutes.OwnerAsync).Causes(EventTypes.VmStarted),
        Post<StopVmRequest, VmReceipt>(Operator, "/v1/vms/{name}/stop", "stopVm", "Shuts a VM down, and answers when it is off.")
            .ByDefault(new StopVmRequest()).Answers((call, request) => power.StopAsync(call.Name, request, call.Token))
            .Through(vmRoutes.OwnerAsync).Causes(EventTypes.VmStopped, EventTypes.VmKilled),
        Post<StopVmRequest, VmReceipt>(Operator, "/v1/vms/{name}/restart?dryRun!", "restartVm",
            "Checks that a VM can start again, shuts it down, and starts it.")
            .ByDefault(new StopVmRequest())
            .Answers((call, request) => power.RestartAsync(call.Name, request, call.Token, call.Flag("dryRun")))
            .Through(vmRoutes.OwnerAsync).Causes(EventTypes.VmStopped, EventTypes.VmKilled, EventTypes.VmStarted),
        Post<MoveVmRequest, VmProgress>(Operator, "/v1/vms/{name}/move?dryRun!", "moveVm",
            "Moves a VM to another node. The receipt of a dry run names the node that would get the VM.")
            .Writes(MoveAsync),
        Post<VmReceipt>(Operator, "/v1/vms/{name}/failover?force!&ownerIsOff!", "failOverVm",
            "Continues a protected VM with its replica. `force` accepts one that is out of date. `ownerIsOff` confirms that a silent owner is off.")
            .Answers(call => failover.RunAsync(call.Name, new FailoverConsent(call.Flag("force"), call.Flag("ownerIsOff"))))
            .Through((context, serve) => vmRoutes.ServeAsync(context, serve, failover.Locate)),
        Post<ChangeReceipt>(Operator, "/v1/vms/{name}/abandon?dryRun!", "abandonVm",
            "Abandons a VM of a dead node, so that a restore can use its name and its addresses. The caller confirms that the host is off. If the host "
            + "returns, it does not start the VM, and keeps its disks.")
            .Answers(call => abandonment.RunAsync(call.Name, call.Flag("dryRun"), call.Token)),
    ];

    private Task MoveAsync(ApiCall call, MoveVmRequest request)
    {
        if (reports.Locate(call.Name) is var (name, node) && node != self.Id)
        {
            proxy.CheckFirstHop(call.Caller, $"VM '{name}'");
        }

        return ProgressLines.ServeAsync(call.Http, async lines => await (call.Flag("dryRun")
            ? lines.WriteAsync(new VmProgress { Vm = await moves.TryAsync(call.Name, request, call.Caller, call.Token) })
            : moves.MoveAsync(call.Name, request, call.Caller, lines.WriteAsync, call.Token)));
    }
}
