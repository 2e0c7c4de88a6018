using System.Collections.Immutable;

namespace Kcore.Contracts;

/// <summary>The disks of a VM at one moment.</summary>
/// <param name="Node">The node of the VM, unless a failover has left the snapshot on a former one.</param>
/// <param name="DiskBytes">Size of all disks together.</param>
/// <param name="UsedBytes">Space that the files occupy on the host. On XFS and btrfs, this includes blocks that the disks and other snapshots use too.</param>
public sealed record SnapshotInfo(string Vm, string Name, string Node, DateTimeOffset CreatedAt, long DiskBytes, long UsedBytes)
{
    /// <summary>The data disks in the snapshot. Null if there are none.</summary>
    public ImmutableArray<VmDiskRequest>? Disks { get; init; }

    /// <summary>In the answer to its creation: the disks that the snapshot leaves out. Null if there are none.</summary>
    public ImmutableArray<string>? OmittedDisks { get; init; }

    /// <summary>In the answer to its creation: as <see cref="DiskConsistency"/>. Null if it is not known.</summary>
    public string? Consistency { get; init; }
}

/// <param name="Snapshots">Sorted by VM, the oldest one first.</param>
/// <param name="Missing">The nodes that did not answer, each with the reason.</param>
public sealed record SnapshotReport(ImmutableArray<SnapshotInfo> Snapshots, ImmutableArray<string> Missing);

/// <summary>Request of <c>kctl snapshot vm</c>.</summary>
public sealed record SnapshotRequest
{
    /// <summary>Null makes a name from the time.</summary>
    public string? Name { get; init; }
}

/// <summary>Request of <c>kctl rollback vm</c>.</summary>
public sealed record RollbackRequest
{
    /// <summary>If true, shuts a running VM down first, and starts it again afterwards. Otherwise the request is refused while the VM runs.</summary>
    public bool? Force { get; init; }
}
