using System.Buffers.Binary;
using System.Collections.Immutable;
using System.Text.Json;
using System.Text.Json.Nodes;
using Kcore.Contracts;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Vms.Consoles;
using Kcore.Daemon.Vms.Drivers;
using Kcore.Daemon.Vms.Monitors;

namespace Kcore.Daemon.Vms.Moves;

/// <summary>
/// Sends a running guest to another node. QEMU first mirrors all disks, so that both nodes receive each write, and then sends the memory. At the end, both hypervisors have
/// the complete guest, and neither runs it.
/// </summary>
/// <param name="guest">The hypervisor that runs the guest.</param>
/// <param name="move">Names the target node.</param>
internal sealed class GuestTransfer(QmpMonitor guest, VmRecord vm, VmMove move, VmFiles files, IVmDestination destination, TimeProvider time) : IAsyncDisposable
{
    /// <summary>Name of the copy of the disk on the other node, as a block node and as a job. Those of further disks begin with it.</summary>
    private const string Copy = "copy";

    /// <summary>How long the guest may stand still before the move is undone.</summary>
    private static readonly TimeSpan PausePatience = TimeSpan.FromSeconds(10);

    /// <summary>The block nodes of the disks, with the names of their copies.</summary>
    private readonly (string Disk, string Copy)[] _disks = DisksOf(vm);
    private readonly List<IAsyncDisposable> _lines = [];
    private readonly ConsoleLog _log = new(files.ConsoleLog);
    private long _logSent;
    private GuestLine? _end;

    /// <summary>The arguments that switch on capabilities of a migration.</summary>
    public static JsonObject Capabilities(params string[] names) =>
        new() { ["capabilities"] = new JsonArray([.. names.Select(n => new JsonObject { ["capability"] = n, ["state"] = true })]) };

    /// <summary>Returns the progress of copying all disks of a VM.</summary>
    public static TransferProgress ProgressOf(VmRecord vm, long doneBytes, long totalBytes) => new(vm.Disks.IsEmpty ? "disk" : "disks", doneBytes, totalBytes);

    /// <summary>The status in an answer to <c>query-migrate</c> (MigrationStatus in qapi/migration.json). Empty before the first migration.</summary>
    public static string StatusOf(JsonElement migration) => migration.TryGetProperty("status", out JsonElement status) ? status.ToString() : "";

    /// <exception cref="IOException">The migration has failed.</exception>
    public static bool HasReached(JsonElement migration, string status) => StatusOf(migration) is var present && present is "failed" or "cancelled"
        ? throw new IOException($"the memory was not transferred: {(migration.TryGetProperty("error-desc", out JsonElement cause) ? cause.ToString() : present)}")
        : present == status;

    /// <summary>Sends the small files of the VM. The other node creates empty disks of the same sizes.</summary>
    /// <param name="further">Paths of the further disks.</param>
    public Task SendFilesAsync(ImmutableArray<string> further, CancellationToken token)
    {
        _logSent = _log.Length;
        return destination.SendDiskAsync(
            move.Peer, vm.Id, (to, t) => DiskStream.SendAsync(files.Disk, files.FirmwareVariables, to, _ => { }, t, files.Others, isEmpty: true, further), token);
    }

    /// <summary>Copies all disks while the guest uses them. Afterwards each write of the guest goes to both nodes, until the end of this object.</summary>
    /// <exception cref="IOException">The copy has failed. The guest continues on its own disks.</exception>
    public async Task CopyDisksAsync(Action<TransferProgress> report, CancellationToken token)
    {
        foreach ((string disk, string copy) in _disks)
        {
            // QEMU has connected when the command returns, so the next disk can use the same socket.
            await RelayAsync(GuestLine.Disk, token);
            await guest.ExecuteAsync(
                "blockdev-add",
                new JsonObject
                {
                    ["driver"] = "nbd",
                    ["node-name"] = copy,
                    ["server"] = new JsonObject { ["type"] = "unix", ["path"] = files.SocketOf(GuestLine.Disk) },
                    ["export"] = disk,
                    ["discard"] = "unmap",
                },
                token);
        }

        // QEMU limits the rate of each job, so a limit for the move needs one job after the other. Writes of the guest are not limited.
        long? rate = move.Limits?.BytesPerSecond;
        int begun = 0;
        foreach ((string Disk, string Copy)[] together in _disks.Chunk(rate is null ? _disks.Length : 1))
        {
            foreach ((string disk, string copy) in together)
            {
                await guest.ExecuteAsync(
                    "blockdev-mirror",
                    new JsonObject
                    {
                        ["job-id"] = copy,
                        ["device"] = disk,
                        ["target"] = copy,
                        ["sync"] = "full",
                        ["copy-mode"] = "write-blocking",
                        ["auto-dismiss"] = false,
                        ["speed"] = rate ?? 0,
                    },
                    token);
                begun++;
            }

            await guest.UntilAsync("query-jobs", jobs => AreReady(JobsIn(jobs, begun)), token);
        }

        bool AreReady(JsonElement[] copies)
        {
            // A job has no total while it looks for the data of its disk.
            if (copies.Sum(j => j.GetProperty("total-progress").GetInt64()) is > 0 and var total)
            {
                report(ProgressOf(vm, copies.Sum(j => j.GetProperty("current-progress").GetInt64()), total));
            }

            return HaveReached(copies, "ready");
        }
    }

