using Kcore.Contracts;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;
using Kcore.TestKit.Vms;

namespace Kcore.Bench.Upgrade;

/// <summary>A running and a stopped VM that the older version protects.</summary>
internal sealed class ProtectedVms(NodeLan lan, IReadOnlyList<TestVm> vms)
{
    private static readonly TimeSpan Timeout = TimeSpan.FromMinutes(3);

    /// <summary>Protects the first running VM and a new one, which is stopped afterwards.</summary>
    public static async Task<ProtectedVms> CreateAsync(NodeLan lan, string network, RunningVms running)
    {
        TestVm first = running.All.First();
        (await first.Node.KctlAsync("set", "vm", first.Name, "--protect")).OrThrow();
        TestVm stopped = await TestVm.CreateAsync(lan.Nodes[^1], "stopped", network, (await GuestImages.TinyAsync()).Path!, "--protect");
        await Task.WhenAll(CompleteAsync(first), CompleteAsync(stopped));
        (await stopped.Node.KctlAsync("stop", "vm", stopped.Name, "--force")).OrThrow();
        return new ProtectedVms(lan, [first, stopped]);
    }

    /// <summary>Checks that the VMs are protected again on their nodes, and that the copy of the stopped one equals its disk.</summary>
    public async Task CheckAsync(Findings found)
    {
        foreach (TestVm vm in vms)
        {
            await CompleteAsync(vm);
            VmDetail now = await vm.DetailAsync();
            found.Expect(now.Summary.Node == vm.Node.Name, $"{vm.Name} was taken over by {now.Summary.Node}");
            found.Seen.Add($"{vm.Name} ({now.Summary.State}) is protected again, with its copy on {now.Copy!.Node}");
            if (now.Summary.State == "Stopped")
            {
                LanNode[] both = [vm.Node, lan.Nodes.Single(n => n.Name == now.Copy.Node)];
                string[] disks = [.. both.Select(n => Path.Combine(n.VmDirectory, "vms", vm.Name, "disk0.raw"))];
                found.Expect((await Command.RunAsync("cmp", disks)).ExitCode == 0, $"the copy of {vm.Name} differs from its disk");
            }
        }

        string[] kept =
            [.. lan.Nodes.Select(n => Path.Combine(n.VmDirectory, "kept")).Where(Directory.Exists).SelectMany(d => Directory.GetFiles(d, "*.raw"))];
        found.Expect(kept.Length == 0, $"the upgrade has left kept disks: {string.Join(", ", kept)}");
    }

    private static Task<TimeSpan> CompleteAsync(TestVm vm) => Until.SeenAsync(Timeout, $"{vm.Name} is protected", async () =>
        (await vm.DetailAsync()).Copy is var copy && copy is { IsComplete: true } ? null : copy?.ToString() ?? "no protection");
}
