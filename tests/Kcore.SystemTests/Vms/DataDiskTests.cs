using Kcore.Contracts;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;
using Kcore.TestKit.Vms;

namespace Kcore.SystemTests.Vms;

/// <summary>Guests that get disks, write to them, move with them and lose them.</summary>
public sealed class DataDiskTests(VmNodes nodes, ITestOutputHelper output) : VmTest(nodes, output)
{
    private static readonly TimeSpan Timeout = Until.Timeout;
    private static readonly TimeSpan MoveTimeout = TimeSpan.FromMinutes(3);

    [Fact]
    public async Task A_running_guest_gets_a_disk_which_outlives_the_daemon_and_the_VM()
    {
        await ReadyAsync();

        // The first command goes to a node that does not have the VM.
        LanNode node = Nodes.B;
        TestVm vm = await TestVm.CreateAsync(node, "store", VmNodes.Network, Nodes.Image);
        await vm.ServesAsync(Nodes.Guest, VmTimes.Boot);
        using GuestWatch load = await GuestWatch.StartAsync(Nodes.Guest.Namespace, vm.Address);
        Assert.Equal("Attached", await StateAsync(Nodes.A, "attach", "disk", vm.Name, "--size", "1G", "--name", "data"));
        await SeesAsync(vm, "data=written-before", "1024 MiB: written-before");

        Assert.Equal("Attached", await StateAsync(node, "set", "disk", vm.Name, "data", "--size", "2G"));
        await SeesAsync(vm, "data", "2048 MiB: written-before");

        // The daemon ends while it detaches the disk. The next one completes this.
        await KillDuringAsync(node, () => SeesAsync(vm, "data", "no disk"), "detach", "disk", vm.Name, "data");
        DiskInfo? kept = null;
        await Until.SeenAsync(Timeout, "the disk is kept", async () => (kept = (await DisksAsync(node)).SingleOrDefault(d => d is { State: "Kept", Name: "store-data" })) is null ? "it is not" : null);
        await SeesAsync(vm, "data", "no disk");

        // The same while it attaches the disk.
        await KillDuringAsync(
            node,
            () => Until.SeenAsync(Timeout, "the disk has moved", () => Task.FromResult(File.Exists(kept!.Path) ? kept.Path : null)),
            "attach", "disk", vm.Name, "--from", kept!.Name, "--name", "again");
        await SeesAsync(vm, "again", "2048 MiB: written-before");
        await load.ReportsAsync(Timeout);
        Assert.Equal((0, 0), (load.EndedConnections, load.FailedWrites));

        Assert.Contains("store-again", (await node.KctlAsync("delete", "vm", vm.Name, "--force")).OrThrow().Stdout, StringComparison.Ordinal);
        (await Nodes.A.KctlAsync("delete", "disk", "store-again")).OrThrow();
        Assert.DoesNotContain(await DisksAsync(node), d => d.Name == "store-again");
    }

