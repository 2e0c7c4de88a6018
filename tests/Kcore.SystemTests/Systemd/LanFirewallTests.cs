using System.Security.Cryptography;
using Kcore.TestKit;

namespace Kcore.SystemTests.Systemd;

/// <summary>The move of the host's address to a bridge opens and closes nothing in the firewalls of other programs.</summary>
[Trait("Category", "slow")]
public sealed class LanFirewallTests
{
    private const string Create = "kctl create network lan --type bridge --all-nodes";
    private const string Connected = "kctl wait network lan --timeout 5s; test ! -e /run/kcore/host-bridges/kbr-lan/trial; kctl status";

    [Fact]
    public Task Each_rule_of_ufw_for_the_NIC_needs_a_counterpart_except_those_of_Kcore() => OnHostAsync(async host =>
    {
        await ShellAsync(host, """
            ufw allow in on eth0 to any port 22,80 proto tcp
            ufw allow in on kbr-lan to any port 80,443 proto tcp
            ufw --force enable
            """);
        await ShowsAsync(host, "ufw show added", "route allow in on kbr-default out on eth0");
        await ShowsAsync(host, $"kctl create network lan --type bridge --gateway-ip {SystemdLan.Router}/24 --move-host-ip", "{ 22, 80 }");
        await ShellAsync(host, Create);
        await ShowsAsync(host, "kctl status", "is not connected", "{ 22, 80 }", "{ 80, 443 }");

        await ShellAsync(host, "ufw delete allow in on kbr-lan to any port 80,443 proto tcp");
        await ShellAsync(host, "ufw allow in on kbr-lan to any port 22,80 proto tcp");
        await PassesAsync(host, Connected);
        await PassesAsync(host, "ufw show added | grep 'out on kbr-lan'; ! ufw show added | grep 'out on eth0'");

        await ShellAsync(host, """
            nft 'add table ip own; add set ip own outside { type ifname; elements = { eth0 }; }'
            nft 'add chain ip own input { type filter hook input priority 0; }'
            nft add rule ip own input iifname @outside tcp dport 5432 drop
            """);
        await ShowsAsync(host, "kctl doctor", "5432 drop' in ip own input does not apply to kbr-lan");
        await ShellAsync(host, "nft 'add element ip own outside { kbr-lan }'");
        await PassesAsync(host, Connected);
    });

    [Fact]
    public Task The_bridge_needs_the_zone_of_the_NIC_in_firewalld() => OnHostAsync(async host =>
    {
        await ShellAsync(host, $"""
            rm /etc/systemd/system/firewalld.service
            systemctl daemon-reload
            systemctl start firewalld
            firewall-cmd --zone=internal --add-interface=eth0
            {Create}
            """);
        await ShowsAsync(host, "kctl status", "is not connected", "filter_IN_internal");
        await ShellAsync(host, "firewall-cmd --zone=internal --add-interface=kbr-lan");
        await PassesAsync(host, Connected);
    });

    [Fact]
    public Task Wildcards_for_Docker_are_replaced_if_Kcore_has_added_them_and_named_otherwise() => OnHostAsync(async host =>
    {
        // Version 0.2.0 has added one rule twice, and the administrator the other.
        await ShellAsync(host, """
            systemctl stop kcored
            sysctl net.bridge.bridge-nf-call-iptables=1
            iptables -N DOCKER-USER; iptables -A FORWARD -j DOCKER-USER; iptables -P FORWARD DROP
            for direction in -i -i -o; do iptables -I DOCKER-USER $direction kb+ -j ACCEPT; done
            cat >/var/lib/kcore/firewall.json <<'END'
            [{"Permit":{"Program":"iptables","Add":"-I DOCKER-USER -i kb\u002B -j ACCEPT","Remove":"-D DOCKER-USER -i kb\u002B -j ACCEPT",
            "IsPlain":true},"Traffic":["guests of kbr-default to the outside"]}]
            END
            systemctl start kcored
            """);
        await PassesAsync(host, "! iptables -C DOCKER-USER -i kb+ -j ACCEPT");
        await ShellAsync(host, "iptables -C DOCKER-USER -i kbr-default -j ACCEPT");
        await ShowsAsync(host, "kctl doctor", "iptables -D DOCKER-USER -o kb+ -j ACCEPT");
        await ShellAsync(host, Create);
        await ShowsAsync(host, "kctl status", "is not connected", "oifname \"kb*\"");

        await ShellAsync(host, "iptables -D DOCKER-USER -o kb+ -j ACCEPT");
        await PassesAsync(host, $"{Connected}; iptables -C DOCKER-USER -i kbr-lan -o kbr-lan -j ACCEPT");
        Assert.Equal("3", (await ShellAsync(host, "iptables -S DOCKER-USER | grep -c ACCEPT")).Trim());

        (await host.TryAsync(["dpkg", "--purge", "kcore"], TimeSpan.FromMinutes(2))).OrThrow();
        Assert.Equal("-N DOCKER-USER", (await ShellAsync(host, "iptables -S DOCKER-USER")).Trim());
    });

