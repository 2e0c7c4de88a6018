using System.Diagnostics;
using Kcore.Contracts;
using Kcore.TestKit;
using Kcore.TestKit.Faults;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;
using Kcore.TestKit.Vms;

namespace Kcore.Bench.Vms;

/// <summary>
/// The workload of tests/Kcore.VmSimulation with real daemons, kctl and QEMU. Each round has several commands at once, and mostly a fault. Afterwards every
/// VM must run once, and its disk, its copy and its backup must have every flushed write.
/// </summary>
internal sealed class Storm(NodeLan lan, List<PowerCutHost> hosts, Random random)
{
    private const string Network = "storm";
    private const int RoundsOfOneVm = 8;
    private static readonly TimeSpan Limit = TimeSpan.FromMinutes(4);

    private readonly List<StormGuest> _guests = [];
    private readonly SortedDictionary<string, int> _counts = new(StringComparer.Ordinal);
    private readonly long _begun = Stopwatch.GetTimestamp();
    private int _round;

    /// <returns>Whether no promise was broken.</returns>
    public static async Task<bool> RunAsync(TimeSpan duration, int seed)
    {
        await using PowerCutSite site = await PowerCutSite.StartAsync(3, Binaries.Daemon);
        try
        {
            await new Storm(site.Lan, [.. site.Hosts], new Random(seed)).RunAsync(duration);
            return true;
        }
        catch (Exception e)
        {
            Console.WriteLine(site.LogTails(40));
            Console.WriteLine($"VIOLATION: {e}");
            return false;
        }
    }

    private async Task RunAsync(TimeSpan duration)
    {
        await DemandAsync($"create network {Network} --type vxlan --gateway-ip 10.92.0.1 --wait");
        Directory.CreateDirectory(Path.Combine(lan.Directory, "backups"));
        string image = BootSector.WriteImage(Path.Combine(lan.Directory, "guest.raw"), BootSector.WritesRecords(ticks: 3));
        for (; Stopwatch.GetElapsedTime(_begun) < duration; _round++)
        {
            if (_round % RoundsOfOneVm == 0)
            {
                await (_guests.Count == 2 ? RetireAsync(_guests[0]) : Task.CompletedTask);
                _guests.Add(new StormGuest($"vm{_round}"));
                await DemandAsync($"create vm vm{_round} --network {Network} --image {image} --firmware bios --cpus 1 --memory 160M --disk 17M --protect");
                await SettleAsync(_guests[^1]);
            }

            List<Task> work = [.. _guests.SelectMany(guest => Enumerable.Range(0, 2).Select(_ => CommandAsync(guest.Name))), FaultAsync(Pick([.. hosts]))];
            for (Task all = Task.WhenAll(work); await Task.WhenAny(all, Task.Delay(200)) != all;)
            {
                ReadConsoles();
            }

            await Task.WhenAll(work);
            lan.ThrowIfCrashed();
            foreach (StormGuest guest in _guests)
            {
                await SettleAsync(guest);
            }
        }

        _guests.ForEach(guest => Count("flushed writes", guest.Reported));
        Say($"{_round} rounds without a violation: {string.Join(", ", _counts.Select(count => $"{count.Value} {count.Key}"))}");
    }

    private async Task CommandAsync(string vm)
    {
        (string node, string other, string name) = (Pick([.. hosts]).Node.Name, Pick([.. hosts]).Node.Name, Pick("a", "b"));
        string commands = Pick(
            $"move vm {vm} --to {node}", $"move vm {vm} --to {other}", $"move vm {vm} --to {node} --offline",
            $"move vm {vm} --to {node} --bandwidth 1M --timeout 2", $"node drain {node} --move", $"stop vm {vm}", $"restart vm {vm} --force",
            $"set vm {vm} --protect true", $"set vm {vm} --protect true --copy-on {node}", $"set vm {vm} --protect false", $"failover vm {vm}",
            $"delete snapshot {vm}/{name};snapshot vm {vm} --name {name}", $"backup vm {vm} --to {lan.Directory}/backups --new",
            $"attach disk {vm} --size 1M --name {name};set disk {vm} {name} --size 2M", $"stop vm {vm};detach disk {vm} {name}",
            $"set vm {vm} --disk {18 + (_round % (2 * RoundsOfOneVm))}M");
        await Task.Delay(random.Next(3000));
        foreach (string command in commands.Split(';'))
        {
            await TryAsync(command);
        }
    }