    /// <summary>Begins a migration, and follows it until QEMU has paused the guest for the last part.</summary>
    /// <returns><see cref="MemoryPasses.Failure"/>. The migration goes on until it is undone.</returns>
    public static async Task<string?> MakePassesAsync(
        QmpMonitor guest, string socket, MemoryPasses passes, Action<TransferProgress> report, TimeProvider time, CancellationToken token)
    {
        await guest.ExecuteAsync("migrate-set-parameters", passes.Parameters(), token);
        await guest.ExecuteAsync("migrate", new JsonObject { ["uri"] = "unix:" + socket }, token);
        long begun = time.GetTimestamp();
        while (true)
        {
            (int downtime, bool isPaused) = (passes.DowntimeLimit, false);
            await guest.UntilAsync(
                "query-migrate",
                migration =>
                {
                    if (MemoryReading.Of(migration) is { } reading)
                    {
                        report(reading.ToProgress());
                        passes = passes.After(reading, time.GetElapsedTime(begun));
                    }

                    isPaused = HasReached(migration, "pre-switchover");
                    return isPaused || passes.Failure is not null || passes.DowntimeLimit != downtime;
                },
                token);
            if (isPaused || passes.Failure is not null)
            {
                return isPaused ? null : passes.Failure;
            }

            await guest.ExecuteAsync("migrate-set-parameters", passes.Parameters(), token);
        }
    }

    /// <summary>Sends the memory. QEMU pauses the guest for the last part, and the disks of both nodes are equal then.</summary>
    /// <returns>Why the transfer would not end, so that the caller must undo it. Null if the memory was sent.</returns>
    /// <exception cref="IOException">The transfer has failed. The guest may be paused (<see cref="UndoAsync"/>).</exception>
    public async Task<string?> SendMemoryAsync(MemoryPasses passes, Action<TransferProgress> report, CancellationToken token)
    {
        await RelayAsync(GuestLine.Memory, token);
        _end = await ConnectAsync(GuestLine.End, token);

        // Slow the guest down if it changes its memory faster than the network can send it.
        await guest.ExecuteAsync("migrate-set-capabilities", Capabilities("events", "pause-before-switchover", "auto-converge"), token);
        if (await MakePassesAsync(guest, files.SocketOf(GuestLine.Memory), passes, report, time, token) is { } failure)
        {
            return failure;
        }

        using var limit = new TimeLimit(PausePatience, time, token);
        foreach ((_, string copy) in _disks)
        {
            await guest.ExecuteAsync("block-job-cancel", new JsonObject { ["device"] = copy }, limit.Token);
        }

        await guest.UntilAsync("query-jobs", jobs => HaveReached(JobsIn(jobs, _disks.Length), "concluded"), limit.Token);
        await guest.ExecuteAsync("migrate-continue", new JsonObject { ["state"] = "pre-switchover" }, limit.Token);
        await guest.UntilAsync("query-migrate", migration => HasReached(migration, "completed"), limit.Token);
        return null;
    }

    /// <summary>Tells the other node that it has the complete guest. From now on, the log can give it the VM.</summary>
    /// <exception cref="IOException">The node does not confirm this.</exception>
    public async Task CompleteAsync(CancellationToken token)
    {
        using var limit = new TimeLimit(PausePatience, time, token);
        byte[] log = _log.Read(_logSent <= _log.Length ? _logSent : 0, (int)ConsoleLog.MaxBytes);
        byte[] message = new byte[sizeof(int) + log.Length];
        BinaryPrimitives.WriteInt32BigEndian(message, log.Length);
        log.CopyTo(message, sizeof(int));
        await AskAsync(message, limit.Token);
    }

