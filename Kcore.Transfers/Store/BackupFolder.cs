using System.Collections.Immutable;
using System.Globalization;
using Kcore.Transfers.Formats;

namespace Kcore.Transfers.Store;

/// <summary>
/// The files of backups. Each VM has a directory with three files for each backup: the disk as qcow2, which is based on the backup before it,
/// its checksums, and a manifest for <c>kctl apply</c>.
/// The disk gets its name when the backup is complete. A disk without a manifest is only the base of others (<see cref="BackupChain"/>). Each data disk of
/// the VM has a directory in that of the VM, with a file for each backup.
/// </summary>
internal static class BackupFolder
{
    /// <summary>The ending of a disk that is not complete. The endings of other unfinished files begin with it.</summary>
    public const string Unfinished = ".part";

    /// <summary>
    /// The ending of a file that is to replace a disk. It is not <see cref="Unfinished"/>, because version 0.3.0 deletes the manifest
    /// of an unfinished file whose disk is missing.
    /// </summary>
    public const string Draft = ".draft";

    /// <summary>
    /// The ending of a disk while it is replaced. Version 0.3.0 takes such a file for a disk of the user, and leaves it and its base alone.
    /// </summary>
    public const string Aside = ".replaced.qcow2";

    /// <summary>Begins the ending of a disk that is being deleted.</summary>
    public const string Discarded = ".deleted-";

    /// <summary>Precedes the name of a data disk in the name of its directory.</summary>
    private const string Further = "disk-";

    private const string TimeFormat = "yyyyMMdd'T'HHmmss'Z'";

    /// <summary>The beginnings of the endings of files that only a running command needs.</summary>
    public static ImmutableArray<string> TemporaryEndings { get; } = [Unfinished, Draft, Discarded];

    /// <summary>Returns the path of a new backup without its ending. Its time is later than that of all others, also if the clock was set back.</summary>
    public static string New(string directory, string vm, DateTimeOffset now)
    {
        string own = PrivateFiles.CreateDirectory(Path.Combine(directory, vm));

        // A command that was killed may have left only the files of data disks.
        IEnumerable<string> disks = FurtherIn(own).Append(own).SelectMany(DisksIn);
        DateTimeOffset earliest = disks.Select(disk => TimeOf(disk) + TimeSpan.FromSeconds(1)).Max() ?? now;
        return Path.Combine(own, NameOf(now > earliest ? now : earliest));
    }

    /// <summary>Returns a time as it is written in the names of files.</summary>
    public static string NameOf(DateTimeOffset time) => time.UtcDateTime.ToString(TimeFormat, CultureInfo.InvariantCulture);

    /// <summary>Returns when a backup was made, by the clock of that time.</summary>
    public static DateTimeOffset MadeAt(string backup) => TimeOf(BackupRecord.Of(backup).Clock ?? "") ?? TimeOf(backup)!.Value;

    /// <summary>Returns the disks of the complete backups of a VM by their time, the last one at the end.</summary>
    public static ImmutableSortedDictionary<DateTimeOffset, string> All(string directory, string vm) =>
        (Directory.Exists(Path.Combine(directory, vm)) ? DisksIn(Path.Combine(directory, vm)) : [])
        .Where(disk => TimeOf(disk) is not null && IsBackup(disk))
        .ToImmutableSortedDictionary(disk => TimeOf(disk)!.Value, disk => disk);

    /// <summary>Returns whether a disk exists and has a manifest. An empty one does not count.</summary>
    public static bool IsBackup(string disk) => Exists(disk) && HasManifest(disk);

    /// <summary>As <see cref="IsBackup"/>, also for the file of a data disk.</summary>
    public static bool IsOfBackup(string disk) => TimeOf(disk) is not null && IsBackup(BackupOf(disk));

    public static bool HasManifest(string disk) => new FileInfo(ManifestOf(disk)) is { Exists: true, Length: > 0 };

    /// <summary>Returns whether a disk exists, under its name or set aside.</summary>
    public static bool Exists(string disk) => File.Exists(disk) || File.Exists(AsideOf(disk));

    /// <summary>Returns the place of a disk during <see cref="BackupFiles.Replace"/>.</summary>
    public static string AsideOf(string disk) => Path.ChangeExtension(disk, Aside);

    public static string DiskOfAside(string aside) => aside[..^Aside.Length] + ".qcow2";

    public static bool IsTemporary(string file) =>
        TimeOf(file) is not null && TemporaryEndings.Any(ending => Path.GetExtension(file).StartsWith(ending, StringComparison.Ordinal));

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
            .Union((BackupRecord.Of(backup).SummedDisks ?? []).Select(name => DiskOf(backup, name.Replace('\0', '?'))), StringComparer.Ordinal),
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
        DateTimeOffset.TryParseExact(
            Path.GetFileNameWithoutExtension(path), TimeFormat, CultureInfo.InvariantCulture, DateTimeStyles.AssumeUniversal, out DateTimeOffset time)
            ? time
            : null;

    /// <summary>Includes the disks that are set aside, under their own names.</summary>
    private static IEnumerable<string> DisksIn(string folder) => Directory.GetFiles(folder, "*.qcow2")
        .Select(file => file.EndsWith(Aside, StringComparison.Ordinal) ? DiskOfAside(file) : file)
        .Distinct(StringComparer.Ordinal);
}
