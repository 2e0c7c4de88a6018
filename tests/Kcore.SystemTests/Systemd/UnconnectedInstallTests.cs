using Kcore.TestKit;
using Kcore.TestKit.Processes;

namespace Kcore.SystemTests.Systemd;

/// <summary>The package on a host that has no address, such as an image that is being prepared.</summary>
public sealed class UnconnectedInstallTests
{
    [Fact]
    public async Task A_host_without_an_address_has_a_running_service_after_the_installation()
    {
        Skip.For(SystemdLan.WhyNot());
        const string Package = "/root/kcore.deb";
        await using SystemdLan lan = await SystemdLan.BootAsync(1);
        SystemdHost host = lan.Hosts[0];
        await host.RunAsync("ip", "address", "flush", "dev", "eth0");
        File.Copy(PackageFile.Find(), host.PathOf(Package));

        CommandResult installed = await host.TryAsync(["dpkg", "--install", Package], TimeSpan.FromMinutes(2));

        Assert.True(installed.ExitCode == 0, installed.ToString());
        Assert.Contains("kcored is running", installed.Stdout, StringComparison.Ordinal);
        Assert.Equal("active\n", await host.RunAsync("systemctl", "is-active", "kcored.service"));
        Assert.Contains("waits for an address to advertise", (await host.TryAsync("kctl", "status")).Stdout, StringComparison.Ordinal);
        Assert.Contains("waits for an address", await host.RunAsync("systemctl", "show", "kcored.service", "--property=StatusText"), StringComparison.Ordinal);

        // Without a key file the node founded a cluster of its own, so networks of this host can be made.
        await host.RunAsync("kctl", "create", "network", "inside", "--type", "nat", "--gateway-ip", "10.82.0.1", "--wait", "--timeout", "50s");
    }
}
