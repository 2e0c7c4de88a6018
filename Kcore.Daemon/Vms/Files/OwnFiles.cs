using System.Text.RegularExpressions;
using Kcore.Daemon.Platform;

namespace Kcore.Daemon.Vms.Files;

/// <summary>
/// The only code that deletes files of VMs and images. A command deletes only what it created itself or what the user named. Two rules follow from this:
/// the files of a VM are deleted only for the VM that the label of its disk names, and files whose names Kcore does not use are never deleted, because a user may
/// have put them there.
/// </summary>
internal static partial class OwnFiles
{
    /// <summary>Whether only Kcore gives such a name to a file in the image cache.</summary>
    public static bool IsOfCache(string path) => CacheNames().IsMatch(Path.GetFileName(path));

    /// <summary>Deletes an image, a temporary file, or another file that Kcore can create again. Does nothing if it does not exist.</summary>
    /// <exception cref="InvalidOperationException">The file may contain data of a user.</exception>
    public static void Delete(string path)
    {
        string name = Path.GetFileName(path);
        if (!CacheNames().IsMatch(name) && !ReplaceableNames().IsMatch(name) && !OverwrittenNames().IsMatch(name) && !UnfinishedNames().IsMatch(name))
        {
            throw new InvalidOperationException($"{path} may contain data of a user, so it is not deleted");
        }

        if (Host.Files.DirectoryExists(Path.GetDirectoryName(path)!))
        {
            Host.Files.Delete(path);
        }
    }

    /// <summary>Deletes a data disk, or a kept one with its note and its <see cref="FirmwareFiles"/>.</summary>
    /// <param name="label">The label in the directory of the disk. Kept disks have none.</param>
    /// <exception cref="InvalidOperationException">The warrant is not sufficient.</exception>
    public static void Delete(DiskFile disk, DiskWarrant warrant, DiskLabel? label = null)
    {
        DiskRules.Demand(warrant, label, wasStarted: false, disk.Path);
        Host.Files.Delete(disk.Path);
        DeleteNote(disk);
        Array.ForEach([.. FirmwareFiles.Beside(disk.Path).All], Host.Files.Delete);

        // A file that returns after a power cut would be taken for a disk of its VM.
        if (Path.GetDirectoryName(disk.Path) is { } folder && Host.Files.DirectoryExists(folder))
        {
            Host.Files.FlushDirectory(folder);
        }
    }

    /// <summary>Deletes the notes beside a kept disk. Does nothing if there are none.</summary>
    public static void DeleteNote(DiskFile disk) =>
        Array.ForEach([KeptNote.PathOf(disk), FormerVm.PathOf(disk), FormerSettings.PathOf(disk)], Host.Files.Delete);

    /// <summary>Deletes a file of a snapshot that is deleted. Does nothing if it does not exist.</summary>
    /// <exception cref="InvalidOperationException">The file is not part of a snapshot.</exception>
    public static void DeleteOfSnapshot(string path)
    {
        if (!SnapshotNames().IsMatch(Path.GetFileName(path)))
        {
            throw new InvalidOperationException($"{path} is not part of a snapshot, so it is not deleted");
        }

        if (Host.Files.Exists(path))
        {
            Host.Files.Delete(path);
        }
    }

    /// <summary>Deletes a directory unless it contains something.</summary>
    public static void DeleteEmpty(string directory)
    {
        if (Host.Files.DirectoryExists(directory) && Host.Files.FilesIn(directory) is [] && Host.Files.DirectoriesIn(directory) is [])
        {
            Host.Files.DeleteDirectory(directory);
        }
    }

    /// <summary>Whether there is a disk or a snapshot, which Kcore cannot create again.</summary>
    public static bool HasData(VmFiles files) => Host.Files.Exists(files.Disk) || !SnapshotFiles.Of(files).IsEmpty;

    /// <summary>Whether a guest may have run with the disk in this directory. The copy of a protected VM has none of these files.</summary>
    public static bool WasStarted(VmFiles files) => Host.Files.Exists(files.Start) || Host.Files.Exists(files.Seed);

    /// <summary>Whether the disk and the snapshots of this name, if there are any, belong to the VM. Older versions wrote no label.</summary>
    public static bool Owns(VmFiles files, UInt128 vm) => !HasData(files) || DiskLabel.Read(files.Label) is not { } label || label.IsOf(vm);

    /// <summary>Deletes what is left of deleted snapshots, and of snapshots and roll backs that were interrupted. Call this only while none is in progress.</summary>
    public static void DeleteUnfinished(VmFiles files) => DeleteUnfinished(files.Directory);

    /// <param name="directory">The directory of a VM, also in a storage.</param>
    /// <inheritdoc cref="DeleteUnfinished(VmFiles)"/>
    public static void DeleteUnfinished(string directory)
    {
        foreach (string file in Host.Files.FilesIn(directory).Where(f => UnfinishedNames().IsMatch(Path.GetFileName(f)) || IsWithoutSnapshot(f)))
        {
            Host.Files.Delete(file);
        }
    }

    /// <summary>
    /// Deletes all files of a VM with its disk and its snapshots. Does nothing if they belong to another VM. Files of users remain, with their directory.
    /// </summary>
    /// <exception cref="IOException">The files cannot be read or deleted.</exception>
    /// <exception cref="InvalidOperationException">There is a disk or a snapshot, and the warrant is not sufficient.</exception>
    public static void Delete(VmFiles files, UInt128 vm, DiskWarrant warrant) => Delete(files, vm, warrant, stays: _ => false);

