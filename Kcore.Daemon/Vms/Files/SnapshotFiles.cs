using System.Collections.Immutable;
using System.Globalization;
using System.Text.RegularExpressions;
using Kcore.Contracts;
using Kcore.Daemon.Platform;

namespace Kcore.Daemon.Vms.Files;

/// <summary>
/// The files of a snapshot: the disk from which the VM boots, and its <see cref="FirmwareFiles"/>, at one moment. They are beside the disk of the
/// VM. The snapshot exists as soon as its disk has the final name. The time of its last change is the time of the snapshot.
/// <see cref="Disks.SnapshotDisks"/> has the data disks.
/// </summary>
internal sealed partial record SnapshotFiles(VmFiles Vm, string Name)
{
    /// <summary>Prefixes for <see cref="New"/>: the disks from a backup, and those that a restore or a rollback has replaced.</summary>
    public const string Restored = "restored-", BeforeRestore = "before-restore-", BeforeRollback = "before-rollback-";

    private const int NameMax = 63;

    public string Disk => Path.Combine(Vm.Directory, $"snapshot-{Name}.raw");

    public string Unfinished => Disk + ".part";

    public FirmwareFiles Firmware => FirmwareFiles.Beside(Disk);

    /// <summary>Names the data disks (<see cref="SnapshotList"/>). Missing if there are none.</summary>
    public string List => Path.ChangeExtension(Disk, ".json");

    /// <summary>Returns the snapshots of a VM. The oldest comes first.</summary>
    public static ImmutableArray<SnapshotFiles> Of(VmFiles vm) =>
        [.. In(vm, ".raw").OrderBy(s => Host.Files.LastWriteOf(s.Disk)).ThenBy(s => s.Name, StringComparer.Ordinal)];

    /// <summary>Returns the snapshots that have a <see cref="List"/>, also unfinished ones.</summary>
    public static ImmutableArray<SnapshotFiles> Listed(VmFiles vm) => [.. In(vm, ".json")];

    /// <summary>Returns a snapshot whose name is made from the time and free.</summary>
    public static SnapshotFiles New(VmFiles vm, string prefix, DateTimeOffset now)
    {
        string name = prefix + now.UtcDateTime.ToString("yyyyMMdd'T'HHmmss'Z'", CultureInfo.InvariantCulture);
        return Enumerable.Range(1, int.MaxValue).Select(i => new SnapshotFiles(vm, i == 1 ? name : $"{name}-{i}")).First(s => !Host.Files.Exists(s.Disk));
    }

    /// <summary>Whether a restore has made a snapshot of this name. A rollback to it ends that restore.</summary>
    public static bool IsRestored(string name) => RestoredName().IsMatch(name);

    /// <summary>Returns a snapshot of this name in other directories. From the second one on, the name ends with the number.</summary>
    public SnapshotFiles Numbered(VmFiles vm, int number)
    {
        string suffix = number == 1 ? "" : string.Create(CultureInfo.InvariantCulture, $"-{number}");
        return new SnapshotFiles(vm, Name[..Math.Min(Name.Length, NameMax - suffix.Length)] + suffix);
    }

    /// <summary>Returns the snapshot that a file belongs to, also if it is unfinished. Null for any other file.</summary>
    public static string? NameIn(string path)
    {
        Match match = DiskName().Match(Path.GetFileName(path).Split('.')[0]);
        return match.Success ? match.Groups["name"].Value : null;
    }

    /// <summary>Sets the time of the last write of a disk, which is the time of a snapshot, and flushes the disk.</summary>
    public static void Date(string path, DateTimeOffset time)
    {
        using HostFile disk = Host.Files.Open(path, OpenMode.Write);
        disk.SetLastWrite(time.UtcDateTime);
        disk.Sync();
    }

    /// <summary>Describes the snapshot without its data disks.</summary>
    public SnapshotInfo DescribeBoot(string node) =>
        new(Vm.Name, Name, node, new DateTimeOffset(Host.Files.LastWriteOf(Disk)), Host.Files.LengthOf(Disk), Host.Files.UsedBytes(Disk));

    /// <param name="extension">That of the files by which snapshots are found.</param>
    private static IEnumerable<SnapshotFiles> In(VmFiles vm, string extension) => Host.Files.FilesIn(vm.Directory)
        .Where(f => Path.GetExtension(f) == extension)
        .Select(f => DiskName().Match(Path.GetFileNameWithoutExtension(f)))
        .Where(m => m.Success)
        .Select(m => new SnapshotFiles(vm, m.Groups["name"].Value));

    [GeneratedRegex(@"^snapshot-(?<name>[0-9A-Za-z_-]{1,63})\z", RegexOptions.ExplicitCapture, Timeout.Infinite)]
    private static partial Regex DiskName();

    [GeneratedRegex("^" + Restored + "[0-9]{8}T[0-9]{6}Z", RegexOptions.None, Timeout.Infinite)]
    private static partial Regex RestoredName();
}
