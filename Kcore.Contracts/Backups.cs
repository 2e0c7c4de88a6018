using System.Collections.Immutable;

namespace Kcore.Contracts;

/// <summary>Body of <c>POST /v1/backups</c>: a schedule for backups of VMs.</summary>
public sealed record CreateBackupRequest : ScheduleSettings
{
    public required string Name { get; init; }
}

/// <summary>Body of <c>PATCH /v1/backups/{name}</c>. Null keeps a setting. 0, false, or an empty text or list removes it.</summary>
public sealed record SetScheduleRequest : ScheduleSettings;

/// <summary>The settings of a schedule. The meanings of null are those of <see cref="CreateBackupRequest"/>.</summary>
public abstract record ScheduleSettings
{
    /// <summary>Absolute path of a directory on <see cref="Nodes"/>, <c>nfs://nas/backup</c> or <c>smb://user@nas/backup</c>.</summary>
    public string? To { get; init; }

    /// <summary>The password of the user of an SMB share. All nodes store it, and no answer has it. Null keeps the stored one.</summary>
    public string? SharePassword { get; init; }

    /// <summary>Times of day with commas between them, such as <c>01:00,13:00</c>. The default is <c>01:00</c>.</summary>
    public string? At { get; init; }

    /// <summary>
    /// The zone of <see cref="At"/>, such as <c>Europe/Berlin</c>. Null keeps the zone of an existing schedule. A new one gets that of the serving node.
    /// If that zone has no name, and in schedules of older versions, each node uses its own.
    /// </summary>
    public string? TimeZone { get; init; }

    /// <summary>The nodes that can write to the directory. The first one that is up makes the backups. Null means the serving node.</summary>
    public ImmutableArray<string>? Nodes { get; init; }

    /// <summary>Null means all VMs of the cluster, also those that are created later.</summary>
    public ImmutableArray<string>? Vms { get; init; }

    /// <summary>For how many days, weeks and months the last backup is kept. All backups are kept if no number is given.</summary>
    public int? KeepDaily { get; init; }

    /// <inheritdoc cref="KeepDaily"/>
    public int? KeepWeekly { get; init; }

    /// <inheritdoc cref="KeepDaily"/>
    public int? KeepMonthly { get; init; }

    /// <summary>How many of the latest backups are kept in addition.</summary>
    public int? KeepLast { get; init; }

    /// <summary>Limits the transfer of each backup, such as <c>100M</c> (<see cref="TransferRate"/>). Null is no limit.</summary>
    public string? Limit { get; init; }

    /// <summary>Whether each backup is followed by <c>kctl backup check</c> for its VM.</summary>
    public bool? Check { get; init; }

    /// <summary>Whether the check also starts a temporary copy. It implies <see cref="Check"/>.</summary>
    public bool? Boot { get; init; }

    /// <summary>A repository of restic that gets a copy of each backup, such as <c>sftp:backup@far:/kcore</c>. It must not contain a password.</summary>
    public string? CopyTo { get; init; }

    /// <summary>
    /// The text of the password file for <see cref="CopyTo"/>. All nodes store it, and no answer contains it. Null keeps the stored one.
    /// </summary>
    public string? CopySecret { get; init; }

    /// <summary>Copies that are this many days older than the latest one of their VM are pruned. Null prunes nothing.</summary>
    public int? CopyKeepDays { get; init; }
}

/// <summary>Body of <c>POST /v1/backup-directory/test</c>.</summary>
public sealed record TestBackupDirectoryRequest
{
    /// <summary>Absolute path of a directory on <see cref="Node"/>, or the URL of a share.</summary>
    public required string To { get; init; }

    /// <summary>The password of the user of an SMB share. It is not stored. Null means the stored one.</summary>
    public string? SharePassword { get; init; }

    /// <summary>Null means the serving node.</summary>
    public string? Node { get; init; }

    /// <summary>Creates a missing directory, unless it belongs to a share that is not mounted.</summary>
    public bool? Create { get; init; }

    /// <summary>Accepts a directory on the system disk, also for all later backups.</summary>
    public bool? AllowSystemDisk { get; init; }

    /// <summary>A repository of restic that is opened too, and created if it does not exist. It needs <see cref="CopySecret"/>.</summary>
    public string? CopyTo { get; init; }

    /// <summary>The text of the password file for <see cref="CopyTo"/>. It is not stored.</summary>
    public string? CopySecret { get; init; }
}