    [Theory]
    [InlineData(
        "ufw allow in on eth0 to any port 22 proto tcp; ufw allow in on kbr-lan; ufw --force enable",
        "ufw", "delete allow in on kbr-lan", "ufw allow in on kbr-lan to any port 22 proto tcp")]
    [InlineData(
        "rm /etc/systemd/system/firewalld.service; systemctl daemon-reload; systemctl start firewalld; "
            + "firewall-cmd --zone=internal --add-interface=eth0; firewall-cmd --zone=trusted --add-interface=kbr-lan",
        "firewall-cmd", "--zone=trusted --remove-interface=kbr-lan", "firewall-cmd --zone=internal --change-interface=kbr-lan")]
    [InlineData(
        "nft 'add table ip t; add chain ip t i { type filter hook input priority 0; }; add rule ip t i iifname eth0 tcp dport 22 accept; "
            + "insert rule ip t i iifname kbr-lan accept comment \"kcore: iifname kbr-lan\"'",
        "nft", "kcore: iifname kbr-lan", "nft add rule ip t i iifname kbr-lan tcp dport 22 accept")]
    public Task A_released_rule_for_the_whole_bridge_stays_until_SSH_has_its_own(
        string rules, string program, string remove, string remedy) => OnHostAsync(async host =>
    {
        const string Record = "/var/lib/kcore/firewall.json";
        const string IsOpen = "nft --stateless list ruleset | grep -E 'iifname .kbr-lan. ((counter )?accept|.*_trusted)'";
        await ShellAsync(host, Create);
        await PassesAsync(host, Connected);

        // Rules are removed in this order, so the end of the second one shows that the first one was judged.
        await ShellAsync(host, $$"""
            systemctl stop kcored
            {{rules}}
            echo '[{"Permit":{"Program":"{{program}}","Add":"released","Remove":"{{remove}}"},"Traffic":[]},
                {"Permit":{"Program":"nft","Add":"second","Remove":"second"},"Traffic":[]}]' >{{Record}}
            systemctl start kcored
            """);
        await PassesAsync(host, $"! grep second {Record}");
        await ShellAsync(host, IsOpen);
        await ShowsAsync(host, "kctl status", "does not apply to kbr-lan");

        await ShellAsync(host, remedy);
        await PassesAsync(host, $"{Connected}; ! {IsOpen} && ! grep released {Record}");
    });

    [Fact]
    public Task Managed_rules_stay_during_a_restart_and_while_nft_fails() => OnHostAsync(async host =>
    {
        await ShellAsync(host, Create);
        await PassesAsync(host, Connected);
        await ShellAsync(host, """
            sysctl net.bridge.bridge-nf-call-iptables=1
            iptables -N DOCKER-USER; iptables -A FORWARD -j DOCKER-USER; iptables -P FORWARD DROP
            """);
        await PassesAsync(host, $"iptables -C DOCKER-USER -i kbr-lan -o kbr-lan -j ACCEPT; {Connected}");

        // The new daemon can read the rules of other programs, but not its own tables.
        await ShellAsync(host, """
            mv /usr/sbin/nft /usr/sbin/nft.real
            printf '#!/bin/sh\n[ "$3" != table ] && exec nft.real "$@"\n' >/usr/sbin/nft; chmod +x /usr/sbin/nft
            systemctl restart kcored
            """);
        await ShowsAsync(host, "kctl describe network default", "Failed");
        await ShellAsync(host, "mv /usr/sbin/nft.real /usr/sbin/nft");
        await PassesAsync(host, Connected);
        Assert.DoesNotContain("is no longer needed", await ShellAsync(host, "kctl events"), StringComparison.Ordinal);
    });

