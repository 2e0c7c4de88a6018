using Kcore.SystemTests.Lab;
using Kcore.SystemTests.Vms;
using Kcore.TestKit;
using Kcore.TestKit.Processes;
using Kcore.TestKit.Vms;

namespace Kcore.SystemTests.Systemd;

/// <summary>The life of a VM, controlled from a machine that has only <c>kctl</c> and ssh.</summary>
public sealed class RemoteControlTests(ITestOutputHelper output)
{
    private const string Image = "/root/guest.img";

    /// <summary>Debian boots in 17 s on an idle machine.</summary>
    private static readonly TimeSpan Timeout = TimeSpan.FromMinutes(5);

    [Fact]
    public Task A_machine_without_kcored_creates_a_VM_controls_it_and_deletes_it() => ControlAsync(debian: null);

    /// <param name="debian">The image of Debian. Without it, the guest is a boot sector.</param>
    private async Task ControlAsync(string? debian)
    {
        Skip.For(SystemdLan.WhyNot());
        RequiresVms.Hypervisor();
        await using SystemdLan lan = await SystemdLan.BootAsync(2);
        SystemdHost host = lan.Hosts[0], laptop = lan.Hosts[1];
        await HypervisorFiles.InstallAsync(host);
        File.Copy(debian ?? BootSector.WriteImage(host.PathOf("/root/sector.raw")), host.PathOf(Image));
        File.Copy(PackageFile.Find(), host.PathOf(InstalledCluster.PackageInHost));
        (await host.TryAsync(["dpkg", "--install", InstalledCluster.PackageInHost], Timeout)).OrThrow();
        await Command.OutputAsync("cp", host.PathOf("/usr/bin/kctl"), laptop.PathOf("/usr/bin/kctl"));
        await RootLogin.AllowAsync(laptop, host);

        async Task<string> KctlAsync(params string[] words)
        {
            string said = (await laptop.TryAsync(["env", $"KCORE_HOST=ssh://root@{host.Address}", "kctl", .. words], Timeout)).OrThrow().Stdout;
            output.WriteLine($"$ kctl {string.Join(' ', words)}\n{said}");
            return said;
        }

        await KctlAsync("create", "network", "private", "--type", debian is null ? "nat" : "vxlan", "--gateway-ip", "10.250.0.1");
        await KctlAsync(
            "create", "vm", "web-01", "--network", "private", "--image", Image, "--memory", "512M", "--disk", "2G", "--ssh-key", "/root/.ssh/id_ed25519.pub");
        Assert.Contains("web-01", await KctlAsync("get", "vms"), StringComparison.Ordinal);
        Assert.Contains("Running", await KctlAsync("describe", "vm", "web-01"), StringComparison.Ordinal);

        if (debian is null)
        {
            await Until.SeenAsync("the guest has booted", async () =>
                await KctlAsync("logs", "web-01") is var log && log.Contains(TestVm.ReadyLine, StringComparison.Ordinal) ? null : log);
        }
        else
        {
            // The guest is still booting. Like Alpine, it has no program that writes /etc/resolv.conf.
            try
            {
                Assert.Equal(
                    "web-01\nnameserver 10.250.0.1\n",
                    await KctlAsync("ssh", "web-01", "--user", "debian", "--", "hostname; grep ^nameserver /etc/resolv.conf"));
            }
            catch (TimeoutException)
            {
                // The console shows whether the guest hangs or is only slow.
                await KctlAsync("logs", "web-01");
                throw;
            }

            Assert.Contains("cloud-init", await KctlAsync("logs", "web-01"), StringComparison.Ordinal);
            await Until.SeenAsync(Timeout, "the console asks for a name", async () =>
                (await laptop.TryAsync("sh", "-c", $"echo | KCORE_HOST=ssh://root@{host.Address} kctl console vm web-01")).ToString() is var said
                    && said.Contains("login:", StringComparison.Ordinal) ? null : said);
        }

        await KctlAsync("stop", "vm", "web-01");
        Assert.Contains("Stopped", await KctlAsync("get", "vm", "web-01"), StringComparison.Ordinal);
        await KctlAsync("start", "vm", "web-01");
        Assert.Contains("Running", await KctlAsync("get", "vm", "web-01"), StringComparison.Ordinal);
        await KctlAsync("delete", "vm", "web-01", "--force");
        Assert.DoesNotContain("web-01", await KctlAsync("get", "vms"), StringComparison.Ordinal);
    }

    /// <summary>Runs alone, because an emulated Debian gets too little CPU time beside the hosts of other tests.</summary>
    [Collection(Alone.Name)]
    public sealed class WithDebian(ITestOutputHelper output)
    {
        [Trait("Category", "slow")]
        [Fact]
        public async Task A_machine_without_kcored_logs_in_to_a_VM_with_Debian() =>
            await new RemoteControlTests(output).ControlAsync(await RequiresVms.DebianAsync());
    }
}
