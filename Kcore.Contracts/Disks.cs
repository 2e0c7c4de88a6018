using System.Collections.Immutable;
using System.Text.Json.Serialization;

namespace Kcore.Contracts;

/// <summary>Request of <c>kctl attach disk</c>: gives a VM a new empty disk, or one that was kept.</summary>
public sealed record AttachDiskRequest
{
    /// <summary>
    /// Name of the disk, unique in the VM, with at most 20 characters. Null means the former name of a detached disk if it is free, and
    /// otherwise <c>disk1</c>, <c>disk2</c> and so on.
    /// </summary>
    public string? Name { get; init; }

    /// <summary>Size in bytes. Required for an empty disk. A kept disk can only grow.</summary>
    [JsonConverter(typeof(ByteSizeConverter))]
    public long? SizeBytes { get; init; }

    /// <summary>Name of a directory for disks in the configuration of the VM's node. Null means the usual directory, or that of the kept disk.</summary>
    public string? StorageName { get; init; }

    /// <summary>Name of a kept disk on the VM's node (<c>kctl get disks</c>). Null creates an empty disk.</summary>
    public string? From { get; init; }

    /// <summary>If true, the guest cannot write to the disk. The VM can then neither move nor be protected.</summary>
    public bool? ReadOnly { get; init; }

    /// <summary>False leaves the data disk out of backups and snapshots. Null means true for a new disk, and no change otherwise.</summary>
    public bool? Backup { get; init; }

    /// <summary>
    /// The file of a disk in a backup, as a path on the VM's node or as a URL of a share. The guest reads it in place, and cannot write.
    /// Only for root and admins.
    /// </summary>
    public string? BackupFile { get; init; }
}

/// <summary>Request of <c>kctl move disk</c>.</summary>
/// <param name="StorageName">A storage of the VM's node. <c>default</c> is the usual directory.</param>
public sealed record MoveDiskRequest(string StorageName);

/// <summary>The disks of a clone, which its node copies from one of its own VMs.</summary>
/// <param name="Source">A VM, or one of its snapshots as VM/SNAPSHOT.</param>
/// <param name="Disks">All data disks of the source, with their storages and their least sizes.</param>
/// <param name="BootBytes">The least size of the boot disk.</param>
/// <param name="StorageName">As <see cref="CreateVmRequest.StorageName"/>.</param>
public sealed record CloneDisksRequest(
    string Source, ImmutableArray<VmDiskRequest> Disks, long? BootBytes = null, string? StorageName = null);

/// <summary>Request of <c>kctl set disk</c>.</summary>
public sealed record SetDiskRequest
{
    /// <summary>New size in bytes. A disk can only grow, also while the VM runs.</summary>
    [JsonConverter(typeof(ByteSizeConverter))]
    public long? SizeBytes { get; init; }

    /// <inheritdoc cref="AttachDiskRequest.Backup"/>
    public bool? Backup { get; init; }
}

/// <summary>A disk of a VM, or one that was kept.</summary>
/// <param name="Name">Unique in the VM. The VM boots from <c>disk0</c>. The name of a kept disk is unique on its node.</param>
/// <param name="Vm">Null for a kept disk.</param>
/// <param name="State">
/// <c>Attached</c>; <c>Waiting</c> if the VM gets it at its next start; <c>Detaching</c> until the guest has released it; <c>Kept</c> if it belongs to no VM;
/// <c>Lost</c> only in the answer to <c>kctl detach disk</c>, if the file of the disk was missing;
/// <c>Released</c> only in that answer, for a backup that was read in place.
/// </param>
/// <param name="UsedBytes">Space that the file occupies on the host.</param>
public sealed record DiskInfo(string Name, string? Vm, string Node, string State, long SizeBytes, long UsedBytes, string Path)
{
    /// <summary>The VM that had a kept disk last. Null if that is not known.</summary>
    public string? FormerVm { get; init; }

    /// <summary>Name of the directory in the configuration of the node. Null for the usual one.</summary>
    public string? StorageName { get; init; }

    /// <summary>Why the disk is not attached or detached yet, or why Kcore keeps it for a limited time. Null otherwise.</summary>
    public string? Reason { get; init; }

    /// <summary>What the user should know about a requested size. Null if there is nothing, and in lists.</summary>
    public ImmutableArray<string>? Warnings { get; init; }

    /// <summary>True if the guest cannot write to the disk. Null otherwise.</summary>
    public bool? ReadOnly { get; init; }

    /// <summary>False if backups and snapshots leave the disk out. Null otherwise.</summary>
    public bool? Backup { get; init; }
}

/// <param name="Disks">Sorted by VM and name. Kept disks come last.</param>
/// <param name="Missing">The nodes that did not answer, each with the reason.</param>
public sealed record DiskReport(ImmutableArray<DiskInfo> Disks, ImmutableArray<string> Missing);
