using Kcore.TestKit;
using static Kcore.SystemTests.Systemd.CardSetup;
using static Kcore.TestKit.DebianRelease;

namespace Kcore.SystemTests.Systemd;

/// <summary>A host with a network on all nodes equals its twin without Kcore, apart from the bridge. Each has a LAN of its own.</summary>
public sealed class HostTwinTests
{
    private const string Create = "kctl create network lan --type bridge --all-nodes --uplink eth0 --wait --timeout 3m";

    private const string Bridged = """
        ip link show eth0 | grep 'master kbr-lan'; test ! -e /run/kcore/host-bridges/kbr-lan/trial; kctl status
        """;

    /// <summary>Shares no code with the product's comparison. Kcore turns forwarding on for its other networks.</summary>
    private const string State = """
        device=eth0; ! ip link show eth0 | grep -q master || device=kbr-lan
        {
          ip -o address | grep -E ' (eth0|kbr-lan) ' | awk '{ print $2, $4, $5 == "peer" ? $6 : "" }'
          for family in 4 6; do
            ip -o -$family route show table all | grep -E 'dev (eth0|kbr-lan) |^blackhole'
            ip -$family rule
            ip -$family neighbour show proxy
            ip -$family neighbour show nud permanent
          done | sed -E '/^fd77::\/64/s/ proto.*//; s/ (expires|nhid) [0-9a-z]*//g'
          for to in 203.0.113.1 10.77.0.77 2001:db8:1::1; do ip -o route get $to 2>&1 | sed -E 's/(src [^ ]*).*/\1/'; done
          grep -rs --exclude=forwarding . /proc/sys/net/ipv[46]/conf/$device
          grep -s '^nameserver' /etc/resolv.conf
          grep -s '^DNS=.' /run/systemd/netif/links/$(cat /sys/class/net/$device/ifindex)
          grep -hxE 'dhclient|dhcpcd' /proc/[0-9]*/comm | sort -u
          grep -x eth0=eth0 /run/network/ifstate | tr -d 0
          echo mtu $(cat /sys/class/net/$device/mtu)
        } 2>/dev/null | sed "s/$device/NIC/g"
        """;

    private static readonly TimeSpan Timeout = TimeSpan.FromMinutes(3);

    private static readonly CardSetup Hosted = Ifupdown(Static + """
         up ip route prepend 10.77.0.0/24 via 10.77.0.254 dev eth0
         up ip route add 172.20.0.0/16 via 10.77.0.254
         up sysctl -w net.ipv4.conf.eth0.proxy_arp=1 net.ipv4.conf.eth0.accept_redirects=0 net.ipv6.conf.eth0.proxy_ndp=1
        iface eth0 inet6 static
         address 2001:db8::2/64
         gateway fe80::1
         pre-up sysctl -w net.ipv6.conf.eth0.accept_ra=0; ip -6 address flush dev eth0 dynamic; ip -6 route flush proto ra
         up ip address add 2001:db8::25/64 dev eth0; ip address add fe80::53/64 dev eth0
         up ip neighbour add proxy 2001:db8::77 dev eth0
        """);

    private static readonly CardSetup Routed = Ifupdown(Static + """
         mtu 1400
         up ip route add default table 7 nexthop via 10.77.0.251 nexthop via 10.77.0.252
         up ip rule add pref 100 oif eth0 lookup 7
         down ip rule delete pref 100 oif eth0 lookup 7
         up ip address add 192.0.2.9/24 dev eth0 label eth0:1
         up ip neighbour add 10.77.0.9 lladdr 02:00:00:00:00:09 dev eth0
        """);

