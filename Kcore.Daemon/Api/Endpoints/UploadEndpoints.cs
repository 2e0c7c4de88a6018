using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Events;
using Kcore.Daemon.Peers.Forwarding;
using Kcore.Daemon.Requests;
using Kcore.Daemon.Tasks;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Images;
using Kcore.Daemon.Vms.Records;
using Kcore.Gossip;
using Kcore.Transfers.Imports;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using static Kcore.Daemon.Requests.Audience;
using static Kcore.Daemon.Requests.Declaration;

namespace Kcore.Daemon.Api.Endpoints;

/// <summary>The routes on which a client sends a file, and imports a VM from it.</summary>
internal sealed class UploadEndpoints(
    UploadStore uploads, ImageStore images, VmTable vms, VmDisks disks,
    TargetNode target, NodeProxy proxy, NodeSurvey survey, CatalogHub catalog,
    LocalNode self, TaskBoard tasks, TransferWorkers workers) : IApiEndpoints
{
    private const string Subject = "this upload";

    public IEnumerable<ApiRoute> Declare() =>
    [
        Get<FileUploadReport>(Admin, "/v1/uploads", "listFileUploads", "Lists the files of all nodes that are incomplete, or wait for their import.")
            .Answers(ListAsync),
        Post<CreateFileUploadRequest, FileUploadInfo>(Admin, "/v1/uploads", "createFileUpload",
            "Begins or continues the upload of an ISO file, a disk image, an OVA file or a backup of Proxmox. `head` has its first 64 KiB in Base64.")
            .Writes(CreateAsync),
        Put<Stream, FileUploadInfo>(Admin, "/v1/uploads/{id}?offset", "sendFilePart",
            "Receives the next part of a file. It has at most 8 MiB, and `offset` is the `receivedBytes` of the upload.")
            .Answers((call, part) => uploads.WriteAsync(call.Value("id"), ApiQuery.Bytes("offset", call.Text("offset")), part, call.Token))
            .Through(PartAsync),
        Post<VmProgress>(Admin, "/v1/uploads/{id}", "completeFileUpload", "Makes an image of a complete file, or lets it wait for its import.")
            .Writes(CompleteAsync).Through(HolderAsync),
        Delete<ChangeReceipt>(Admin, "/v1/uploads/{id}", "deleteFileUpload", "Deletes an upload.")
            .Answers(async call => new ChangeReceipt("deleted", "Upload", await uploads.DeleteAsync(call.Value("id"), call.Token), self.Name))
            .Through(HolderAsync),
        Post<ImportVmRequest, VmProgress>(Admin, "/v1/imports?dryRun!", "importVm",
            "Creates a stopped VM from an upload, and deletes the file. If the cluster refuses a dry run, a line with `import` precedes the problem.")
            .Writes(ImportAsync),
    ];

    private static VmProgress LineOf(UploadImport import) => import.Refusal is { } problem
        ? throw new RefusedException(problem)
        : new VmProgress { Vm = import.Vm, Import = import.Summary };

    private NodeId? HolderOf(string id) => target.Other(UploadStore.NodeIn(id));

    private Task HolderAsync(HttpContext context, RequestDelegate serve) =>
        HolderOf(ApiMessage.Value(context, "id")) is { } node ? proxy.ForwardAsync(context, node, Subject) : serve(context);

    private Task PartAsync(HttpContext context, RequestDelegate serve)
    {
        if (context.Request.ContentLength > FileUploadInfo.PartBytesMax)
        {
            throw Errors.Invalid($"a part has at most {FileUploadInfo.PartBytesMax >> 20} MiB");
        }

        context.Features.GetRequiredFeature<IHttpMaxRequestBodySizeFeature>().MaxRequestBodySize = FileUploadInfo.PartBytesMax;
        return HolderOf(ApiMessage.Value(context, "id")) is { } node ? proxy.StreamAsync(context, node, Subject) : serve(context);
    }

    private IEnumerable<Member> Servers()
    {
        CatalogSnapshot now = catalog.Current.Current;
        return now.Gossip.Members.Members.Where(m => m.Status == MemberStatus.Alive && !now.IsWitness(m.Id));
    }

    private async Task<FileUploadReport> ListAsync(ApiCall call)
    {
        var own = new FileUploadReport(uploads.List(), []);
        if (call.Caller?.ForwardedBy is not null)
        {
            return own;
        }

        ImmutableArray<NodeReply<FileUploadReport>> replies = await survey.AskAsync(
            Servers().Where(m => m.Id != self.Id), Routes.FileUploads, ApiJson.Default.FileUploadReport, _ => Task.FromResult(own), call.Caller, call.Token);
        return new FileUploadReport(
            [.. own.Uploads, .. replies.SelectMany(r => r.Answer?.Uploads ?? [])], [.. replies.Select(r => r.Failure).OfType<string>()]);
    }

    private async Task CreateAsync(ApiCall call, CreateFileUploadRequest body)
    {
        // A witness always chooses the same server, so that a repeated request finds its upload.
        NodeId? other = self.IsWitness && string.IsNullOrWhiteSpace(body.TargetNode)
            ? Servers().MinBy(m => m.Name, StringComparer.Ordinal)?.Id
            : target.Other(body.TargetNode);
        if (other is { } node)
        {
            await proxy.ForwardAsync(call.Http, node, Subject, body, ApiJson.Default.CreateFileUploadRequest);
            return;
        }

        Witnesses.Exclude(self, "uploads");
        disks.CheckMounted(vms.Current.Current);
        await call.ReplyAsync(
            await uploads.CreateAsync(body, async name => (await images.HoldersAsync(name, call.Token)).Select(held => held.Node)));
    }

    private Task CompleteAsync(ApiCall call)
    {
        FileUploadInfo upload = uploads.Find(call.Value("id"));
        var plan = new TaskPlan("upload", upload.Name, $"check upload {upload.Name} ({upload.Id[..8]})", async (task, token) =>
            task.Keep(await uploads.CompleteAsync(upload.Id, task.Report, token)));
        return call.FollowAsync(tasks.Start(plan with { IsIdempotent = true }));
    }

    private Task ImportAsync(ApiCall call, ImportVmRequest body)
    {
        if (HolderOf(body.Upload) is { } node)
        {
            return proxy.ForwardAsync(call.Http, node, Subject, body, ApiJson.Default.ImportVmRequest);
        }

        bool isDryRun = call.Flag("dryRun");
        var grant = new JobGrant(EventActors.Current, []);
        async Task<UploadImport> RunAsync(string path, DaemonTask? task, CancellationToken token) =>
            (await workers.RunAsync(new WorkerOrder { Import = new UploadImportJob(path, body, isDryRun) }, grant, task, token)).Import!;

        string file = uploads.WaitingFile(body.Upload), name = uploads.Find(body.Upload).Name;
        if (isDryRun)
        {
            return ProgressLines.ServeAsync(call.Http, async lines =>
            {
                UploadImport import = await RunAsync(file, null, call.Token);
                await (import.Refusal is null ? Task.CompletedTask : lines.WriteAsync(new VmProgress { Import = import.Summary }));
                await lines.WriteAsync(LineOf(import));
            });
        }

        string vm = string.IsNullOrWhiteSpace(body.Name) ? name : body.Name.Trim();
        return call.FollowAsync(tasks.Start(new TaskPlan("import", vm, $"import a VM from {name}", async (task, token) =>
        {
            task.Report(new VmProgress { State = "Importing" });
            task.Keep(await uploads.ConsumeAsync(body.Upload, async path => LineOf(await RunAsync(path, task, token)), token));
        })));
    }
}
