using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Vms;

namespace Kcore.SystemTests.Vms;

/// <summary>A snapshot of a VM with a data disk, whose content the guest sees afterwards.</summary>
public sealed class SeveralDisksTests(VmNodes nodes, ITestOutputHelper output) : VmTest(nodes, output)
{
    private static readonly TimeSpan Timeout = Until.Timeout;

    [Fact]
    public async Task A_snapshot_moves_with_its_VM_and_a_roll_back_returns_all_disks()
    {
        await ReadyAsync();
        LanNode node = Nodes.B;
        TestVm vm = await TestVm.CreateAsync(node, "several", VmNodes.Network, Nodes.Image);
        await vm.ServesAsync(Nodes.Guest, VmTimes.Boot);
        (await node.KctlAsync("attach", "disk", vm.Name, "--size", "64M", "--name", "data")).OrThrow();
        await SeesAsync(vm, "data=first", "64 MiB: first");

        (await Nodes.A.KctlAsync("snapshot", "vm", vm.Name, "--name", "one")).OrThrow();
        await SeesAsync(vm, "data=second", "64 MiB: second");

        // The snapshot moves with all its disks, while the VM runs and while it is off. Nothing stays on the other node.
        (await node.KctlAsync(["move", "vm", vm.Name, "--to", Nodes.C.Name], VmTimes.Boot)).OrThrow();
        (await node.KctlAsync("stop", "vm", vm.Name, "--force")).OrThrow();
        (await node.KctlAsync(["move", "vm", vm.Name, "--to", node.Name], VmTimes.Boot)).OrThrow();
        await Until.SeenAsync("the files are gone", () => Task.FromResult(Directory.Exists(Path.Combine(Nodes.C.VmDirectory, "vms", vm.Name)) ? "no" : null));

        (await Nodes.A.KctlAsync("rollback", "vm", $"{vm.Name}/one")).OrThrow();
        (await node.KctlAsync("start", "vm", vm.Name)).OrThrow();
        await vm.ServesAsync(Nodes.Guest, VmTimes.Boot);
        await SeesAsync(vm, "data", "64 MiB: first");

        await vm.DeleteAsync();
        (await node.KctlAsync("delete", "disk", $"{vm.Name}-data")).OrThrow();
    }

    /// <summary>Waits until the guest answers a question about its disk in the expected way.</summary>
    private Task SeesAsync(TestVm vm, string question, string expected) => Until.SeenAsync(Timeout, $"{question}: {expected}", async () =>
        (await vm.GetAsync(Nodes.Guest, "cgi-bin/disk?" + question, TimeSpan.FromSeconds(10))).Stdout.Trim() is var said && said == expected ? null : said);
}
