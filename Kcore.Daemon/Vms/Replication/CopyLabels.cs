using Kcore.Daemon.Platform;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Running;

namespace Kcore.Daemon.Vms.Replication;

/// <summary>How the label of a replica changes while one of its disks is updated, and whether the files still are what the label says.</summary>
internal static class CopyLabels
{
    /// <summary>Before the first write. A dirty bitmap stays true while the replica is written, because it is never reset. A stamp does not.</summary>
    /// <param name="isUpdate">As for <see cref="ReplicationServer.BeforeWrites"/>.</param>
    public static DiskLabel Opened(DiskLabel label, string disk, bool isUpdate) => label with
    {
        Role = isUpdate ? DiskRole.OutdatedCopy : label.Role,
        Bases = label.Bases?.GetValueOrDefault(disk) is { } state && DiskStamp.Is(state) ? Without(label.Bases, disk) : label.Bases,
        Files = Without(label.Files, disk),
    };

    /// <summary>After a flush.</summary>
    public static DiskLabel Flushed(DiskLabel label, string disk, string state) =>
        label with { Bases = new(label.Bases ?? [], StringComparer.Ordinal) { [disk] = state } };

    /// <summary>After the last write. The caller has flushed the file together with its time.</summary>
    public static DiskLabel Closed(DiskLabel label, Disk disk) =>
        label with { Files = new(label.Files ?? [], StringComparer.Ordinal) { [disk.Name] = DiskStamp.Of(disk.Path) } };

    /// <summary>Whether a file has the size of its disk, and nothing else has written it since its last connection.</summary>
    public static bool IsIntact(DiskLabel label, Disk disk) => disk.Exists && Host.Files.LengthOf(disk.Path) == disk.Spec.Bytes
        && (label.Files?.GetValueOrDefault(disk.Name) is not { } stamp || stamp == DiskStamp.Of(disk.Path));

    /// <summary>Returns the label without its claims about files that are not intact.</summary>
    public static DiskLabel Checked(DiskLabel label, IEnumerable<Disk> disks) =>
        disks.Where(d => !IsIntact(label, d)).Aggregate(label, (rest, disk) => Damaged(rest, disk.Name));

    /// <summary>The replica cannot become the disk until this file was compared completely.</summary>
    public static DiskLabel Damaged(DiskLabel label, string disk) => label with
    {
        Role = DiskRole.OutdatedCopy,
        Bases = Without(label.Bases, disk),
        Files = Without(label.Files, disk),
        FlushedAt = null,
        WasDisk = false,
    };

    private static SortedDictionary<string, string>? Without(SortedDictionary<string, string>? all, string disk) =>
        all is null ? null : new(all.Where(entry => entry.Key != disk).ToDictionary(StringComparer.Ordinal), StringComparer.Ordinal);
}
