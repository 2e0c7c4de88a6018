using System.Globalization;
using System.Text.Json;
using Kcore.Contracts;
using Kcore.SystemTests.Vms;
using Kcore.TestKit;
using Kcore.TestKit.Processes;
using Kcore.TestKit.Vms;

namespace Kcore.SystemTests.Systemd;

/// <summary>Three hosts with the package and a hypervisor.</summary>
public sealed class VmHosts : InstalledCluster
{
    private protected override Task LookBeforeAsync(SystemdHost host) => HypervisorFiles.InstallAsync(host);
}

/// <summary>Virtual machines as units of real systemd hosts.</summary>
public sealed class VmServiceTests(VmHosts cluster) : HostsTest(cluster), IClassFixture<VmHosts>
{
    private static readonly TimeSpan Boots = TimeSpan.FromMinutes(2);

    /// <summary>One test with one cluster for all steps, because booting the hosts and their VMs takes most of the time.</summary>
    [Trait("Category", "slow")]
    [Fact]
    public async Task Units_start_in_order_and_VMs_outlive_the_daemon_a_power_failure_and_the_package()
    {
        IReadOnlyList<SystemdHost> hosts = Cluster.Hosts;
        string image = await RequiresVms.TinyAsync();
        await Cluster.AgreeAsync(TimeSpan.FromSeconds(60));
        await hosts[0].RunAsync("kctl", "create", "network", "private", "--type", "vxlan", "--gateway-ip", "10.250.0.1", "--wait");
        VmSummary[] vms = await Task.WhenAll(hosts.Select(host => CreateAsync(host, host == hosts[2] ? image : null)));
        Assert.Equal(hosts.Count, vms.Select(v => v.Address).Distinct(StringComparer.Ordinal).Count());
        await Task.WhenAll(hosts.Select(h => HasStateAsync(h, "Running", reason: null)));

        // The hypervisor has a unit of its own, so none of these restarts ends it.
        SystemdHost host = hosts[0];
        string process = await MainProcessAsync(host);
        await host.RunAsync("systemctl", "restart", "kcored.service", "kcore-bridge-private.service", $"kcore-tap-{NameOf(host)}.service");
        Assert.Equal(process, await MainProcessAsync(host));
        await IsConfinedAsync(hosts[1]);

        // All hosts lose power. The last host starts alone: its VM must start without a peer, a quorum or a command. The other hosts start afterwards.
        // The new number of processors applies from this start on, also if the power fails right after the command.
        await host.RunAsync("kctl", "set", "vm", NameOf(host), "--cpus", "2");
        await Task.WhenAll(hosts.Select(h => h.PowerOffAsync()));
        foreach (int i in (int[])[2, 0, 1])
        {
            await hosts[i].PowerOnAsync(TimeSpan.FromSeconds(60));
            if (i == 2)
            {
                await AnswersAsync(hosts[i], vms[i]);
            }
        }

        await Task.WhenAll(hosts.Select(h => HasStateAsync(h, "Running", reason: null)));
        Assert.Contains("cpus=2", await host.RunAsync("ps", "-ww", "-o", "args=", "-p", await MainProcessAsync(host)), StringComparison.Ordinal);
        foreach (SystemdHost each in hosts)
        {
            long[] started = [.. await Task.WhenAll(((string[])["kcored", "kcore-bridge-private", $"kcore-tap-{NameOf(each)}", UnitOf(each)]).Select(u => StartedAsync(each, u)))];
            Assert.True(started[0] > 0 && started.SequenceEqual(started.Order()), $"{each.Name}: {string.Join(' ', started)}");
        }

        await GivesUpAsync(hosts[1]);

        // Removing the package leaves the VM running; purging it would delete the disk, so it is refused.
        process = await MainProcessAsync(host);
        (await host.TryAsync(["dpkg", "--remove", "kcore"], TimeSpan.FromMinutes(1))).OrThrow();
        Assert.Equal(process, await MainProcessAsync(host));
        CommandResult purged = await host.TryAsync(["dpkg", "--purge", "kcore"], TimeSpan.FromMinutes(1));
        Assert.NotEqual(0, purged.ExitCode);
        Assert.Contains($"virtual machines: {NameOf(host)}", purged.Stderr, StringComparison.Ordinal);
        Assert.True(File.Exists(host.PathOf($"/var/lib/kcore-vm/vms/{NameOf(host)}/disk0.raw")));
    }

