using System.Text.Json;
using System.Text.Json.Nodes;

namespace Kcore.Daemon.Vms.Monitors;

/// <summary>Reads the statistics that the balloon driver of a guest sends to QEMU (virtio-balloon-stats in QEMU's documentation).</summary>
internal static class BalloonStatistics
{
    private const string Device = "/machine/peripheral/balloon";
    private const int PollingSeconds = 15;

    /// <summary>QEMU keeps the last figures of a guest that has stopped reporting.</summary>
    private const int StaleSeconds = 4 * PollingSeconds;

    /// <summary>Returns the bytes that the guest uses. If there is no recent figure, it turns on QEMU's polling for a later call, and returns null.</summary>
    /// <exception cref="MonitorRefusedException">The VM has no balloon device.</exception>
    public static async Task<long?> ReadUsedAsync(QmpMonitor monitor, TimeProvider time, CancellationToken token)
    {
        JsonElement report = await monitor.ExecuteAsync("qom-get", new JsonObject { ["path"] = Device, ["property"] = "guest-stats" }, token);
        if (UsedIn(report, time.GetUtcNow()) is { } used)
        {
            return used;
        }

        await monitor.ExecuteAsync(
            "qom-set", new JsonObject { ["path"] = Device, ["property"] = "guest-stats-polling-interval", ["value"] = PollingSeconds }, token);
        return null;
    }

    internal static long? UsedIn(JsonElement report, DateTimeOffset now) =>
        Number(report, "last-update") >= now.ToUnixTimeSeconds() - StaleSeconds && report.TryGetProperty("stats", out JsonElement figures)
        && Number(figures, "stat-total-memory") - Number(figures, "stat-available-memory") is >= 0 and var used
            ? used
            : null;

    /// <summary>A figure that the guest does not report has all bits set.</summary>
    private static long? Number(JsonElement owner, string name) =>
        owner.ValueKind == JsonValueKind.Object && owner.TryGetProperty(name, out JsonElement value)
        && value.ValueKind == JsonValueKind.Number && value.TryGetInt64(out long number) && number >= 0
            ? number
            : null;
}
