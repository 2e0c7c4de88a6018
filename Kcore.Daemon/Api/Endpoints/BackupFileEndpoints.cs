using System.Net.Http.Headers;
using System.Text.Json;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Validation;
using Kcore.Daemon.Events;
using Kcore.Daemon.Peers.Forwarding;
using Kcore.Daemon.Requests;
using Kcore.Daemon.Tasks;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Schedules;
using Kcore.Gossip;
using Kcore.Transfers.Files;
using Kcore.Transfers.Restores;
using Kcore.Transfers.Store;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging;
using static Kcore.Daemon.Requests.Audience;
using static Kcore.Daemon.Requests.Declaration;

namespace Kcore.Daemon.Api.Endpoints;

/// <summary>The routes of the files that a guest had at a backup. A live node that has the backup answers them.</summary>
internal sealed partial class BackupFileEndpoints(
    BackupSchedules schedules, BackupRestore restores, BackupVisits visits, LocalNode self, CatalogHub catalog, NodeProxy proxy,
    EventLog events, ILogger<BackupFileEndpoints> logger) : IApiEndpoints
{
    private readonly BackupHolders _holders = new(restores, self, catalog, proxy);

    public IEnumerable<ApiRoute> Declare() =>
    [
        Get<GuestFileList>(Admin, "/v1/backups/{name}/vms/{vm}/{backup}/files?path&filesystem", "listBackupFiles",
            "Lists a directory of the guest in a backup. The first request can take a minute.")
            .Writes(call => AskAsync(call, isDownload: false, (list, _) => call.ReplyAsync(list))).Through(HolderAsync),
        Get<Stream>(Admin, "/v1/backups/{name}/vms/{vm}/{backup}/file?path&filesystem&end", "getBackupFile",
            "Returns a file of the guest in a backup, or a directory as a tar archive. After an error, the connection breaks off. "
                + "A proxy can hide that, so the text of `end` follows the content if you give one, and then the problem if there is one.")
            .Writes(call => AskAsync(call, isDownload: true, (list, job) => SendAsync(call, list, job))).Through(HolderAsync)
            .Causes(EventTypes.BackupFileDownloaded),
    ];

    private static string VmOf(ApiCall call) => BackupRestore.CheckVm(call.Value("vm"));

    private static string BackupOf(ApiCall call) => ObjectName.Check(call.Value("backup"), "backup");

    private async Task SendAsync(ApiCall call, GuestFileList found, Stream job)
    {
        // A browser must never show what a guest has written as a page of this node.
        string name = found.Entry.Kind == GuestFile.Directory ? found.Entry.Name + ".tar" : found.Entry.Name;
        string vm = VmOf(call);
        events.Add(
            EventTypes.BackupFileDownloaded, $"VM {vm}: {FactText.Shortened(found.Path)} was downloaded from backup {BackupOf(call)}",
            self.Id.ToString(), details: ("vm", vm));
        HttpResponse response = call.Http.Response;
        response.ContentType = "application/octet-stream";
        response.Headers.ContentDisposition = new ContentDispositionHeaderValue("attachment") { FileNameStar = name }.ToString();
        Problem? problem;
        try
        {
            for (byte[] piece = await Frames.ReadAsync(job, call.Token); piece.Length > 0; piece = await Frames.ReadAsync(job, call.Token))
            {
                await response.Body.WriteAsync(piece, call.Token);
            }

            problem = JsonSerializer.Deserialize(await Frames.ReadAsync(job, call.Token), BrowseJson.Default.FileAnswer)!.Problem;
        }
        catch (IOException)
        {
            call.Http.Abort();
            return;
        }

        if (problem is not null && !response.HasStarted)
        {
            response.Headers.Remove("Content-Disposition");
            throw new RefusedException(problem.OfJob());
        }

        if (problem is not null)
        {
            Log.BrokenOff(logger, VmOf(call), problem.Message);
        }

        if (call.Text("end") is { } end)
        {
            string verdict = problem is null ? "" : JsonSerializer.Serialize(problem.OfJob(), ApiJson.Default.Problem);
            await response.WriteAsync(end + verdict, call.Token);
        }
        else if (problem is not null)
        {
            call.Http.Abort();
        }
    }

    private Task AskAsync(ApiCall call, bool isDownload, Func<GuestFileList, Stream, Task> use)
    {
        BackupSchedule schedule = schedules.StateOf(call.Name).Schedule;
        var vm = new VmIdentity(VmOf(call), new Machines(catalog.Current.Current.View).Find(VmOf(call))?.Instance);
        var backup = new VisitedBackup(new BackupOrigin(schedule.Spec.To!) { Schedule = schedule.Name }, vm, BackupOf(call));
        return visits.AskAsync(backup, new FileQuestion(call.Text("path"), call.Text("filesystem"), isDownload), use, call.Token);
    }

    private async Task HolderAsync(HttpContext context, RequestDelegate serve)
    {
        var call = new ApiCall(context);
        NodeId node = await _holders.FindAsync(context, schedules.StateOf(call.Name), VmOf(call), BackupOf(call));
        await (node == self.Id ? serve(context) : proxy.ForwardAsync(context, node, $"the backups of VM '{VmOf(call)}'"));
    }

    private static partial class Log
    {
        [LoggerMessage(1568, LogLevel.Warning, "A download from a backup of VM {Vm} has broken off: {Cause}")]
        public static partial void BrokenOff(ILogger logger, string vm, string cause);
    }
}