    private static readonly Dictionary<string, (DebianRelease Release, CardSetup Setup)> Hosts = new(StringComparer.Ordinal)
    {
        ["12 hosted"] = (Bookworm, Hosted),
        ["13 hosted"] = (Trixie, Hosted),
        ["12 routed"] = (Bookworm, Routed),

        // Without the second subnet, Kcore would take the host for a rented server, and refuse the network.
        ["13 peer"] = (Trixie, Ifupdown("iface eth0 inet static\n address ADDRESS/32\n pointopoint 10.77.0.254\n gateway 10.77.0.254\n"
            + " up ip route add 10.77.0.253 dev eth0\n up ip address add 192.0.2.9/24 dev eth0")),
        ["12 hotplug"] = (Bookworm, Ifupdown(Static + " up sleep 8\n up ip route add 172.20.0.0/16 via 10.77.0.254", "allow-hotplug")),
        ["12 dhclient"] = (Bookworm, Ifupdown("iface eth0 inet dhcp\n up ip route add 10.77.0.253 dev eth0", "allow-hotplug")),
        ["13 dhcpcd"] = (Trixie, Ifupdown("iface eth0 inet dhcp\n up ip route add 10.77.0.253 dev eth0", "allow-hotplug")),
        ["13 dual"] = (Trixie, Ifupdown("iface eth0 inet dhcp\niface eth0 inet6 auto")),
        ["12 networkd dhcp"] = (Bookworm, NetworkdDhcp),
        ["13 networkd static"] = (Trixie, Networkd(
            "Address=ADDRESS/24\nGateway=10.77.0.254\nDNS=192.0.2.53\nIPv4ProxyARP=yes\n"
            + "[Route]\nGateway=10.77.0.251\nTable=7\n[RoutingPolicyRule]\nFrom=192.0.2.0/24\nTable=7\nPriority=100")),
        ["12 netplan static"] = (Bookworm, Netplan("addresses: [ADDRESS/24]", "default")),
        ["13 netplan dhcp"] = (Trixie, Netplan("dhcp4: true", "172.20.0.0/16")),
    };

    internal static TheoryData<string> NamesOf(DebianRelease release) => [.. Hosts.Keys.Where(name => Hosts[name].Release == release)];

    internal static async Task CompareAsync(string name)
    {
        CardSetup setup = Hosts[name].Setup;
        await using DhcpLan lan = await DhcpLan.BootAsync(Hosts[name]), other = await DhcpLan.BootWithoutKcoreAsync(Hosts[name]);
        DhcpLan[] both = [lan, other];
        (SystemdHost host, SystemdHost twin) = (lan.Hosts[0], other.Hosts[0]);
        string connected = $"{Bridged}; ip netns exec guest ping -c 1 -W 1 {SystemdLan.Router}";
        await EqualAsync("the installation", host, twin, "true");

        await ShellAsync(host, $"{Create}; ip netns add guest; kctl attach nic guest --network lan --netns guest");
        await ShellAsync(host, $"ip -n guest address add {SystemdLan.AddressOf(40)}/24 dev eth0");
        await EqualAsync("the move", host, twin, connected);

        await BothAsync(setup.Apply);
        await EqualAsync($"'{setup.Apply}'", host, twin, connected);

        await BothAsync($"printf '{setup.NewRoute}' >> {setup.File}; {setup.Apply}");
        await EqualAsync("a change", host, twin, $"{connected}; ip route show dev kbr-lan | grep 172.31");

        await BothAsync($"systemctl restart {setup.Service}");
        await EqualAsync("a restart", host, twin, connected);

        await ShellAsync(host, "kctl detach nic guest --network lan");
        await Task.WhenAll(both.Select(async each =>
        {
            await each.Hosts[0].ShutDownAsync("reboot", Timeout);
            await each.Hosts[0].PowerOnAsync(Timeout);
        }));
        await EqualAsync("a reboot", host, twin, Bridged);

        if (setup.Text.Contains("inet dhcp", StringComparison.Ordinal))
        {
            // With allow-hotplug, kcored starts while ifup still waits for the server.
            bool isLate = setup.Text.Contains("allow-hotplug", StringComparison.Ordinal);
            await Task.WhenAll(both.Select(each => each.CutPowerAsync(TimeSpan.FromSeconds(isLate ? 70 : 0))));

            // dhcpcd gives up its lease if the server stays silent, also on the twin.
            int number = isLate && Hosts[name].Release == Trixie ? 50 : 100;
            await EqualAsync("a power cut", host, twin, $"{Bridged}; ip address show to {SystemdLan.AddressOf(number)} | grep .");
        }

        await ShellAsync(host, "! journalctl --unit kcored | grep 'moves back'");
        await ShellAsync(host, "kctl delete network lan");
        await EqualAsync("the deletion", host, twin, "test ! -e /run/kcore/host-bridges/kbr-lan");

        Task BothAsync(string script) => Task.WhenAll(ShellAsync(host, script), ShellAsync(twin, script));
    }