    [Fact]
    public Task Guests_on_a_bridge_of_the_user_pass_Docker_and_a_missing_rule_is_named() => OnHostAsync(async host =>
    {
        const string Rule = "DOCKER-USER -i vmbr0 -o vmbr0 -j ACCEPT", Ping = "ip netns exec pc ping -c 1 -W 1 192.168.7.20";
        await ShellAsync(host, """
            ip netns add pc; ip netns add guest
            ip link add vmbr0 up type bridge; ip link add wire up master vmbr0 type veth peer eth0 netns pc
            ip -n pc address add 192.168.7.1/24 dev eth0; ip -n pc link set eth0 up
            kctl create network lan --type bridge --all-nodes --uplink vmbr0 --gateway-ip 192.168.7.1 --wait
            kctl attach nic guest --network lan --netns guest
            ip -n guest address add 192.168.7.20/24 dev eth0
            sysctl net.bridge.bridge-nf-call-iptables=1
            iptables -N DOCKER-USER; iptables -A FORWARD -j DOCKER-USER; iptables -P FORWARD DROP
            """);
        await PassesAsync(host, $"{Ping}; kctl status");
        await ShellAsync(host, "iptables -F DOCKER-USER");
        await PassesAsync(host, $"{Ping}; kctl status");
        Assert.Equal($"-A {Rule}", (await ShellAsync(host, "iptables -S | grep vmbr0")).Trim());

        await ShellAsync(host, "rm /etc/kcore/manage-firewall; systemctl restart kcored");
        await ShowsAsync(host, "kctl doctor", "guests of vmbr0 to their LAN", $"iptables -I {Rule}");
        await ShellAsync(host, $"! {Ping}");
        await ShellAsync(host, $"iptables -I {Rule}");
        await PassesAsync(host, $"{Ping}; ! kctl doctor | grep 'guests of vmbr0'");
    });

    [Fact]
    public Task A_saved_ruleset_is_loaded_by_a_restart_a_reload_and_a_boot() => OnHostAsync(async host =>
    {
        await ShellAsync(host, """
            systemctl enable --now nftables
            nft add rule inet filter input tcp dport 5432 drop
            """);
        await PassesAsync(host, "(echo flush ruleset; nft list ruleset) >/etc/nftables.conf; grep 'table inet kcore' /etc/nftables.conf");
        await ShellAsync(host, """
            systemctl restart nftables; nft list table inet filter | grep 5432
            sed -i 's/dport 5432/dport 3306/' /etc/nftables.conf
            systemctl reload nftables; nft list table inet filter | grep 3306
            """);
        await host.ShutDownAsync("reboot", Until.Timeout);
        await host.PowerOnAsync(Until.Timeout);
        await PassesAsync(host, "systemctl is-active nftables; nft list table inet filter | grep 3306; kctl status");

        // A mistake of the user is still an error, and a command of the user is not replaced.
        await ShellAsync(host, "echo mistake >>/etc/nftables.conf; ! systemctl reload nftables");
        await ShellAsync(host, """
            echo 'add table ip other' >/etc/other.nft
            sed s/nftables.conf/other.nft/ /lib/systemd/system/nftables.service >/etc/systemd/system/nftables.service
            systemctl daemon-reload; systemctl restart nftables; nft list table ip other
            """);
    });

    private static async Task OnHostAsync(Func<SystemdHost, Task> test)
    {
        Skip.For(SystemdLan.WhyNot());
        await using SystemdLan lan = await SystemdLan.BootAsync(1);
        SystemdHost host = lan.Hosts[0];
        await InstalledCluster.InstallAsync(host, PackageFile.Find(), Convert.ToHexStringLower(RandomNumberGenerator.GetBytes(32)) + "\n");
        await PassesAsync(host, "kctl wait network default --timeout 5s");
        await test(host);
    }

    private static Task<string> ShellAsync(SystemdHost host, string script) => host.RunAsync("sh", "-ec", script);

    private static Task<TimeSpan> PassesAsync(SystemdHost host, string script) => Until.SeenAsync(script, async () =>
        await host.TryAsync("sh", "-ec", script) is { ExitCode: not 0 } bad ? $"{bad}\n{await host.TryAsync("kctl", "status")}" : null);

    private static Task<TimeSpan> ShowsAsync(SystemdHost host, string command, params string[] texts) =>
        Until.SeenAsync($"{command} shows {string.Join(" and ", texts)}", async () =>
        {
            string shown = (await host.TryAsync("sh", "-c", $"{command} 2>&1")).Stdout;
            return Array.TrueForAll(texts, text => shown.Contains(text, StringComparison.Ordinal)) ? null : shown;
        });
}
