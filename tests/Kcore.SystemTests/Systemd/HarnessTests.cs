using Kcore.TestKit;
using Kcore.TestKit.Processes;

namespace Kcore.SystemTests.Systemd;

/// <summary>Tests of the systemd hosts themselves, on which the tests of the package rely.</summary>
public sealed class HarnessTests
{
    [Fact]
    public async Task Hosts_boot_reach_each_other_and_leave_nothing_behind()
    {
        Skip.For(SystemdLan.WhyNot());
        int leader;
        string[] keys;
        await using (SystemdLan lan = await SystemdLan.BootAsync(2))
        {
            SystemdHost first = lan.Hosts[0];
            leader = first.Leader;
            keys = [.. lan.Hosts.Select(h => h.Key)];
            foreach (SystemdHost host in lan.Hosts)
            {
                Assert.Equal("running\n", await host.RunAsync("systemctl", "is-system-running", "--wait"));
                Assert.Equal("active\n", await host.RunAsync("systemctl", "is-active", "systemd-udevd.service"));
                Assert.Equal(host.Name + "\n", await host.RunAsync("hostname"));
            }

            Assert.NotEqual(await first.RunAsync("cat", "/etc/machine-id"), await lan.Hosts[1].RunAsync("cat", "/etc/machine-id"));
            await first.RunAsync("ping", "-c", "2", "-i", "0.1", "-W", "2", lan.Hosts[1].Address.ToString());

            // Type 3 shows that udev applied MACAddressPolicy=persistent, as on a real host. In a bare namespace it would not.
            await first.RunAsync("ip", "link", "add", "br-udev", "type", "bridge");
            await first.RunAsync("udevadm", "settle");
            Assert.Equal("3\n", await first.RunAsync("cat", "/sys/class/net/br-udev/addr_assign_type"));
        }

        // The process id may exist until init has read the exit code, but the root directory of the process must be gone.
        Assert.False(Directory.Exists($"/proc/{leader}/root/etc"));
        foreach (string key in keys)
        {
            Assert.False(Directory.Exists(SystemdHost.DirectoryOf(key)));
            CommandResult groups = await Command.RunAsync("find", ["/sys/fs/cgroup", "-maxdepth", "2", "-name", $"*{key}"]);
            Assert.Equal("", groups.Stdout);
        }
    }
}
