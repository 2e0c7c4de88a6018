using System.Globalization;

namespace Kcore.Daemon.Platform;

/// <summary>The memory of this host.</summary>
/// <param name="TotalBytes">Zero if the kernel does not report it.</param>
/// <param name="AvailableBytes">What new programs can use without swapping. Null if the kernel does not report it.</param>
internal sealed record HostMemory(long TotalBytes, long? AvailableBytes)
{
    private const string ZfsCache = "/proc/spl/kstat/zfs/arcstats";

    public static HostMemory Read() => Parse(File.ReadAllText("/proc/meminfo"), File.Exists(ZfsCache) ? File.ReadAllText(ZfsCache) : "");

    /// <summary>Returns <see cref="AvailableBytes"/>, or the maximum value if they are not known.</summary>
    public static long Available() => Read().AvailableBytes ?? long.MaxValue;

    /// <summary>
    /// ZFS shrinks its cache down to <c>c_min</c> when programs need memory, but the kernel does not count the cache in <c>MemAvailable</c>
    /// (openzfs/zfs#10255).
    /// </summary>
    /// <param name="meminfo">Lines with a name and KiB (proc(5)).</param>
    /// <param name="arcstats">Lines with a name, a type and bytes. Empty without ZFS.</param>
    public static HostMemory Parse(string meminfo, string arcstats)
    {
        long total = Number(meminfo, "MemTotal:", 1) * 1024 ?? 0;
        long cache = Math.Max(0, Number(arcstats, "size", 2) - Number(arcstats, "c_min", 2) ?? 0);

        // A container sees the cache of the whole machine, but may see only its own memory.
        return new HostMemory(total, Number(meminfo, "MemAvailable:", 1) is { } available ? Math.Min(total, (available * 1024) + cache) : null);
    }

    private static long? Number(string text, string name, int column) =>
        text.Split('\n').Select(l => l.Split(' ', StringSplitOptions.RemoveEmptyEntries)).FirstOrDefault(w => w.Length > column && w[0] == name) is { } words
        && long.TryParse(words[column], NumberStyles.None, CultureInfo.InvariantCulture, out long number) ? number : null;
}
