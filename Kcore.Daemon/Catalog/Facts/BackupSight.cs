namespace Kcore.Daemon.Catalog.Facts;

/// <summary>What a node has found of the backups of a VM, when it last read the directory of their schedule.</summary>
/// <param name="Place">Identifies the path that the schedule had.</param>
/// <param name="Revision">Identifies the changes of the backups that the node knew of. The sight is stale after a further one.</param>
internal sealed record BackupSight(string Place, ulong Revision)
{
    /// <summary>The id of the directory. Null if the node cannot use it.</summary>
    public string? Directory { get; init; }

    /// <summary>Null if the node has found no backup.</summary>
    public DateTimeOffset? Latest { get; init; }

    public int Count { get; init; }

    /// <summary>Size of the latest backup.</summary>
    public long Bytes { get; init; }

    public long TotalBytes { get; init; }

    /// <summary>The free space of the directory, at least 1. Zero if it is not known.</summary>
    public long FreeBytes { get; init; }
}