/// <summary>Whether a node can write backups to a directory.</summary>
/// <param name="State">One of <see cref="BackupDirectoryStates"/>.</param>
public sealed record BackupDirectoryTest(string State)
{
    /// <summary>The reason for the state. A directory that is ready has one only if there is a doubt.</summary>
    public string? Reason { get; init; }

    /// <summary>A command that helps on that node. Null if there is none.</summary>
    public string? Next { get; init; }

    /// <summary>Null unless the directory is ready.</summary>
    public long? FreeBytes { get; init; }

    /// <summary>Nodes with different ids do not share the directory. Null unless it is ready.</summary>
    public string? Id { get; init; }
}

/// <summary>The values of <see cref="BackupDirectoryTest.State"/>.</summary>
public static class BackupDirectoryStates
{
    public const string Ready = "Ready";
    public const string Missing = "Missing";
    public const string SystemDisk = "SystemDisk";

    /// <summary>The directory belongs to a file system in <c>/etc/fstab</c> that is not mounted.</summary>
    public const string NotMounted = "NotMounted";

    /// <summary>The node is down, or its version lacks the test.</summary>
    public const string Untested = "Untested";
}

/// <summary>Body of <c>POST /v1/backups/{name}/run</c>.</summary>
public sealed record RunBackupRequest
{
    /// <summary>The VMs to back up now. Null means those of the schedule.</summary>
    public ImmutableArray<string>? Vms { get; init; }
}

/// <summary>Body of <c>POST /v1/backups/{name}/restore</c>.</summary>
public sealed record RestoreBackupRequest
{
    /// <summary>Name of the VM in the backups.</summary>
    public required string Vm { get; init; }

    /// <summary>
    /// Name of a copy, which gets addresses and an identity of its own. Null restores the VM itself, which must not exist without <see cref="Replace"/>.
    /// </summary>
    public string? As { get; init; }

    /// <summary>As <see cref="SingleBackup.Name"/>. Null means the latest one.</summary>
    public string? Backup { get; init; }

    /// <summary>If true, the VM is off afterwards.</summary>
    public bool? Stopped { get; init; }

    /// <summary>Null means the node that has the backups.</summary>
    public string? TargetNode { get; init; }

    /// <summary>As <see cref="CreateVmRequest.StorageName"/>. Null means the one that the VM had, if the node has it.</summary>
    public string? StorageName { get; init; }

    /// <summary>The only network of the VM. Null means those that it had.</summary>
    public string? Network { get; init; }

    /// <summary>Limits the transfer, such as <c>100M</c>. Null is no limit.</summary>
    public string? Limit { get; init; }

    /// <summary>If true and the VM exists, it gets the disks of the backup. Its present disks become a snapshot.</summary>
    public bool? Replace { get; init; }

    /// <inheritdoc cref="RollbackRequest.Force"/>
    public bool? Force { get; init; }

    /// <summary>Allows <see cref="Replace"/> and <see cref="OwnerIsOff"/> with the backup of another machine of the same name.</summary>
    public bool? OtherMachine { get; init; }

    /// <summary>Confirms that the silent host of the VM is switched off. The cluster then gives its VM up for the restored one.</summary>
    public bool? OwnerIsOff { get; init; }

    /// <summary>Restores only this disk, and attaches it read-only to <see cref="AttachTo"/>.</summary>
    public string? Disk { get; init; }

    /// <summary>The VM that gets <see cref="Disk"/>. Null means <see cref="Vm"/>.</summary>
    public string? AttachTo { get; init; }

    /// <summary>If true, the VM reads <see cref="Disk"/> in the backup, and gets no copy.</summary>
    public bool? ReadOnly { get; init; }
}

/// <summary>One backup of a VM: a row of <c>kctl backup list</c>.</summary>
/// <param name="Name">The name of its files, such as <c>20261222T010000Z</c>.</param>
/// <param name="Bytes">Size of its own files. They have only what has changed since the backup before it.</param>
/// <param name="File">The file of the disk from which the VM boots.</param>
public sealed record SingleBackup(string Vm, string Name, DateTimeOffset Time, long Bytes, ImmutableArray<string> Disks, string File)
{
    /// <summary>As <see cref="DiskConsistency"/>. Null if the description is damaged.</summary>
    public string? Consistency { get; init; }

    /// <summary>Null for a backup that no command merges.</summary>
    public string? Series { get; init; }

