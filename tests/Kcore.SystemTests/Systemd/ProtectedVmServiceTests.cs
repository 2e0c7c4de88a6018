using System.Security.Cryptography;
using System.Text.Json;
using Kcore.Contracts;
using Kcore.SystemTests.Vms;
using Kcore.TestKit;
using Kcore.TestKit.Processes;
using Kcore.TestKit.Vms;

namespace Kcore.SystemTests.Systemd;

/// <summary>systemd ends a protected VM whose daemon does not work, and no host starts it without the cluster's log.</summary>
public sealed class ProtectedVmServiceTests(ITestOutputHelper output)
{
    private const string Vm = "db-01";

    /// <summary>Drops everything that comes from other hosts.</summary>
    /// <summary>Kcore does not evaluate the length of a packet, so it does not open its ports in this chain.</summary>
    private const string Silence = """
        nft add table inet silence
        nft add chain inet silence in '{ type filter hook prerouting priority -400; }'
        nft add rule inet silence in iifname eth0 meta length gt 0 drop
        """;

    /// <summary>Longer than a VM may run without an answer of the log.</summary>
    private static readonly TimeSpan _long = TimeSpan.FromSeconds(20);
    private static readonly TimeSpan _timeout = TimeSpan.FromMinutes(3);

    /// <summary>A daemon that hangs for longer than the takeover takes. Otherwise, systemd may start it again before that.</summary>
    private const string NoWatchdog = "mkdir -p /run/systemd/system/kcored.service.d; printf '[Service]\\nWatchdogSec=0\\n' > /run/systemd/system/kcored.service.d/patient.conf; systemctl daemon-reload";

    [Fact]
    public async Task A_hanging_daemon_a_stopped_one_and_a_power_cut_of_all_hosts_never_let_the_VM_run_twice()
    {
        Skip.For(SystemdLan.WhyNot());
        RequiresVms.Hypervisor();
        await using SystemdLan lan = await SystemdLan.BootAsync(3, losesUnflushed: true);
        try
        {
            string key = Convert.ToHexStringLower(RandomNumberGenerator.GetBytes(32)) + "\n";
            await Task.WhenAll(lan.Hosts.Select(async host =>
            {
                await HypervisorFiles.InstallAsync(host);
                await InstalledCluster.InstallAsync(host, PackageFile.Find(), key);

                // The files of the test are no part of what it examines.
                await host.RunAsync("sync");
            }));
            SystemdHost first = lan.Hosts[0];
            BootSector.WriteImage(first.PathOf("/root/sector.raw"));
            await Until.SeenAsync(_timeout, "three voters", async () =>
                JsonSerializer.Deserialize((await first.TryAsync("kctl", "status", "-o", "json")).Stdout, ApiJson.Default.StatusReport) is { Consensus.Voters.Length: 3 } ? null : "not yet");
            await first.RunAsync("kctl", "create", "network", "private", "--type", "vxlan", "--gateway-ip", "10.250.0.1", "--wait");
            (await first.TryAsync(["kctl", .. TestVm.CreateWords(Vm, "private", "/root/sector.raw", "--protect")], _timeout)).OrThrow();

            // The daemon stops by itself, for example for an upgrade. The VM needs neither the daemon nor its copy.
            SystemdHost host = await CompleteAsync(lan);
            string process = await ProcessAsync(host);
            await host.RunAsync("systemctl", "stop", "kcored");
            await Task.Delay(_long);
            Assert.Equal(process, await ProcessAsync(host));
            await host.RunAsync("sh", "-euc", NoWatchdog);
            await host.RunAsync("systemctl", "start", "kcored");

            // The network fails. The VM stands still, and is not killed.
            Assert.Equal(host, await CompleteAsync(lan));
            await Task.WhenAll(lan.Hosts.Select(h => h.RunAsync("sh", "-euc", Silence)));
            await Task.Delay(_long);
            await Task.WhenAll(lan.Hosts.Select(h => h.RunAsync("nft", "delete", "table", "inet", "silence")));

            // The daemon hangs. systemd kills the VM, and starts it again with a paused guest. Another host runs it.
            Assert.Equal(host, await CompleteAsync(lan));
            Assert.Equal(process, await ProcessAsync(host));
            await host.RunAsync("systemctl", "kill", "--signal=STOP", "kcored");
            SystemdHost next = await RunsOnceAsync([.. lan.Hosts.Where(h => h != host)]);
            await host.RunAsync("systemctl", "kill", "--signal=CONT", "kcored");
            Assert.Equal(next, await RunsOnceAsync(lan.Hosts));

            // All hosts lose their power. The one with the VM returns last.
            Assert.Equal(next, await CompleteAsync(lan));
            await Task.WhenAll(lan.Hosts.Select(h => h.PowerOffAsync()));
            foreach (SystemdHost dark in lan.Hosts.OrderBy(h => h == next))
            {
                await dark.PowerOnAsync(_timeout);
            }

            await RunsOnceAsync(lan.Hosts);
            await CompleteAsync(lan);
        }
        catch
        {
            foreach (SystemdHost host in lan.Hosts)
            {
                output.WriteLine(await host.JournalAsync("kcored"));
                output.WriteLine(await host.JournalAsync($"kcore-vm-{Vm}"));
            }

            throw;
        }
    }

    private static async Task<string> ProcessAsync(SystemdHost host) => (await host.RunAsync("systemctl", "show", "--value", "--property=MainPID", $"kcore-vm-{Vm}")).Trim();

    /// <summary>Waits until the VM runs on one of these hosts only.</summary>
    private static async Task<SystemdHost> RunsOnceAsync(IReadOnlyList<SystemdHost> hosts)
    {
        SystemdHost? found = null;
        await Until.SeenAsync(_timeout, "the VM runs on one host", async () =>
        {
            string[] processes = await Task.WhenAll(hosts.Select(ProcessAsync));
            CommandResult[] answers = await Task.WhenAll(hosts.Select(h => h.TryAsync("kctl", "describe", "vm", Vm, "-o", "json")));
            if (processes.Count(p => p != "0") != 1 || answers[0].ExitCode != 0 || Read(answers[0]) is not { Summary.State: "Running" } vm)
            {
                return $"processes {string.Join(", ", processes)}: {answers[0].Stdout}{answers[0].Stderr}";
            }

            found = hosts.Where((_, i) => processes[i] != "0").Single();
            return found.Name == vm.Summary.Node ? null : $"it is listed on {vm.Summary.Node}";
        });
        return found!;
    }

    /// <summary>Waits until the copy counts.</summary>
    /// <returns>The host of the VM.</returns>
    private static async Task<SystemdHost> CompleteAsync(SystemdLan lan)
    {
        VmDetail? vm = null;
        await Until.SeenAsync(_timeout, "the copy is complete", async () =>
        {
            CommandResult answer = await lan.Hosts[0].TryAsync("kctl", "describe", "vm", Vm, "-o", "json");
            vm = answer.ExitCode == 0 ? Read(answer) : null;
            return vm is { Copy.IsComplete: true, Summary.State: "Running" } ? null : answer.ToString();
        });
        return lan.Hosts.Single(h => h.Name == vm!.Summary.Node);
    }

    private static VmDetail? Read(CommandResult answer) => JsonSerializer.Deserialize(answer.Stdout, ApiJson.Default.VmDetail);
}
