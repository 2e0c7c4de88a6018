using System.Globalization;
using System.Security.Cryptography;
using System.Text.Json.Nodes;
using Kcore.Contracts;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;
using Kcore.TestKit.Vms;

namespace Kcore.Bench.Vms;

/// <summary>
/// Compares the writes to a protected disk with those to a disk without protection, and to a quorum node that was made by hand and sends to qemu-nbd with TLS.
/// An emulated guest is too slow to show the difference. So fio takes its place, through an NBD export of the VM's own QEMU.
/// </summary>
internal sealed class Writes(VmLab lab, SlowDrives? drives)
{
    private const string Port = "10809";
    private const string Device = "/machine/peripheral/disk0/virtio-backend";
    private const long DiskBytes = 1L << 30;

    /// <summary>The goal is the least rate of the protected disk, as a share of the rate of the quorum node.</summary>
    private static readonly (string Name, string Options, double Goal)[] _rows =
    [
        ("4 KiB, one at a time", "--rw=randwrite --bs=4k --iodepth=1", 0.8),
        ("4 KiB, with a flush each", "--rw=randwrite --bs=4k --iodepth=1 --fsync=1", 1),
        ("4 KiB, 32 at a time", "--rw=randwrite --bs=4k --iodepth=32", 1),
        ("1 MiB, 8 at a time", "--rw=write --bs=1M --iodepth=8", 1),
    ];

    private LanNode Peer => lab.Nodes[1];

    /// <param name="seconds">The duration of one measurement.</param>
    /// <returns>The exit code: 2 without fio.</returns>
    public static async Task<int> RunAsync(int rounds, int seconds, int flushMilliseconds)
    {
        if ((await Command.RunAsync("sh", ["-c", "fio --enghelp=nbd"])).ExitCode != 0)
        {
            await Console.Error.WriteLineAsync("Error: this benchmark needs the program fio with its engine nbd\nNext: apt-get install fio");
            return 2;
        }

        using SlowDrives? drives = flushMilliseconds > 0 ? await SlowDrives.CreateAsync(flushMilliseconds) : null;
        await using VmLab three = await VmLab.CreateAsync(nodes: 3, new DaemonSettings { Variables = [.. drives?.Variables ?? []] });
        await new Writes(three, drives).CompareAsync(rounds, seconds);
        return 0;
    }

    /// <summary>Returns the time for which the processors of this machine have been busy, in microseconds (proc_stat(5)).</summary>
    private static double BusyMicroseconds()
    {
        long[] ticks = [.. File.ReadLines("/proc/stat").First().Split(' ', StringSplitOptions.RemoveEmptyEntries)[1..9]
            .Select(field => long.Parse(field, CultureInfo.InvariantCulture))];
        return (ticks.Sum() - ticks[3] - ticks[4]) * 1e4;
    }

    private static JsonObject Credentials(string endpoint, string directory) =>
        new() { ["qom-type"] = "tls-creds-psk", ["id"] = "key", ["endpoint"] = endpoint, ["dir"] = directory };