    [Fact]
    [Trait("Category", "slow")]
    public async Task A_move_that_would_change_the_host_is_refused_or_undone_with_its_cause()
    {
        await using DhcpLan lan = await DhcpLan.BootAsync((Bookworm, IfupdownDhcp));
        SystemdHost host = lan.Hosts[0];
        const string Vrrp = "vrrp_instance v {\n interface eth0\n virtual_router_id 5\n virtual_ipaddress {\n 10.77.0.60/24\n }\n}\n";
        await File.WriteAllTextAsync(host.PathOf("/etc/keepalived/keepalived.conf"), Vrrp);
        await ShellAsync(host, "systemctl start keepalived; until ip address | grep 10.77.0.60; do sleep 1; done");
        Assert.Contains("VRRP", (await host.TryAsync("sh", "-c", Create)).Stderr, StringComparison.Ordinal);
        await StatusAsync("bridge_ports eth0");

        await ShellAsync(host, "ip link add shim link eth0 type macvlan; systemctl stop keepalived");
        await StatusAsync("the macvlan device shim uses eth0");
        await ShellAsync(host, "ip netns add container; ip link set shim netns container");
        await StatusAsync("a container uses the NIC through macvlan");

        // Each start of the DHCP client runs this hook, which knows only the name of the NIC.
        const string Hook = "[ $reason != PREINIT ] || [ $interface = eth0 ] || ip route delete 172.20.0.0/16\n";
        const string HookFile = "/etc/dhcp/dhclient-exit-hooks.d/route";
        await File.WriteAllTextAsync(host.PathOf(HookFile), Hook);
        await ShellAsync(host, "ip -n container link delete shim; ip route add 172.20.0.0/16 via 10.77.0.254; kctl node retry-bridge");
        await ShellAsync(host, "until [ -e /run/kcore/host-bridges/kbr-lan/trial ]; do sleep 0.1; done; ! kctl wait network lan");
        await StatusAsync("because the IPv4 route '172.20.0.0/16 via 10.77.0.254' was missing");
        await ShellAsync(host, $"ip route show dev eth0 | grep 172.20; sed -i s/eth0/kbr-lan/ {HookFile}; kctl node retry-bridge");
        await SeenAsync(Bridged);

        await ShellAsync(host, "kctl delete network lan");
        await StatusAsync("moved back from kbr-lan to eth0, the IPv4 route '172.20.0.0/16 via 10.77.0.254' was missing");
        await ShellAsync(host, "ip route add 172.20.0.0/16 via 10.77.0.254");
        await SeenAsync("! kctl status | grep 172.20");

        Task SeenAsync(string script) => Until.SeenAsync(Timeout, script, () => FailureAsync(host, script));

        Task StatusAsync(string text) => SeenAsync($"kctl status | tee /root/status | grep -F \"{text}\" || ! cat /root/status");
    }

    private static async Task ShellAsync(SystemdHost host, string script) =>
        (await host.TryAsync(["sh", "-ec", script], Timeout)).OrThrow();

    private static async Task<string?> FailureAsync(SystemdHost host, string script) =>
        await host.TryAsync("sh", "-ec", script) is { ExitCode: not 0 } failed ? failed.ToString() : null;

    private static async Task<string[]> StateAsync(SystemdHost host) => (await host.RunAsync("sh", "-c", State)).Split('\n');

    /// <param name="condition">A script that must succeed on the host too.</param>
    private static Task<TimeSpan> EqualAsync(string step, SystemdHost host, SystemdHost twin, string condition) =>
        Until.SeenAsync(Timeout, $"after {step}, the host equals its twin", async () =>
        {
            // Gives the restarted clients time to change something, and leaves the CPU to the hosts.
            await Task.Delay(TimeSpan.FromSeconds(3));
            string? failure = await FailureAsync(host, $"ping -c 1 -W 1 {SystemdLan.Router}; {condition}");
            (string[] own, string[] wanted) = (await StateAsync(host), await StateAsync(twin));
            string[] lines =
            [
                .. wanted.Except(own, StringComparer.Ordinal).Select(line => $"missing: {line}"),
                .. own.Except(wanted, StringComparer.Ordinal).Select(line => $"surplus: {line}"),
            ];
            return failure is null && lines.Length == 0
                ? null
                : $"{string.Join('\n', lines)}\n{failure}\n{await DhcpLan.LogsAsync(host)}";
        });
}

// The tests of one class run one after the other, so each release has a class.
[Trait("Category", "slow")]
public sealed class BookwormTwinTests
{
    public static TheoryData<string> Names => HostTwinTests.NamesOf(Bookworm);

    [Theory]
    [MemberData(nameof(Names))]
    public Task A_host_equals_its_twin_after_each_step(string name) => HostTwinTests.CompareAsync(name);
}

[Trait("Category", "slow")]
public sealed class TrixieTwinTests
{
    public static TheoryData<string> Names => HostTwinTests.NamesOf(Trixie);

    [Theory]
    [MemberData(nameof(Names))]
    public Task A_host_equals_its_twin_after_each_step(string name) => HostTwinTests.CompareAsync(name);
}
