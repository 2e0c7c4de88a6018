using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Events;
using Kcore.Daemon.Operations.Reports;
using Kcore.Daemon.Peers.Forwarding;
using Kcore.Daemon.Requests;
using Kcore.Daemon.Tasks;
using Kcore.Daemon.Vms.Commands;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Running;
using Microsoft.Extensions.Hosting;
using static Kcore.Daemon.Requests.Audience;
using static Kcore.Daemon.Requests.Declaration;

namespace Kcore.Daemon.Api.Endpoints;

/// <summary>The routes of snapshots.</summary>
internal sealed class SnapshotEndpoints(
    VmRoutes vmRoutes, VmSnapshots snapshots, LocalVms locals, SnapshotPlaces places, LocalNode self, TaskBoard tasks,
    IHostApplicationLifetime daemon)
    : IApiEndpoints
{
    public IEnumerable<ApiRoute> Declare() =>
    [
        Get<SnapshotReport>(Viewer, "/v1/snapshots?vm&local!", "listSnapshots", "Lists snapshots.")
            .Answers(call => places.ListAsync(call.Text("vm"), call.Flag("local"), call.Caller, call.Token)).Shows(Shown.Snapshots),
        Post<SnapshotRequest, VmProgress>(Operator, "/v1/vms/{name}/snapshots", "createSnapshot", "Takes a snapshot of all disks.")
            .Writes((call, request) => call.FollowAsync(tasks.Start(CreationOf(call.Name, request)))).Through(vmRoutes.OwnerAsync),
        Delete<ChangeReceipt>(Operator, "/v1/vms/{name}/snapshots/{snapshot}", "deleteSnapshot", "Deletes a snapshot.")
            .Answers(call => DeleteAsync(call.Name, call.Value("snapshot"), call.Token)).Through(places.HolderAsync),
        Post<RollbackRequest, VmProgress>(Operator, "/v1/vms/{name}/snapshots/{snapshot}/rollback", "rollBackVm",
            "Gives a VM the disks of a snapshot. `snapshot` in the receipt has the former disks. `force` shuts a running VM down, and starts it again.")
            .Writes((call, request) => call.FollowAsync(tasks.Start(RollbackOf(call.Name, call.Value("snapshot"), request.Force == true))))
            .Through(places.OwnerAsync),
    ];

    private async Task<ChangeReceipt> DeleteAsync(string vm, string snapshot, CancellationToken token)
    {
        await snapshots.DeleteAsync(vm, snapshot, token);
        return new ChangeReceipt("deleted", "Snapshot", $"{vm}/{snapshot}", self.Name);
    }

    private TaskPlan CreationOf(string vm, SnapshotRequest request) => new("snapshot", vm, $"take a snapshot of VM {vm}", async (task, token) =>
        task.Keep(new VmProgress { Snapshot = await snapshots.CreateAsync(vm, request, task.Report, token) }));

    private TaskPlan RollbackOf(string vm, string snapshot, bool force) => new(
        "rollback",
        vm,
        SnapshotFiles.IsRestored(snapshot) ? $"put the restored disks of VM {vm} in place" : $"roll VM {vm} back to snapshot {snapshot}",
        async (task, token) =>
            task.Keep(new VmProgress { Vm = await snapshots.RollBackAsync(vm, snapshot, force, task.Report, token, daemon.ApplicationStopping) }))
    {
        Events = [EventTypes.VmRolledBack, EventTypes.VmRestored],
        TooLate = () => locals.Find(vm).Phase != VmPhase.RollingBack ? null : Errors.Precondition(
            $"the disks of VM '{vm}' are already being replaced",
            Remedy.ListSnapshots(vm), "the present disks become a snapshot, to which the VM can be rolled back"),
    };
}
