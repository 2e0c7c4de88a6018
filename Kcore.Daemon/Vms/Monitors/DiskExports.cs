using System.Text.Json;
using System.Text.Json.Nodes;
using Kcore.Daemon.Vms.Drivers;
using Kcore.Daemon.Vms.Files;

namespace Kcore.Daemon.Vms.Monitors;

/// <summary>
/// Lets NBD clients read disks of a running guest on <see cref="VmFiles.Reading"/>. QEMU has only one NBD server. Backups and the mirror share it, so nobody stops it.
/// </summary>
internal sealed class DiskExports(QmpMonitor guest, VmFiles files)
{
    private bool _isServing;

    /// <summary>Returns the arguments of <c>nbd-server-start</c>.</summary>
    public static JsonObject ServerOn(string socket) =>
        new() { ["addr"] = new JsonObject { ["type"] = "unix", ["data"] = new JsonObject { ["path"] = socket } } };

    /// <param name="id">For <see cref="RemoveAsync"/>.</param>
    /// <param name="node">The block node to read.</param>
    /// <param name="name">The name of the disk for clients.</param>
    /// <param name="description">Sent to clients.</param>
    /// <param name="bitmap">A bitmap of <see cref="DirtyBitmaps"/> that clients can read. It must not change any more.</param>
    /// <param name="bitmapNode">The block node that has the bitmap.</param>
    public async Task AddAsync(string id, string node, string name, string? description, string? bitmap, CancellationToken token, string bitmapNode = QemuCommand.DiskNode)
    {
        if (!_isServing)
        {
            // Refused if the server runs already.
            await guest.TryAsync("nbd-server-start", ServerOn(files.Reading), token);
            _isServing = true;
        }

        await guest.ExportAsync(
            new JsonObject
            {
                ["type"] = "nbd",
                ["id"] = id,
                ["node-name"] = node,
                ["name"] = name,
                ["description"] = description ?? "",
                ["bitmaps"] = bitmap is null ? [] : new JsonArray(new JsonObject { ["node"] = bitmapNode, ["name"] = bitmap }),
            },
            token);
    }

    /// <summary>Ends all exports. Call this only after a start of the daemon, when no export has a client.</summary>
    public async Task RemoveAllAsync(CancellationToken token)
    {
        foreach (JsonElement export in (await guest.ExecuteAsync("query-block-exports", null, token)).EnumerateArray())
        {
            await RemoveAsync(export.GetProperty("id").ToString(), token);
        }
    }

    /// <summary>Ends an export and the connections of its clients. Idempotent.</summary>
    public async Task RemoveAsync(string id, CancellationToken token)
    {
        await guest.TryAsync("block-export-del", new JsonObject { ["id"] = id, ["mode"] = "hard" }, token);
        await guest.UntilAsync("query-block-exports", exports => exports.EnumerateArray().All(e => e.GetProperty("id").ToString() != id), token);
    }
}
