using System.Collections.Immutable;
using System.Globalization;
using Kcore.Contracts;
using Kcore.Ctl.Output;

namespace Kcore.Ctl.Backups;

/// <summary>
/// The files of backups. Each VM has a directory with three files for each backup: the disk as qcow2, which is based on the backup before it,
/// its checksums, and a manifest for <c>kctl apply</c>.
/// The disk gets its name when the backup is complete. A disk without a manifest is only the base of others (<see cref="BackupChain"/>). Each data disk of
/// the VM has a directory in that of the VM, with a file for each backup.
/// </summary>
internal static class BackupFolder
{
    /// <summary>A member of the manifest: the id by which cloud-init in the guest recognises its VM.</summary>
    public const string Instance = "instanceId";

    /// <summary>A member of the manifest: the UUID that the guest reads from its firmware.</summary>
    public const string Uuid = "uuid";

    /// <summary>A member of the manifest: the moment of the backup, of which the node of the VM remembers what has changed since then.</summary>
    public const string Point = "point";

    /// <summary>A member of the manifest (<see cref="DiskConsistency"/>). It is the last one, so a truncated manifest lacks it.</summary>
    public const string Consistency = "consistency";

    /// <summary>A member of the manifest (<see cref="BackupSeries.Cluster"/>).</summary>
    public const string Cluster = "clusterId";

    /// <summary>A member of the manifest (<see cref="BackupSeries.Name"/>).</summary>
    public const string Series = "series";

    /// <summary>A member of the manifest: the time of the backup, if its name had to be a later one (<see cref="New"/>).</summary>
    public const string Clock = "clock";

    /// <summary>A member of the manifest: the content of <see cref="Routes.UefiVariables"/> in Base64.</summary>
    public const string UefiVariables = "uefiVariables";

    /// <summary>A member of the manifest: the names of the disks, with commas between them. Each has a <see cref="SumsFile"/>.</summary>
    public const string Checksums = "checksums";

    /// <summary>The ending of a disk that is not complete. The endings of other unfinished files begin with it.</summary>
    public const string Unfinished = ".part";

    /// <summary>Precedes the name of a data disk in the name of its directory.</summary>
    private const string Further = "disk-";

    private const string Mark = "kcore-backups";
    private const string TimeFormat = "yyyyMMdd'T'HHmmss'Z'";

    /// <summary>
    /// Checks the directory that a user has named. Marks it, so that it is recognised later. A directory without this mark on the system disk is probably the place of a
    /// share that is not mounted.
    /// </summary>
    /// <param name="isNew">Whether the user confirms a directory on the system disk.</param>
    /// <param name="warnings">Receives a doubt that does not justify a refusal.</param>
    /// <exception cref="CommandFailure">The directory is missing or cannot be written, or its share is not mounted.</exception>
    public static string Open(string path, bool isNew, TextWriter? warnings = null)
    {
        string directory = Path.GetFullPath(path), mark = Path.Combine(directory, Mark);
        if (!Directory.Exists(directory))
        {
            throw CommandFailure.Invalid($"{directory} does not exist. If it is on a share, check that the share is mounted", $"mkdir {directory}");
        }

        if (!File.Exists(mark))
        {
            IEnumerable<string> planned = File.Exists("/etc/fstab") ? File.ReadLines("/etc/fstab") : [];
            switch (isNew ? null : BackupMount.Doubt(BackupMount.RealPath(directory), File.ReadLines("/proc/self/mountinfo"), planned))
            {
                case (var reason, true):
                    throw CommandFailure.Invalid(
                        $"{directory} {reason}, and has no backups yet",
                        $"mount {directory}",
                        "if a share belongs there, it is not mounted",
                        "--new makes the first backup there nevertheless");
                case (var reason, false):
                    warnings?.WriteLine(Printable.Of($"Warning: {directory} {reason}, and has no backups yet; if a share belongs there, it is not mounted"));
                    break;
            }

            try
            {
                File.WriteAllText(mark, "Backups of virtual machines (kctl backup vm).\n");
            }
            catch (Exception e) when (e is IOException or UnauthorizedAccessException)
            {
                throw CommandFailure.Invalid(
                    $"{directory} cannot be written: {e.Message}", $"ls -ld {directory}", "an NFS server may treat root as the user nobody (root_squash)");
            }
        }

        return directory;
    }

    /// <summary>Returns the path of a new backup without its ending. Its time is always later than that of the others, also if the clock was set back.</summary>
    public static string New(string directory, string vm, DateTimeOffset now)
    {
        string own = PrivateFiles.CreateDirectory(Path.Combine(directory, vm));

        // A command that was killed may have left only the files of data disks.
        IEnumerable<string> disks = FurtherIn(own).Append(own).SelectMany(folder => Directory.GetFiles(folder, "*.qcow2"));
        DateTimeOffset earliest = disks.Select(disk => TimeOf(disk) + TimeSpan.FromSeconds(1)).Max() ?? now;
        return Path.Combine(own, NameOf(now > earliest ? now : earliest));
    }

    /// <summary>Returns a time as it is written in the names of files.</summary>
    public static string NameOf(DateTimeOffset time) => time.UtcDateTime.ToString(TimeFormat, CultureInfo.InvariantCulture);

    /// <summary>Returns when a backup was made, by the clock of that time.</summary>
    public static DateTimeOffset MadeAt(string backup) => TimeOf(Member(backup, Clock) ?? "") ?? TimeOf(backup)!.Value;

