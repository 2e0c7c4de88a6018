using Kcore.Gossip;

namespace Kcore.Daemon.Vms.Records;

/// <summary>
/// The part of a VM's record that says where its disk is copied. The node that runs the VM has such a record, and so has the node with the copy. Which of them may run the
/// VM is decided by the cluster's log (<see cref="Catalog.Facts.ProtectionFact"/>).
/// </summary>
/// <param name="Peer">The other one of the two nodes. Null until Kcore has chosen a node for the copy.</param>
/// <param name="Copy">Identifies the copy in requests, and in the names of the dirty bitmaps.</param>
internal sealed record VmProtection(NodeId? Peer, UInt128 Copy)
{
    /// <summary>Whether a user has chosen the node of the copy. Otherwise, Kcore replaces a node that leaves or fails.</summary>
    public bool IsChosen { get; init; }

    /// <summary>The node that a user has chosen while the copy on <see cref="Peer"/> counted. Null once <see cref="IsDegraded"/>.</summary>
    public NodeId? Next { get; init; }

    /// <summary>The node that a user wants for the copy. Null if Kcore chooses.</summary>
    public NodeId? Chosen => Next ?? (IsChosen ? Peer : null);

    /// <summary>
    /// Whether the log has confirmed that the copy does not count. Then no other node can start the VM, and it runs without asking
    /// anybody. If the database is full, it is stored after the guest has gone on without the replica.
    /// </summary>
    public bool IsDegraded { get; init; }

    /// <summary>
    /// On the node with the copy: the boot id of the host and the state in the label when the copy was last flushed. After a restart of the host, unflushed
    /// writes may be missing. A file system that shows another state has gone back in time.
    /// Null if the copy is not complete, or if a write or a flush has failed.
    /// </summary>
    public string? FlushedSinceBoot { get; init; }

    /// <summary>On the node with the copy: the settings that a failover would end, for its event. Null if there are none.</summary>
    public string? Losses { get; init; }

    /// <summary>Returns the protection after the copy has stopped counting. Its next update goes to the chosen node.</summary>
    public VmProtection Degraded() => this with { IsDegraded = true, Peer = Next ?? Peer, IsChosen = Chosen is not null, Next = null };
}
