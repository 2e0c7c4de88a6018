using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Programs;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Records;
using Kcore.Transfers.Formats;

namespace Kcore.Daemon.Vms.Disks;

/// <summary>Checks the directories above the disks of a storage, which belong to the admin of the host.</summary>
internal sealed class StorageRoot(DiskStore store, string? storage)
{
    private const string Fstab = "/etc/fstab";

    /// <summary>The unit of a VM replaces these directories, and mounts those of its VM below them.</summary>
    private static readonly string[] _replaced = ["/home/", "/root/", "/run/user/", "/tmp/", "/var/tmp/"];

    private readonly string _root = store.RootOf(storage);

    /// <summary>Returns the directory itself, or the nearest one above it that exists.</summary>
    public static string Existing(string directory) => Upwards(directory).FirstOrDefault(Host.Files.DirectoryExists) ?? "/";

    /// <summary>Returns the mount point of a file system that <c>/etc/fstab</c> plans for the storage, and that is not mounted.</summary>
    /// <returns>Null if there is none, or if VMs have their disks below the mount point already.</returns>
    public string? AwaitedMount(VmSet known)
    {
        if (!Host.Files.Exists(Fstab))
        {
            return null;
        }

        string existing = Existing(_root);
        string real = Path.GetFullPath(Path.GetRelativePath(existing, _root), RealPath.Of(existing) ?? existing);
        string? point = BackupMount.Unmounted(real, LinesOf("/proc/self/mountinfo"), LinesOf(Fstab));
        bool HasDisk(VmRecord vm) => store.Of(vm).Any(disk => disk.Spec.Storage == storage && disk.Exists);
        return point is null || known.Records.Values.Any(HasDisk) ? null : point;
    }

    /// <summary>Refuses a storage whose new files would be hidden when its file system is mounted.</summary>
    /// <exception cref="RefusedException">FailedPrecondition.</exception>
    public void CheckMounted(VmSet known)
    {
        string? point = AwaitedMount(known);
        if (point is not null)
        {
            throw Errors.Precondition(
                $"{point} is in {Fstab}, but is not mounted, so its file system would hide new files in {_root} later",
                Remedy.Run($"mount {ShellWord.Of(point)}"),
                $"if that file system is gone for good, remove its line from {Fstab}");
        }
    }

    /// <summary>Refuses a storage in which no VM could start, because a hypervisor cannot enter it.</summary>
    /// <exception cref="RefusedException">FailedPrecondition.</exception>
    public void CheckOpen()
    {
        SystemUser? owner = HypervisorUser.Find();
        if (owner is null || Array.Exists(_replaced, top => (_root + "/").StartsWith(top, StringComparison.Ordinal)))
        {
            return;
        }

        // Each hypervisor has a user of its own, so only the group counts.
        SystemUser hypervisor = owner with { UserId = SystemUser.NobodyId };
        string lowest = Existing(VmDirectories.InStorage(_root, ""));
        IEnumerable<string> passed = Upwards(RealPath.Of(lowest) ?? lowest).Reverse().Concat(Upwards(lowest).Reverse());
        string? closed = passed.FirstOrDefault(directory => !hypervisor.MayEnter(directory));
        if (closed is not null)
        {
            throw Errors.Precondition(
                $"no VM can start with a disk in {_root}, because hypervisors do not run as root and cannot enter {closed}",
                Remedy.Run($"ls -ld {ShellWord.Of(closed)}"),
                $"chmod o+x {ShellWord.Of(closed)} lets all users pass through it");
        }
    }

    private static string[] LinesOf(string file) => Host.Files.ReadAllText(file).Split('\n', StringSplitOptions.RemoveEmptyEntries);

    private static IEnumerable<string> Upwards(string path)
    {
        for (string? directory = Path.TrimEndingDirectorySeparator(path); directory is not null; directory = Path.GetDirectoryName(directory))
        {
            yield return directory;
        }
    }
}
