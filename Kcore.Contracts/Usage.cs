using System.Collections.Immutable;

namespace Kcore.Contracts;

/// <summary>What nodes and their guests use at the moment. All rates are averages since the previous measurement, at least one second ago.</summary>
/// <param name="Nodes">Sorted by name.</param>
/// <param name="Missing">The nodes that did not answer, each with the reason.</param>
public sealed record UsageReport(ImmutableArray<NodeUsage> Nodes, ImmutableArray<string> Missing);

/// <param name="Processors">Number of processors.</param>
/// <param name="Cpu">Busy processors: 1.5 means one and a half of them.</param>
/// <param name="DiskBytes">Size of the file system with the disks of the VMs.</param>
public sealed record NodeUsage(
    string Node, int Processors, double Cpu, long MemoryBytes, long UsedMemoryBytes, long DiskBytes, long UsedDiskBytes, ImmutableArray<GuestUsage> Guests)
{
    /// <summary>The other nodes to which tunnel packets of this node do not pass, or only small ones.</summary>
    public ImmutableArray<PathProblem> Paths { get; init; } = [];

    /// <summary>The storages that have a disk of a running VM, by name.</summary>
    public ImmutableArray<StorageUsage>? Storages { get; init; }

    /// <summary>Null without the mesh.</summary>
    public MeshPathReport? Mesh { get; init; }

    /// <summary>
    /// The memory that is given to the VMs of this node that are not stopped. A guest uses less until it has touched all of it. The free memory is
    /// <see cref="MemoryBytes"/> minus <see cref="UsedMemoryBytes"/>. Only in the report of all nodes.
    /// </summary>
    public long? VmMemoryBytes { get; init; }
}

/// <summary>The requests of guests to some disks. Those of backups, replicas and other programs do not count.</summary>
/// <param name="Read">Bytes per second.</param>
/// <param name="Written">Bytes per second.</param>
/// <param name="Operations">Reads, writes and flushes per second.</param>
/// <param name="Queue">The average number of requests in progress.</param>
public sealed record DiskLoad(double Read, double Written, double Operations, double Queue)
{
    /// <summary>The average duration of a request. Null without requests.</summary>
    public double? LatencySeconds => Operations > 0 ? Queue / Operations : null;
}

/// <summary>The load of all disks of VMs in one storage of a node.</summary>
public sealed record StorageUsage(string Name, DiskLoad Load)
{
    /// <summary>Stands for the directory of the VMs.</summary>
    public const string Default = "default";
}

/// <param name="To">Name of the other node.</param>
/// <param name="State"><c>broken</c> or <c>too-small</c>.</param>
public sealed record PathProblem(string To, string State);

/// <summary>The figures of the last hour, day or week.</summary>
/// <param name="Guest">Null for the node itself.</param>
/// <param name="IntervalSeconds">Time between two points.</param>
/// <param name="Points">The oldest one comes first. Each is the average since the previous one. Without a measurement, its processors are null.</param>
public sealed record UsageSeries(string Node, string? Guest, int IntervalSeconds, ImmutableArray<GuestUsage> Points);

/// <param name="Name">Name of the VM, or of the NIC of another guest.</param>
/// <param name="Cpu">Busy processors. Null if the guest is not a VM of Kcore, or does not run.</param>
/// <param name="MemoryBytes">Memory of the host that the guest uses. Null if <paramref name="Cpu"/> is null.</param>
/// <param name="Received">Bytes per second that the guest receives.</param>
/// <param name="Sent">Bytes per second that the guest sends.</param>
/// <param name="Dropped">Packets per second that are dropped at the ports of the guest.</param>
public sealed record GuestUsage(string Name, double? Cpu, long? MemoryBytes, double Received, double Sent, double Dropped)
{
    /// <summary>Number of virtual processors. Null if <see cref="Cpu"/> is null.</summary>
    public int? Processors { get; init; }

    /// <summary>Memory that is in use according to the guest, without its caches. Null if the guest does not report it.</summary>
    public long? GuestMemoryBytes { get; init; }

    /// <summary>The load of all its disks. Null unless QEMU runs the guest.</summary>
    public DiskLoad? Disk { get; init; }

    /// <summary>vCPUs that wait for a CPU of the host: 0.5 means one for half of the time. Null as <see cref="Disk"/>.</summary>
    public double? CpuWait { get; init; }
}