    /// <summary>Deletes the files of a VM that another storage has now. Its data disks stay, also those in snapshots.</summary>
    /// <inheritdoc cref="Delete(VmFiles, UInt128, DiskWarrant)"/>
    public static void DeleteMoved(VmFiles files, UInt128 vm, DiskWarrant warrant) =>
        Delete(files, vm, warrant, stays: path => DataDiskNames().IsMatch(Path.GetFileName(path)));

    private static void Delete(VmFiles files, UInt128 vm, DiskWarrant warrant, Func<string, bool> stays)
    {
        if (!Owns(files, vm))
        {
            return;
        }

        if (HasData(files))
        {
            DiskRules.Demand(warrant, DiskLabel.Read(files.Label), WasStarted(files), files.Disk);
        }

        if (Host.Files.DirectoryExists(files.Directory))
        {
            // Delete the label last: after a crash, it still shows to which VM the rest belongs.
            string[] own = [.. Host.Files.FilesIn(files.Directory).Where(f => IsOfVm(files, f) && !stays(f))];
            foreach (string file in own.OrderBy(f => f == files.Label))
            {
                Host.Files.Delete(file);
            }

            DeleteEmpty(files.Directory);
        }

        DeleteSockets(files);
    }

    /// <summary>Deletes the sockets of a hypervisor that has ended.</summary>
    public static void DeleteSockets(VmFiles files)
    {
        if (Host.Files.DirectoryExists(files.Sockets))
        {
            Host.Files.DeleteDirectory(files.Sockets, recursive: true);
        }
    }

    private static bool IsOfVm(VmFiles files, string path) => path == files.Disk || path == files.Label || path == files.FirmwareVariables
        || new[] { SnapshotNames(), ReplaceableNames(), OverwrittenNames(), UnfinishedNames() }.Any(names => names.IsMatch(Path.GetFileName(path)));

    private static bool IsWithoutSnapshot(string path) =>
        FirmwareFiles.Beside(path).All.Contains(path) && SnapshotNames().IsMatch(Path.GetFileName(path))
            && !Host.Files.Exists(Path.ChangeExtension(path, ".raw"));

    [GeneratedRegex(@"^(snapshot-[^.]+\.[^.]+\.raw\z|disks\.json)", RegexOptions.ExplicitCapture, Timeout.Infinite)]
    private static partial Regex DataDiskNames();

    // Images are named after their digest, and downloads after a digest of their source.
    [GeneratedRegex(
        @"^([0-9a-f]{64}\.(raw|json)|[0-9a-f]{32}\.part(\.raw|\.json)?)(\.new)?\z",
        RegexOptions.ExplicitCapture, Timeout.Infinite)]
    private static partial Regex CacheNames();

    // The copy of a data disk has the names of the snapshot and of the disk.
    [GeneratedRegex(@"^snapshot-[0-9A-Za-z_-]{1,63}\.(raw(\.part)?|(fd|tpm|json)(\.new)?|[0-9A-Za-z_-]{1,63}\.raw)\z", RegexOptions.ExplicitCapture,
        Timeout.Infinite)]
    private static partial Regex SnapshotNames();

    [GeneratedRegex(
        @"^(snapshot-[0-9A-Za-z_-]{1,63}\.(raw\.part|(fd|tpm|json)\.new)|disk0\.raw\.part|attached-[0-9A-Za-z_-]{1,63}\.raw\.part"
            + @"|(uefi-vars\.fd|tpm\.state)\.part(\.new)?)\z",
        RegexOptions.ExplicitCapture,
        Timeout.Infinite)]
    private static partial Regex UnfinishedNames();

    [GeneratedRegex(@"^overwritten-[0-9A-Za-z_-]{1,63}\.tmp\z", RegexOptions.ExplicitCapture, Timeout.Infinite)]
    private static partial Regex OverwrittenNames();

    [GeneratedRegex(
        @"^((disk0\.raw|uefi-vars\.fd)\.part(\.new)?|(disk0\.json|uefi-vars\.fd)\.new|(seed\.iso|start\.json)(\.new)?|console\.log(\.1)?"
            + @"|hypervisor\.log|stopped-by-host|powered-off|moving-(disk|memory|[0-9]{1,2})|mirror(-[0-9]{1,2})?|reading(-file|-[0-9]{1,2})?|copying"
            + @"|kcore-guard\.[0-9A-Za-z_-]{1,63}|overwritten\.tmp|tpm\.state(\.new)?|disks\.json(\.new)?|[0-9a-f]{64}\.iso(\.part)?"
            + @"|(disk0|disks|start)\.json\.(spare(\.new)?|swap)|seed\.iso\.spare(\.new)?"
            + @"|compared-[0-9A-Za-z_-]{1,63}\.sums(\.new)?"
            + @"|\.kcore-node-[0-9a-f]{32}-[0-9]{1,10}|\.probe-[0-9a-f]{32}\.raw"
        + @"|starts\.wait|[0-9A-Za-z_-]{1,63}\.(devices|start-due)|[0-9a-f:]{10,14}\.[0-7]\.devices)\z",
        RegexOptions.ExplicitCapture,
        Timeout.Infinite)]
    private static partial Regex ReplaceableNames();
}
