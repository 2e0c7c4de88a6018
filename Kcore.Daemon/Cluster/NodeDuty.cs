namespace Kcore.Daemon.Cluster;

/// <summary>The role that the operator gave a node.</summary>
internal enum Duty
{
    Serving = 0,

    /// <summary>The node accepts no new NICs and passes its vote on if another node can take it. Existing NICs keep working.</summary>
    Drained = 1,

    /// <summary>The node is leaving the cluster. It accepts no new NICs and gives up its vote in any case.</summary>
    Leaving = 2,
}

/// <summary>The duty of a node, as <see cref="NodeIdentity.Duties"/> publishes it.</summary>
internal sealed record NodeDuty(Duty Duty);

/// <summary>What a reset keeps. The numbers are stored on disk.</summary>
internal enum ResetScope
{
    /// <summary>Keeps the cluster key. The node looks for a cluster with this key and may found one.</summary>
    KeepKey = 1,

    /// <summary>Keeps only the events.</summary>
    WithKey = 2,

    /// <summary>Keeps the cluster key and the members' addresses. The node joins an existing cluster and never founds one.</summary>
    JoinAnew = 3,
}

/// <summary>Why a node is no longer in its cluster. It can join a cluster, including the same one, only as a new node.</summary>
internal enum Departure
{
    None = 0,

    /// <summary>The node left. It had no NICs any more, and its devices are removed from the kernel.</summary>
    Left = 1,

    /// <summary>Other nodes removed it. Its guests may still be running, so everything that they need stays.</summary>
    Removed = 2,
}
