namespace Kcore.Transfers.Formats;

/// <summary>Tells a share from the empty directory on which it should be mounted, and NFS 3 from other shares.</summary>
public static class BackupMount
{
    private static readonly string[] _system = ["/", "/home", "/opt", "/srv", "/tmp", "/usr", "/usr/local", "/var", "/var/lib"];
    private static readonly string[] _remote = ["nfs", "cifs", "smb", "ceph", "fuse.", "9p", "virtiofs", "lustre"];

    /// <summary>Says why a share is probably missing at a directory that has no backups.</summary>
    /// <param name="directory">Without links.</param>
    /// <param name="mounts">The lines of mountinfo (proc(5)).</param>
    /// <param name="planned">The lines of fstab(5).</param>
    /// <returns>Null if the directory is on a share, or is a mount point itself. The doubt is strong if a backup should be refused.</returns>
    public static (string Reason, bool IsStrong, string? Unmounted)? Doubt(string directory, IEnumerable<string> mounts, IEnumerable<string> planned)
    {
        string[] present = [.. mounts];
        (string point, string type) = MountOf(directory, present);
        string? missing = Unmounted(directory, present, planned);
        return missing is not null ? ($"belongs to {missing} in /etc/fstab, which is not mounted", true, missing)
            : point == "/" ? ("is on the system disk", true, null)
            : point == directory || Array.Exists(_remote, kind => type.StartsWith(kind, StringComparison.Ordinal)) ? null
            : _system.Contains(point, StringComparer.Ordinal) ? ($"is on the system's file system {point}", true, null)
            : ($"is on the local file system that is mounted at {point}", false, null);
    }

    /// <summary>Returns the mount point of a planned file system that would have the directory, and that is not mounted. Otherwise null.</summary>
    /// <inheritdoc cref="Doubt" path="/param"/>
    public static string? Unmounted(string directory, IEnumerable<string> mounts, IEnumerable<string> planned)
    {
        string point = MountOf(directory, mounts).Point;
        return planned.Select(line => line.Split((char[])[' ', '\t'], StringSplitOptions.RemoveEmptyEntries))
            .Select(fields => fields is [[not '#', ..], ['/', ..] place, ..] ? Path.TrimEndingDirectorySeparator(Unescaped(place)) : "")
            .FirstOrDefault(place => place.Length > point.Length && Contains(place, directory));
    }

    /// <summary>Returns whether a path is on NFS 3, whose server never notices that a client has died. NFS 4 has the type nfs4.</summary>
    public static bool IsOnNfs3(string path) =>
        FileLock.IsOnNfs(path) && MountOf(RealPath(Path.GetFullPath(path)), File.ReadLines("/proc/self/mountinfo")).Type == "nfs";

    /// <summary>Resolves all links in the full path of a directory that exists.</summary>
    public static string RealPath(string path)
    {
        if (Path.GetDirectoryName(path = Path.TrimEndingDirectorySeparator(path)) is not { } above)
        {
            return path;
        }

        string parent = RealPath(above), own = Path.Combine(parent, Path.GetFileName(path));
        return new DirectoryInfo(own).LinkTarget is { } target ? RealPath(Path.GetFullPath(target, parent)) : own;
    }

    /// <summary>The fifth field is the mount point. The type follows a dash. A later mount hides an earlier one.</summary>
    private static (string Point, string Type) MountOf(string path, IEnumerable<string> mounts) => mounts.Select(line => line.Split(' '))
        .Select(fields => (Point: Unescaped(fields[4]), Type: fields[Array.IndexOf(fields, "-") + 1]))
        .Where(mount => Contains(mount.Point, path))
        .OrderBy(mount => mount.Point.Length)
        .LastOrDefault(("/", ""));

    private static bool Contains(string point, string path) => point == "/" || path == point || path.StartsWith(point + "/", StringComparison.Ordinal);

    private static string Unescaped(string field) => field.Replace("\\040", " ", StringComparison.Ordinal);
}
