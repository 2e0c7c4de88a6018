using System.Diagnostics;
using System.Globalization;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;
using Kcore.TestKit.Vms;

namespace Kcore.Bench.Vms;

/// <summary>Backs up, restores, moves and protects a running VM with much data, and one with a large empty disk. Each copy of the data is compared.</summary>
internal sealed class Big(VmLab lab, int gibibytes)
{
    private const string Vm = "big", BootDisk = "disk0.raw";
    private static readonly TimeSpan _limit = TimeSpan.FromMinutes(30);

    private readonly BigMeter _meter = new(lab.Nodes);
    private readonly long _bytes = (long)gibibytes << 30;
    private string _sum = "";
    private int _wrong;

    private LanNode A => lab.Nodes[0];

    private LanNode B => lab.Nodes[1];

    /// <param name="parts">Any of backups, offsite, snapshot, moves, restart, protection and empty. None is all.</param>
    /// <returns>The number of disks with wrong data.</returns>
    public async Task<int> RunAsync(IReadOnlyCollection<string> parts)
    {
        if (parts.Count == 0 || parts.Any(part => part != "empty"))
        {
            string size = string.Create(CultureInfo.InvariantCulture, $"{gibibytes * 10}G");
            TestVm vm = await TestVm.CreateAsync(A, Vm, VmLab.Network, lab.Image, "--disk", size, "--stopped");
            _sum = BigData.Write(DiskOf(A, Vm), _bytes);
            await KctlAsync(A, "start", "vm", Vm);
            await vm.ServesAsync(lab.Guest, _limit);
            BigMeter.PrintHeading($"{gibibytes} GiB of data in a disk of {gibibytes * 10} GiB");
            await (Wants("backups") ? BackUpAsync(vm) : Task.CompletedTask);
            await (Wants("snapshot") ? SnapshotAsync() : Task.CompletedTask);
            await (Wants("moves") ? MoveAsync(vm) : Task.CompletedTask);
            await (Wants("protection") ? ProtectAsync(vm) : Task.CompletedTask);
            await (Wants("restart") ? RestartAsync(vm) : Task.CompletedTask);
            await (Wants("offsite") ? CopyAsync() : Task.CompletedTask);
            await vm.DeleteAsync();
        }

        await (Wants("empty") ? EmptyAsync() : Task.CompletedTask);
        return _wrong;

        bool Wants(string part) => parts.Count == 0 || parts.Contains(part, StringComparer.Ordinal);
    }

    private static string DiskOf(LanNode node, string vm, string file = BootDisk) => Path.Combine(node.VmDirectory, "vms", vm, file);

    private static long BytesIn(string directory) => new DirectoryInfo(directory).EnumerateFiles("*", SearchOption.AllDirectories).Sum(f => f.Length);

    private static async Task KctlAsync(LanNode node, params string[] words) => (await node.KctlAsync(words, _limit)).OrThrow();

    /// <summary>Reads past the page cache, uses several processors (-W) and flushes the result, as Kcore does.</summary>
    public static async Task ConvertAsync(params string[] words)
    {
        (await Command.RunAsync("qemu-img", ["convert", "-U", "-W", "-T", "none", .. words], limit: _limit)).OrThrow();
        (await Command.RunAsync("sync", [words[^1]], limit: _limit)).OrThrow();
    }

    private static Task<TimeSpan> ProtectedAsync(LanNode owner, string vm) =>
        Until.SeenAsync(_limit, $"{vm} is protected", async () => (await owner.VmAsync(vm)).Copy is { IsComplete: true } ? null : "not yet");

