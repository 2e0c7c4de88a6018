using Kcore.Daemon.Findings;
using Kcore.Daemon.Hosting;
using Kcore.Daemon.Vms.Devices;
using Kcore.Daemon.Vms.Files;
using Kcore.TestKit;
using Kcore.TestKit.Processes;
using Microsoft.Extensions.Logging.Abstractions;

namespace Kcore.Daemon.Tests.Vms.Devices;

public sealed class RaidTests : IDisposable
{
    private const string Virtual = "/sys/devices/virtual/block", Btrfs = "/sys/fs/btrfs/1234";

    private readonly string _root = Directory.CreateTempSubdirectory("kcore-raid-").FullName;
    private readonly DeviceTree _host;

    public RaidTests()
    {
        _host = new DeviceTree(_root);
        Block("sda", "8:0");
        Block("md0", "9:0", "sda");
        Block("md0/md0p1", "259:0");
        _host.Put($"{Virtual}/md0", ("md0p1/partition", "1"), ("md/degraded", "0"), ("md/dev-sda/state", "in_sync"));
        Block("dm-0", "253:0", "md0p1");
        Block("dm-1", "253:1", "dm-0");
        _host.Put($"{Virtual}/dm-1", ("dm/name", "vg-vms"));
    }

    public void Dispose() => Directory.Delete(_root, recursive: true);

    [Theory]
    [InlineData("9:0", "ext4 /dev/md0")]
    [InlineData("259:0", "xfs /dev/md0p1")]
    [InlineData("253:1", "ext4 /dev/mapper/vg-vms")]
    [InlineData("0:44", "btrfs /dev/mapper/vg-vms")]
    public void A_degraded_array_is_found_below_partitions_encryption_LVM_and_btrfs(string device, string source)
    {
        Mounted("/srv", device, source);
        _host.Link($"{Btrfs}/devices/dm-1", $"{Virtual}/dm-1");
        Assert.Empty(Below("/srv/vms"));

        _host.Put($"{Virtual}/md0/md", ("degraded", "1"), ("dev-sdb/state", "faulty,write_error"));

        Assert.Equal(["the RAID md0 is degraded, and lacks 1 of its drives (failed: sdb): mdadm --detail /dev/md0"], Below("/srv/vms"));
        Assert.Empty(Below("/srv2"));
    }

    [Theory]
    [InlineData("ONLINE", false)]
    [InlineData("TRANSITIONING", false)]
    [InlineData("DEGRADED", true)]
    [InlineData("SUSPENDED", true)]
    public void A_pool_of_ZFS_has_its_own_state(string state, bool isFault)
    {
        Mounted(@"/my\040vms", "0:50", "zfs tank/kcore/vms");
        _host.Put("/proc/spl/kstat/zfs", ("tank/state", state), ("other/state", "DEGRADED"));

        Assert.Equal(isFault ? [$"the ZFS pool tank is {state}: zpool status tank"] : [], Below("/my vms"));
    }

    [Theory]
    [InlineData("write_errs 0\nread_errs 0", null)]
    [InlineData("invalid", null)]
    [InlineData("write_errs 7\nread_errs 0\nflush_errs 2\ncorruption_errs 1\ngeneration_errs 0", "has counted 10 errors of its device 2")]
    public void A_btrfs_counts_the_errors_of_a_drive_that_dies_in_use(string counters, string? problem)
    {
        Mounted("/srv", "0:44", "btrfs /dev/sda");
        _host.Put(Btrfs, ("devices/sda", ""), ("devices/sdb", ""), ("devinfo/2/missing", "0"), ("devinfo/2/error_stats", counters));
        _host.Put("/sys/fs/btrfs/0000", ("devices/sdc", ""), ("devinfo/1/missing", "1"));

        Assert.Equal(problem is null ? [] : [$"the btrfs on sda, sdb {problem}: btrfs device stats /srv"], Below("/srv"));
    }

