using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Vms.Records;

namespace Kcore.Daemon.Vms.Snapshots;

internal enum LeftSnapshotFate
{
    /// <summary>The VM is on another node, or is not ready.</summary>
    Stay,

    /// <summary>The VM is on this node again.</summary>
    Return,

    /// <summary>A user has deleted the VM with its snapshots.</summary>
    Delete,

    /// <summary>A user has given the VM up, but not its data.</summary>
    Detach,

    /// <summary>No node lists the VM. The catalog may be late, so the owner in the Raft log must confirm that it lacks the VM.</summary>
    DetachIfLost,
}

/// <summary>Decides what happens to the <see cref="Disks.LeftSnapshots"/> of a VM. Pure.</summary>
internal static class LeftSnapshotRule
{
    /// <param name="row">The row of the VM in the Raft log. Null if there is none.</param>
    /// <param name="isListed">Whether any node lists the VM.</param>
    /// <param name="here">The phase of this node's record of the VM. Null if there is none.</param>
    public static LeftSnapshotFate FateOf(ProtectionFact? row, bool isListed, VmPhase? here) => (row, here) switch
    {
        ({ Ending: ReplicationEnd.Deleted }, _) => LeftSnapshotFate.Delete,
        ({ IsDeleted: true }, _) => LeftSnapshotFate.Detach,
        (_, VmPhase.Ready) => LeftSnapshotFate.Return,
        (_, null) when !isListed => LeftSnapshotFate.DetachIfLost,
        _ => LeftSnapshotFate.Stay,
    };
}
