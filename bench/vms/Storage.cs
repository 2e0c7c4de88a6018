using System.Diagnostics;
using System.Globalization;
using System.Security.Cryptography;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;
using Kcore.TestKit.Vms;
using Kcore.Transfers.Formats;
using Microsoft.Win32.SafeHandles;

namespace Kcore.Bench.Vms;

/// <summary>Compares snapshots and clones on XFS with <c>cp --reflink</c>, and the move of a disk with <c>qemu-img convert</c>.</summary>
internal sealed class Storage(NodeLan lan, string image)
{
    private const string Disk = "data", DiskFile = "attached-data.raw";
    private const int Rounds = 3, PageBytes = 4096, AgedPages = 100_000, ExtentsMin = 100_000;
    private const long AgedBytes = 2L << 30;

    private static readonly TimeSpan _limit = TimeSpan.FromMinutes(10);

    /// <summary>The disk moves between these storages, which are on the file system of the lab.</summary>
    private static readonly string[] _storages = ["first", "second"];

    private LanNode Node => lan.Nodes[0];

    /// <param name="parts">Any of snapshot and moves. None is both.</param>
    public static async Task RunAsync(IReadOnlyCollection<string> parts, int gibibytes)
    {
        string image = await VmLab.ImageAsync();
        await using NodeLan lan = await NodeLan.CreateAsync(1);
        var storage = new Storage(lan, image);
        await storage.MountXfsAsync();
        try
        {
            await storage.StartAsync();
            if (parts.Count == 0 || parts.Contains("snapshot", StringComparer.Ordinal))
            {
                await storage.ShareAsync();
            }

            if (parts.Count == 0 || parts.Contains("moves", StringComparer.Ordinal))
            {
                await storage.MoveAsync(gibibytes);
            }
        }
        finally
        {
            // The loop device disappears when the end of the LAN has stopped the daemon and its guests.
            await Command.RunAsync("umount", ["--lazy", storage.Node.VmDirectory], limit: _limit);
        }
    }

    private static double Median(List<double> values) => values.Order().ElementAt(values.Count / 2);

    private static async Task<string> RunAsync(string program, params string[] words) =>
        (await Command.RunAsync(program, words, limit: _limit)).OrThrow().Stdout;

    /// <summary>Each step starts without the unwritten data of the one before it.</summary>
    private static async Task<TimeSpan> TimeAsync(string directory, Func<Task> step)
    {
        await RunAsync("sync", "--file-system", directory);
        long begun = Stopwatch.GetTimestamp();
        await step();
        return Stopwatch.GetElapsedTime(begun);
    }

    /// <summary>Fills a disk, shares it with another file, and overwrites scattered pages, as a database does after a snapshot.</summary>
    /// <returns>The number of its extents.</returns>
    private static async Task<int> AgeAsync(string disk, string other)
    {
        using SafeFileHandle file = File.OpenHandle(disk, FileMode.Open, FileAccess.Write, FileShare.ReadWrite);
        byte[] piece = RandomNumberGenerator.GetBytes(4 << 20);
        for (long at = 0; at < AgedBytes; at += piece.Length)
        {
            await RandomAccess.WriteAsync(file, piece, at);
        }

        await RunAsync("cp", "--reflink=always", disk, other);
        int[] pages = [.. Enumerable.Range(0, (int)(AgedBytes / PageBytes))];
        new Random(1).Shuffle(pages);
        foreach (long page in pages.Take(AgedPages).Order())
        {
            await RandomAccess.WriteAsync(file, piece.AsMemory(0, PageBytes), page * PageBytes);
        }

        FileSync.Flush(file);

        // The output is "FILE: 160437 extents found".
        string counted = await RunAsync("filefrag", disk);
        return int.Parse(counted.Split(' ')[^3], CultureInfo.InvariantCulture);
    }

    private async Task MountXfsAsync()
    {
        string drive = Path.Combine(lan.Directory, "xfs");
        Directory.CreateDirectory(Node.VmDirectory);
        await RunAsync("truncate", "--size", "64G", drive);
        await RunAsync("mkfs.xfs", "-q", drive);
        await RunAsync("mount", "-o", "loop", drive, Node.VmDirectory);
    }

    private async Task StartAsync()
    {
        var settings = new DaemonSettings();
        foreach (string storage in _storages)
        {
            string root = Directory.CreateDirectory(RootOf(storage)).FullName;
            settings = settings with { Variables = settings.Variables.Add($"KCORE_STORAGE__{storage.ToUpperInvariant()}", root) };
        }

        Node.Start(settings);
        await Node.AnswersAsync(_limit);
        await KctlAsync("create", "network", VmLab.Network, "--type", "vxlan", "--gateway-ip", "10.90.0.1", "--wait");
    }

