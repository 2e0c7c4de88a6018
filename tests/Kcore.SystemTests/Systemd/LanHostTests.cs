using Kcore.TestKit;
using Kcore.TestKit.Processes;
using static Kcore.SystemTests.Systemd.DhcpLan;

namespace Kcore.SystemTests.Systemd;

/// <summary>A network on all nodes, on hosts whose only card has their own address.</summary>
public sealed class LanHostTests
{
    private const string Create = "kctl create network lan --type bridge --all-nodes";

    /// <summary>Cuts a host off as soon as its address is on a bridge.</summary>
    private const string Cut = "nft 'add table bridge cut; add chain bridge cut input { type filter hook input priority 0; policy drop; }'";

    private const string Mend = "nft delete table bridge cut";

    /// <summary>Replaces the script of dhclient, which would change the name servers of the host.</summary>
    private const string GuestScript = "#!/bin/sh\n[ $reason != BOUND ] || ip address add $new_ip_address/24 dev $interface\n";

    /// <summary>Replaces "ip". networkd first sees the carrier of the bridge while the route of the subnet is deleted.</summary>
    private const string InterruptedIp = """
        #!/bin/sh
        [ "$*" = '-force -batch -' ] || exec /bin/ip "$@"
        batch=$(cat)
        if echo "$batch" | grep -q '^route flush'; then
          systemctl kill --signal=STOP systemd-networkd
          echo "$batch" | sed '/^route flush/q' | /bin/ip "$@"
          sleep 2
          systemctl kill --signal=CONT systemd-networkd
          sleep 2
          touch /run/kcore/interrupted
          batch=$(echo "$batch" | sed '1,/^route flush/d')
        fi
        echo "$batch" | /bin/ip "$@"
        """;

    /// <summary>Keeps the SLAAC address tentative while an advertisement renews it, and drops further advertisements.</summary>
    private const string RenewTentative = """
        echo 600 > /proc/sys/net/ipv6/conf/kbr-lan/dad_transmits
        networkctl reconfigure kbr-lan
        until ip address show dev kbr-lan tentative | grep fd77; do sleep 1; done
        nft 'add table ip6 ra; add chain ip6 ra input { type filter hook input priority 0; icmpv6 type nd-router-advert counter; }'
        while nft list table ip6 ra | grep -q 'packets 0'; do sleep 1; done
        nft add rule ip6 ra input icmpv6 type nd-router-advert drop
        echo 1 > /proc/sys/net/ipv6/conf/kbr-lan/dad_transmits
        """;

    private static readonly TimeSpan Timeout = TimeSpan.FromMinutes(3);

    [Trait("Category", "slow")]
    [Fact]
    public async Task One_command_connects_hosts_with_DHCP_and_each_keeps_its_address()
    {
        await using DhcpLan lan = await BootAsync(
            (DebianRelease.Bookworm, CardSetup.IfupdownDhcp),
            (DebianRelease.Trixie, CardSetup.IfupdownDhcp),
            (DebianRelease.Bookworm, CardSetup.NetworkdDhcp));
        Dictionary<SystemdHost, string> before = await ConfigurationsAsync(lan);
        (SystemdHost first, SystemdHost second, SystemdHost cut) = (lan.Hosts[0], lan.Hosts[1], lan.Hosts[2]);

        // The host that is cut off goes back, and does not block the others. A new NIC waits for the bridge.
        await ShellAsync(cut, Cut);
        await ShellAsync(first, $"ip netns add guest && {Create} && kctl attach nic guest --network lan --netns guest");
        await StatusAsync(cut, $"moved back from {Bridge} to {Card}, because the gateway {SystemdLan.Router} did not answer");
        await StatusAsync(cut, "kctl node retry-bridge");
        await HasAsync(before, Card, cut);
        await HasAsync(before, Bridge, first, second);
        await ShellAsync(cut, $"{Mend} && kctl node retry-bridge");
        await HasAsync(before, Bridge, cut);

        // A guest gets its lease from the LAN, and keeps its port while kcored is stopped. The hosts renew their leases meanwhile.
        await ShellAsync(first, "kctl wait network lan");
        Executable.Write(first.PathOf("/root/guest.sh"), GuestScript);
        await ShellAsync(first, "ip netns exec guest dhclient -1 -sf /root/guest.sh -pf /run/guest.pid -lf /run/guest.leases eth0");
        await KeptAsync(lan);
        await EachAsync(lan.Hosts, "systemctl stop kcored");
        await lan.RenewedAsync(lan.Hosts);
        await EachAsync(lan.Hosts, "systemctl start kcored");
        await ShellAsync(first, $"kctl wait network lan && ip netns exec guest ping -c 1 -w 30 {SystemdLan.Router} && kctl detach nic guest --network lan");

        await Task.WhenAll(lan.Hosts.Select(RebootAsync));
        await HasAsync(before, Bridge, lan.Hosts);
        await KeptAsync(lan);

        await ShellAsync(second, "dpkg --purge kcore");
        await ShellAsync(first, "kctl delete network lan");
        await RestoredAsync(lan, before);
        Assert.DoesNotContain("DHCPRELEASE", lan.Log, StringComparison.Ordinal);
    }

