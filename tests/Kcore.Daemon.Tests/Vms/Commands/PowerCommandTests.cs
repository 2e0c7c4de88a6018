using Kcore.Contracts;
using Kcore.Daemon.Vms.Monitors;
using Kcore.Daemon.Vms.Records;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Vms;

namespace Kcore.Daemon.Tests.Vms.Commands;

/// <summary>The commands that create, start, stop and delete a VM.</summary>
public sealed class PowerCommandTests
{
    [Fact]
    public async Task A_VM_is_created_stopped_started_and_deleted_and_leaves_nothing()
    {
        await using VmBench bench = await VmBench.StartAsync();
        VmDetail created = await bench.CreateAsync("web");
        Assert.Equal(("Running", "10.213.77.2"), (created.Summary.State, created.Summary.Address));
        await bench.SaidAsync("web", TestVm.ReadyLine, 1);

        VmReceipt stopped = (await bench.RunAsync("stop vm web -o json")).Read(ApiJson.Default.VmReceipt);
        Assert.Equal(("stopped", "Stopped"), (stopped.Verb, stopped.Vm.State));
        Assert.Empty(stopped.Warnings);
        await bench.SaidAsync("web", TestVm.ButtonLine, 1);
        Assert.Empty(bench.Processes());

        await bench.RunAsync("set vm web --cpus 2");
        await bench.RunAsync("start vm web");
        await bench.SaidAsync("web", TestVm.ReadyLine, 2);
        Assert.Contains("cpus=2", await File.ReadAllTextAsync($"/proc/{Assert.Single(bench.Processes())}/cmdline"), StringComparison.Ordinal);

        Assert.NotEqual(0, (await bench.TryAsync("delete vm web")).ExitCode);
        await bench.RunAsync("delete vm web --force");
        Assert.Empty(bench.Processes());
        Assert.False(Directory.Exists(bench.Directories.Of("web").Directory));
        Assert.Equal("", (await bench.RunAsync("get nics -o name")).Stdout);
    }

    [Fact]
    public async Task A_VM_starts_although_an_earlier_one_with_its_name_was_killed()
    {
        await using VmBench bench = await VmBench.StartAsync();
        for (int i = 0; i < 2; i++)
        {
            Assert.Equal("Running", (await bench.CreateAsync("again")).Summary.State);
            await bench.RunAsync("delete vm again --force");
        }
    }

    [Trait("Category", "long")]
    [Fact]
    public async Task A_VM_that_is_stopped_while_it_boots_shuts_down_by_its_power_button()
    {
        await using VmBench bench = await VmBench.StartAsync();
        Assert.Equal("Stopped", (await bench.CreateAsync("hasty", "--stopped")).Summary.State);
        await bench.RunAsync("start vm hasty");

        Assert.Empty((await bench.RunAsync("stop vm hasty -o json")).Read(ApiJson.Default.VmReceipt).Warnings);

        await bench.SaidAsync("hasty", TestVm.ButtonLine, 1);
    }

    [Fact]
    public async Task A_new_daemon_takes_over_the_running_hypervisor_and_leaves_a_stopped_VM_off()
    {
        await using VmBench bench = await VmBench.StartAsync();
        await bench.CreateAsync("on");
        await bench.CreateAsync("off", "--stopped");
        int hypervisor = Assert.Single(bench.Processes());

        await bench.RestartAsync();

        await bench.IsAsync("on", "Running");
        await bench.IsAsync("off", "Stopped");
        Assert.Equal([hypervisor], bench.Processes());
    }

    [Fact]
    public async Task A_restart_continues_although_the_daemon_ends_before_the_guest_is_off()
    {
        await using VmBench bench = await VmBench.StartAsync();
        (Task<KctlResult> restart, DateTimeOffset? started) = await HoldRestartAsync(bench);

        await bench.RestartAsync();

        Assert.NotEqual(0, (await restart).ExitCode);
        await Until.SeenAsync("the VM runs again", async () =>
        {
            VmDetail now = await bench.DescribeAsync("slow");
            if (now.Summary.State == "Stopping")
            {
                await TypeAsync(bench);
            }

            return now is { Summary.State: "Running", StartedAt: { } since } && since > started ? null : $"{now.Summary.State} since {now.StartedAt}";
        });
    }

    [Fact]
    public async Task A_stop_ends_a_restart()
    {
        await using VmBench bench = await VmBench.StartAsync();
        (Task<KctlResult> restart, _) = await HoldRestartAsync(bench);

        await bench.RunAsync("stop vm slow --force");

        Assert.Contains("was stopped again", (await restart).Stderr, StringComparison.Ordinal);
        Assert.Equal("Stopped", (await bench.DescribeAsync("slow")).Summary.State);
    }

    /// <summary>Begins the restart of a guest that ignores the power button, and ends only after a key was pressed.</summary>
    private static async Task<(Task<KctlResult> Restart, DateTimeOffset? Started)> HoldRestartAsync(VmBench bench)
    {
        BootSector.WriteImage(bench.Image, BootSector.WaitsForKey);
        DateTimeOffset? started = (await bench.CreateAsync("slow")).StartedAt;
        Assert.NotNull(started);
        Task<KctlResult> restart = bench.TryAsync("restart vm slow");
        await bench.IsAsync("slow", "Stopping");
        return (restart, started);
    }

    /// <summary>Presses a key in the guest, unless it has just ended.</summary>
    private static async Task TypeAsync(VmBench bench)
    {
        try
        {
            await using QmpMonitor guest = await QmpMonitor.ConnectAsync(
                bench.Directories.Of("slow").PowerOf(HypervisorKind.QemuTcg), TimeProvider.System, CancellationToken.None);
            await guest.ExecuteAsync("human-monitor-command", new() { ["command-line"] = "sendkey a" }, CancellationToken.None);
        }
        catch (IOException)
        {
            // The next look shows the state.
        }
    }
}
