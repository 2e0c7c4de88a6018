using System.Text.Json;
using System.Text.Json.Nodes;
using Kcore.Daemon.Vms.Disks;

namespace Kcore.Daemon.Vms.Monitors;

/// <summary>A job of QEMU (JobInfo in qapi/job.json).</summary>
/// <param name="TotalBytes">Zero while the job looks for the data of its disk.</param>
internal sealed record MirrorJob(string Id, string Status, long DoneBytes, long TotalBytes, string? Error)
{
    /// <summary>Whether the target equals the disk, and gets each further write.</summary>
    public bool IsReady => Status == "ready";

    public bool HasEnded => Status == "concluded";
}

/// <summary>Jobs that copy each write of a disk to an NBD server before the write completes. Moves use them.</summary>
internal sealed class QemuMirrors(QmpMonitor qemu)
{
    /// <summary>Adds the block node for the target of a job. QEMU has connected when this returns.</summary>
    /// <param name="reconnectSeconds">How long writes wait for a new connection. With zero, they fail at once and end the job.</param>
    public Task ConnectAsync(string target, string socket, string export, int reconnectSeconds, CancellationToken token) => qemu.ExecuteAsync(
        "blockdev-add",
        new JsonObject
        {
            ["driver"] = "nbd",
            ["node-name"] = target,
            ["server"] = new JsonObject { ["type"] = "unix", ["path"] = socket },
            ["export"] = export,
            ["discard"] = "unmap",
            ["reconnect-delay"] = reconnectSeconds,
        },
        token);

    /// <param name="copiesAll">False if the target equals the disk already.</param>
    /// <param name="bytesPerSecond">Limits the copy of old data, but not the writes of the guest. Zero is no limit.</param>
    public Task BeginAsync(string job, Disk disk, string target, bool copiesAll, long bytesPerSecond, CancellationToken token) => qemu.ExecuteAsync(
        "blockdev-mirror",
        new JsonObject
        {
            ["job-id"] = job,
            ["device"] = disk.Node,
            ["target"] = target,
            ["sync"] = copiesAll ? "full" : "none",
            ["copy-mode"] = "write-blocking",
            ["on-target-error"] = "report",
            ["auto-dismiss"] = false,
            ["speed"] = bytesPerSecond,
        },
        token);

    public async Task<MirrorJob[]> ListAsync(CancellationToken token) => JobsIn(await qemu.ExecuteAsync("query-jobs", null, token));

    public Task UntilAsync(Func<MirrorJob[], bool> isMet, CancellationToken token) => qemu.UntilAsync("query-jobs", jobs => isMet(JobsIn(jobs)), token);

    /// <summary>Lets a ready job end with a flushed target. The guest keeps its own disk.</summary>
    public Task CompleteAsync(string job, CancellationToken token) => qemu.ExecuteAsync("block-job-cancel", new JsonObject { ["device"] = job }, token);

    /// <summary>Lets a job end without regard to its target. Idempotent.</summary>
    public Task AbortAsync(string job, CancellationToken token) =>
        qemu.TryAsync("block-job-cancel", new JsonObject { ["device"] = job, ["force"] = true }, token);

    /// <summary>Waits for the end of a job, and removes it. Idempotent.</summary>
    public async Task DismissAsync(string job, CancellationToken token)
    {
        await UntilAsync(jobs => jobs.All(j => j.Id != job || j.HasEnded), token);
        await qemu.TryAsync("job-dismiss", new JsonObject { ["id"] = job }, token);
    }

    private static MirrorJob[] JobsIn(JsonElement jobs) =>
    [
        .. jobs.EnumerateArray().Select(job => new MirrorJob(
            job.GetProperty("id").ToString(),
            job.GetProperty("status").ToString(),
            job.GetProperty("current-progress").GetInt64(),
            job.GetProperty("total-progress").GetInt64(),
            job.TryGetProperty("error", out JsonElement cause) ? cause.ToString() : null)),
    ];
}
