namespace Kcore.Daemon.Catalog.Facts;

/// <summary>The state of a VM with high availability, with the names that users see. The numbers are part of the wire format.</summary>
internal enum HaState
{
    /// <summary>The owner does not answer, or its version has other states or none.</summary>
    Unknown = 0,

    /// <summary>The replica does not count, and is not being updated. The guest runs without it.</summary>
    Degraded = 1,

    /// <summary>The replica does not count, and is being updated.</summary>
    Syncing = 2,

    /// <summary>If the owner lost power now, the VM would start elsewhere with every flushed write.</summary>
    Protected = 3,

    /// <summary>The replica counts, but a failover might not work now.</summary>
    AtRisk = 4,

    /// <summary>The guest is paused, because another node might start the VM.</summary>
    Paused = 5,

    /// <summary>The node of the replica is about to get the VM, or has got it.</summary>
    FailingOver = 6,
}
