namespace Kcore.Daemon.Catalog.Facts;

/// <summary>What a node has done for the backups of a VM by a schedule.</summary>
/// <param name="Node">Name of the node that publishes the fact. Schedules name their nodes too, so that a host that was installed again goes on.</param>
internal sealed record BackupFact(string Schedule, string Vm, string Node)
{
    /// <summary>As <see cref="VmFact.Instance"/>. The fact belongs to this machine, whatever name it has now. Null in old stored facts.</summary>
    public string? Instance { get; init; }

    /// <summary>When a user of this node has requested a backup besides those of the schedule.</summary>
    public DateTimeOffset? Requested { get; init; }

    /// <summary>When this node began its latest complete backup.</summary>
    public DateTimeOffset? Made { get; init; }

    /// <summary>Size of that backup.</summary>
    public long Bytes { get; init; }

    /// <summary>Number and size of all backups in the directory at that time.</summary>
    public int Count { get; init; }

    /// <inheritdoc cref="Count"/>
    public long TotalBytes { get; init; }

    /// <summary>Null if this node has not read the directory, and in old stored facts.</summary>
    public BackupSight? Sight { get; init; }

    /// <summary>How often this node has deleted backups for a user. Each time makes all sights stale.</summary>
    public ulong Deletions { get; init; }

    /// <summary>The <see cref="Made"/> of the latest backup of all nodes, if this node has deleted it.</summary>
    public DateTimeOffset? Deleted { get; init; }

    /// <summary>When the latest attempt failed. Null if it succeeded.</summary>
    public DateTimeOffset? Failed { get; init; }

    /// <summary>The id of the node that had the VM at <see cref="Failed"/>. Null in old stored facts.</summary>
    public string? FailedOn { get; init; }

    public string? Failure { get; init; }

    /// <summary>A command that helps on this node.</summary>
    public string? Remedy { get; init; }

    /// <summary>The button of <see cref="Remedy"/>: see <see cref="StoredRemedy"/>. Null if it has none, and up to version 0.4.0.</summary>
    public string? Action { get; init; }

    /// <summary>When a user has cancelled the backup. No node makes it up.</summary>
    public DateTimeOffset? Cancelled { get; init; }

    /// <summary>Orders the backup, the request and the cancellation among those of all nodes, without a clock. 0 if unknown.</summary>
    public ulong MadeSerial { get; init; }

    /// <inheritdoc cref="MadeSerial"/>
    public ulong RequestSerial { get; init; }

    /// <inheritdoc cref="MadeSerial"/>
    public ulong CancelSerial { get; init; }

    /// <summary>The <see cref="Made"/> of the latest backup that this node has copied to another site.</summary>
    public DateTimeOffset? Copied { get; init; }

    /// <summary>Identifies the repository of <see cref="Copied"/> and <see cref="CopyFailed"/>.</summary>
    public string? Repository { get; init; }

    /// <summary>When the latest attempt to copy failed. Null if it succeeded.</summary>
    public DateTimeOffset? CopyFailed { get; init; }

    public string? CopyFailure { get; init; }

    /// <summary>When a copy last had warnings. Later copies leave it, because some warnings appear only once.</summary>
    public DateTimeOffset? CopyWarned { get; init; }

    /// <summary>The first of these warnings.</summary>
    public string? CopyWarning { get; init; }
}