    [Fact]
    [Trait("Category", "slow")]
    public async Task Hosts_keep_their_configuration_when_their_network_service_restarts_and_when_the_package_is_purged()
    {
        await using DhcpLan lan = await BootAsync(
            (DebianRelease.Bookworm, CardSetup.IfupdownDhcp),
            (DebianRelease.Trixie, CardSetup.IfupdownDhcp),
            (DebianRelease.Bookworm, CardSetup.IfupdownStatic),
            (DebianRelease.Trixie, CardSetup.NetworkdDhcp),
            (DebianRelease.Bookworm, CardSetup.NetworkdStatic));
        Dictionary<SystemdHost, string> before = await ConfigurationsAsync(lan);
        await ShellAsync(lan.Hosts[0], Create);
        await HasAsync(before, Bridge, lan.Hosts);
        await KeptAsync(lan);

        await EachAsync(lan.Hosts, "systemctl try-restart networking systemd-networkd || true");
        await HasAsync(before, Bridge, lan.Hosts);
        await lan.RenewedAsync([lan.Hosts[0], lan.Hosts[1], lan.Hosts[3]]);

        await EachAsync(lan.Hosts, "dpkg --purge kcore");
        await HasAsync(before, Card, lan.Hosts);
        await lan.RenewedAsync([lan.Hosts[0], lan.Hosts[1], lan.Hosts[3]]);
        Assert.DoesNotContain("DHCPRELEASE", lan.Log, StringComparison.Ordinal);
    }

    [Fact]
    [Trait("Category", "slow")]
    public async Task A_move_is_undone_if_the_DHCP_server_is_silent_or_the_daemon_or_the_host_stops()
    {
        await using DhcpLan lan = await BootAsync((DebianRelease.Bookworm, CardSetup.IfupdownDhcp));
        Dictionary<SystemdHost, string> before = await ConfigurationsAsync(lan);
        SystemdHost host = lan.Hosts[0];
        const string UntilMoved = $"until ip -o -4 address show dev {Bridge} 2>/dev/null | grep -q .; do sleep 0.1; done";

        await ShellAsync(host, $"nft 'add table inet own; add chain inet own input {{ type filter hook input priority 0; iifname {Card} accept; }}'");
        await ShellAsync(host, Create);
        await StatusAsync(host, $"in inet own input does not apply to {Bridge}");
        await lan.SilenceServerAsync();
        await ShellAsync(host, "nft delete table inet own");
        await StatusAsync(host, "the DHCP server did not answer");
        await HasAsync(before, Card, host);

        // The silent server holds each of the next trials.
        await ShellAsync(host, $"kctl node retry-bridge; {UntilMoved}; systemctl stop kcored");
        await Until.SeenAsync(Timeout, "the bridge is gone", async () =>
            await host.TryAsync("ip", "link", "show", Bridge) is { ExitCode: 0 } link ? link.Stdout : null);
        await HasAsync(before, Card, host);
        await ShellAsync(host, "systemctl start kcored");
        await StatusAsync(host, "stopped during the check");

        await ShellAsync(host, $"kctl node retry-bridge; {UntilMoved}; until [ -f /var/lib/dhcp/dhclient.{Bridge}.leases ]; do sleep 0.1; done");
        await host.PowerOffAsync();
        await lan.ResumeServerAsync();
        await host.PowerOnAsync(Until.Timeout);
        await StatusAsync(host, "stopped during the check");
        await RestoredAsync(lan, before);

        // A network on one host moves the DHCP client too.
        await ShellAsync(host, "kctl delete network lan");
        await ShellAsync(host, $"kctl create network lan --type bridge --gateway-ip {SystemdLan.Router} --move-host-ip; kctl confirm");
        await HasAsync(before, Bridge, host);
        await lan.RenewedAsync(lan.Hosts);
        await ShellAsync(host, "kctl delete network lan");
        await RestoredAsync(lan, before);
    }

