using System.Collections.Immutable;

namespace Kcore.Contracts;

/// <summary>A directory for the disks of VMs on one node.</summary>
/// <param name="Name"><see cref="StorageUsage.Default"/>, or a name in the configuration of the node.</param>
public sealed record StorageInfo(string Name, string Node, string Path)
{
    /// <summary>Null if the storage cannot be read.</summary>
    public StorageSpace? Space { get; init; }

    /// <summary>Why the storage cannot be read. Null otherwise.</summary>
    public string? Reason { get; init; }
}

/// <summary>The file system of a storage, and the space that each kind of file takes. Blocks that files share count for each.</summary>
/// <param name="ImageBytes">Images and ISO files.</param>
public sealed record StorageSpace(
    long SizeBytes, long FreeBytes, long DiskBytes, long SnapshotBytes, long ReplicaBytes, long ImageBytes, long DetachedBytes);

/// <param name="Storages">Sorted by node, with the default storage first.</param>
/// <param name="Missing">The nodes that did not answer, each with the reason.</param>
public sealed record StorageReport(ImmutableArray<StorageInfo> Storages, ImmutableArray<string> Missing);
