using System.Globalization;

namespace Kcore.Bench.Membership.Scale;

/// <summary>All network namespaces share one table of neighbours, and the kernel drops packets when it is full (arp(7)).</summary>
internal static class SharedLimits
{
    /// <summary>Returns the setting that this machine lacks, or null.</summary>
    public static string? Lack(int nodes, int lans)
    {
        int needed = nodes * nodes * lans;
        int limit = int.Parse(File.ReadAllText("/proc/sys/net/ipv4/neigh/default/gc_thresh3"), CultureInfo.InvariantCulture);
        return needed <= limit ? null
            : $"{nodes} nodes need {needed} ARP entries, and this machine allows {limit}.\n"
                + $"Next: sysctl net.ipv4.neigh.default.gc_thresh2={2 * needed} net.ipv4.neigh.default.gc_thresh3={4 * needed}";
    }
}
