using System.Net.Sockets;
using System.Text.Json;
using Kcore.Contracts;
using Kcore.TestKit;
using Kcore.TestKit.Processes;
using Kcore.TestKit.Vms;

namespace Kcore.SystemTests.Systemd;

/// <summary>Checks the table "When the host, the daemon or a unit stops" of docs/reference/vms.md, with a plain and a protected VM on one host.</summary>
public sealed class VmShutdownTests(VmHosts cluster, ITestOutputHelper output) : HostsTest(cluster), IClassFixture<VmHosts>
{
    private const string Plain = "web-01";
    private const string Protected = "db-01";
    private const string Slow = "win-01";

    private static readonly string[] Both = [Plain, Protected];
    private static readonly string[] Units = [.. Both.Select(UnitOf)];
    private static readonly TimeSpan Timeout = TimeSpan.FromMinutes(5);

    /// <summary>Longer than another host waits before it takes a protected VM over.</summary>
    private static readonly TimeSpan Takeover = TimeSpan.FromSeconds(25);

    private SystemdHost Host => Cluster.Hosts[0];

    /// <summary>One test for all steps, because booting the hosts and their VMs takes most of the time.</summary>
    [Trait("Category", "slow")]
    [Fact]
    public async Task Only_the_user_or_the_guest_stops_a_VM_for_good()
    {
        await CreateAsync();
        try
        {
            await DaemonRestartsAsync();
            await UnitsStopAsync();
            await HostShutsDownAsync();
            await GuestPowersOffWithoutDaemonAsync();
            await TimeoutFollowsVmAsync();
            await HostWaitsForSlowGuestAsync();
        }
        catch
        {
            foreach (string unit in Units.Append("kcored"))
            {
                output.WriteLine(await Host.JournalAsync(unit));
            }

            throw;
        }
    }

    private async Task CreateAsync()
    {
        BootSector.WriteImage(Host.PathOf("/root/sector.raw"));
        await Until.SeenAsync(Timeout, "three voters", async () =>
            await Host.TryAsync("kctl", "status", "-o", "json") is var status
            && JsonSerializer.Deserialize(status.Stdout, ApiJson.Default.StatusReport) is { Consensus.Voters.Length: 3 } ? null : status.ToString());
        await RunAsync("kctl", "create", "network", "private", "--type", "vxlan", "--gateway-ip", "10.250.0.1", "--wait");
        string[] small = ["--network", "private", "--image", "/root/sector.raw", "--cpus", "1", "--memory", "192", "--disk", "1", "--firmware", "bios"];
        await RunAsync(["kctl", "create", "vm", Plain, .. small]);
        await RunAsync(["kctl", "create", "vm", Protected, "--protect", .. small]);
        await RunAgainAsync(boots: 1, Both);
    }

    private async Task DaemonRestartsAsync()
    {
        string processes = await ProcessesAsync(Host, Units);
        foreach (string[] command in (string[][])[["systemctl", "restart", "kcored"], ["dpkg", "--install", InstalledCluster.PackageInHost]])
        {
            await RunAsync(command);
            await RunAgainAsync(boots: 1, Both);
            Assert.Equal(processes, await ProcessesAsync(Host, Units));
        }
    }

    private async Task UnitsStopAsync()
    {
        await RunAsync(["systemctl", "stop", .. Units]);
        await StoppedOnHostAsync();
        Host.Crashes.Plan("9/KILL");
        await RunAsync("systemctl", "kill", "--kill-who=main", "--signal=KILL", "kcored");
        await StoppedOnHostAsync();
        await RunAsync("systemctl", "start", UnitOf(Protected));
        await RunAsync("kctl", "start", "vm", Plain);
        await RunAgainAsync(boots: 2, Both);

        Task StoppedOnHostAsync() => Task.WhenAll(Both.Select(vm =>
            SeenAsync(vm, "stopped by its unit", v => v.Summary is { State: "Stopped", Reason: "its unit was stopped on the host" })));
    }

    private async Task HostShutsDownAsync()
    {
        await Host.ShutDownAsync("reboot", Timeout);
        await Host.PowerOnAsync(Timeout);
        await RunAgainAsync(boots: 3, Both);

        await Host.ShutDownAsync("poweroff", Timeout);
        await Task.Delay(Takeover);
        foreach (SystemdHost other in Cluster.Hosts.Skip(1))
        {
            Assert.Equal("0\n", await ProcessesAsync(other, UnitOf(Protected)));
        }

        await Host.PowerOnAsync(Timeout);
        await RunAgainAsync(boots: 4, Both);
    }

    /// <summary>The daemon observes neither the end of the plain guest nor the stop of the protected VM's unit.</summary>
    private async Task GuestPowersOffWithoutDaemonAsync()
    {
        await RunAsync("systemctl", "stop", "kcored");
        using (var console = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified))
        {
            await console.ConnectAsync(new UnixDomainSocketEndPoint(Host.PathOf($"/run/kcore-vm/{Plain}/console")));

            // Any key makes this guest switch itself off.
            await console.SendAsync("x"u8.ToArray());
            await Until.SeenAsync(Timeout, "the guest is off", async () =>
                (await Host.TryAsync("systemctl", "is-active", UnitOf(Plain))).Stdout is var state && state == "inactive\n" ? null : state);
        }

