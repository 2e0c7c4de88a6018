using System.Security.Cryptography;
using Kcore.TestKit;
using Kcore.TestKit.Processes;

namespace Kcore.SystemTests.Systemd;

/// <summary>Hosts with ufw and firewalld, as their packages configure them. Kcore adds its rules through their own commands.</summary>
public sealed class HostFirewallTests
{
    private static readonly TimeSpan Timeout = Until.Timeout;

    [Fact]
    public async Task Guests_reach_each_other_through_ufw_and_firewalld_and_a_purge_restores_both()
    {
        Skip.For(SystemdLan.WhyNot());
        await using SystemdLan lan = await SystemdLan.BootAsync(2);
        SystemdHost ufw = lan.Hosts[0], firewalld = lan.Hosts[1];
        await ScriptAsync(ufw, """
            rm /etc/systemd/system/ufw.service
            ufw allow 7946 && ufw allow 7947/tcp && ufw --force enable
            """);
        await ScriptAsync(firewalld, """
            rm /etc/systemd/system/firewalld.service
            systemctl daemon-reload
            systemctl start firewalld
            firewall-cmd --permanent --add-service=mdns
            firewall-cmd --permanent --add-port=7946/udp --add-port=7946/tcp --add-port=7947/tcp
            firewall-cmd --reload
            """);
        (string, string) before = (await RulesAsync(ufw), await RulesAsync(firewalld));
        string key = Convert.ToHexStringLower(RandomNumberGenerator.GetBytes(32)) + "\n";
        foreach (SystemdHost host in lan.Hosts)
        {
            await InstalledCluster.InstallAsync(host, PackageFile.Find(), key);
        }

        await Until.SeenAsync(Timeout, "one cluster", async () => await ufw.RunAsync("kctl", "get", "nodes") is var nodes && nodes.Contains(firewalld.Name, StringComparison.Ordinal) ? null : nodes);
        await ufw.RunAsync("kctl", "create", "network", "private", "--type", "vxlan", "--gateway-ip", "10.96.0.1/24", "--wait");
        foreach (SystemdHost host in lan.Hosts)
        {
            // "ip netns exec" replaces this file with that of the namespace, if it exists.
            await host.RunAsync("touch", "/etc/resolv.conf");
            await host.RunAsync("ip", "netns", "add", "guest");
            await host.RunAsync("kctl", "attach", "nic", host.Name, "--network", "private", "--netns", "guest");
        }

        foreach ((SystemdHost from, SystemdHost to) in ((SystemdHost, SystemdHost)[])[(ufw, firewalld), (firewalld, ufw)])
        {
            await Until.SeenAsync(Timeout, $"the guest of {from.Name} finds and reaches that of {to.Name}", async () =>
                await from.InNetnsAsync("guest", "ping", "-c", "1", "-W", "1", to.Name) is { ExitCode: not 0 } lost ? $"{lost}\n{(await to.TryAsync("kctl", "doctor")).Stdout}\n{await to.JournalAsync("kcored.service")}\n{await RulesAsync(to)}" : null);
            await Until.SeenAsync(Timeout, $"{from.Name} is healthy", async () => await from.TryAsync("kctl", "status") is { ExitCode: not 0 } bad ? bad.ToString() : null);
        }

        Assert.Contains("# kcore", await RulesAsync(ufw), StringComparison.Ordinal);
        await firewalld.RunAsync("firewall-cmd", "--reload");
        await Until.SeenAsync(Timeout, "the port is open again after a reload", async () =>
            await RulesAsync(firewalld) is var now && now.Contains("port=\"4789\"", StringComparison.Ordinal) ? null : now);

        await Task.WhenAll(lan.Hosts.Select(async host =>
        {
            CommandResult purged = await host.TryAsync(["dpkg", "--purge", "kcore"], TimeSpan.FromMinutes(2));
            Assert.True(purged.ExitCode == 0, purged.ToString());
        }));
        Assert.Equal(before, (await RulesAsync(ufw), await RulesAsync(firewalld)));
    }

    private static Task ScriptAsync(SystemdHost host, string script) => host.RunAsync("sh", "-euc", script);

    private static Task<string> RulesAsync(SystemdHost host) => host.RunAsync(
        "sh", "-c", "if systemctl --quiet is-active firewalld; then firewall-cmd --list-all-zones | grep -E '^[a-z]|interfaces|port'; "
            + "else ufw status; fi");
}
