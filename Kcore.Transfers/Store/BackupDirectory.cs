using Kcore.Client;
using Kcore.Contracts;
using Kcore.Transfers.Formats;
using Kcore.Transfers.Shares;

namespace Kcore.Transfers.Store;

/// <summary>
/// The directory with the backups of all VMs. Each machine has a folder in it (<see cref="BackupFolder"/>), and the identity in the latest backup says whose
/// folder it is. The next backup after a rename gives the folder the new name.
/// </summary>
public static class BackupDirectory
{
    private const string Mark = "kcore-backups";

    /// <summary>
    /// Checks the directory that a user has named, and marks it. A directory without this mark on the system disk is probably the place of a share that is
    /// not mounted.
    /// </summary>
    /// <param name="isNew">Whether the user confirms a directory on the system disk.</param>
    /// <param name="warn">Receives a doubt that does not justify a refusal.</param>
    /// <returns>The full path.</returns>
    /// <exception cref="ProblemException">The directory is missing or cannot be written, or its share is not mounted.</exception>
    public static string Open(string path, bool isNew, Action<string>? warn = null)
    {
        string directory = Path.GetFullPath(path), mark = Path.Combine(directory, Mark);
        if (!Directory.Exists(directory))
        {
            throw ProblemException.Invalid(
                $"{directory} does not exist. If it is on a share, check that the share is mounted",
                Remedy.Run($"mkdir -p {ShellWord.Of(directory)}"));
        }

        if (!File.Exists(mark))
        {
            switch (isNew ? null : DoubtAbout(directory))
            {
                case (var reason, true, var unmounted):
                    throw ProblemException.Invalid(
                        $"{directory} {reason}, and has no backups yet",
                        unmounted is null
                            ? Remedy.Run($"findmnt --target {ShellWord.Of(directory)}")
                            : Remedy.Run($"mount {ShellWord.Of(unmounted)}"),
                        "if a share belongs there, it is not mounted",
                        "--new makes the first backup there nevertheless");
                case (var reason, false, _):
                    warn?.Invoke($"{directory} {reason}, and has no backups yet; if a share belongs there, it is not mounted");
                    break;
            }

            try
            {
                File.WriteAllText(mark, "Backups of virtual machines (kctl backup vm).\n");
            }
            catch (Exception e) when (e is IOException or UnauthorizedAccessException)
            {
                throw Unwritable(directory, e);
            }
        }

        return directory;
    }

    /// <summary>Returns the name of a folder without the ending that <see cref="Aside"/> adds.</summary>
    public static string VmOf(string folder) =>
        folder.Split('.') is [var vm, { Length: 8 } instance] && instance.All(char.IsAsciiLetterOrDigit) ? vm : folder;

    /// <summary>Returns <see cref="BackupMount.Doubt"/> for the mounts of this host. Null for a directory that has the mark.</summary>
    internal static (string Reason, bool IsStrong, string? Unmounted)? DoubtAbout(string directory) => File.Exists(Path.Combine(directory, Mark))
        ? null
        : BackupMount.Doubt(
            BackupMount.RealPath(directory), File.ReadLines("/proc/self/mountinfo"), File.Exists("/etc/fstab") ? File.ReadLines("/etc/fstab") : []);

    internal static ProblemException Unwritable(string directory, Exception cause) => ProblemException.Invalid(
        $"{ShareAddress.UrlOf(directory)} cannot be written: {cause.Message}",
        Remedy.Run($"ls -ld {ShellWord.Of(directory)}").UnlessOnShare(directory),
        "an NFS server may treat root as the user nobody (root_squash)");

    /// <summary>Returns the names of all folders that have a complete backup, or that cannot be listed.</summary>
    internal static string[] Folders(string directory) => [.. Names(directory).Where(folder => MayHaveBackups(directory, folder))];

    /// <summary>Returns the description of the latest backup in a folder that says whose it is. Null if there is none.</summary>
    internal static BackupRecord? OwnerOf(string directory, string folder) =>
        BackupFolder.All(directory, folder).Values.Reverse().Select(BackupRecord.Of).FirstOrDefault(record => record.Instance is not null);

    /// <summary>Returns the name of the folder with the latest backup of a machine. Null if it has none, or if its identity is not known.</summary>
    internal static string? FolderOf(string directory, VmIdentity vm) => vm.Instance is null ? null
        : OwnerOf(directory, vm.Name)?.Instance == vm.Instance ? vm.Name
        : Names(directory).Where(folder => IsOf(directory, folder, vm.Instance)).MaxBy(folder => BackupFolder.All(directory, folder).Keys.Last());

    /// <summary>Returns the name of the folder of a machine that has lost its name to another one. No VM can have this name.</summary>
    public static string Aside(VmIdentity vm) =>
        $"{vm.Name}.{string.Concat((vm.Instance ?? "").Where(char.IsAsciiLetterOrDigit).Take(8))}";