        await Host.ShutDownAsync("reboot", Timeout);
        await Host.PowerOnAsync(Timeout);
        await RunAgainAsync(boots: 5, Protected);
        await SeenAsync(Plain, "off", v => v.Summary is { State: "Stopped", Reason: null });
        await RunAsync("kctl", "start", "vm", Plain);
        await SeenAsync(Plain, "running", v => v.Summary.State == "Running");
    }

    private async Task TimeoutFollowsVmAsync()
    {
        SystemdHost first = Cluster.Hosts[1], second = Cluster.Hosts[2];
        BootSector.WriteImage(first.PathOf("/root/deaf.raw"), BootSector.WaitsForKey);
        await first.RunAsync(["kctl", .. TestVm.CreateWords(Slow, "private", "/root/deaf.raw", "--firmware", "bios")]);
        await RunAsync("kctl", "set", "vm", Slow, "--shutdown-timeout", "7s");
        await HasTimeoutAsync(first, "7s");
        await RunAsync("kctl", "move", "vm", Slow, "--to", second.Name);
        await HasTimeoutAsync(second, "7s");
        await RunAsync("kctl", "set", "vm", Slow, "--copy-on", Host.Name);
        await SeenAsync(Slow, "protected", v => v.Copy is { IsComplete: true });
        await RunAsync("kctl", "failover", "vm", Slow);
        await HasTimeoutAsync(Host, "7s");
    }

    /// <summary>The guest ignores the power button for longer than the default, and than the timeout with which it has started.</summary>
    private async Task HostWaitsForSlowGuestAsync()
    {
        await SeenAsync(Slow, "protected", v => v.Copy is { IsComplete: true });
        await RunAsync("kctl", "set", "vm", Slow, "--shutdown-timeout", "20m");
        await HasTimeoutAsync(Host, "20min");
        string process = Host.PathOf($"/proc/{(await ProcessesAsync(Host, UnitOf(Slow))).Trim()}");

        await Host.TryAsync("systemctl", "poweroff");
        await Task.Delay(TimeSpan.FromSeconds(StopVmRequest.UsualSeconds + 10));
        Assert.True(Directory.Exists(process), "the host has not waited for its guest");

        // A key makes the guest switch itself off. The shutdown may end the command before it exits.
        await Host.TryAsync("sh", "-c", $"echo | kctl console vm {Slow}");
        await Host.EndedAsync(Timeout);
        await Host.PowerOnAsync(Timeout);
        await HasTimeoutAsync(Host, "20min");
    }

    private async Task HasTimeoutAsync(SystemdHost host, string timeout)
    {
        await SeenAsync(Slow, $"running on {host.Name}", v => v.Summary.State == "Running" && v.Summary.Node == host.Name);
        Assert.Equal($"{timeout}\n", await host.RunAsync("systemctl", "show", "--value", "--property=TimeoutStopUSec", UnitOf(Slow)));
    }

    /// <summary>Waits until VMs run on their host, and the protected one has its copy. Each earlier guest must have obeyed the power button.</summary>
    private async Task RunAgainAsync(int boots, params string[] vms)
    {
        foreach (string vm in vms)
        {
            await SeenAsync(vm, "running", v =>
                v.Summary.State == "Running" && v.Summary.Node == Host.Name && (vm == Plain || v.Copy is { IsComplete: true }));
            string[] lines = [];
            await Until.SeenAsync(Timeout, $"{vm} has booted {boots} times", async () =>
            {
                lines = (await RunAsync("cat", $"/var/lib/kcore-vm/vms/{vm}/console.log")).Split('\n');
                return lines.Count(l => l.Contains(TestVm.ReadyLine, StringComparison.Ordinal)) == boots ? null : string.Join('\n', lines);
            });
            if (lines.Count(l => l.Contains(TestVm.ButtonLine, StringComparison.Ordinal)) < boots - 1)
            {
                Assert.Fail($"{vm} has ended without its power button before boot {boots}. {await Host.JournalAsync(UnitOf(vm))}");
            }
        }
    }

    private Task<TimeSpan> SeenAsync(string vm, string what, Func<VmDetail, bool> isSeen) => Until.SeenAsync(Timeout, $"{vm} is {what}", async () =>
    {
        CommandResult answer = await Host.TryAsync("kctl", "describe", "vm", vm, "-o", "json");
        return answer.ExitCode == 0 && isSeen(JsonSerializer.Deserialize(answer.Stdout, ApiJson.Default.VmDetail)!) ? null : answer.ToString();
    });

    private async Task<string> RunAsync(params string[] command) => (await Host.TryAsync(command, Timeout)).OrThrow().Stdout;

    private static Task<string> ProcessesAsync(SystemdHost host, params string[] units) =>
        host.RunAsync(["systemctl", "show", "--value", "--property=MainPID", .. units]);

    private static string UnitOf(string vm) => $"kcore-vm-{vm}";
}