    private async Task FaultAsync(PowerCutHost host)
    {
        string fault = Pick("no fault", "power cut", "power cut", "power cut", "crash", "stopped daemon", "hang", "split", "killed hypervisor", "full disk");
        (TimeSpan lasts, string vm) = (TimeSpan.FromSeconds(Pick(1, 1, 4, 12, 30)), Pick([.. _guests]).Name);
        await Task.Delay(random.Next(5000));
        Say($"{host.Node.Name}: {fault} for {lasts.TotalSeconds} s");
        Count(fault);
        await (fault is "power cut" or "split" ? lan.PartitionAsync(host.Node) : Task.CompletedTask);
        switch (fault)
        {
            case "power cut":
                await host.CutPowerAsync(ReadConsoles);
                break;
            case "crash" or "stopped daemon":
                await (fault == "crash" ? host.Node.KillAsync() : host.Node.TerminateAsync());
                break;
            case "hang":
                host.Node.Pause();
                break;
            case "killed hypervisor":
                await Command.RunAsync("kill", ["-KILL", .. (await host.Node.HypervisorsAsync(vm)).Select(pid => $"{pid}")]);
                return;
            case "full disk":
                host.Disk.Fill();
                break;
            case "no fault":
                return;
        }

        await Task.Delay(lasts);
        host.Disk.Free();
        await lan.HealAsync();
        if (!host.Node.IsRunning)
        {
            host.Node.Start();
        }

        host.Node.Resume();
        await NodeLan.OneClusterAsync(lan.Nodes, Limit);
    }

    /// <summary>Waits until a VM writes again and has its protection back. Then compares its disk and its copy with its records.</summary>
    private async Task<PowerCutHost> SettleAsync(StormGuest guest)
    {
        await Task.WhenAll(lan.Nodes.Select(node => node.KctlAsync("node", "drain", node.Name, "--undo")));
        ReadConsoles();
        (int before, VmDetail vm) = (guest.Last, null!);
        await Until.SeenAsync(Limit, $"{guest.Name} runs once, and is protected if it should be", async () =>
        {
            await Task.Delay(300);
            ReadConsoles();
            if (await hosts[0].Node.KctlAsync("describe", "vm", guest.Name, "-o", "json") is var answer && answer.ExitCode != 0)
            {
                return answer.Stderr;
            }

            vm = answer.Read(ApiJson.Default.VmDetail);
            await (vm.DesiredState == "stopped" ? TryAsync($"start vm {guest.Name}") : Task.CompletedTask);
            int hypervisors = (await Task.WhenAll(lan.Nodes.Select(node => node.HypervisorsAsync(guest.Name)))).Sum(pids => pids.Count);
            bool isWell = vm is { DesiredState: "running", Summary.State: "Running", Copy: null or { IsComplete: true } };
            return isWell && hypervisors == 1 && guest.Last > before ? null : $"{hypervisors} hypervisors, record {guest.Last}, {vm.Summary}, {vm.Copy}";
        });
        hosts.FindAll(h => h.Node.Name == vm.Summary.Node || h.Node.Name == vm.Copy?.Node)
            .ForEach(h => guest.Check(h.PathOf(guest.Name, "disk0.raw"), guest.Last));
        return hosts.Single(host => host.Node.Name == vm.Summary.Node);
    }

    /// <summary>Checks the chain of backups of a VM and a roll back, and deletes the VM.</summary>
    private async Task RetireAsync(StormGuest guest)
    {
        (string vm, int last) = (guest.Name, guest.Last);
        await DemandAsync($"backup vm {vm} --to {lan.Directory}/backups --new");
        await DemandAsync($"restore vm {vm} --from {lan.Directory}/backups --as {vm}-copy");
        guest.Check((await hosts[0].Node.VmAsync($"{vm}-copy")).Disks[0].Path, last);
        await DemandAsync($"delete vm {vm}-copy --force");

        await DemandAsync($"snapshot vm {vm} --name last");
        string disk = (await SettleAsync(guest)).PathOf(vm, "disk0.raw");
        await DemandAsync($"stop vm {vm}");
        await DemandAsync($"rollback vm {vm}/last");
        ReadConsoles();
        guest.Check(disk, last);
        guest.RollBack(disk);
        await SettleAsync(guest);

        await DemandAsync($"delete vm {vm} --force");
        Count("flushed writes", guest.Reported);
        _guests.Remove(guest);
    }

    private async Task DemandAsync(string command) => (await TryAsync(command)).OrThrow();

    private async Task<KctlResult> TryAsync(string command)
    {
        string[] words = command.Split(' ');
        KctlResult result = await hosts[0].Node.KctlAsync(words, Limit);
        Say($"{command}: {(result.ExitCode == 0 ? "done" : result.Stderr.Split('\n').FirstOrDefault(l => l.StartsWith("Error", StringComparison.Ordinal)))}");
        Count(result.ExitCode == 0 ? $"{words[0]} {words[1]}" : "refusals");
        return result;
    }

    private void ReadConsoles()
    {
        lock (_guests)
        {
            _guests.ForEach(guest => hosts.ForEach(guest.Read));
        }
    }

    private void Count(string what, int number = 1)
    {
        lock (_counts)
        {
            _counts[what] = _counts.GetValueOrDefault(what) + number;
        }
    }

    private T Pick<T>(params T[] items) => items[random.Next(items.Length)];

    private void Say(string line) => Console.WriteLine($"{Stopwatch.GetElapsedTime(_begun).TotalSeconds,7:0.0} {line}");
}