    /// <summary>Returns the disks of the complete backups of a VM by their time, the last one at the end.</summary>
    public static ImmutableSortedDictionary<DateTimeOffset, string> All(string directory, string vm) =>
        (Directory.Exists(Path.Combine(directory, vm)) ? Directory.GetFiles(Path.Combine(directory, vm), "*.qcow2") : [])
        .Where(disk => TimeOf(disk) is not null && IsBackup(disk))
        .ToImmutableSortedDictionary(disk => TimeOf(disk)!.Value, disk => disk);

    /// <summary>Returns the names of all VMs that have a complete backup.</summary>
    /// <exception cref="CommandFailure">There are none.</exception>
    public static string[] Vms(string directory) =>
        (Directory.Exists(directory) ? Directory.GetDirectories(directory) : []).Select(d => Path.GetFileName(d))

            // Only root can read such directories of file systems and servers as lost+found, #recycle and .snapshot.
            .Where(vm => char.IsAsciiLetterOrDigit(vm[0]) && !vm.Any(c => c is '+' or ' ') && !All(directory, vm).IsEmpty)
            .Order(StringComparer.Ordinal).ToArray()
            is { Length: > 0 } found ? found : throw CommandFailure.Invalid($"{directory} has no backups", $"ls {directory}");

    /// <summary>Returns whether a disk exists and has a manifest. An empty one does not count.</summary>
    public static bool IsBackup(string disk) => File.Exists(disk) && new FileInfo(ManifestOf(disk)) is { Exists: true, Length: > 0 };

    /// <summary>Returns the file of a disk in a backup.</summary>
    /// <param name="backup">The file of the disk from which the VM boots.</param>
    public static string DiskOf(string backup, string disk) =>
        disk == NbdClient.BootDisk ? backup : Path.Combine(Path.GetDirectoryName(backup)!, Further + disk, Path.GetFileName(backup));

    /// <summary>Returns the directories of the data disks.</summary>
    /// <param name="vm">The directory of a VM.</param>
    public static string[] FurtherIn(string vm) => Directory.GetDirectories(vm, Further + "*");

    public static string ManifestOf(string disk) => Path.ChangeExtension(disk, ".yaml");

    /// <summary>Returns the place of the <see cref="SumsFile"/> of a disk.</summary>
    public static string SumsOf(string disk) => Path.ChangeExtension(disk, ".sums");

    /// <summary>Returns the place of the note that a command has found damaged data in a disk.</summary>
    public static string NoteOf(string disk) => Path.ChangeExtension(disk, ".damaged");

    /// <summary>Returns the file of the disk from which the VM boots, in the backup to which a disk belongs.</summary>
    public static string BackupOf(string disk) =>
        Path.GetDirectoryName(disk) is { } folder && Path.GetFileName(folder).StartsWith(Further, StringComparison.Ordinal) && !File.Exists(ManifestOf(disk))
            ? Path.Combine(Path.GetDirectoryName(folder)!, Path.GetFileName(disk))
            : disk;

    /// <summary>Returns the files of all disks of a backup. They include missing ones that the manifest names.</summary>
    /// <param name="backup">The file of the disk from which the VM boots.</param>
    public static string[] DisksOf(string backup) =>
    [
        .. FurtherIn(Path.GetDirectoryName(backup)!).Select(f => Path.Combine(f, Path.GetFileName(backup))).Where(File.Exists).Prepend(backup)
            .Union((Member(backup, Checksums)?.Split(',') ?? []).Select(name => DiskOf(backup, name.Trim().Replace('\0', '?'))), StringComparer.Ordinal),
    ];

    /// <summary>
    /// Returns a file that the latest backup has lost, if the given one only seems to be the latest for this reason. Null otherwise. A backup that is being
    /// written, or was killed, has an unfinished disk.
    /// </summary>
    public static string? LostAfter(string backup)
    {
        string[] later =
        [
            .. Directory.GetFiles(Path.GetDirectoryName(backup)!)
                .Where(file => TimeOf(file) > TimeOf(backup) && Path.GetExtension(file) is ".qcow2" or ".yaml")
                .Select(file => Path.ChangeExtension(file, ".qcow2"))
                .Where(disk => !File.Exists(Path.ChangeExtension(disk, Unfinished))),
        ];
        return Array.Exists(later, IsBackup) || later.Max(StringComparer.Ordinal) is not { } lost ? null : File.Exists(lost) ? ManifestOf(lost) : lost;
    }

    /// <summary>Returns the time in the name of a file. Null if it is no file of a backup.</summary>
    public static DateTimeOffset? TimeOf(string path) =>
        DateTimeOffset.TryParseExact(Path.GetFileNameWithoutExtension(path), TimeFormat, CultureInfo.InvariantCulture, DateTimeStyles.AssumeUniversal, out DateTimeOffset time) ? time : null;

    /// <summary>Returns a member of the manifest of a backup, such as <see cref="Instance"/>. Null if it has none.</summary>
    public static string? Member(string disk, string name) =>
        WithoutLabels(File.ReadLines(ManifestOf(disk))).Select(l => l.Split(':')).FirstOrDefault(l => l[0].Trim() == name)?[^1].Trim() is { } value and not "null"
            ? value.Trim('"')
            : null;

    /// <summary>Leaves out the lines below <c>labels:</c>, because users choose these keys, and one can be the name of a member.</summary>
    private static IEnumerable<string> WithoutLabels(IEnumerable<string> lines)
    {
        int? labels = null;
        foreach (string line in lines)
        {
            int indent = line.Length - line.TrimStart().Length;
            if (labels is null || indent <= labels)
            {
                labels = line.Trim() == "labels:" ? indent : null;
                yield return line;
            }
        }
    }
}