    private async Task BackUpAsync(TestVm vm)
    {
        string plain = Path.Combine(lab.Directory, "plain.qcow2"), raw = Path.Combine(lab.Directory, "plain.raw"), share = NewShare();
        TimeSpan packed = await _meter.MeasureAsync(
            "qemu-img convert with zstd", () => ConvertAsync("-f", "raw", "-O", "qcow2", "-c", "-o", "compression_type=zstd", DiskOf(A, Vm), plain));
        TimeSpan unpacked = await _meter.MeasureAsync("qemu-img convert back", () => ConvertAsync("-f", "qcow2", "-O", "raw", plain, raw));
        long plainBytes = new FileInfo(plain).Length;
        File.Delete(plain);
        File.Delete(raw);

        await _meter.MeasureAsync("first backup", () => KctlAsync(A, "backup", "vm", Vm, "--to", share, "--new"), packed);
        long bytes = BytesIn(share);
        Console.WriteLine($"    its files have {bytes >> 20} MiB, {(double)bytes / plainBytes:0.00} of the peer's");
        await _meter.MeasureAsync("restore", () => KctlAsync(A, "restore", "vm", Vm, "--from", share, "--as", "restored", "--stopped"), unpacked);
        Compare(A, "restored");
        await KctlAsync(A, "delete", "vm", "restored", "--force");

        share = NewShare();
        await _meter.MeasureAsync("first backup from another host", () => KctlAsync(B, "backup", "vm", Vm, "--to", share, "--new"), packed);
        await KctlAsync(A, "stop", "vm", Vm);
        await KctlAsync(A, "start", "vm", Vm);
        await vm.ServesAsync(lab.Guest, _limit);
        await _meter.MeasureAsync("the next one, after a restart", () => KctlAsync(B, "backup", "vm", Vm, "--to", share));
    }

    /// <summary>Each backup after the first is merged into the base. The growth of a local repository is what another site would receive.</summary>
    private async Task CopyAsync()
    {
        string repository = Path.Combine(lab.Directory, "repository"), password = Path.Combine(lab.Directory, "password");
        await File.WriteAllTextAsync(password, Guid.NewGuid().ToString());
        string[] backup =
            ["backup", "vm", Vm, "--to", NewShare(), "--new", "--keep-last", "1", "--copy-to", $"local:{repository}", "--password-file", password];
        await KctlAsync(A, "stop", "vm", Vm);
        await _meter.MeasureAsync("first backup and its copy", () => KctlAsync(A, backup));
        foreach (int kibibytes in (int[])[64, 4096])
        {
            long before = BytesIn(repository);
            _sum = BigData.Change(DiskOf(A, Vm), _bytes, kibibytes << 10);
            await _meter.MeasureAsync($"1 % changed in runs of {kibibytes} KiB, merged, copied", () => KctlAsync(A, backup));
            long added = BytesIn(repository) - before;
            Console.WriteLine($"    the repository has {added >> 20} MiB more, {100.0 * added / _bytes:0.0} % of the data");
        }

        await _meter.MeasureAsync("restore from the repository", () =>
            KctlAsync(A, "restore", "vm", Vm, "--from", $"local:{repository}", "--password-file", password, "--as", "restored", "--stopped"));
        Compare(A, "restored");
        await KctlAsync(A, "delete", "vm", "restored", "--force");
    }

    private async Task SnapshotAsync()
    {
        string plain = Path.Combine(lab.Directory, "plain.qcow2");
        List<double> ratios = [];
        for (int round = 0; round < 3; round++)
        {
            TimeSpan peer =
                await _meter.MeasureAsync("qemu-img convert", () => ConvertAsync("-f", "raw", "-O", "qcow2", DiskOf(A, Vm), plain));
            File.Delete(plain);
            ratios.Add(await _meter.MeasureAsync("snapshot", () => KctlAsync(A, "snapshot", "vm", Vm, "--name", "s"), peer) / peer);
            if (round == 0)
            {
                Compare(A, Vm, "snapshot-s.raw");
            }

            await KctlAsync(A, "delete", "snapshot", $"{Vm}/s");
        }

        Goal.AtMost("a snapshot, median of the ratios to qemu-img convert", ratios.Order().ElementAt(1), 2);
    }

    /// <summary>The comparison is the same guest without the data.</summary>
    private async Task RestartAsync(TestVm vm)
    {
        TestVm small = await TestVm.CreateAsync(A, "small", VmLab.Network, lab.Image);
        TimeSpan peer = await MeasureAsync(small, "restart without the data, and protected", null);
        await small.DeleteAsync();
        TimeSpan took = await MeasureAsync(vm, "restart, and protected", peer);
        Goal.AtMost("protected after a restart, ratio to a VM without the data", took / peer, 2);
        Compare(B, Vm);

        async Task<TimeSpan> MeasureAsync(TestVm guest, string name, TimeSpan? other)
        {
            await KctlAsync(A, "set", "vm", guest.Name, "--copy-on", B.Name);
            await ProtectedAsync(A, guest.Name);
            await guest.ServesAsync(lab.Guest, _limit);
            return await UntilProtectedAsync(name, A, () => KctlAsync(A, "restart", "vm", guest.Name), guest.Name, other);
        }
    }