    [Fact]
    public void A_path_belongs_to_the_last_of_its_longest_mount_points()
    {
        var random = new Random(1);
        string[] points = ["/", "/a", "/a/b", "/a/b c", "/ab", @"/a\040"];
        for (int round = 0; round < 200; round++)
        {
            string[] mounted = random.GetItems(points, 8);
            IEnumerable<string> lines = mounted.Select((point, i) => $"{i} 1 0:{i} / {Escaped(point)} rw "
                + string.Concat(Enumerable.Repeat("shared:1 ", random.Next(3))) + "- ext4 /dev/sda rw");
            int meant = random.Next(mounted.Length);

            var found = Mount.Of($"{mounted[meant].TrimEnd('/')}/vms", lines.Append("cut off"));

            Assert.Equal(new Mount($"0:{Array.LastIndexOf(mounted, mounted[meant])}", mounted[meant], "ext4", "/dev/sda"), found);
        }
    }

    [Fact]
    public async Task One_warning_names_all_directories_on_an_array_also_behind_links_and_ends_with_the_repair()
    {
        string pool = Directory.CreateDirectory($"{_root}/pool").FullName, link = $"{_root}/link";
        Directory.CreateSymbolicLink(link, pool);
        Mounted(pool, "9:0", "ext4 /dev/md0");
        _host.Put($"{Virtual}/md0/md", ("degraded", "1"));
        var directories = new VmDirectories($"{pool}/vms", _root);
        directories = directories with { Storages = directories.Storages.Add("fast", link) };
        var time = new SteppedTime();
        var watch = new RaidWatch(new NodeOptions { DataDir = _root }, directories, _host.Files, time, NullLogger.Instance);
        using var stop = new CancellationTokenSource();
        Task running = watch.RunAsync(stop.Token);

        string expected = $"the RAID md0 is degraded, and lacks 1 of its drives; it holds {pool}/vms and {link}";
        await Until.SeenAsync("the finding", () => Task.FromResult(watch.Findings.Any(f => f.Text == expected) ? null : "none"));
        Assert.Equal(Severity.Warning, Assert.Single(watch.Findings).Severity);

        _host.Put($"{Virtual}/md0/md", ("degraded", "0"));
        await Until.SeenAsync("its end", () =>
        {
            time.Advance(TimeSpan.FromMinutes(1));
            return Task.FromResult(watch.Findings.FirstOrDefault()?.Text);
        });
        await stop.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => running);
    }

    [Fact]
    [Trait("Category", "long")]
    public async Task A_real_btrfs_mirror_that_lacks_a_drive_is_found()
    {
        Assert.SkipUnless(Environment.IsPrivilegedProcess && File.Exists("/sbin/mkfs.btrfs"), "needs root and mkfs.btrfs");
        string place = Directory.CreateDirectory($"{_root}/place").FullName;
        string[] drives = [$"{_root}/one", $"{_root}/two"];
        await Command.OutputAsync("truncate", ["-s", "256M", .. drives]);
        await Command.OutputAsync("/sbin/mkfs.btrfs", ["-q", "-d", "raid1", "-m", "raid1", .. drives]);
        Assert.SkipWhen((await Command.RunAsync("mount", ["-o", "loop,degraded", drives[0], place])).ExitCode != 0, "this kernel lacks btrfs");
        try
        {
            RaidFault fault = Assert.Single(new RaidHealth(new KernelFiles("")).Below($"{place}/vms"));

            Assert.Equal("lacks its device 2", fault.Problem);
            Assert.Contains("devid:2", await Command.OutputAsync("sh", "-c", fault.Command), StringComparison.Ordinal);
        }
        finally
        {
            await Command.RunAsync("umount", ["--lazy", place]);
        }
    }

    private static string Escaped(string point) =>
        point.Replace(@"\", @"\134", StringComparison.Ordinal).Replace(" ", @"\040", StringComparison.Ordinal);

    private string[] Below(string directory) =>
        [.. new RaidHealth(_host.Files).Below(directory).Select(fault => $"{fault.Subject} {fault.Problem}: {fault.Command}")];

    private void Mounted(string point, string device, string source) => _host.Put(
        "/proc/self", ("mountinfo", $"25 1 8:0 / / rw - ext4 /dev/sda rw\n40 25 {device} / {point} rw shared:9 - {source} rw"));

    private void Block(string path, string number, string? below = null)
    {
        _host.Put($"{Virtual}/{path}", ("dev", number));
        _host.Link($"/sys/dev/block/{number}", $"{Virtual}/{path}");
        _host.Link($"/sys/class/block/{Path.GetFileName(path)}", $"{Virtual}/{path}");
        if (below is not null)
        {
            _host.Link($"{Virtual}/{path}/slaves/{below}", _host.Files.Target($"/sys/class/block/{below}")!);
        }
    }
}
