namespace Kcore.Transfers.Store;

/// <summary>
/// Says who keeps a backup. Each manifest names its series, and a command merges only backups of its own series. Clusters, schedules and commands can
/// therefore share a directory.
/// </summary>
/// <param name="Cluster">The id of the cluster. Null in backups of older versions.</param>
/// <param name="Instance">The identity of the VM. A restored VM has the same one, and a new VM with the same name has another one.</param>
/// <param name="Name">The name of the schedule, for example. Null for a backup that stays until a user gives it up.</param>
internal sealed record BackupSeries(string? Cluster, string? Instance, string? Name)
{
    /// <param name="backup">The file of the disk from which the VM boots.</param>
    public static BackupSeries Of(string backup)
    {
        var record = BackupRecord.Of(backup);
        return new BackupSeries(record.Cluster, record.Instance, record.Series);
    }
}
