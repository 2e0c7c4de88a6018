using Kcore.Contracts;
using Kcore.Daemon.Events;
using Kcore.Daemon.Operations.Reports;
using Kcore.Daemon.Peers.Forwarding;
using Kcore.Daemon.Requests;
using Kcore.Daemon.Vms.Backups;
using Kcore.Daemon.Vms.Commands;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Running;
using static Kcore.Daemon.Requests.Audience;
using static Kcore.Daemon.Requests.Declaration;

namespace Kcore.Daemon.Api.Endpoints;

/// <summary>The routes on which backups, clones and exports read the disks and the <see cref="FirmwareFiles"/> of VMs and of their snapshots.</summary>
internal sealed class ExportEndpoints(
    VmRoutes vmRoutes, LocalVms locals, VmSnapshots snapshots, DiskReader reader, VmDirectories directories, DiskTransfers transfers,
    SnapshotPlaces places, TimeProvider time)
    : IApiEndpoints
{
    public IEnumerable<ApiRoute> Declare() =>
    [
        Upgrade(Operator, "/v1/vms/{name}/disk?point&since&moment&disks&disk&limit&sums&sumKey", "readDisk", "Serves a disk by the protocol `nbd`.")
            .Writes(ReadAsync).Through(vmRoutes.OwnerAsync).Through(transfers.ReadAsync).OnlyWith("point", "since")
            .OnlyWith("sums", "sumKey").Causes(EventTypes.VmDisksRead),
        Get<Stream>(Operator, "/v1/vms/{name}/uefi-variables", "getUefiVariables", "Returns the UEFI variables, compressed with gzip.")
            .Writes(call => SendAsync(call, FirmwareOf(call).Variables)).Through(vmRoutes.OwnerAsync),
        Get<Stream>(Operator, "/v1/vms/{name}/tpm", "getTpm", "Returns the state of the TPM, compressed with gzip.")
            .Writes(call => SendAsync(call, FirmwareOf(call).Tpm)).Through(vmRoutes.OwnerAsync),
        Upgrade(Operator, "/v1/vms/{name}/snapshots/{snapshot}/disk?moment&disks&disk&limit&sums&sumKey", "readSnapshotDisk",
            "Serves a disk of a snapshot by the protocol `nbd`.")
            .Writes(ReadAsync).Through(places.OwnerAsync).Through(transfers.ReadAsync).OnlyWith("sums", "sumKey")
            .Causes(EventTypes.VmDisksRead),
        Get<Stream>(Operator, "/v1/vms/{name}/snapshots/{snapshot}/uefi-variables", "getSnapshotUefiVariables", "Returns the UEFI variables of a snapshot.")
            .Writes(call => SendAsync(call, FirmwareOf(call).Variables)).Through(places.OwnerAsync),
        Get<Stream>(Operator, "/v1/vms/{name}/snapshots/{snapshot}/tpm", "getSnapshotTpm", "Returns the state of the TPM in a snapshot.")
            .Writes(call => SendAsync(call, FirmwareOf(call).Tpm)).Through(places.OwnerAsync),
    ];

    private SnapshotFiles? SnapshotOf(ApiCall call) => call.Value("snapshot") is { Length: > 0 } name ? snapshots.Find(locals.Find(call.Name), name) : null;

    private FirmwareFiles FirmwareOf(ApiCall call) => SnapshotOf(call)?.Firmware ?? directories.Of(locals.Find(call.Name)).Firmware;

    private Task ReadAsync(ApiCall call)
    {
        var query = DiskQuery.Of(parameter => call.Query[parameter]);
        Task ServeAsync(Func<Task<Stream>> accept) => reader.ServeAsync(locals.Find(call.Name), SnapshotOf(call), query, accept, call.Token);

        // The further connections of a moment belong to its first one.
        if (EventActors.Current is not null && (query.Moment is null || query.Disk is null))
        {
            locals.Of(locals.Find(call.Name)).Event(EventTypes.VmDisksRead, ": a client reads its disks, as for an export or a backup");
        }

        string source = $"{call.Name}/{call.Value("snapshot")}".TrimEnd('/');
        return query is { Moment: not null, Disk: null }
            ? HeldConnection.ServeAsync(call, time, ServeAsync)
            : ServeAsync(() => call.SwitchToAsync(Routes.DiskProtocol, Remedy.Run($"kctl export vm {source} {call.Name}.qcow2")));
    }

    private async Task SendAsync(ApiCall call, string path) =>
        await call.Http.Response.Body.WriteAsync((await FirmwareContent.CaptureAsync(path, time, call.Token)).Pack(), call.Token);
}