    private async Task CompareAsync(int rounds, int seconds)
    {
        string image = BootSector.WriteImage(Path.Combine(lab.Directory, "idle.raw")), far = Path.Combine(lab.Directory, "far.raw");
        TestVm plain = await CreateAsync("plain", image), quorum = await CreateAsync("quorum", image);
        TestVm guarded = await CreateAsync("protected", image, "--copy-on", Peer.Name);
        await ProtectedAsync(guarded);

        await File.WriteAllTextAsync(Path.Combine(lab.Directory, "keys.psk"), $"qemu:{RandomNumberGenerator.GetHexString(64)}\n");
        await Command.OutputAsync("truncate", "--size", $"{DiskBytes}", far);
        string[] server =
        [
            "netns", "exec", Peer.Namespace, "qemu-nbd", "--persistent", "--format=raw", "--cache=writeback", $"--bind={Peer.Address}", $"--port={Port}",
            "--object", Credentials("server", lab.Directory).ToJsonString(), "--tls-creds=key", far,
        ];
        await using var serving = BackgroundProcess.Start("ip", server, far + ".log", drives?.Variables);
        await Until.SeenAsync("qemu-nbd listens", async () =>
            (await Netns.ExecAsync(Peer.Namespace, "ss", "-Hltn", $"sport = :{Port}")).Stdout.Length > 0 ? null : $"it has ended: {serving.HasExited}");
        await AddQuorumAsync(quorum);

        TestVm[] vms = [plain, guarded, quorum];
        foreach (TestVm vm in vms)
        {
            // Allocate all blocks first, so that every round overwrites.
            await ExportAsync(vm);
            await WriteAsync(vm, "--rw=write --bs=1M --iodepth=4", isReplicated: vm != plain);
        }

        Console.WriteLine($"Writes for each second, and processor time of the whole machine for each write. Medians of {rounds} rounds of {seconds} s.");
        Console.WriteLine($"{"",-26}{"no protection",22}{"protected",22}{"quorum by hand",22}");
        foreach ((string name, string options, double goal) in _rows)
        {
            Dictionary<TestVm, (Samples Rate, Samples Busy)> measured = vms.ToDictionary(vm => vm, _ => (new Samples(), new Samples()));
            foreach (TestVm vm in Enumerable.Repeat(vms, rounds).SelectMany(round => round))
            {
                (double rate, double busy) = await WriteAsync(vm, $"{options} --time_based --runtime={seconds}", isReplicated: vm != plain);
                measured[vm].Rate.Add(rate);
                measured[vm].Busy.Add(busy);
            }

            double ratio = measured[guarded].Rate.Median / measured[quorum].Rate.Median;
            string cells = string.Concat(vms.Select(vm => $"{measured[vm].Rate.Median,12:N0}{measured[vm].Busy.Median,7:0} µs"));
            Console.WriteLine($"{name,-26}{cells}");
            Goal.AtLeast($"{name}, protected / quorum", ratio, goal);
            if (drives is not null && options.Contains("--fsync", StringComparison.Ordinal))
            {
                double slowdown = measured[plain].Rate.Median / measured[guarded].Rate.Median;
                Goal.AtMost("time of a commit, protected / no protection", slowdown, 1.1);
            }
        }

        VmCopyInfo? copy = (await lab.Node.VmAsync(guarded.Name)).Copy;
        if (copy is not { IsComplete: true })
        {
            throw new InvalidOperationException($"the VM has lost its protection: {copy}");
        }
    }

    private async Task<TestVm> CreateAsync(string name, string image, params string[] more)
    {
        TestVm vm = await TestVm.CreateAsync(lab.Node, name, VmLab.Network, image, ["--firmware", "bios", "--disk", $"{DiskBytes >> 20}M", .. more]);
        await vm.BootedAsync();
        return vm;
    }

    private Task<TimeSpan> ProtectedAsync(TestVm vm) => Until.SeenAsync(TimeSpan.FromMinutes(3), $"{vm.Name} is protected", async () =>
        (await lab.Node.VmAsync(vm.Name)).Copy is var copy && copy is { IsComplete: true } ? null : $"{copy}");

    private string SocketOf(TestVm vm, string name) => Path.Combine(lab.Node.VmSocketDirectory, vm.Name, name);

