namespace Kcore.Daemon.Vms.Devices;

/// <summary>Finds out what the host does with its disks and network interfaces, at one moment. It opens no device.</summary>
internal sealed class HostUses(KernelFiles files)
{
    /// <summary>The daemon has a mount namespace of its own, so read that of init too.</summary>
    private readonly string[][] _mounts = [.. files.Lines("/proc/1/mountinfo").Concat(files.Lines("/proc/self/mountinfo")).Select(Words)];

    private readonly string[][] _swaps = [.. files.Lines("/proc/swaps").Select(Words)];

    private readonly string[][] _planned = [.. files.Lines("/etc/fstab").Select(Words).Where(words => words.Length > 1)];

    /// <summary>Returns the first use of a disk or of one of its partitions, or null.</summary>
    /// <param name="directory">That of the disk in <c>/sys/devices</c>.</param>
    public string? OfDisk(string directory) => WithPartitions(directory).Select(OfBlockDevice).FirstOrDefault(use => use is not null);

    /// <summary>Returns what <c>/etc/fstab</c> plans for a disk or for one of its partitions, or null.</summary>
    /// <param name="directory">That of the disk in <c>/sys/devices</c>.</param>
    public string? PlanForDisk(string directory) => (
        from part in WithPartitions(directory)
        let name = Path.GetFileName(part)
        let udev = files.Lines($"/run/udev/data/b{files.Text($"{part}/dev")}")
        let paths = udev.Where(line => line is ['S', ':', ..]).Select(link => link[2..]).Append(name).Select(path => $"/dev/{path}")
        from entry in _planned
        where paths.Contains(PathOf(entry[0]), StringComparer.Ordinal)
        select $"/etc/fstab of the host has {name} for {entry[1]}").FirstOrDefault();

    /// <summary>Returns the directory of each network interface that the host uses, with the use.</summary>
    public IEnumerable<(string Directory, string Use)> OfInterfaces()
    {
        // In if_inet6, the scope 00 is global. Every interface that is up has an address with the scope of its link.
        HashSet<string> configured =
        [
            .. files.Lines("/proc/net/route").Select(Words).Where(w => w.Length > 0).Select(w => w[0]),
            .. files.Lines("/proc/net/if_inet6").Select(Words).Where(w => w is [_, _, _, "00", _, _]).Select(w => w[^1]),
        ];
        return
            from name in files.Names("/sys/class/net")
            let directory = files.Target($"/sys/class/net/{name}")
            where directory is not null && !directory.StartsWith("/sys/devices/virtual/", StringComparison.Ordinal)
            let upper = Array.Find(files.Names(directory), entry => entry.StartsWith("upper_", StringComparison.Ordinal))?["upper_".Length..]
            where upper is not null || configured.Contains(name)
            select (directory, upper is null ? $"the host has an address on {name}" : $"the host uses {name} for {upper}");
    }

    private static string[] Words(string line) => line.Split([' ', '\t'], StringSplitOptions.RemoveEmptyEntries);

    /// <summary>The fields are in proc_pid_mountinfo(5). A file system of several devices has a number of its own, and may list them in its source.</summary>
    private static bool IsMountOf(string[] mount, string name, string? number) => mount.Length > 4
        && (mount[2] == number || mount.SkipWhile(word => word != "-").ElementAtOrDefault(2)?.Split(':').Contains($"/dev/{name}") == true);

    /// <summary>Turns a source of fstab(5), such as <c>LABEL="my\040disk"</c>, into the link that udev creates for it.</summary>
    private static string PathOf(string source) => source.Split('=', 2) is [var tag and not ['/', ..], var value]
        ? $"/dev/disk/by-{tag.ToLowerInvariant()}/{value.Trim('"').Replace(@"\040", @"\x20", StringComparison.Ordinal)}"
        : source;

    private IEnumerable<string> WithPartitions(string disk) =>
        files.Names(disk).Select(name => $"{disk}/{name}").Where(path => files.Exists($"{path}/partition")).Prepend(disk);

    private string? OfBlockDevice(string directory)
    {
        string name = Path.GetFileName(directory);
        string? number = files.Text($"{directory}/dev");
        string? pool = files.Property($"b{number}", "ID_FS_TYPE") == "zfs_member" ? files.Property($"b{number}", "ID_FS_LABEL") : null;
        return Array.Find(_mounts, mount => IsMountOf(mount, name, number)) is { } mounted ? $"the host has mounted {name} on {mounted[4]}"
            : Array.Exists(_swaps, swap => swap.FirstOrDefault() == $"/dev/{name}") ? $"the host uses {name} as swap space"
            : files.Names($"{directory}/holders") is [var holder, ..]
                ? $"the host uses {name} for {files.Text($"/sys/block/{holder}/dm/name") ?? holder} (LVM, RAID or encryption)"
            : files.Names("/sys/fs/btrfs").Any(id => files.Exists($"/sys/fs/btrfs/{id}/devices/{name}")) ? $"the host uses {name} for btrfs"
            : pool is not null && files.Exists($"/proc/spl/kstat/zfs/{pool}") ? $"the host uses {name} for the ZFS pool {pool}"
            : null;
    }
}