    [Fact]
    [Trait("Category", "slow")]
    public async Task Networkd_can_add_its_gateway_in_the_middle_of_a_move()
    {
        await using DhcpLan lan = await BootAsync((DebianRelease.Bookworm, CardSetup.NetworkdStatic));
        Dictionary<SystemdHost, string> before = await ConfigurationsAsync(lan);
        SystemdHost host = lan.Hosts[0];
        Executable.Write(host.PathOf("/usr/local/sbin/ip"), InterruptedIp);

        await ShellAsync(host, Create);

        await HasAsync(before, Bridge, host);
        await KeptAsync(lan);
        await ShellAsync(host, "test -f /run/kcore/interrupted");
    }

    [Fact]
    [Trait("Category", "slow")]
    public async Task The_bridge_regains_a_SLAAC_address_that_was_tentative_when_the_card_was_released()
    {
        CardSetup setup = CardSetup.NetworkdStatic;
        await using DhcpLan lan = await BootAsync((DebianRelease.Bookworm, setup));
        SystemdHost host = lan.Hosts[0];
        await ShellAsync(host, Create);
        await SeenAsync(host, "kctl wait network lan --timeout 5s");
        await KeptAsync(lan);
        (await host.TryAsync(["sh", "-ec", RenewTentative], Timeout)).OrThrow();

        await ShellAsync(host, $"printf '{setup.NewRoute}' >> {setup.File}; {setup.Apply}");
        await SeenAsync(host, $"ip route show dev {Bridge} | grep 172.31");
        await KeptAsync(lan);
        await ShellAsync(host, "nft delete table ip6 ra");

        await SeenAsync(host, $"ip address show dev {Bridge} | grep fd77");
    }

    [Theory]
    [Trait("Category", "slow")]
    [InlineData("[RoutingPolicyRule]\nPriority=100\nTable=7\nIncomingInterface=eth0", "ip rule show table 7")]
    [InlineData(
        "[Route]\nDestination=192.0.2.0/24\nMultiPathRoute=10.77.0.252@eth0 2\nMultiPathRoute=10.77.0.253@eth0",
        "ip route show 192.0.2.0/24")]
    public async Task A_setting_that_names_the_card_applies_to_the_bridge_after_networkd_restarts(string section, string show)
    {
        CardSetup setup = CardSetup.Networkd($"Address=ADDRESS/24\nGateway={SystemdLan.Router}\n{section}");
        await using DhcpLan lan = await BootAsync((DebianRelease.Bookworm, setup));
        SystemdHost host = lan.Hosts[0];
        await SeenAsync(host, $"{show} | grep {Card}");
        string before = await ShellAsync(host, show);
        await ShellAsync(host, $"{Create} --wait");
        await KeptAsync(lan);

        await ShellAsync(host, "systemctl restart systemd-networkd");
        await SeenAsync(host, $"networkctl list {Bridge} | grep -w configured");

        Assert.Equal(before.Replace(Card, Bridge, StringComparison.Ordinal), await ShellAsync(host, show));
        await ShellAsync(host, "kctl delete network lan");
        await Until.SeenAsync(Timeout, before, async () =>
            (await host.TryAsync("sh", "-c", show)).Stdout is var now && now.Trim() == before.Trim() ? null : now);
    }