    private async Task MoveAsync(TestVm vm)
    {
        TimeSpan peer;
        await using (HandMadeVm byHand = await HandMadeVm.StartAsync(lab, vm, "by-hand"))
        {
            await lab.HandMadeServesAsync(vm, _limit);
            (await Command.RunAsync("sync", [], limit: _limit)).OrThrow();
            peer = await _meter.MeasureAsync("live move by hand with TLS", () => byHand.MoveAsync(usesTls: true));
        }

        Directory.Delete(Path.Combine(lab.Directory, "by-hand"), recursive: true);
        await _meter.MeasureAsync("live move", () => KctlAsync(A, "move", "vm", Vm, "--to", B.Name), peer);
        Compare(B, Vm);
        await _meter.MeasureAsync("live move back", () => KctlAsync(B, "move", "vm", Vm, "--to", A.Name), peer);
        if (Path.Combine(lab.Directory, "share") is var share && Directory.Exists(share))
        {
            await _meter.MeasureAsync("backup from another host, after the moves", () => KctlAsync(B, "backup", "vm", Vm, "--to", share));
        }
    }

    private async Task ProtectAsync(TestVm vm)
    {
        await UntilProtectedAsync("first copy", A, () => KctlAsync(A, "set", "vm", Vm, "--copy-on", B.Name));
        await KctlAsync(A, "stop", "vm", Vm);
        await ProtectedAsync(A, Vm);
        await UntilProtectedAsync("protected after a start", A, () => KctlAsync(A, "start", "vm", Vm));
        await vm.ServesAsync(lab.Guest, _limit);
        await UntilProtectedAsync("protected after a killed hypervisor", A, async () =>
        {
            int pid = (await A.HypervisorsAsync(Vm)).Single();
            using Process hypervisor = Process.GetProcessById(pid);
            hypervisor.Kill();
            await UnprotectedAsync();
        });
        await vm.ServesAsync(lab.Guest, _limit);
        await B.KillAsync();
        await UnprotectedAsync();
        await UntilProtectedAsync("protected after the return of the copy's host", A, () =>
        {
            B.Start();
            return B.AnswersAsync(_limit);
        });
        await UntilProtectedAsync("live move to the copy, and protected", B, () => KctlAsync(A, "move", "vm", Vm, "--to", B.Name));
        await UntilProtectedAsync("the way back, and protected", A, () => KctlAsync(B, "move", "vm", Vm, "--to", A.Name));
        Compare(A, Vm);
        Compare(B, Vm);
    }

    private Task<TimeSpan> UnprotectedAsync() =>
        Until.SeenAsync(_limit, "the VM runs without its copy", async () => (await A.VmAsync(Vm)).Copy is { IsComplete: false } ? null : "not yet");

    private async Task EmptyAsync()
    {
        TestVm vm = await TestVm.CreateAsync(A, "empty", VmLab.Network, lab.Image, "--disk", "4T");
        await vm.ServesAsync(lab.Guest, _limit);
        string share = NewShare();
        BigMeter.PrintHeading("A disk of 4 TiB with only the system of the guest");
        await _meter.MeasureAsync("live move", () => KctlAsync(A, "move", "vm", vm.Name, "--to", B.Name));
        await UntilProtectedAsync("first copy", B, () => KctlAsync(B, "set", "vm", vm.Name, "--copy-on", A.Name), vm.Name);
        await _meter.MeasureAsync("first backup", () => KctlAsync(B, "backup", "vm", vm.Name, "--to", share, "--new"));
        await _meter.MeasureAsync("restore", () => KctlAsync(B, "restore", "vm", vm.Name, "--from", share, "--as", "restored", "--stopped"));
    }

    private Task<TimeSpan> UntilProtectedAsync(string name, LanNode owner, Func<Task> step, string vm = Vm, TimeSpan? peer = null) =>
        _meter.MeasureAsync(
            name,
            async () =>
            {
                await step();
                await ProtectedAsync(owner, vm);
            },
            peer);

    private string NewShare()
    {
        string share = Path.Combine(lab.Directory, "share");
        if (Directory.Exists(share))
        {
            Directory.Delete(share, recursive: true);
        }

        return Directory.CreateDirectory(share).FullName;
    }

    private void Compare(LanNode node, string vm, string file = BootDisk)
    {
        if (BigData.SumOf(DiskOf(node, vm, file), _bytes) != _sum)
        {
            _wrong++;
            Console.WriteLine($"WRONG: {file} of {vm} on {node.Name} has other data");
        }
    }
}
