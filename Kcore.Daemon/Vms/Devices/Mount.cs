namespace Kcore.Daemon.Vms.Devices;

/// <summary>A line of proc_pid_mountinfo(5). Pure.</summary>
/// <param name="Device">Major and minor number, such as <c>8:1</c>. For btrfs and ZFS, it names no block device.</param>
/// <param name="Source">Such as <c>/dev/sda1</c>, or a dataset of ZFS.</param>
internal sealed record Mount(string Device, string Point, string Type, string Source)
{
    /// <summary>Returns the mount that has a path. Of several on one mount point, the last one hides the others.</summary>
    /// <param name="path">Absolute, and without links.</param>
    public static Mount? Of(string path, IEnumerable<string> lines) =>
        lines.Select(Parse).OfType<Mount>().Where(mount => mount.Contains(path)).OrderBy(mount => mount.Point.Length).LastOrDefault();

    private static Mount? Parse(string line)
    {
        // A dash ends the optional fields, and precedes the type and the source.
        const int FirstOptional = 6;
        string[] fields = line.Split(' ');
        string[] tail = [.. fields.Skip(FirstOptional).SkipWhile(field => field != "-").Skip(1)];
        return tail.Length < 2 ? null : new Mount(fields[2], Unescaped(fields[4]), tail[0], Unescaped(tail[1]));
    }

    private static string Unescaped(string field) => field
        .Replace(@"\040", " ", StringComparison.Ordinal)
        .Replace(@"\011", "\t", StringComparison.Ordinal)
        .Replace(@"\012", "\n", StringComparison.Ordinal)
        .Replace(@"\134", @"\", StringComparison.Ordinal);

    private bool Contains(string path) => Point == "/" || (path + "/").StartsWith(Point + "/", StringComparison.Ordinal);
}