    [Fact]
    [Trait("Category", "slow")]
    public async Task A_gateway_that_became_on_link_since_the_boot_does_not_undo_the_move()
    {
        CardSetup setup = CardSetup.Networkd($"Address=ADDRESS/24\n[Route]\nGateway={SystemdLan.Router}");
        await using DhcpLan lan = await BootAsync((DebianRelease.Bookworm, setup));
        SystemdHost host = lan.Hosts[0];
        await ShellAsync(host, $"echo GatewayOnLink=yes >> {setup.File}; {setup.Apply}");
        await SeenAsync(host, $"networkctl list {Card} | grep -w configured");

        await ShellAsync(host, $"{Create} --wait");

        await KeptAsync(lan);
    }

    private static Task<TimeSpan> SeenAsync(SystemdHost host, string script) => Until.SeenAsync(Timeout, script, async () =>
        (await host.TryAsync("sh", "-c", script)).ExitCode == 0 ? null : await LogsAsync(host));

    private static Task<string> ShellAsync(SystemdHost host, string script) => host.RunAsync("sh", "-ec", script);

    private static Task<string[]> EachAsync(IEnumerable<SystemdHost> hosts, string script) => Task.WhenAll(hosts.Select(host => ShellAsync(host, script)));

    private static async Task RebootAsync(SystemdHost host)
    {
        await host.ShutDownAsync("reboot", Until.Timeout);
        await host.PowerOnAsync(Until.Timeout);
    }

    private static async Task<Dictionary<SystemdHost, string>> ConfigurationsAsync(DhcpLan lan) =>
        lan.Hosts.Zip(await Task.WhenAll(lan.Hosts.Select(host => ConfigurationAsync(host, Card)))).ToDictionary();

    private static Task<TimeSpan> StatusAsync(SystemdHost host, string text) => Until.SeenAsync(Timeout, $"the status has '{text}'", async () =>
        (await host.TryAsync("kctl", "status")).Stdout is var status && status.Contains(text, StringComparison.Ordinal) ? null : status);

    /// <summary>Waits until only this device has the configuration that the card had, and the host reaches its router with IPv4 and IPv6.</summary>
    private static async Task HasAsync(Dictionary<SystemdHost, string> before, string device, params IEnumerable<SystemdHost> hosts)
    {
        string pings = $"ping -c 1 -W 1 {SystemdLan.Router}; ping -c 1 -W 1 {Router6}; ip -6 route show default dev {device} | grep .";
        foreach (SystemdHost host in hosts)
        {
            await Until.SeenAsync(Timeout, $"{device} of {host.Name} has\n{before[host]}", async () =>
            {
                (string own, string other) = (await ConfigurationAsync(host, device), await ConfigurationAsync(host, device == Card ? Bridge : Card));
                return own == before[host] && other.Length == 0 ? null : $"{own}and the other device has\n{other}{await LogsAsync(host)}";
            });
            await Until.SeenAsync($"{host.Name} reaches its router", async () =>
                await host.TryAsync("sh", "-ec", pings) is { ExitCode: not 0 } failed ? failed.ToString() : null);
        }
    }

    /// <summary>Waits until all hosts have passed their checks, and know their name server on the bridge.</summary>
    private static async Task KeptAsync(DhcpLan lan)
    {
        string script = $"""
            [ -f /run/kcore/host-bridges/{Bridge}/card ] && [ ! -e /run/kcore/host-bridges/{Bridge}/trial ] || exit 1
            grep -rqi 'iface.*static\|^Address=' /etc/network/interfaces.d /etc/systemd/network && exit
            grep -qsE '^(nameserver |DNS=){SystemdLan.Router}' /etc/resolv.conf "/run/systemd/netif/links/$(cat /sys/class/net/{Bridge}/ifindex)"
            """;
        foreach (SystemdHost host in lan.Hosts)
        {
            await Until.SeenAsync($"{host.Name} keeps its bridge", async () =>
                (await host.TryAsync("sh", "-c", script)).ExitCode == 0 ? null : await LogsAsync(host));
        }
    }

    private static async Task RestoredAsync(DhcpLan lan, Dictionary<SystemdHost, string> before)
    {
        await HasAsync(before, Card, lan.Hosts);
        await lan.RenewedAsync(lan.Hosts);
        Assert.All(await EachAsync(lan.Hosts, $"find /run/systemd /var/lib/dhcp* /sys/class/net -name '*{Bridge}*'"), Assert.Empty);
    }
}