    /// <summary>
    /// Returns the folder that gets a name of <see cref="Aside"/> at the first backup of the new VM. Null if there is none.
    /// </summary>
    internal static string? BeforeAside(string directory, string name)
    {
        string vm = VmOf(name);
        string? instance = vm == name ? null : OwnerOf(directory, vm)?.Instance;
        return instance is not null && Aside(new VmIdentity(vm, instance)) == name ? vm : null;
    }

    /// <summary>
    /// Returns the name of the folder for the next backup of a VM. If possible, this is the name of the VM: the folder of another machine is moved aside,
    /// and that of this machine is renamed. A folder that is in use keeps its name until a later backup.
    /// </summary>
    /// <exception cref="ProblemException">A VM of another cluster has the folder.</exception>
    internal static string Claim(TransferContext context, string directory, string vm, BackupSeries series)
    {
        var identity = new VmIdentity(vm, series.Instance);
        BackupRecord? other = OwnerOf(directory, vm);
        if (series.Instance is null || other?.Instance == series.Instance)
        {
            return vm;
        }

        string? own = FolderOf(directory, identity);
        if (other is not null)
        {
            RefuseUnrelated(directory, vm, series, other);
            string aside = Aside(new VmIdentity(vm, other.Instance));
            if (!TryRename(context, directory, vm, aside))
            {
                return own ?? Aside(identity);
            }

            context.Report.Note($"the backups of the earlier VM '{vm}' are now in {Path.Combine(directory, aside)}");
        }

        return own is null || TryRename(context, directory, own, vm) ? vm : own;
    }

    /// <summary>Leaves out such directories of file systems and servers as lost+found, #recycle and .snapshot, which only root can read.</summary>
    internal static IEnumerable<string> Names(string directory) => (Directory.Exists(directory) ? Directory.GetDirectories(directory) : [])
        .Select(d => Path.GetFileName(d))
        .Where(name => char.IsAsciiLetterOrDigit(name[0]) && !name.Any(c => c is '+' or ' '))
        .Select(name => name.Contains('~', StringComparison.Ordinal) ? Unmangled(directory, name) : name)
        .Distinct(StringComparer.Ordinal)
        .Order(StringComparer.Ordinal);

    /// <summary>Returns the mark of the directory of backups that has a path. Null if there is none.</summary>
    internal static string? MarkAbove(string? path) =>
        path is null ? null : File.Exists(Path.Combine(path, Mark)) ? Path.Combine(path, Mark) : MarkAbove(Path.GetDirectoryName(path));

    /// <summary>Samba lists a name that Windows reserves under another one, such as PITWVK~3 for prn. The real name works.</summary>
    private static string Unmangled(string directory, string listed)
    {
        BackupRecord? owner = null;
        _ = BackupFiles.Try(() => owner = OwnerOf(directory, listed));
        if (owner is not { Name: not null, Instance: not null })
        {
            return listed;
        }

        // If the server lists the real name too, this folder is a copy that a user has made.
        string[] all = [.. Directory.GetDirectories(directory).Select(d => Path.GetFileName(d))];
        string[] names = [owner.Name, Aside(new VmIdentity(owner.Name, owner.Instance))];
        bool IsReal(string name) => !name.Contains('/', StringComparison.Ordinal) && IsOf(directory, name, owner.Instance);
        return names.Except(all, StringComparer.Ordinal).FirstOrDefault(IsReal) ?? listed;
    }

    private static bool MayHaveBackups(string directory, string folder)
    {
        try
        {
            return !BackupFolder.All(directory, folder).IsEmpty;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // Only a command that needs this folder fails.
            return true;
        }
    }

    private static bool IsOf(string directory, string folder, string instance)
    {
        try
        {
            return OwnerOf(directory, folder)?.Instance == instance;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // The folder belongs to another user, or another command has just renamed or merged it.
            return false;
        }
    }

    /// <summary>Two clusters would move each other's folder aside every night.</summary>
    private static void RefuseUnrelated(string directory, string vm, BackupSeries series, BackupRecord other)
    {
        if (other.Cluster is not null && other.Cluster != series.Cluster)
        {
            throw new ProblemException(new Problem(
                ErrorCode.FailedPrecondition,
                $"{Path.Combine(directory, vm)} has the backups of another VM '{vm}', of cluster {other.Cluster}",
                ["give each cluster a directory of its own", "if that cluster no longer exists, rename the directory of its VM"],
                Remedy.Run($"mkdir {directory}/cluster-{series.Cluster}").UnlessOnShare(directory)));
        }
    }

    private static bool TryRename(TransferContext context, string directory, string folder, string name) =>
        BackupFiles.TryRenameFolder(context, Path.Combine(directory, folder), Path.Combine(directory, name));
}
