using System.Collections.Immutable;
using System.Text.Json;
using System.Text.Json.Nodes;
using Kcore.Daemon.Vms.Drivers;

namespace Kcore.Daemon.Vms.Monitors;

/// <param name="File">The path of a node with the driver <c>file</c>. Null for all other nodes.</param>
internal sealed record BlockNode(string Name, string? File, long Bytes, ImmutableArray<DirtyBitmap> Bitmaps, bool HasBusyBitmap);

/// <summary>The counters of a disk or a CD drive since the start of the hypervisor.</summary>
/// <param name="Node">Null for an empty drive.</param>
/// <param name="Operations">Completed reads, writes and flushes. <paramref name="Seconds"/> is the sum of their durations.</param>
internal sealed record DriveCounters(string? Node, long BytesRead, long BytesWritten, long Operations, double Seconds, long Errors);

/// <summary>The block nodes of a running QEMU.</summary>
internal sealed class QemuBlocks(QmpMonitor qemu)
{
    public async Task<BlockNode[]> NodesAsync(CancellationToken token) =>
        [.. (await qemu.ExecuteAsync("query-named-block-nodes", new JsonObject { ["flat"] = true }, token)).EnumerateArray().Select(NodeOf)];

    /// <summary>Closes a node that no device or job uses. Does nothing if it does not exist.</summary>
    public async Task RemoveAsync(string node, CancellationToken token)
    {
        if ((await NodesAsync(token)).Any(n => n.Name == node))
        {
            await qemu.ExecuteAsync("blockdev-del", new JsonObject { ["node-name"] = node }, token);
        }
    }

    /// <summary>Closes a node unless it is missing or in use.</summary>
    public Task TryRemoveAsync(string node, CancellationToken token) => qemu.TryAsync("blockdev-del", new JsonObject { ["node-name"] = node }, token);

    /// <summary>Lets QEMU send an event at the next write of the UEFI variables. Does nothing if the guest has none.</summary>
    public Task WatchVariablesAsync(CancellationToken token) =>
        qemu.TryAsync("block-set-write-threshold", new JsonObject { ["node-name"] = QemuCommand.VariablesNode, ["write-threshold"] = 1 }, token);

    public async Task<DriveCounters[]> CountersAsync(CancellationToken token) =>
    [
        .. from drive in (await qemu.ExecuteAsync("query-blockstats", null, token)).EnumerateArray()
           let stats = drive.GetProperty("stats")
           select new DriveCounters(
               drive.TryGetProperty("node-name", out JsonElement node) ? node.ToString() : null,
               stats.GetProperty("rd_bytes").GetInt64(),
               stats.GetProperty("wr_bytes").GetInt64(),
               SumOf(stats, "", "_operations"),
               SumOf(stats, "", "_total_time_ns") / 1e9,
               SumOf(stats, "failed_", "_operations")),
    ];

    private static long SumOf(JsonElement stats, string prefix, string suffix)
    {
        return Count("rd") + Count("wr") + Count("flush");

        long Count(string request) => stats.GetProperty(prefix + request + suffix).GetInt64();
    }

    private static BlockNode NodeOf(JsonElement node)
    {
        JsonElement[] bitmaps = node.TryGetProperty("dirty-bitmaps", out JsonElement all) ? [.. all.EnumerateArray()] : [];

        // Jobs have bitmaps without a name.
        IEnumerable<JsonElement> named = bitmaps.Where(b => b.TryGetProperty("name", out _));
        return new BlockNode(
            node.GetProperty("node-name").ToString(),
            node.GetProperty("drv").ToString() == "file" ? node.GetProperty("file").ToString() : null,
            node.GetProperty("image").GetProperty("virtual-size").GetInt64(),
            [.. named.Select(b => new DirtyBitmap(b.GetProperty("name").ToString(), b.GetProperty("count").GetInt64()))],
            bitmaps.Any(b => b.GetProperty("busy").GetBoolean()));
    }
}
