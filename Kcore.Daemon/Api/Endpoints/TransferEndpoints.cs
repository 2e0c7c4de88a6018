using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Peers.Forwarding;
using Kcore.Daemon.Requests;
using Kcore.Daemon.Vms.Backups;
using Kcore.Daemon.Vms.Commands;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.HighAvailability;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Running;
using Microsoft.AspNetCore.Http;
using static Kcore.Daemon.Requests.Audience;
using static Kcore.Daemon.Requests.Declaration;

namespace Kcore.Daemon.Api.Endpoints;

/// <summary>The routes on which restores, clones and imports send disks: for a new VM (uploads), or for one that exists (transfers).</summary>
internal sealed class TransferEndpoints(
    VmRoutes vmRoutes, TargetNode target, DiskWriter writer, VmRestores restores, DiskTransfers transfers, VmStandby standby,
    LocalVms locals, VmSnapshots snapshots, DiskReader reader, LocalNode self, TimeProvider time) : IApiEndpoints
{
    public IEnumerable<ApiRoute> Declare() =>
    [
        Upgrade(Admin, "/v1/disks/{name}?id&bytes&disk&storage&targetNode", "uploadDisk", "Receives a disk for a new VM by the protocol `nbd`.")
            .Writes(UploadAsync).Through(target.Named("this disk")).Through(transfers.WriteAsync),
        Post<CloneDisksRequest, VmProgress>(Admin, "/v1/disks/{name}/clone?id&targetNode", "cloneDisks",
            "Copies all disks for a new VM from a VM of the same node, instead of receiving them.")
            .Writes(CloneAsync).Through(target.Named("this disk")).Through(transfers.WriteAsync),
        Post<Stream, ChangeReceipt>(Admin, "/v1/disks/{name}/tpm?id&targetNode", "uploadTpm", "Receives the state of the TPM for a new VM.")
            .Answers((call, _) => ReceiveAsync(call, tpm => restores.ReceiveTpm(call.Name, IdOf(call), tpm))).Through(target.Named("this disk")),
        Post<Stream, ChangeReceipt>(Admin, "/v1/disks/{name}?id&image&instance&uuid&backup&copyOf&layout&targetNode",
            "completeUpload", "Completes the disks of a new VM with its UEFI variables.")
            .Answers((call, _) => ReceiveAsync(call, variables => Complete(call, variables))).Through(target.Named("this disk")),
        Delete<ChangeReceipt>(Admin, "/v1/disks/{name}?id&targetNode", "cancelUpload", "Removes the disks that were received for a new VM.")
            .Answers(Cancel).Through(target.Named("this disk")),
        Upgrade(Admin, "/v1/vms/{name}/transfers/{id}?disk*&bytes*&data*&keepAs", "beginTransfer",
            "Keeps empty disks for a VM while the connection lasts. The protocol is `nbd`.")
            .Writes(call => HeldConnection.ServeAsync(call, time, accept =>
                restores.HoldAsync(call.Name, call.Value("id"), DisksIn(call.Query), call.Query["keepAs"], accept, call.Token)))
            .Through(vmRoutes.OwnerAsync).Through(transfers.WriteAsync),
        Upgrade(Admin, "/v1/vms/{name}/transfers/{id}/{disk}", "transferDisk", "Receives a disk of a transfer by the protocol `nbd`.")
            .Writes(call => restores.ServeAsync(call.Name, call.Value("id"), call.Value("disk"), Accept(call), call.Token)).Through(vmRoutes.OwnerAsync),
        Post<Stream, ChangeReceipt>(Admin, "/v1/vms/{name}/transfers/{id}/tpm", "transferTpm", "Receives the state of the TPM of a transfer.")
            .Answers((call, _) => ReceiveAsync(call, tpm => restores.AddTpm(call.Name, call.Value("id"), tpm))).Through(vmRoutes.OwnerAsync),
        Post<Stream, ChangeReceipt>(Admin, "/v1/vms/{name}/transfers/{id}", "completeTransfer",
            "Receives the UEFI variables, and makes the disks a snapshot or a detached disk.")
            .Answers(async (call, _) => Receipt("received", await restores.CompleteAsync(call.Name, call.Value("id"), await call.BytesAsync(), call.Token)))
            .Through(vmRoutes.OwnerAsync),
    ];

    private static string IdOf(ApiCall call) => call.Text("id") ?? "";

    private static Func<Task<Stream>> Accept(ApiCall call) => () => call.SwitchToAsync(Routes.DiskProtocol);

    private static ImmutableArray<IncomingDisk> DisksIn(IQueryCollection query) =>
        query["disk"].Count == query["bytes"].Count && query["disk"].Count == query["data"].Count
            ? [.. query["disk"].Zip(query["bytes"], query["data"])
                .Select(d => new IncomingDisk(d.First ?? "", ApiQuery.Bytes("bytes", d.Second), ApiQuery.Bytes("data", d.Third)))]
            : throw Errors.Invalid("each 'disk' in the query needs one 'bytes' and one 'data'");

    private async Task UploadAsync(ApiCall call)
    {
        long bytes = ApiQuery.Bytes("bytes", call.Text("bytes"));
        await standby.SetAsideUnusableAsync(call.Name);
        await (call.Query["disk"] is [{ } disk]
            ? writer.ServeDataDiskAsync(call.Name, IdOf(call), disk, call.Query["storage"], bytes, Accept(call), call.Token)
            : writer.ServeAsync(call.Name, IdOf(call), bytes, Accept(call), call.Token, call.Query["storage"]));
    }

    private Task CloneAsync(ApiCall call, CloneDisksRequest request) => ProgressLines.ServeAsync(call.Http, async lines =>
    {
        string[] names = request.Source.Split('/', 2);
        VmRecord original = locals.Find(names[0]);
        SnapshotFiles? snapshot = names is [_, var name] ? snapshots.Find(original, name) : null;
        DiskSource source = reader.SourceOf(original, snapshot, [.. request.Disks.Select(d => d.Name ?? "")]);
        await standby.SetAsideUnusableAsync(call.Name);
        Disk boot = await lines.ReportWhileAsync(
            report => writer.CloneAsync(call.Name, IdOf(call), source, request, report, call.Token), time);
        await lines.WriteAsync(new VmProgress { Disk = new DiskInfo(boot.Name, call.Name, self.Name, "Waiting", boot.Spec.Bytes, 0, "") });
    });

    private void Complete(ApiCall call, byte[] uefiVariables) => writer.Complete(
        call.Name, IdOf(call), call.Text("image") ?? "", call.Query["instance"], uefiVariables, call.Query["uuid"],
        new DiskOrigin(call.Query["backup"], call.Query["copyOf"], VmLayouts.Read(call.Query["layout"])));

    private ChangeReceipt Cancel(ApiCall call)
    {
        writer.Forget(call.Name, IdOf(call));
        return Receipt("deleted", call.Name);
    }

    private async Task<ChangeReceipt> ReceiveAsync(ApiCall call, Action<byte[]> store)
    {
        store(await call.BytesAsync());
        return Receipt("received", call.Name);
    }

    private ChangeReceipt Receipt(string verb, string name) => new(verb, "Disk", name, self.Name);
}