    private async Task ShareAsync()
    {
        TestVm vm = await TestVm.CreateAsync(Node, "aged", VmLab.Network, image, "--stopped");
        await KctlAsync("attach", "disk", vm.Name, "--name", Disk, "--size", $"{AgedBytes >> 30}G");
        string disk = Path.Combine(Node.VmDirectory, "vms", vm.Name, DiskFile);
        int extents = await AgeAsync(disk, Path.Combine(Node.VmDirectory, "new.raw"));
        await BootAsync(vm);

        Console.WriteLine($"A disk of {AgedBytes >> 30} GiB with {extents} extents on XFS, while its guest writes");
        using QmpConnection qemu = await QmpConnection.OpenAsync(Path.Combine(Node.VmSocketDirectory, vm.Name, "power"));
        var guest = new WritingGuest(qemu, Disk, AgedBytes);
        await MeasureAsync(guest, "nothing else", () => Task.Delay(TimeSpan.FromSeconds(3)));

        // All copies stay until the end, because XFS deletes a file in the background, during the next step.
        List<double> waits = [], times = [], spaces = [];
        for (int round = 1; round <= Rounds; round++)
        {
            string name = $"copy-{round}", plain = Path.Combine(Node.VmDirectory, name);
            Figures peer = await MeasureAsync(guest, "cp --reflink", () => RunAsync("cp", "--reflink=always", disk, plain));
            Figures snapshot = await MeasureAsync(guest, "kctl snapshot vm", () => KctlAsync("snapshot", "vm", vm.Name, "--name", name));
            Figures clone = await MeasureAsync(guest, "kctl clone vm", () => KctlAsync("clone", "vm", vm.Name, name, "--stopped"));
            waits.Add(snapshot.LongestWrite / peer.LongestWrite);
            times.Add(clone.Time / peer.Time);
            spaces.Add(100.0 * clone.Bytes / AgedBytes);
        }

        Goal.AtLeast("extents of the disk", extents, ExtentsMin);
        Goal.AtMost("longest write during a snapshot, median of the ratios to cp --reflink", Median(waits), 0.1);
        Goal.AtMost("time of a clone, median of the ratios to cp --reflink", Median(times), 2);
        Goal.AtMost("space of the largest clone", spaces.Max(), 1, "% of the disk");
        await KctlAsync("stop", "vm", vm.Name, "--force");
    }

    private async Task<Figures> MeasureAsync(WritingGuest guest, string name, Func<Task> step)
    {
        var drive = new DriveInfo(Node.VmDirectory);
        await RunAsync("sync", "--file-system", Node.VmDirectory);
        long free = drive.AvailableFreeSpace;
        TimeSpan took = default;
        TimeSpan longest = await guest.LongestWriteAsync(async () =>
        {
            long begun = Stopwatch.GetTimestamp();
            await step();
            took = Stopwatch.GetElapsedTime(begun);
        });
        await RunAsync("sync", "--file-system", Node.VmDirectory);
        long bytes = free - drive.AvailableFreeSpace;
        Console.WriteLine($"  {name,-18} {took.TotalSeconds,6:0.00} s, longest write {longest.TotalSeconds:0.000} s, {bytes >> 10} KiB");
        return new Figures(took, longest, bytes);
    }

    private async Task MoveAsync(int gibibytes)
    {
        TestVm vm = await TestVm.CreateAsync(Node, "moving", VmLab.Network, image, "--stopped");
        await KctlAsync("attach", "disk", vm.Name, "--name", Disk, "--size", $"{gibibytes * 10}G", "--storage", _storages[0]);
        string DiskIn(string storage) => Path.Combine(RootOf(storage), "vms", vm.Name, DiskFile);
        long bytes = (long)gibibytes << 30;
        string sum = BigData.Write(DiskIn(_storages[0]), bytes);
        await BootAsync(vm);

        Console.WriteLine($"{gibibytes} GiB of data in a disk of {gibibytes * 10} GiB, while its guest runs");
        List<double> ratios = [];
        for (int round = 0; round < Rounds; round++)
        {
            (string from, string to) = (_storages[round % 2], _storages[(round + 1) % 2]);
            string plain = Path.Combine(RootOf(to), "plain.raw");
            TimeSpan peer = await TimeAsync(lan.Directory, () => Big.ConvertAsync("-f", "raw", "-O", "raw", DiskIn(from), plain));
            File.Delete(plain);
            TimeSpan move = await TimeAsync(lan.Directory, () => KctlAsync("move", "disk", vm.Name, Disk, "--storage", to));
            Console.WriteLine($"  qemu-img convert {peer.TotalSeconds,6:0.00} s, kctl move disk {move.TotalSeconds,6:0.00} s");
            ratios.Add(move / peer);
        }

        Goal.AtMost("move of a disk, median of the ratios to qemu-img convert", Median(ratios), 1.5);
        Goal.Check("the moved disk has its data", BigData.SumOf(DiskIn(_storages[Rounds % 2]), bytes) == sum);
    }

    private async Task BootAsync(TestVm vm)
    {
        await KctlAsync("start", "vm", vm.Name);
        await Until.SeenAsync(_limit, $"VM {vm.Name} has booted", async () =>
            (await vm.ConsoleAsync()).Contains(TestVm.ReadyLine, StringComparison.Ordinal) ? null : "not yet");
    }

    private string RootOf(string storage) => Path.Combine(lan.Directory, storage);

    private async Task KctlAsync(params string[] words) => (await Node.KctlAsync(words, _limit)).OrThrow();

    /// <param name="Bytes">The space that the step has used, including that of the guest's writes.</param>
    private sealed record Figures(TimeSpan Time, TimeSpan LongestWrite, long Bytes);
}
