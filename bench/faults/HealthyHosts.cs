using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;

namespace Kcore.Bench.Faults;

/// <summary>
/// Ten hosts with common configurations, on which everything works. Every finding of `kctl status` or `kctl doctor` is
/// a false alarm.
/// </summary>
internal static class HealthyHosts
{
    /// <summary>Firewall rules that allow the ports and devices that docs/guide/install.md lists.</summary>
    private const string Allowed = """
        iifname { "lo", "kbr-*" } accept; ct state established,related accept; ip protocol icmp accept;
        udp dport { 4789, 5353, 7946, 51820 } accept; tcp dport { 22, 7946, 7947 } accept;
        """;

    private const string AllowedOnwards = "iifname \"kbr-*\" accept; oifname \"kbr-*\" accept;";

    private static readonly TimeSpan _pause = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan _settling = TimeSpan.FromSeconds(45);

    private static readonly (string Name, Func<NodeLan, LanNode, Task> Configure)[] _hosts =
    [
        ("plain Debian", (_, _) => Task.CompletedTask),
        ("Docker", (_, host) => DockerAsync(host)),
        ("firewalld", (_, host) => NftAsync(host, $$"""
            table inet firewalld {
              chain filter_INPUT { type filter hook input priority 10; policy accept; {{Allowed}} reject with icmpx type admin-prohibited; }
              chain filter_FORWARD { type filter hook forward priority 10; policy accept; ct state established,related accept; {{AllowedOnwards}} reject with icmpx type admin-prohibited; }
            }
            """)),
        ("ufw", (_, host) => NftAsync(host, $$"""
            table ip filter {
              chain ufw-user-input { {{Allowed}} }
              chain ufw-user-forward { {{AllowedOnwards}} }
              chain INPUT { type filter hook input priority 0; policy drop; jump ufw-user-input; }
              chain FORWARD { type filter hook forward priority 0; policy drop; jump ufw-user-forward; }
            }
            """)),
        ("two cards", async (lan, host) =>
        {
            await lan.AddCardAsync(host, "eth1");
            await RunAsync(host, "ip addr add 172.20.0.1/24 dev eth1", "ip link set eth1 up");
        }),
        ("card in a bridge", (_, host) => RunAsync(
            host,
            "ip link add br0 type bridge", "ip addr flush dev eth0 scope global", "ip link set eth0 master br0", "ip link set br0 up",
            $"ip addr add {host.Address}/24 dev br0", "ip route add default via 10.77.0.254")),
        ("VPN", (_, host) => RunAsync(
            host, "ip tuntap add tun0 mode tun", "ip addr add 10.8.0.2/24 dev tun0", "ip link set tun0 up", "ip route add 10.9.0.0/16 dev tun0")),
        ("libvirt", async (_, host) =>
        {
            await RunAsync(host, "ip link add virbr0 type bridge", "ip addr add 192.168.122.1/24 dev virbr0", "ip link set virbr0 up", "sysctl -qw net.ipv4.ip_forward=1");
            await NftAsync(host, """
                table ip libvirt_network {
                  chain forward { type filter hook forward priority 0; policy accept; oifname "virbr0" ct state established,related accept; iifname "virbr0" accept; oifname "virbr0" reject; iifname "virbr0" reject; }
                  chain guest_nat { type nat hook postrouting priority 100; policy accept; ip saddr 192.168.122.0/24 ip daddr != 192.168.122.0/24 masquerade; }
                }
                """);
        }),
        ("LXC", (_, host) => RunAsync(
            host,
            "ip link add lxcbr0 type bridge", "ip addr add 10.0.3.1/24 dev lxcbr0", "ip link set lxcbr0 up",
            "ip link add veth100 type veth peer name veth101", "ip link set veth100 master lxcbr0 up", "ip link set veth101 up")),
        ("policy routing", (_, host) => RunAsync(
            host, "ip route add default via 10.77.0.254 table 100", "ip rule add from 172.22.0.0/16 table 100", "sysctl -qw net.ipv4.conf.all.rp_filter=2")),
    ];

