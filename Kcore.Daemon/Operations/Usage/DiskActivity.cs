using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Vms.Monitors;
using Kcore.Daemon.Vms.Records;

namespace Kcore.Daemon.Operations.Usage;

/// <summary>The counters of one disk of a VM at one moment. Pure.</summary>
/// <param name="At">As <see cref="UsageReading.At"/>.</param>
internal sealed record DiskActivity(string Disk, string Storage, TimeSpan At, DriveCounters Counters)
{
    public static ImmutableArray<DiskActivity> Of(VmRecord vm, QemuCounters? counters) =>
    [
        .. from drive in counters?.Drives ?? []
           join disk in vm.AllDisks on drive.Node equals disk.Id
           select new DiskActivity(disk.Name, disk.Storage ?? StorageUsage.Default, counters!.At, drive),
    ];

    /// <summary>Returns null for no loads.</summary>
    public static DiskLoad? Sum(IEnumerable<DiskLoad?> loads) => loads.OfType<DiskLoad>().Aggregate(
        (DiskLoad?)null,
        (sum, next) => sum is null
            ? next
            : new DiskLoad(sum.Read + next.Read, sum.Written + next.Written, sum.Operations + next.Operations, sum.Queue + next.Queue));

    /// <summary>The load is zero if the disk is new, or its hypervisor has restarted.</summary>
    public DiskLoad LoadSince(IEnumerable<DiskActivity> before)
    {
        DiskActivity earlier = before.FirstOrDefault(disk => disk.Disk == Disk) ?? this;
        double seconds = (At - earlier.At).TotalSeconds;
        return new DiskLoad(Rate(c => c.BytesRead), Rate(c => c.BytesWritten), Rate(c => c.Operations), Rate(c => c.Seconds));

        double Rate(Func<DriveCounters, double> read) => seconds > 0 ? Math.Max(0, read(Counters) - read(earlier.Counters)) / seconds : 0;
    }
}
