using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Validation;
using Kcore.Daemon.Events;
using Kcore.Daemon.Operations.Reports;
using Kcore.Daemon.Peers.Forwarding;
using Kcore.Daemon.Requests;
using Kcore.Daemon.Tasks;
using Kcore.Daemon.Vms.Commands;
using Kcore.Daemon.Vms.Schedules;
using Microsoft.AspNetCore.Http;
using static Kcore.Daemon.Requests.Audience;
using static Kcore.Daemon.Requests.Declaration;

namespace Kcore.Daemon.Api.Endpoints;

/// <summary>The routes of data disks and detached disks.</summary>
internal sealed class DiskEndpoints(
    VmRoutes vmRoutes, DiskService disks, DiskMoves moves, DiskLists lists, StorageLists storages, NodeProxy proxy, TargetNode target,
    BackupDisks backupDisks, TaskBoard tasks) : IApiEndpoints
{
    public IEnumerable<ApiRoute> Declare() =>
    [
        Get<DiskReport>(Viewer, "/v1/disks?vm&local!", "listDisks",
            "Lists the disks of VMs and the detached ones. `state` is `Attached`, `Waiting`, `Detaching` or `Kept`. `formerVm` had a detached disk last.")
            .Answers(call => lists.ListAsync(call.Text("vm"), call.Flag("local"), call.Caller, call.Token)).Shows(Shown.Disks),
        Get<StorageReport>(Viewer, "/v1/storages?local!", "listStorages", "Lists the storages of all nodes, and what fills them.")
            .Answers(call => storages.ListAsync(call.Flag("local"), call.Caller, call.Token)).Shows(Shown.All),
        Post<AttachDiskRequest, DiskInfo>(Operator, "/v1/vms/{name}/disks?dryRun!", "attachDisk",
            "Attaches a new disk, or with `from` a detached one.")
            .Answers(AttachAsync).Through(vmRoutes.OwnerAsync),
        Patch<SetDiskRequest, DiskInfo>(Operator, "/v1/vms/{name}/disks/{disk}?dryRun!", "setDisk",
            "Resizes a data disk, or leaves it out of backups and snapshots. A disk can only grow.")
            .Answers((call, request) => disks.SetAsync(call.Name, call.Value("disk"), request, call.Token, call.Flag("dryRun")))
            .Through(vmRoutes.OwnerAsync),
        Post<MoveDiskRequest, VmProgress>(Operator, "/v1/vms/{name}/disks/{disk}/move", "moveDisk",
            "Moves a data disk to another storage of its node, in a task that ends with `disk`. The VM keeps running.")
            .Writes((call, request) => call.FollowAsync(tasks.Start(MoveOf(call.Name, call.Value("disk"), request))))
            .Through(vmRoutes.OwnerAsync),
        Delete<DiskInfo>(Operator, "/v1/vms/{name}/disks/{disk}?suffix", "detachDisk",
            "Detaches and keeps a data disk. Its state is `Detaching` while the guest uses it, or `Lost` if its file was missing. "
            + "`suffix` is added to the name of the detached disk.")
            .Answers(call => disks.DetachAsync(call.Name, call.Value("disk"), call.Text("suffix"), call.Token))
            .Through(vmRoutes.OwnerAsync).Causes(EventTypes.VmDiskDetached),
        Delete<ChangeReceipt>(Operator, "/v1/kept-disks/{disk}?targetNode", "deleteKeptDisk", "Deletes a detached disk with its data.")
            .Answers(call => disks.Delete(call.Value("disk"))).Through(HolderAsync).Shows(Shown.All),
    ];

    private async Task<DiskInfo> AttachAsync(ApiCall call, AttachDiskRequest request)
    {
        if (request.BackupFile is not null)
        {
            if (call.Caller is not { UserId: 0 })
            {
                throw Errors.Denied(
                    "only root can let a VM read a backup in place, because the daemon opens its files as root",
                    "kctl restore disk works with --schedule, or without --read-only");
            }

            await backupDisks.CheckAsync(request.BackupFile, call.Token);
        }

        return await disks.AttachAsync(call.Name, request, call.Token, call.Flag("dryRun"));
    }

    private TaskPlan MoveOf(string vm, string disk, MoveDiskRequest request) => new(
        "move-disk",
        vm,
        $"move disk {disk} of VM {vm} to storage {ObjectName.Check(request.StorageName, "storage")}",
        async (task, token) => task.Keep(new VmProgress { Disk = await moves.MoveAsync(vm, disk, request, task.Report, token) }));

    /// <summary>Leads a request to the node of a kept disk. If several have one with this name, the request must name the node.</summary>
    private async Task HolderAsync(HttpContext context, RequestDelegate serve)
    {
        var call = new ApiCall(context);
        string name = call.Value("disk");
        string? node = call.Text("targetNode");
        if (string.IsNullOrWhiteSpace(node))
        {
            DiskInfo[] found = [.. (await lists.KeptAsync(name, call.Caller, call.Token)).DistinctBy(d => d.Node)];
            node = found.Length <= 1 ? found.FirstOrDefault()?.Node : throw Errors.Precondition(
                $"{found.Length} nodes have a detached disk '{name}'",
                Remedy.Run($"kctl delete disk {name} --target-node {found[0].Node}"), [.. found.Select(d => d.Node)]);
        }

        await (target.Other(node) is { } other ? proxy.ForwardAsync(context, other, $"disk '{name}'") : serve(context));
    }
}
