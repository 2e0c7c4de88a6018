namespace Kcore.SystemTests.Vms.Settings;

/// <summary>The columns of <see cref="SettingTable"/>, in the order in which they run.</summary>
internal enum Operation
{
    Rename,
    MoveVmToStorage,
    Rollback,
    RestoreInPlace,
    RestoreDisk,
    ReattachDisk,
    ReattachNics,
    Clone,
    CloneSnapshot,
    RestoreAsCopy,
    MoveDisk,
    Migrate,
    Failover,
    PowerCutAndReturn,
    RestoreDeleted,
    RestoreUnderOldName,
    RestoreFromDeadNode,
    RestoreInNewCluster,
}
