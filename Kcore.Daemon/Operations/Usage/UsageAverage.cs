using Kcore.Contracts;

namespace Kcore.Daemon.Operations.Usage;

/// <summary>The running average of the figures of one guest, or of a node. Pure.</summary>
/// <param name="Count">Number of measurements. The other values are their sums.</param>
internal readonly record struct UsageAverage(int Count, double Cpu, long MemoryBytes, double Received, double Sent, double Dropped)
{
    /// <summary>The guest's own figure has its own count, because a guest reports none while it boots.</summary>
    private (int Count, long Bytes) GuestMemory { get; init; }

    private DiskLoad? Disk { get; init; }

    private double? CpuWait { get; init; }

    public UsageAverage With(GuestUsage point) => new(
        Count + 1, Cpu + (point.Cpu ?? 0), MemoryBytes + (point.MemoryBytes ?? 0), Received + point.Received, Sent + point.Sent, Dropped + point.Dropped)
    {
        GuestMemory = point.GuestMemoryBytes is { } bytes ? (GuestMemory.Count + 1, GuestMemory.Bytes + bytes) : GuestMemory,
        Disk = DiskActivity.Sum([Disk, point.Disk]),
        CpuWait = point.CpuWait is null ? CpuWait : (CpuWait ?? 0) + point.CpuWait,
    };

    /// <summary>Without a measurement, the point has no processors and no memory, like that of a stopped VM.</summary>
    public GuestUsage ToPoint(string name) => Count == 0
        ? new GuestUsage(name, null, null, 0, 0, 0)
        : new GuestUsage(name, Cpu / Count, MemoryBytes / Count, Received / Count, Sent / Count, Dropped / Count)
        {
            GuestMemoryBytes = GuestMemory.Count == 0 ? null : GuestMemory.Bytes / GuestMemory.Count,
            Disk = Disk is null
                ? null
                : new DiskLoad(Disk.Read / Count, Disk.Written / Count, Disk.Operations / Count, Disk.Queue / Count),
            CpuWait = CpuWait / Count,
        };
}
