using System.Diagnostics;
using System.Text.Json;
using Kcore.TestKit;
using Kcore.TestKit.Processes;
using Kcore.TestKit.Vms;

namespace Kcore.Bench.Vms;

/// <summary>
/// Backs up a running VM again and again, and checks that each backup has everything that the guest had written until then. Compares the time with <c>qemu-img convert</c>
/// of the disk while the VM is off.
/// </summary>
internal static class Backups
{
    /// <summary>Every tenth backup begins a new directory, so it has the whole disk.</summary>
    private const int Chain = 10;

    private static readonly TimeSpan _limit = TimeSpan.FromMinutes(5);
    private static readonly TimeSpan _quiet = TimeSpan.FromSeconds(10);

    private sealed class Kind(string name)
    {
        private readonly Samples _seconds = new();
        private readonly Samples _mebibytes = new();

        /// <summary>Milliseconds from one record of the guest to the next one, with a flush in between.</summary>
        private readonly Samples _pace = new();

        public void Add(TimeSpan duration, long bytes, long records)
        {
            _seconds.Add(duration.TotalSeconds);
            _mebibytes.Add(bytes / (double)(1 << 20));
            _pace.Add(duration.TotalMilliseconds / Math.Max(1, records));
        }

        public override string ToString() => $"  {name,-34} {_seconds.Text("0.00")} s, {_mebibytes.Text("0.0")} MiB, a record of the guest every {_pace.Text("0.0")} ms";
    }

    /// <returns>The number of backups that were wrong.</returns>
    public static async Task<int> RunAsync(VmLab lab, int count)
    {
        TestVm vm = await TestVm.CreateAsync(lab.Node, "saved", VmLab.Network, lab.Image);
        await vm.ServesAsync(lab.Guest, _limit);
        using GuestWatch watch = await GuestWatch.StartAsync(lab.Guest.Namespace, vm.Address);
        Kind alone = new("without a backup"), whole = new("first backup"), changes = new("later backup"), convert = new("qemu-img convert, VM off");
        long first = watch.Record;
        await Task.Delay(_quiet);
        alone.Add(_quiet, 0, watch.Record - first);

        List<(string File, long Record)> made = [];
        for (int i = 0; i < count; i++)
        {
            string folder = Directory.CreateDirectory(Path.Combine(lab.Directory, $"backup-{i / Chain}")).FullName;
            long record = watch.Record, begun = Stopwatch.GetTimestamp();
            JsonElement backup = JsonElement.Parse((await lab.Node.KctlAsync(["backup", "vm", vm.Name, "--to", folder, "--new", "-o", "json"], _limit)).OrThrow().Stdout)[0];
            (i % Chain == 0 ? whole : changes).Add(Stopwatch.GetElapsedTime(begun), backup.GetProperty("bytes").GetInt64(), watch.Record - record);
            made.Add((backup.GetProperty("file").GetString()!, record));
        }

        int wrong = 0;
        foreach ((string file, long record) in made)
        {
            DiskRecords records = await DiskRecords.ReadAsync(file);
            CommandResult check = await Command.RunAsync("qemu-img", ["check", file]);
            if (!records.IsWhole || records.Last < record || check.ExitCode != 0)
            {
                wrong++;
                Console.WriteLine($"WRONG: {file} has {records}, the guest had written {record}; {check.Stdout}{check.Stderr}");
            }
        }

        // The copies report to the same namespace.
        string guest = $"failed writes of the guest {watch.FailedWrites}, ended connections {watch.EndedConnections}";
        wrong += await BootAsync(lab, vm, [made[0], made[made.Count / 2], made[^1]]);
        Console.WriteLine($"{count} backups while the guest writes, {wrong} wrong; {guest}; median (least to most)");
        (await lab.Node.KctlAsync(["stop", "vm", vm.Name], _limit)).OrThrow();
        for (int i = 0; i < Math.Max(1, count / Chain); i++)
        {
            string copy = Path.Combine(lab.Directory, "copy.qcow2");
            long begun = Stopwatch.GetTimestamp();
            (await Command.RunAsync("qemu-img", ["convert", "-f", "raw", "-O", "qcow2", Path.Combine(lab.Node.VmDirectory, "vms", vm.Name, "disk0.raw"), copy])).OrThrow();
            convert.Add(Stopwatch.GetElapsedTime(begun), new FileInfo(copy).Length, 0);
        }

        foreach (Kind kind in (Kind[])[alone, whole, changes, convert])
        {
            Console.WriteLine(kind);
        }

        await vm.DeleteAsync();
        return wrong;
    }

    /// <summary>Starts copies of the VM from backups.</summary>
    private static async Task<int> BootAsync(VmLab lab, TestVm vm, IReadOnlyList<(string File, long Record)> backups)
    {
        int wrong = 0;
        foreach ((string file, long record) in backups)
        {
            (await lab.Node.KctlAsync(["restore", "vm", vm.Name, "--from", file, "--as", "copy"], _limit)).OrThrow();
            var copy = new TestVm(lab.Node, vm.Created with { Vm = vm.Created.Vm with { Name = "copy" } });
            copy = copy with { Created = copy.Created with { Vm = await copy.SummaryAsync() } };
            await copy.ServesAsync(lab.Guest, _limit);
            string[] said = (await copy.GetAsync(lab.Guest, "cgi-bin/observe", TimeSpan.FromSeconds(30))).OrThrow().Stdout.Split(' ', '\n');
            if (said[3] != "whole" || long.Parse(said[2], System.Globalization.CultureInfo.InvariantCulture) < record)
            {
                wrong++;
                Console.WriteLine($"WRONG: a VM from {file} finds record {said[2]} ({said[3]}), the guest had written {record}");
            }

            await copy.DeleteAsync();
        }

        return wrong;
    }
}