    /// <summary>Puts a quorum node below the disk. It passes each write and each flush to the VM's own file and to qemu-nbd.</summary>
    private async Task AddQuorumAsync(TestVm vm)
    {
        // The daemon holds the other control socket.
        using QmpConnection qemu = await QmpConnection.OpenAsync(SocketOf(vm, "power"));
        await qemu.RunAsync("object-add", Credentials("client", lab.Directory));
        JsonObject far = new()
        {
            ["driver"] = "nbd",
            ["tls-creds"] = "key",
            ["server"] = new JsonObject { ["type"] = "inet", ["host"] = Peer.Address, ["port"] = Port },
        };

        // A quorum node does not share its children, so open the file a second time.
        JsonObject own = new()
        {
            ["driver"] = "file",
            ["filename"] = (await lab.Node.VmAsync(vm.Name)).Disks[0].Path,
            ["locking"] = "off",
            ["aio"] = "threads",
            ["cache"] = new JsonObject { ["direct"] = true },
        };
        await qemu.RunAsync("blockdev-add", new()
        {
            ["driver"] = "quorum",
            ["node-name"] = "both",
            ["children"] = new JsonArray(own, far),
            ["vote-threshold"] = 2,
            ["read-pattern"] = "fifo",
        });
        JsonObject top = new() { ["driver"] = "raw", ["node-name"] = "disk0", ["discard"] = "unmap", ["file"] = "both" };
        await qemu.RunAsync("blockdev-reopen", new() { ["options"] = new JsonArray(top) });
    }

    /// <summary>Takes the disk from the idle guest, and exports the node to which the guest has written.</summary>
    private async Task ExportAsync(TestVm vm)
    {
        using QmpConnection qemu = await QmpConnection.OpenAsync(SocketOf(vm, "power"));
        string? top = (string?)await qemu.RunAsync("qom-get", new() { ["path"] = Device, ["property"] = "drive" });
        await qemu.RunAsync("blockdev-add", new() { ["driver"] = "null-co", ["node-name"] = "none", ["size"] = DiskBytes });
        await qemu.RunAsync("qom-set", new() { ["path"] = Device, ["property"] = "drive", ["value"] = "none" });

        // QEMU has one NBD server, which the daemon may have started. This form of the command does not fail if there is none.
        await qemu.RunAsync("human-monitor-command", new() { ["command-line"] = "nbd_server_stop" });
        JsonObject address = new() { ["type"] = "unix", ["data"] = new JsonObject { ["path"] = SocketOf(vm, "fio") } };
        await qemu.RunAsync("nbd-server-start", new() { ["addr"] = address });
        await qemu.RunAsync("block-export-add", new() { ["type"] = "nbd", ["id"] = "fio", ["name"] = "fio", ["node-name"] = top, ["writable"] = true });
    }

    /// <param name="isReplicated">Whether the data must cross the network. Otherwise a disk that has lost its replica would seem to be fast.</param>
    /// <returns>Writes for each second, and microseconds of processor time for each write.</returns>
    private async Task<(double Rate, double Busy)> WriteAsync(TestVm vm, string options, bool isReplicated)
    {
        TimeSpan limit = TimeSpan.FromMinutes(5);
        (await Command.RunAsync("sync", ["--file-system", lab.Directory], limit: limit)).OrThrow();
        long sent = await lab.Node.SentBytesAsync();
        double busy = BusyMicroseconds();
        string[] arguments =
        [
            "--name=writes", "--ioengine=nbd", $"--uri=nbd+unix:///fio?socket={SocketOf(vm, "fio")}", "--offset=256M", "--size=512M", "--output-format=json",
            .. options.Split(' '),
        ];
        string report = (await Command.RunAsync("fio", arguments, limit: limit)).OrThrow().Stdout;
        busy = BusyMicroseconds() - busy;
        sent = await lab.Node.SentBytesAsync() - sent;

        // The engine prints a line before the report.
        JsonNode writes = JsonNode.Parse(report[report.IndexOf('{', StringComparison.Ordinal)..])!["jobs"]![0]!["write"]!;
        long written = (long)writes["io_bytes"]!;
        return !isReplicated || sent >= 0.9 * written
            ? ((double)writes["iops"]!, busy / (long)writes["total_ios"]!)
            : throw new InvalidOperationException($"{vm.Name} has written {written} bytes, but its node has sent only {sent}:\n{lab.Node.LogTail(20)}");
    }
}
