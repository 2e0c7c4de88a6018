using System.Security.Cryptography;
using Kcore.SystemTests.Vms;
using Kcore.TestKit;
using Kcore.TestKit.Vms;

namespace Kcore.SystemTests.Systemd;

/// <summary>The upkeep of a host neither ends its VMs nor prevents their start.</summary>
public sealed class VmReconcilerTests
{
    private const string Disks = "/var/lib/kcore-vm";

    private static readonly TimeSpan Timeout = TimeSpan.FromMinutes(2);

    [Fact]
    public async Task A_VM_outlives_upgrades_and_starts_when_its_disk_is_mounted_late()
    {
        Skip.For(SystemdLan.WhyNot());
        RequiresVms.Hypervisor();
        await using SystemdLan lan = await SystemdLan.BootAsync(1);
        SystemdHost host = lan.Hosts[0];
        await HypervisorFiles.InstallAsync(host);
        await InstalledCluster.InstallAsync(host, PackageFile.Find(), Convert.ToHexStringLower(RandomNumberGenerator.GetBytes(32)) + "\n");
        BootSector.WriteImage(host.PathOf("/root/sector.raw"));

        // A new host needs a moment to create the network 'default'.
        await Until.SeenAsync(Timeout, "the VM is created", async () =>
            (await host.TryAsync(
                ["kctl", "create", "vm", "web-01", "--image", "/root/sector.raw", "--cpus", "1", "--memory", "192", "--disk", "1"], Timeout)) is var created
                && created.ExitCode == 0 ? null : created.ToString());
        string process = await ProcessAsync(host);
        Assert.NotEqual("0\n", process);

        // dpkg replaces files in the same way. needrestart then restarts the services that use the old ones, but no VM.
        await host.RunAsync("sh", "-euc", "for f in $(readlink -f /usr/lib/*/libc.so.6) /usr/bin/qemu-system-x86_64; do cp -a $f $f.new; mv $f.new $f; done");
        string restarted = (await host.TryAsync(["needrestart", "-r", "a"], Timeout)).Stdout;
        Assert.Contains("kcored.service", restarted, StringComparison.Ordinal);
        Assert.Equal(process, await ProcessAsync(host));

        // The disk of the VM is on a file system that is not mounted at boot.
        await host.RunAsync("sh", "-euc", $"mv {Disks} /var/lib/late; mkdir {Disks}; sync");
        await host.PowerOffAsync();
        await host.PowerOnAsync(TimeSpan.FromSeconds(60));
        await SaysAsync(host, "probably not mounted");
        Assert.Contains("web-01", (await host.TryAsync("kctl", "status")).Stdout, StringComparison.Ordinal);
        Assert.Equal("", await host.RunAsync("ls", "-A", Disks));
        await host.RunAsync("mount", "--bind", "/var/lib/late", Disks);
        await SaysAsync(host, "Running");
    }

    private static Task<string> ProcessAsync(SystemdHost host) => host.RunAsync("systemctl", "show", "--value", "--property=MainPID", "kcore-vm-web-01");

    private static Task SaysAsync(SystemdHost host, string words) => Until.SeenAsync(Timeout, $"kctl describe vm says {words}", async () =>
        (await host.TryAsync("kctl", "describe", "vm", "web-01")) is var said && said.Stdout.Contains(words, StringComparison.Ordinal) ? null : said.ToString());
}