    /// <summary>Continues the guest on the other node. Call this when the log has given the VM to that node.</summary>
    /// <exception cref="IOException">The node does not answer.</exception>
    public Task ContinueAsync(CancellationToken token) => AskAsync([0], token);

    /// <summary>Ends everything that a transfer has begun, and continues the guest on this node. Idempotent. Also works if the other node does not answer.</summary>
    /// <exception cref="IOException">The hypervisor has ended or does not answer.</exception>
    public static async Task UndoAsync(QmpMonitor guest, VmRecord vm, CancellationToken token)
    {
        string[] copies = [.. DisksOf(vm).Select(d => d.Copy)];

        // QEMU waits for writes to the other node, and meanwhile executes only urgent commands. Closing the connection ends the wait.
        JsonElement connections = await guest.ExecuteAsync("query-yank", null, token, isUrgent: true);
        JsonNode[] own = [.. connections.EnumerateArray().Where(c => IsOfMove(c, copies)).Select(c => JsonNode.Parse(c.GetRawText())!)];
        if (own.Length > 0)
        {
            await guest.ExecuteAsync("yank", new JsonObject { ["instances"] = new JsonArray(own) }, token, isUrgent: true);
        }

        foreach (string copy in copies)
        {
            await guest.TryAsync("block-job-cancel", new JsonObject { ["device"] = copy, ["force"] = true }, token);
        }

        await guest.TryAsync("migrate_cancel", null, token);
        await guest.UntilAsync("query-jobs", jobs => HaveReached(jobs.EnumerateArray().Where(j => copies.Contains(IdOf(j))), "concluded"), token);
        await guest.UntilAsync("query-migrate", migration => StatusOf(migration) is "" or "none" or "completed" or "failed" or "cancelled", token);
        if ((await guest.ReportAsync(token)).State != GuestState.Running)
        {
            await guest.ContinueAsync(token);
        }

        foreach (string copy in copies)
        {
            await guest.TryAsync("job-dismiss", new JsonObject { ["id"] = copy }, token);
            await guest.TryAsync("blockdev-del", new JsonObject { ["node-name"] = copy }, token);
        }
    }

    public async ValueTask DisposeAsync()
    {
        foreach (IAsyncDisposable line in _lines)
        {
            await line.DisposeAsync();
        }
    }

    private async Task AskAsync(byte[] message, CancellationToken token)
    {
        await _end!.Stream.WriteAsync(message, token);
        await _end.Stream.FlushAsync(token);
        await _end.Stream.ReadExactlyAsync(new byte[1], token);
    }

    private async Task<GuestLine> ConnectAsync(string line, CancellationToken token)
    {
        GuestLine opened = await destination.ConnectAsync(move.Peer, vm.Id, line, token);
        _lines.Add(opened);
        return opened;
    }

    /// <summary>Connects the hypervisor of this node with that of the other one.</summary>
    private async Task RelayAsync(string line, CancellationToken token) => _lines.Add(SocketRelay.Start(files.SocketOf(line), await destination.ConnectAsync(move.Peer, vm.Id, line, token)));

    private static (string Disk, string Copy)[] DisksOf(VmRecord vm) => [(QemuCommand.DiskNode, Copy), .. vm.Disks.Select(d => (d.Id, $"{Copy}-{d.Name}"))];

    private static bool IsOfMove(JsonElement connection, string[] copies) =>
        connection.GetProperty("type").ToString() == "migration" || (connection.TryGetProperty("node-name", out JsonElement node) && copies.Contains(node.ToString()));

    private static string IdOf(JsonElement job) => job.GetProperty("id").ToString();

    private static bool HaveReached(IEnumerable<JsonElement> jobs, string status) => jobs.All(j => j.GetProperty("status").ToString() == status);

    /// <summary>Returns the jobs that copy the disks.</summary>
    /// <exception cref="IOException">One of them has failed.</exception>
    private JsonElement[] JobsIn(JsonElement jobs, int begun)
    {
        JsonElement[] copies = [.. jobs.EnumerateArray().Where(j => Array.Exists(_disks, d => d.Copy == IdOf(j)))];
        return copies.Length < begun ? throw new IOException("QEMU has ended the copy of a disk")
            : copies.Select(j => j.TryGetProperty("error", out JsonElement cause) ? cause.ToString() : null).FirstOrDefault(c => c is not null) is { } error ? throw new IOException($"a disk was not copied: {error}")
            : copies;
    }
}
