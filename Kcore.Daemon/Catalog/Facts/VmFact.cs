using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Gossip;

namespace Kcore.Daemon.Catalog.Facts;

/// <summary>The state of a VM, with the names that users see. The numbers are part of the wire format: never reuse one.</summary>
internal enum VmState
{
    /// <summary>Also represents every state that only newer versions know.</summary>
    Unknown = 0,
    Pulling = 1,
    Creating = 2,
    Starting = 3,
    Running = 4,
    Stopping = 5,
    Stopped = 6,
    Paused = 7,
    Moving = 8,
    Failed = 9,
    Deleting = 10,
}

/// <summary>Whether a VM would survive the loss of its node. The numbers are part of the wire format.</summary>
internal enum VmCover
{
    /// <summary>No protection was requested, or the node of the VM has an older version.</summary>
    None = 0,

    /// <summary>The VM should be protected, but is not at the moment.</summary>
    Incomplete = 1,
    Complete = 2,
}

/// <summary>A VM, published by the node that hosts it.</summary>
/// <param name="Cpus">Number of virtual processors.</param>
/// <param name="DiskBytes">0 until the size of the disk is known.</param>
/// <param name="Reason">Why the VM does not run although it should; null otherwise.</param>
/// <param name="Attachments">Attachment ids of the VM's NICs, in the order in which the guest sees them.</param>
/// <param name="CreatedAt">Unix time in milliseconds.</param>
internal sealed record VmFact(
    UInt128 Id, string Name, int Cpus, long MemoryBytes, long DiskBytes, VmState State, string? Reason, ImmutableArray<AttachmentId> Attachments, long CreatedAt)
{
    /// <summary>Maximum number of <see cref="Attachments"/>. A VM has at most 8 NICs today; readers accept more for later versions.</summary>
    public const int MaxAttachments = 32;

    /// <summary>The node from which a drain moved the VM. Null for all other VMs.</summary>
    public NodeId? DrainedFrom { get; init; }

    /// <summary>What the running guest has, if it differs from <see cref="Cpus"/> and <see cref="MemoryBytes"/>. Null otherwise.</summary>
    public VmSize? UntilRestart { get; init; }

    public string? Description { get; init; }

    /// <summary>As from <see cref="LabelText.Write"/>.</summary>
    public string? Labels { get; init; }

    public VmCover Cover { get; init; }

    /// <summary>Has no meaning for <see cref="VmCover.None"/>.</summary>
    public HaState HaState { get; init; }

    /// <summary>As <see cref="VmHa.Cause"/>.</summary>
    public string? HaCause { get; init; }

    /// <summary>When the guest has booted, as Unix time in seconds. 0 if it does not run.</summary>
    public long StartedAt { get; init; }

    /// <summary>The name of the VM for which each start waits.</summary>
    public string? After { get; init; }

    /// <summary>As <see cref="VmDetail.InstanceId"/>. Unlike <see cref="Id"/>, it outlasts a restore. Null from older nodes.</summary>
    public string? Instance { get; init; }

    /// <summary>Whether the node of the replica should take the VM over, because a drive or a disk fails.</summary>
    public bool SeeksFailover { get; init; }

    /// <summary>Why the VM <see cref="SeeksFailover"/>. Null from 0.3.0, whose only cause is its <see cref="DriveFact"/>.</summary>
    public string? FailoverCause { get; init; }

    /// <summary>Whether the VM <see cref="SeeksFailover"/> while its guest waits for a silent replica.</summary>
    public bool LacksMirror { get; init; }

    /// <summary>
    /// The log index of a claim for which the owner has ended its lease, or 0. The guest does not run there while the row has this index.
    /// </summary>
    public ulong ReleasedClaim { get; init; }

    /// <summary>As <see cref="CreateVmRequest.Apart"/>.</summary>
    public string? Apart { get; init; }

    /// <summary>The node to which the VM is moving, so that the choices of all nodes count it there.</summary>
    public NodeId? Destination { get; init; }

    /// <summary>The node that gets a replica while the one in the Raft log still counts.</summary>
    public NodeId? NextReplica { get; init; }

    /// <summary>Whether the running guest gets another address at its next start.</summary>
    public bool HasNextAddress { get; init; }

    public bool Equals(VmFact? other) =>
        other is not null
        && (Id, Name, Cpus, MemoryBytes, DiskBytes, State, Reason, CreatedAt, DrainedFrom, UntilRestart)
            == (other.Id, other.Name, other.Cpus, other.MemoryBytes, other.DiskBytes, other.State, other.Reason, other.CreatedAt, other.DrainedFrom, other.UntilRestart)
        && (Description, Labels, Cover, StartedAt, After, Instance, SeeksFailover)
            == (other.Description, other.Labels, other.Cover, other.StartedAt, other.After, other.Instance, other.SeeksFailover)
        && (FailoverCause, LacksMirror, NextReplica) == (other.FailoverCause, other.LacksMirror, other.NextReplica)
        && (HasNextAddress, ReleasedClaim) == (other.HasNextAddress, other.ReleasedClaim)
        && (Apart, Destination, HaState, HaCause) == (other.Apart, other.Destination, other.HaState, other.HaCause)
        && Attachments.AsSpan().SequenceEqual(other.Attachments.AsSpan());

    public override int GetHashCode() => Id.GetHashCode();
}
