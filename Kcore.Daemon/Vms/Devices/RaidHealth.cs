using System.Globalization;
using Kcore.Contracts;

namespace Kcore.Daemon.Vms.Devices;

/// <summary>An array of md, a btrfs or a pool of ZFS that has lost a drive, or counts errors of one.</summary>
/// <param name="Id">Stays the same while the fault lasts.</param>
/// <param name="Subject">Such as <c>the RAID md0</c>.</param>
/// <param name="Problem">The predicate of a sentence about the subject.</param>
/// <param name="Command">Shows the state of each drive, and changes nothing.</param>
internal sealed record RaidFault(string Id, string Subject, string Problem, string Command);

/// <summary>
/// Finds the faults of the RAIDs below directories, at one moment. It reads only state that the kernel has in memory, so it neither
/// wakes a drive nor waits for one.
/// </summary>
internal sealed class RaidHealth(KernelFiles files)
{
    private readonly string[] _mounts = files.Lines("/proc/self/mountinfo");

    /// <summary>Sums the lines of <c>error_stats</c> of a btrfs device, such as <c>write_errs 3</c>. Pure.</summary>
    public static long ErrorsIn(IEnumerable<string> lines) =>
        lines.Sum(line => uint.TryParse(line.Split(' ')[^1], CultureInfo.InvariantCulture, out uint count) ? count : 0L);

    /// <param name="directory">Absolute, and without links.</param>
    public IEnumerable<RaidFault> Below(string directory)
    {
        var mount = Mount.Of(directory, _mounts);
        return mount?.Type switch
        {
            null => [],
            "zfs" => OfPool(mount.Source.Split('/')[0]),
            "btrfs" => OfBtrfs(mount),
            _ => OfBlockDevice(files.Target($"/sys/dev/block/{mount.Device}")),
        };
    }

    /// <summary>The states are those of spa_state_to_name in OpenZFS. A pool is in transition during its import and export.</summary>
    private IEnumerable<RaidFault> OfPool(string pool)
    {
        string? state = files.Text($"/proc/spl/kstat/zfs/{pool}/state");
        if (state is not (null or "ONLINE" or "TRANSITIONING"))
        {
            yield return new RaidFault($"zfs/{pool}", $"the ZFS pool {pool}", $"is {state}", $"zpool status {ShellWord.Of(pool)}");
        }
    }

    private IEnumerable<RaidFault> OfBtrfs(Mount mount)
    {
        string? id = Array.Find(files.Names("/sys/fs/btrfs"), id => DevicesOfBtrfs(id).Any(device => IsSourceOf(mount, device)));
        if (id is null)
        {
            yield break;
        }

        string[] devices = DevicesOfBtrfs(id);
        string[] problems = [.. files.Names($"/sys/fs/btrfs/{id}/devinfo").Select(number => ProblemOfBtrfs(id, number)).OfType<string>()];
        if (problems.Length > 0)
        {
            yield return new RaidFault(
                $"btrfs/{id}",
                $"the btrfs on {string.Join(", ", devices)}",
                string.Join(" and ", problems),
                $"btrfs device stats {ShellWord.Of(mount.Point)}");
        }

        foreach (RaidFault fault in devices.SelectMany(OfNamedDevice))
        {
            yield return fault;
        }
    }

    private string[] DevicesOfBtrfs(string id) => files.Names($"/sys/fs/btrfs/{id}/devices");

    private bool IsSourceOf(Mount mount, string device) =>
        (files.Target(mount.Source) ?? mount.Source) == $"/dev/{device}"
        || mount.Source == $"/dev/mapper/{files.Text($"/sys/class/block/{device}/dm/name")}";

    /// <summary>The files are those of fs/btrfs/sysfs.c in Linux. A drive that dies in use is not missing, but has errors.</summary>
    /// <param name="number">The devid. Sysfs does not tell which block device has it.</param>
    private string? ProblemOfBtrfs(string id, string number)
    {
        string directory = $"/sys/fs/btrfs/{id}/devinfo/{number}";
        if (files.Text($"{directory}/missing") == "1")
        {
            return $"lacks its device {number}";
        }

        long errors = ErrorsIn(files.Lines($"{directory}/error_stats"));
        return errors == 0 ? null : $"has counted {errors} {(errors == 1 ? "error" : "errors")} of its device {number}";
    }

    private IEnumerable<RaidFault> OfNamedDevice(string name) => OfBlockDevice(files.Target($"/sys/class/block/{name}"));

    /// <summary>Follows a device down through partitions, device mapper and arrays.</summary>
    /// <param name="directory">That of the device in <c>/sys/devices</c>. Null if there is none.</param>
    private IEnumerable<RaidFault> OfBlockDevice(string? directory)
    {
        if (directory is null)
        {
            return [];
        }

        string whole = files.Exists($"{directory}/partition") ? Path.GetDirectoryName(directory)! : directory;
        return OfArray(whole).Concat(files.Names($"{whole}/slaves").SelectMany(OfNamedDevice));
    }

    /// <summary>The files are described in Documentation/admin-guide/md.rst of Linux.</summary>
    private IEnumerable<RaidFault> OfArray(string directory)
    {
        const string MemberPrefix = "dev-";
        string? lacking = files.Text($"{directory}/md/degraded");
        if (lacking is null or "0")
        {
            yield break;
        }

        string[] faulty =
        [
            .. from member in files.Names($"{directory}/md")
               where member.StartsWith(MemberPrefix, StringComparison.Ordinal)
               let flags = files.Text($"{directory}/md/{member}/state")?.Split(',') ?? []
               where flags.Contains("faulty", StringComparer.Ordinal)
               select member[MemberPrefix.Length..],
        ];
        string name = Path.GetFileName(directory);
        string cause = faulty.Length > 0 ? $" (failed: {string.Join(", ", faulty)})" : "";
        yield return new RaidFault(
            $"md/{name}", $"the RAID {name}", $"is degraded, and lacks {lacking} of its drives{cause}", $"mdadm --detail /dev/{name}");
    }
}
