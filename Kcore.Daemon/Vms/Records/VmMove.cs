using Kcore.Contracts;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Gossip;

namespace Kcore.Daemon.Vms.Records;

/// <summary>The stage of a move on the source node. The numbers are stored, so they must not change.</summary>
internal enum MoveStage
{
    /// <summary>The target node receives the disk, then the NICs. The move can still be undone.</summary>
    Copying = 0,

    /// <summary>The move has failed or was cancelled. The VM becomes usable on the source node again.</summary>
    TakingBack = 1,

    /// <summary>The target node has the disk and the NICs, and is told to take over. From now on, only the target node knows how the move ends.</summary>
    HandedOver = 2,

    /// <summary>The target node has taken over. The source node deletes its files and its record.</summary>
    Done = 3,

    /// <summary>The memory of a running guest is being sent. QEMU has paused the guest at the end, and the log decides which node continues it.</summary>
    Sending = 4,

    /// <summary>Sending was interrupted. The source node asks the log whether it still has the VM, and does not continue the guest before the answer.</summary>
    Asking = 5,
}

/// <summary>The move of a VM. Part of its record in the phases <see cref="VmPhase.Leaving"/> and <see cref="VmPhase.Arriving"/>.</summary>
/// <param name="Attempt">Distinguishes this move from earlier ones of the same VM. Zero while the source node only asks whether a node accepts the VM.</param>
/// <param name="Peer">The other node: on the source node the target, and on the target node the source.</param>
/// <param name="Stage">Used on the source node only.</param>
internal sealed record VmMove(UInt128 Attempt, NodeId Peer, MoveStage Stage)
{
    /// <summary>Whether the source node has decided to move the VM.</summary>
    public bool IsBegun => Attempt != 0;

    /// <summary>Whether the guest runs during the move.</summary>
    public bool IsLive { get; init; }

    /// <summary>
    /// The move of the first NIC. The log hands over all NICs of a running VM with one entry, so this move also decides which node has the VM. Null before the stage
    /// <see cref="MoveStage.Sending"/>.
    /// </summary>
    public MoveId? Decision { get; init; }

    /// <summary>Whether the source node has asked the guest to shut down, so that the VM must start again if it stays.</summary>
    public bool IsShutDown { get; init; }

    /// <summary>The value that <see cref="VmRecord.DrainedFrom"/> gets on the target node.</summary>
    public NodeId? DrainedFrom { get; init; }

    /// <summary>Whether the VM has a TPM, so that only a node with swtpm can run it. Used on the target node only.</summary>
    public bool HasTpm { get; init; }

    /// <summary>The history of the disks that are sent. Null before the transfer begins, and in old records.</summary>
    public DiskHistory? History { get; init; }

    /// <summary>
    /// The stamps of the disks of a protected VM that is off, on the target node only. With them, the replica on a third node needs no
    /// comparison, which would copy unnoticed damage into it.
    /// </summary>
    public SortedDictionary<string, string>? Stamps { get; init; }

    /// <summary>Null if the user has set none. Used on the source node only.</summary>
    public MoveLimits? Limits { get; init; }

    /// <summary>The storage on the target node, as a user has named it. Null keeps the storages of all disks.</summary>
    public string? Storage { get; init; }

    /// <summary>The running guest, on the target node only. Null if the VM is stopped.</summary>
    public LiveGuest? Guest { get; init; }

    /// <summary>Whether the target node has the complete guest. Stored before the log can give it the VM, and used on the target node only.</summary>
    public bool IsReceived { get; init; }
}

/// <summary>The result of a move, for callers that wait for it.</summary>
/// <param name="Problem">Why the VM is still on this node. Null if it was moved.</param>
/// <param name="Receipt">The answer of the target node. Null if the VM is still on this node.</param>
internal sealed record VmMoveEnd(UInt128 Attempt, Problem? Problem, VmReceipt? Receipt);