    private static async Task IsConfinedAsync(SystemdHost host)
    {
        await host.RunAsync("sh", "-ec", "mkdir /srv/ssd; sed -i 's/^  #fast:/  fast:/' /etc/kcore/kcored.yaml; systemctl restart kcored");
        foreach (string vm in (string[])["other", "off"])
        {
            (await host.TryAsync(["kctl", .. TestVm.CreateWords(vm, "private", "/root/guest.raw", vm == "off" ? ["--stopped"] : [])], Boots)).OrThrow();
        }

        await Until.SeenAsync(Boots, "the hypervisor reaches only its own VM", async () =>
            await host.RunAsync("bash", "-c", Confinement.Script(NameOf(host), "other", "off")) is var reached && reached.Trim() == Confinement.Expected
                ? null : reached);

        // A disk in another directory reaches a running hypervisor, and the user of the next start.
        const string HasDisk = "ls -l /proc/$(systemctl show --value --property MainPID kcore-vm-other)/fd | grep /srv/ssd/";
        foreach (string step in (string[])["attach disk other --size 64M --storage fast", "stop vm other --force; kctl start vm other"])
        {
            (await host.TryAsync(["sh", "-ec", $"kctl {step}"], Boots)).OrThrow();
            await Until.SeenAsync(Boots, $"the hypervisor has the disk after kctl {step}", async () =>
                await host.TryAsync("sh", "-c", HasDisk) is { ExitCode: not 0 } failed ? failed.ToString() : null);
        }

        await host.RunAsync("sh", "-ec", "kctl delete vm other --force; kctl delete vm off --force");
    }

    /// <summary>A VM whose hypervisor always fails is started five times; then its state is the hypervisor's last line.</summary>
    private static async Task GivesUpAsync(SystemdHost host)
    {
        const string Qemu = "/usr/bin/qemu-system-x86_64";
        await host.RunAsync("mv", Qemu, Qemu + ".real");
        Executable.Write(
            host.PathOf(Qemu),
            $"#!/bin/sh\ncase $1 in -name) echo 'first line' >&2; echo 'no such luck' >&2; exit 1 ;; esac\nexec {Qemu}.real \"$@\"\n");
        Directory.CreateDirectory(host.PathOf($"/etc/systemd/system/{UnitOf(host)}.service.d"));
        await File.WriteAllTextAsync(host.PathOf($"/etc/systemd/system/{UnitOf(host)}.service.d/soon.conf"), "[Service]\nRestartSec=100ms\n");
        await host.RunAsync("systemctl", "daemon-reload");

        // On a busy machine, both commands can end before the VM has reached the state.
        await host.TryAsync(["kctl", "stop", "vm", NameOf(host), "--force"], Boots);
        await HasStateAsync(host, "Stopped", reason: null);
        CommandResult started = await host.TryAsync(["kctl", "start", "vm", NameOf(host)], Boots);

        Assert.NotEqual(0, started.ExitCode);
        await HasStateAsync(host, "Failed", "no such luck");
        string journal = await host.RunAsync("journalctl", "--output=cat", $"_SYSTEMD_UNIT={UnitOf(host)}.service");
        Assert.Equal(5, journal.Split('\n').Count(l => l == "no such luck"));
    }

    private static Task HasStateAsync(SystemdHost host, string state, string? reason) => Until.SeenAsync(Boots, $"{NameOf(host)} is {state}", async () =>
    {
        string vm = await host.RunAsync("kctl", "describe", "vm", NameOf(host), "-o", "json");
        VmSummary summary = JsonSerializer.Deserialize(vm, ApiJson.Default.VmDetail)!.Summary;
        return summary.State == state && summary.Reason == reason ? null : vm;
    });

    private static string NameOf(SystemdHost host) => $"web-{host.Name}";

    private static string UnitOf(SystemdHost host) => $"kcore-vm-{NameOf(host)}";

    /// <param name="image">Null for a boot sector.</param>
    private static async Task<VmSummary> CreateAsync(SystemdHost host, string? image)
    {
        File.Copy(image ?? BootSector.WriteImage(host.PathOf("/root/sector.raw")), host.PathOf("/root/guest.raw"));
        CommandResult created = await host.TryAsync(
            ["kctl", "create", "vm", NameOf(host), "--network", "private", "--image", "/root/guest.raw", "--cpus", "1", "--memory", "192", "--disk", "1",
                "-o", "json"],
            Boots);
        return JsonSerializer.Deserialize(created.OrThrow().Stdout, ApiJson.Default.VmReceipt)!.Vm;
    }

    private static Task AnswersAsync(SystemdHost host, VmSummary vm) => Until.SeenAsync(Boots, $"{vm.Name} answers its host", async () =>
    {
        CommandResult ping = await host.TryAsync("ping", "-c", "1", "-W", "1", vm.Address!);
        return ping.ExitCode == 0 ? null : $"{ping.Stdout}\n{await host.JournalAsync(UnitOf(host))}";
    });

    private static async Task<string> MainProcessAsync(SystemdHost host)
    {
        string pid = (await host.RunAsync("systemctl", "show", "--value", "--property=MainPID", UnitOf(host))).Trim();
        Assert.NotEqual("0", pid);
        return pid;
    }

    private static async Task<long> StartedAsync(SystemdHost host, string unit) =>
        long.Parse((await host.RunAsync("systemctl", "show", "--value", "--property=ActiveEnterTimestampMonotonic", unit)).Trim(), CultureInfo.InvariantCulture);
}