    /// <param name="rounds">How often each host is asked.</param>
    /// <param name="only">Words separated by commas. The name of a host must contain one of them.</param>
    public static async Task<bool> RunAsync(int rounds, string only, Report report)
    {
        (string Name, Func<NodeLan, LanNode, Task> Configure)[] hosts = [.. _hosts.Where(h => Report.IsWanted(h.Name, only))];
        report.Add("");
        report.Add("| Healthy host | Checks | False alarms |");
        report.Add("| --- | ---: | --- |");
        int alarms = 0;

        // Run five hosts at a time. With more daemons than processors they would answer late, and the hosts would not be healthy.
        foreach ((string Name, Func<NodeLan, LanNode, Task> Configure)[] some in hosts.Chunk(5))
        {
            alarms += await AskAsync(some, rounds, report);
        }

        report.Add("");
        report.Add($"False alarms in {hosts.Length * rounds} checks: {alarms}.");
        return alarms == 0;
    }

    private static async Task<int> AskAsync((string Name, Func<NodeLan, LanNode, Task> Configure)[] hosts, int rounds, Report report)
    {
        await using NodeLan lan = await NodeLan.CreateAsync(hosts.Length);
        foreach ((LanNode node, (_, Func<NodeLan, LanNode, Task> configure)) in lan.Nodes.Zip(hosts))
        {
            await configure(lan, node);
            node.Start(new DaemonSettings { DefaultNetwork = true });
        }

        await NodeLan.OneClusterAsync(lan.Nodes, TimeSpan.FromMinutes(2));
        (await lan.Nodes[0].KctlAsync("create", "network", "office", "--type", "vxlan", "--gateway-ip", "10.90.0.1", "--wait", "--timeout", "60s")).OrThrow();
        List<Guest> guests = [];
        foreach (LanNode node in lan.Nodes)
        {
            guests.Add(await lan.AttachAsync(node, "office", $"{node.Name}-o"));
            guests.Add(await lan.AttachAsync(node, "default", $"{node.Name}-d"));
        }

        // A new cluster still chooses its voters.
        await Task.Delay(_settling);

        // Check that everything works, so that every finding is a false alarm.
        foreach (Guest guest in guests)
        {
            await guest.PingAsync(NodeLan.Outside);
            if (guest.Nic.Network == "office")
            {
                await guest.PingAsync(guests[0].Address);
            }
        }

        List<string>[] alarms = [.. hosts.Select(_ => new List<string>())];
        for (int round = 0; round < rounds; round++)
        {
            for (int i = 0; i < hosts.Length; i++)
            {
                Answers now = await FaultLab.AskAsync(lan.Nodes[i]);
                string[] found = [.. now.Degraded.Union(now.Findings)];
                if (found.Length > 0)
                {
                    alarms[i].Add(string.Join("; ", found));
                }
            }

            await Task.Delay(_pause);
        }

        for (int i = 0; i < hosts.Length; i++)
        {
            report.Add($"| {hosts[i].Name} | {rounds} | {(alarms[i].Count == 0 ? "none" : $"{alarms[i].Count}: {alarms[i][0]}")} |");
        }

        return alarms.Sum(a => a.Count);
    }

    private static async Task DockerAsync(LanNode host)
    {
        await RunAsync(host, "ip link add docker0 type bridge", "ip addr add 172.17.0.1/16 dev docker0", "ip link set docker0 up", "sysctl -qw net.ipv4.ip_forward=1");
        await NftAsync(host, $$"""
            table ip filter {
              chain DOCKER { }
              chain DOCKER-USER { {{AllowedOnwards}} }
              chain FORWARD {
                type filter hook forward priority 0; policy drop;
                jump DOCKER-USER; oifname "docker0" ct state established,related accept; oifname "docker0" jump DOCKER; iifname "docker0" accept;
              }
            }
            table ip nat {
              chain POSTROUTING { type nat hook postrouting priority 100; policy accept; ip saddr 172.17.0.0/16 oifname != "docker0" masquerade; }
            }
            """);
    }

    private static Task RunAsync(LanNode host, params IReadOnlyList<string> commands) => FaultLab.RunAsync(host.Namespace, commands);

    private static async Task NftAsync(LanNode host, string commands) =>
        (await Command.RunAsync("ip", ["netns", "exec", host.Namespace, "nft", "-f", "-"], input: commands + "\n")).OrThrow();
}
