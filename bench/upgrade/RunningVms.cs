using Kcore.Contracts;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;
using Kcore.TestKit.Vms;

namespace Kcore.Bench.Upgrade;

/// <summary>One running VM on each node. The older version creates them, and the current version takes them over.</summary>
internal sealed class RunningVms
{
    private static readonly TimeSpan Boot = TimeSpan.FromMinutes(5);

    private readonly List<(TestVm Vm, string Process)> _vms = [];

    public IEnumerable<TestVm> All => _vms.Select(v => v.Vm);

    /// <summary>Starts the VMs, and waits until their guests answer.</summary>
    public static async Task<RunningVms> StartAsync(NodeLan lan, string network, Guest from)
    {
        RunningVms running = new();
        GuestImage image = await GuestImages.TinyAsync();
        string disk = image.Path ?? throw new InvalidOperationException($"no VMs: {image.MissingBecause}");
        foreach (LanNode node in lan.Nodes)
        {
            TestVm vm = await TestVm.CreateAsync(node, $"vm-{node.Name}", network, disk);
            await vm.ServesAsync(from, Boot);
            running._vms.Add((vm, await ProcessAsync(vm)));
        }

        return running;
    }

    /// <summary>Checks that the VMs noticed nothing of the upgrade, and that the current version can move, stop, start and delete them.</summary>
    public async Task CheckAsync(Guest from, Findings found)
    {
        foreach ((TestVm vm, string process) in _vms)
        {
            VmDetail now = await vm.DetailAsync();
            found.Expect(now is { Summary.State: "Running", Restarts: 0 }, $"{vm.Name} is {now.Summary.State} after {now.Restarts} restarts: {now.Summary.Reason}");
            found.Expect(now.Summary.Address == vm.Address, $"{vm.Name} had {vm.Address} and has {now.Summary.Address}");
            found.Expect(await ProcessAsync(vm) == process, $"{vm.Name} has another process");
            await MoveAsync(vm, from, found);
            (await vm.Node.KctlAsync("stop", "vm", vm.Name)).OrThrow();
            found.Expect((await vm.SummaryAsync()).State == "Stopped", $"{vm.Name} was not stopped");
            (await vm.Node.KctlAsync("start", "vm", vm.Name)).OrThrow();
            await vm.ServesAsync(from, Boot);
            await MoveAsync(vm, from, found);
            await vm.DeleteAsync();
            found.Expect((await ProcessAsync(vm)).Length == 0, $"the process of {vm.Name} is still there after it was deleted");
        }

        found.Seen.Add($"{_vms.Count} VMs kept their process and address, and were moved, stopped, started, moved and deleted");
    }

    /// <summary>Moves a running VM to another node and back.</summary>
    private async Task MoveAsync(TestVm vm, Guest from, Findings found)
    {
        using GuestWatch watch = await GuestWatch.StartAsync(from.Namespace, vm.Address);
        string boot = (await watch.AskAsync()).BootId;
        foreach (LanNode to in (LanNode[])[All.First(v => v.Node != vm.Node).Node, vm.Node])
        {
            (await vm.Node.KctlAsync(["move", "vm", vm.Name, "--to", to.Name], Boot)).OrThrow();
        }

        found.Expect((await watch.AskAsync()).BootId == boot && watch is { EndedConnections: 0, FailedWrites: 0 }, $"{vm.Name} noticed its moves");
    }

    /// <summary>Returns the id of the hypervisor's process. Its command line contains the name of the VM and the directory of the node.</summary>
    private static async Task<string> ProcessAsync(TestVm vm) =>
        (await Command.RunAsync("pgrep", ["-f", $"guest={vm.Name}[, ].*{vm.Node.Directory}"])).Stdout.Trim();
}
