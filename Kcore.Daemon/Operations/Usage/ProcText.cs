using System.Collections.Immutable;
using System.Globalization;

namespace Kcore.Daemon.Operations.Usage;

/// <summary>Traffic of one network device, from the perspective of the host.</summary>
internal sealed record DeviceTraffic(long ReceivedBytes, long SentBytes, long Dropped);

/// <summary>Parses files of /proc that contain counters of the host (proc(5)). Pure.</summary>
internal static class ProcText
{
    /// <summary>Number of clock ticks per second in /proc. It is part of the kernel's interface for programs and the same on all supported hosts.</summary>
    private const int TicksPerSecond = 100;

    /// <param name="stat">The text of /proc/stat.</param>
    /// <returns>The time that all processors together have been busy.</returns>
    public static TimeSpan BusyTime(string stat)
    {
        // The columns are user, nice, system, idle, iowait, irq, softirq and steal. The following ones are contained in the first two.
        long[] ticks = [.. Words(stat.Split('\n')[0]).Skip(1).Take(8).Select(Number)];
        return TimeSpan.FromSeconds((double)ticks.Where((_, column) => column is not (3 or 4)).Sum() / TicksPerSecond);
    }

    /// <param name="dev">The text of /proc/net/dev.</param>
    public static ImmutableDictionary<string, DeviceTraffic> Devices(string dev) => dev.Split('\n')
        .Select(line => line.Split(':', 2))
        .Where(parts => parts.Length == 2)
        .Select(parts => (Name: parts[0].Trim(), Columns: Words(parts[1])))
        .Where(device => device.Columns.Length >= 12)
        .ToImmutableDictionary(
            device => device.Name,
            device => new DeviceTraffic(Number(device.Columns[0]), Number(device.Columns[8]), Number(device.Columns[3]) + Number(device.Columns[11])),
            StringComparer.Ordinal);

    private static string[] Words(string line) => line.Split(' ', StringSplitOptions.RemoveEmptyEntries);

    private static long Number(string text) => long.Parse(text, CultureInfo.InvariantCulture);
}