    /// <summary>Why the backup cannot be restored. Null if nothing was found.</summary>
    public string? Damage { get; init; }

    /// <summary>Since this time, all its data was read and found intact. Null if some was never read, and in a repository.</summary>
    public DateTimeOffset? ReadAt { get; init; }

    /// <summary>The sign of life that <c>kctl backup check --boot</c> has seen. Null if there was none, or if the backup was not started.</summary>
    public string? SignOfLife { get; init; }
}

/// <summary>The names of the temporary VMs and networks of <c>kctl backup check --boot</c>. Schedules do not back these VMs up.</summary>
public static class BootCheckNames
{
    public const string Prefix = "kcore-check-";
}

/// <summary>A schedule and its backups, as all nodes know them.</summary>
/// <param name="State">
/// <c>Ready</c>, <c>Running</c> while backups are missing that a node makes now, or <c>Failed</c> if no node can make them.
/// <c>Degraded</c> if none is missing, but a VM <see cref="VmBackups.HasFailed"/>.
/// </param>
/// <param name="Next">When the next backups are due.</param>
/// <param name="LastSuccess">Each VM has a reachable backup that is at least as new. Null if a VM has none.</param>
/// <param name="Spec">The request that creates the schedule again.</param>
public sealed record BackupSummary(
    string Name, string State, DateTimeOffset Next, DateTimeOffset? LastSuccess, CreateBackupRequest Spec, ImmutableArray<VmBackups> Vms)
{
    /// <summary>The zone in which the serving node computes <see cref="Next"/>, such as <c>Europe/Berlin</c> or <c>UTC+09:00</c>.</summary>
    public string? TimeZone { get; init; }

    /// <summary>Each VM has a backup at the other site that is at least as new. Null if a VM has none there.</summary>
    public DateTimeOffset? LastCopy { get; init; }

    /// <summary>The free space of the directory when the nodes last read it, as after each run. Null if none has.</summary>
    public long? FreeBytes { get; init; }
}

/// <summary>The ages of the backups of a schedule, for <c>kctl status</c>.</summary>
/// <param name="LastSuccess">As in <see cref="BackupSummary"/>.</param>
/// <param name="HasCopy">Whether the schedule copies to another site.</param>
/// <param name="LastCopy">As in <see cref="BackupSummary"/>.</param>
public sealed record ScheduleStatus(string Name, DateTimeOffset? LastSuccess, bool HasCopy, DateTimeOffset? LastCopy);

/// <summary>The backups of one VM.</summary>
/// <param name="State">
/// As for the schedule; <c>Waiting</c> before the first backup is due, <c>Unreachable</c> if no live node can read a backup,
/// <c>Unscheduled</c> if the schedule does not include the VM. A VM that does not exist is <c>Deleted</c>, or without backups
/// <c>Missing</c>.
/// </param>
/// <param name="Latest">Time of the latest backup that a live node can read. Null if there is none.</param>
/// <param name="Node">The node that made or found it.</param>
/// <param name="Backups">Number of backups in the directory of that node.</param>
/// <param name="Bytes">Size of the latest one.</param>
/// <param name="TotalBytes">Size of all.</param>
/// <param name="Failure">Null if the latest attempt succeeded.</param>
public sealed record VmBackups(string Vm, string State, DateTimeOffset? Latest, string? Node, int Backups, long Bytes, long TotalBytes, BackupFailure? Failure)
{
    /// <summary>Whether the schedule backs the VM up. If not, it has only earlier backups, or those that a user has requested.</summary>
    public bool? IsScheduled { get; init; }

    /// <summary>True if the last backup or offsite copy has failed, or if the latest backup is unreachable.</summary>
    public bool? HasFailed { get; init; }

    /// <summary>Time of a later backup that no live node can read. Null if there is none.</summary>
    public DateTimeOffset? Unreachable { get; init; }

    /// <summary>Time of the latest backup that the other site has. Null if it has none.</summary>
    public DateTimeOffset? Copied { get; init; }

    /// <summary>Null if the latest attempt to copy succeeded.</summary>
    public BackupFailure? CopyFailure { get; init; }
}

/// <summary>Why a node could not make a backup.</summary>
/// <param name="Next">A command that helps on that node. Null if there is none.</param>
public sealed record BackupFailure(string Node, DateTimeOffset Time, string Reason, string? Next);