    [Trait("Category", "slow")]
    [Fact]
    public async Task All_disks_of_a_VM_move_with_it_while_it_is_off_and_while_it_runs()
    {
        await ReadyAsync();

        // Only one of the two nodes has this storage.
        string fast = Directory.CreateDirectory(Path.Combine(Nodes.B.Directory, "fast")).FullName, daemon = Path.Combine(Nodes.B.Directory, "kcored-with-storage");
        Executable.Write(daemon, $"#!/bin/sh\nexport KCORE_STORAGE__FAST={fast}\nexec {Binaries.Daemon} \"$@\"\n");
        await RestartAsync(Nodes.B, VmNodes.BiosSettings with { Program = daemon });
        try
        {
            TestVm vm = await TestVm.CreateAsync(Nodes.B, "carrier", VmNodes.Network, Nodes.Image);
            await vm.ServesAsync(Nodes.Guest, VmTimes.Boot);
            Assert.Equal("Attached", await StateAsync(Nodes.A, "attach", "disk", vm.Name, "--size", "1G", "--name", "data"));
            Assert.Equal("Attached", await StateAsync(Nodes.A, "attach", "disk", vm.Name, "--size", "2G", "--name", "log", "--storage", "fast"));
            Assert.Equal("Attached", await StateAsync(Nodes.A, "attach", "disk", vm.Name, "--size", "1G", "--name", "old"));
            await StateAsync(Nodes.A, "detach", "disk", vm.Name, "old");
            await Until.SeenAsync(Timeout, "the disk is kept", async () => (await DisksAsync(Nodes.A)).Any(d => d is { State: "Kept", Name: "carrier-old" }) ? null : "it is not");
            await SeesAsync(vm, "data=one", "1024 MiB: one");
            await SeesAsync(vm, "log=two", "2048 MiB: two");

            KctlResult offline = (await Nodes.A.KctlAsync(["move", "vm", vm.Name, "--to", Nodes.C.Name, "--offline"], MoveTimeout)).OrThrow();
            Output.WriteLine(offline.ToString());
            Assert.Contains($"node {Nodes.C.Name} has no storage 'fast'", offline.Stderr, StringComparison.Ordinal);
            Assert.Contains($"detached disks stay on node {Nodes.B.Name}: carrier-old", offline.Stderr, StringComparison.Ordinal);
            await vm.ServesAsync(Nodes.Guest, VmTimes.Boot);
            await SeesAsync(vm, "data", "1024 MiB: one");
            await SeesAsync(vm, "log", "2048 MiB: two");
            AssertNothingOf(vm, Nodes.B.VmDirectory, fast);

            // QEMU got the first two disks at its start, and gets this one while it runs.
            Assert.Equal("Attached", await StateAsync(Nodes.A, "attach", "disk", vm.Name, "--size", "1G", "--name", "late"));
            await SeesAsync(vm, "late=five", "1024 MiB: five");
            await SeesAsync(vm, "data=three", "1024 MiB: three");
            using (GuestWatch watch = await GuestWatch.StartAsync(Nodes.Guest.Namespace, vm.Address))
            {
                string boot = (await watch.AskAsync()).BootId;
                Output.WriteLine((await Nodes.A.KctlAsync(["move", "vm", vm.Name, "--to", Nodes.B.Name], MoveTimeout)).OrThrow().ToString());
                await DetachAndAttachAsync(vm, "late", "1024 MiB: five");
                await watch.ReportsAsync(MoveTimeout);
                Assert.Equal(boot, (await watch.AskAsync()).BootId);
                Assert.Equal((0, 0), (watch.EndedConnections, watch.FailedWrites));
            }

            AssertNothingOf(vm, Nodes.C.VmDirectory);
            Assert.Equal(["/data", "/disk0", "/late", "fast/log"], (await DisksAsync(Nodes.A)).Where(d => d.Vm == vm.Name).Select(d => $"{d.StorageName}/{d.Name}").Order(StringComparer.Ordinal));
            await SeesAsync(vm, "log=four", "2048 MiB: four");

            // After a restart, the guest reads the disks again instead of its memory.
            (await Nodes.A.KctlAsync("restart", "vm", vm.Name, "--force")).OrThrow();
            await vm.ServesAsync(Nodes.Guest, VmTimes.Boot);
            await SeesAsync(vm, "data", "1024 MiB: three");
            await SeesAsync(vm, "late", "1024 MiB: five");
            await SeesAsync(vm, "log", "2048 MiB: four");
            await DetachAndAttachAsync(vm, "data", "1024 MiB: three");

            (await Nodes.A.KctlAsync("delete", "vm", vm.Name, "--force")).OrThrow();
            foreach (DiskInfo kept in (await DisksAsync(Nodes.A)).Where(d => d.Vm is null))
            {
                (await Nodes.A.KctlAsync("delete", "disk", kept.Name)).OrThrow();
            }
        }
        finally
        {
            await RestartAsync(Nodes.B, VmNodes.BiosSettings);
        }
    }

    /// <summary>Kills the daemon as soon as a command has had an effect, and starts it again.</summary>
    private static async Task KillDuringAsync(LanNode node, Func<Task> hasEffect, params string[] command)
    {
        Task<KctlResult> running = node.KctlAsync(command);
        await Task.WhenAny(running, hasEffect());
        await node.KillAsync();
        await running;
        node.Start(node.Settings);
        await node.AnswersAsync();
    }

    private async Task DetachAndAttachAsync(TestVm vm, string disk, string content)
    {
        string kept = $"{vm.Name}-{disk}";
        await StateAsync(Nodes.A, "detach", "disk", vm.Name, disk);
        await Until.SeenAsync(Timeout, "the disk is kept", async () => (await DisksAsync(Nodes.A)).Any(d => d.State == "Kept" && d.Name == kept) ? null : "it is not");
        await SeesAsync(vm, disk, "no disk");
        Assert.Equal("Attached", await StateAsync(Nodes.A, "attach", "disk", vm.Name, "--from", kept, "--name", disk));
        await SeesAsync(vm, disk, content);
    }

    private static void AssertNothingOf(TestVm vm, params string[] directories) =>
        Assert.All(directories, d => Assert.False(Directory.Exists(Path.Combine(d, "vms", vm.Name)), d));

    private async Task RestartAsync(LanNode node, DaemonSettings settings)
    {
        await node.TerminateAsync();
        node.Start(settings);
        await NodeLan.OneClusterAsync(Nodes.Lan.Nodes, Timeout);
    }

    private static async Task<string> StateAsync(LanNode node, params string[] command) => (await node.KctlAsync([.. command, "-o", "json"])).OrThrow().Read(ApiJson.Default.DiskInfo).State;

    private static async Task<DiskInfo[]> DisksAsync(LanNode node) => [.. (await node.KctlAsync("get", "disks", "-o", "json")).OrThrow().Read(ApiJson.Default.DiskReport).Disks];

    /// <summary>Waits until the guest answers a question about its disk in the expected way.</summary>
    private Task SeesAsync(TestVm vm, string question, string expected) => Until.SeenAsync(Timeout, $"{question}: {expected}", async () =>
        (await vm.GetAsync(Nodes.Guest, "cgi-bin/disk?" + question, TimeSpan.FromSeconds(10))).Stdout.Trim() is var said && said == expected ? null : said);
}
