using Kcore.Contracts;

namespace Kcore.Daemon.Tests.Vms.Commands;

/// <summary>A boot sector answers no ping, so these VMs wait in vain.</summary>
public sealed class StartOrderCommandTests
{
    [Fact]
    public async Task A_VM_waits_also_after_a_restart_of_the_daemon_until_its_time_is_over()
    {
        await using VmBench bench = await VmBench.StartAsync();
        await bench.CreateAsync("db", "--stopped");
        VmDetail app = await bench.CreateAsync("app", "--after db --after-timeout 1h --cpu-type host");
        Assert.Equal(("db", 3600, "host"), (app.Spec!.After, app.Spec.AfterTimeoutSeconds, app.Spec.CpuType));

        await bench.RestartAsync();
        await bench.RunAsync("stop vm app");
        Assert.Contains("waits until VM 'db' answers", (await bench.RunAsync("start vm app")).Stderr, StringComparison.Ordinal);
        Assert.Empty(bench.Processes());

        await bench.RunAsync("set vm app --after-timeout 1s");
        await bench.IsAsync("app", "Running");
        Assert.Contains("starts although VM db has not answered", (await bench.RunAsync("events")).Stdout, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_cycle_is_refused_and_an_unknown_name_gets_a_warning()
    {
        await using VmBench bench = await VmBench.StartAsync();
        await bench.CreateAsync("a", "--stopped");
        await bench.CreateAsync("b", "--stopped --after a");
        await bench.CreateAsync("c", "--stopped --after b");

        Assert.Contains("a after c after b after a", (await bench.TryAsync("set vm a --after c")).Stderr, StringComparison.Ordinal);
        Assert.Contains("would wait for itself", (await bench.TryAsync("set vm a --after a")).Stderr, StringComparison.Ordinal);
        Assert.Contains("VM 'd' does not exist", (await bench.RunAsync("set vm a --after d")).Stderr, StringComparison.Ordinal);
        Assert.Contains("would wait for itself", (await bench.TryAsync("rename vm c d")).Stderr, StringComparison.Ordinal);
        await bench.RunAsync("rename vm a e");
        Assert.Equal("e", (await bench.DescribeAsync("b")).Spec!.After);
    }
}
