using System.Text.Json;
using System.Text.Json.Nodes;
using Kcore.Contracts;
using Kcore.Daemon.Vms.Disks;

namespace Kcore.Daemon.Vms.Monitors;

/// <summary>Sends and receives the memory and the devices of a running guest.</summary>
internal sealed class QemuMigration(QmpMonitor qemu)
{
    /// <summary>Begins a migration, and follows it until QEMU has paused the guest for the last part.</summary>
    /// <returns><see cref="MemoryPasses.Failure"/>. The migration goes on until it is undone.</returns>
    public async Task<string?> MakePassesAsync(
        string socket, MemoryPasses passes, Action<TransferProgress> report, TimeProvider time, CancellationToken token)
    {
        // Slow the guest down if it changes its memory faster than the network can send it.
        await qemu.ExecuteAsync("migrate-set-capabilities", Capabilities("events", "pause-before-switchover", "auto-converge"), token);
        await qemu.ExecuteAsync("migrate-set-parameters", passes.Parameters(), token);
        await qemu.ExecuteAsync("migrate", new JsonObject { ["uri"] = "unix:" + socket }, token);
        long begun = time.GetTimestamp();
        while (true)
        {
            (int downtime, bool isPaused) = (passes.DowntimeLimit, false);
            await qemu.UntilAsync(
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

            await qemu.ExecuteAsync("migrate-set-parameters", passes.Parameters(), token);
        }
    }

    /// <summary>Sends the last part. Afterwards both hypervisors have the complete guest, and neither runs it.</summary>
    public async Task SwitchOverAsync(CancellationToken token)
    {
        await qemu.ExecuteAsync("migrate-continue", new JsonObject { ["state"] = "pre-switchover" }, token);
        await qemu.UntilAsync("query-migrate", migration => HasReached(migration, "completed"), token);
    }

    /// <summary>Closes the connections of a move. QEMU executes only urgent commands while it waits for a write to the other node.</summary>
    /// <param name="targets">The block nodes to which the disks are mirrored.</param>
    public async Task DisconnectAsync(string[] targets, CancellationToken token)
    {
        JsonElement connections = await qemu.ExecuteAsync("query-yank", null, token, isUrgent: true);
        JsonNode[] own = [.. connections.EnumerateArray().Where(c => IsOfMove(c, targets)).Select(c => JsonNode.Parse(c.GetRawText())!)];
        if (own.Length > 0)
        {
            await qemu.ExecuteAsync("yank", new JsonObject { ["instances"] = new JsonArray(own) }, token, isUrgent: true);
        }
    }

    /// <summary>Ends the migration, and waits for its end. Idempotent.</summary>
    public async Task CancelAsync(CancellationToken token)
    {
        await qemu.TryAsync("migrate_cancel", null, token);
        await qemu.UntilAsync("query-migrate", migration => StatusOf(migration) is "" or "none" or "completed" or "failed" or "cancelled", token);
    }

    /// <summary>Lets a waiting hypervisor accept the disks and the memory of a guest.</summary>
    public async Task ListenAsync(DiskSet disks, string diskSocket, string memorySocket, CancellationToken token)
    {
        await qemu.ExecuteAsync("nbd-server-start", DiskExports.ServerOn(diskSocket), token);
        foreach (string node in disks.Select(d => d.Node))
        {
            await qemu.ExportAsync(new JsonObject { ["type"] = "nbd", ["id"] = node, ["node-name"] = node, ["name"] = node, ["writable"] = true }, token);
        }

        await qemu.ExecuteAsync("migrate-set-capabilities", Capabilities("events"), token);
        await qemu.ExecuteAsync("migrate-incoming", new JsonObject { ["uri"] = "unix:" + memorySocket }, token);
    }

    /// <summary>Waits until the complete guest has arrived. Afterwards the other node cannot write the disks.</summary>
    public async Task ReceivedAsync(CancellationToken token)
    {
        await qemu.UntilAsync("query-migrate", migration => HasReached(migration, "completed"), token);
        await qemu.ExecuteAsync("nbd-server-stop", null, token);
    }

    public async Task<bool> IsCompleteAsync(CancellationToken token) => StatusOf(await qemu.ExecuteAsync("query-migrate", null, token)) == "completed";

    /// <summary>The arguments that switch on capabilities of a migration.</summary>
    private static JsonObject Capabilities(params string[] names) =>
        new() { ["capabilities"] = new JsonArray([.. names.Select(n => new JsonObject { ["capability"] = n, ["state"] = true })]) };

    /// <summary>The status in an answer to <c>query-migrate</c> (MigrationStatus in qapi/migration.json). Empty before the first migration.</summary>
    private static string StatusOf(JsonElement migration) => migration.TryGetProperty("status", out JsonElement status) ? status.ToString() : "";

    /// <exception cref="IOException">The migration has failed.</exception>
    public static bool HasReached(JsonElement migration, string status) => StatusOf(migration) is var present && present is "failed" or "cancelled"
        ? throw new IOException($"the memory was not transferred: {(migration.TryGetProperty("error-desc", out JsonElement cause) ? cause.ToString() : present)}")
        : present == status;

    private static bool IsOfMove(JsonElement connection, string[] copies) =>
        connection.GetProperty("type").ToString() == "migration" || (connection.TryGetProperty("node-name", out JsonElement node) && copies.Contains(node.ToString()));
}
