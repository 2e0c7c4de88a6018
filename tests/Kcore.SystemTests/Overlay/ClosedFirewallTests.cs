using System.Collections.Immutable;
using Kcore.SystemTests.Lab;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;

namespace Kcore.SystemTests.Overlay;

/// <summary>New installations on hosts whose firewall admits only ssh. Nobody edits a firewall.</summary>
public sealed class ClosedFirewallTests(ITestOutputHelper output)
{
    private const string Closed = """
        table inet mine {
          chain incoming {
            type filter hook input priority 0; policy drop;
            iif lo accept
            ct state established,related accept
            tcp dport 22 accept
          }
          chain passing {
            type filter hook forward priority 0; policy drop;
          }
        }

        """;

    private const string ListMine = "nft list table inet mine";

    private static readonly TimeSpan _timeout = TimeSpan.FromMinutes(3);
    private static readonly string _ufw = Path.Combine(Repository.Root, "out/tools/ufw");

    [Fact]
    public Task Three_hosts_with_a_policy_of_drop_connect_their_guests_and_a_purge_restores_the_rules() =>
        OwnLan.OnAsync(3, output, async lan =>
        {
            await Task.WhenAll(lan.Nodes.Select(node => Netns.NftAsync(node.Namespace, Closed)));
            await ConnectAndPurgeAsync(lan, ListMine, "iifname \"eth0\" ip saddr 10.77.0.0/24 tcp dport 7947 accept");
        });

    [Fact]
    public Task Three_hosts_with_ufw_connect_their_guests_and_a_purge_restores_the_rules() => OwnLan.OnAsync(3, output, async lan =>
    {
        Assert.SkipUnless(Directory.Exists(_ufw), "needs out/tools/ufw, which ./dev test long extracts");
        Assert.SkipUnless(File.Exists("/usr/sbin/iptables") && File.Exists("/usr/bin/python3"), "needs iptables and python3");
        await Task.WhenAll(lan.Nodes.Select(EnableUfwAsync));
        await ConnectAndPurgeAsync(
            lan, "ufw show added; iptables -S", "ufw allow in on eth0 from 10.77.0.0/24 to any port 7947 proto tcp comment 'kcore'");
    });

    [Trait("Category", "slow")]
    [Fact]
    public Task An_invited_host_of_another_subnet_joins_with_a_token_and_gets_rules_for_its_address() =>
        OwnLan.OnAsync(1, output, async lan =>
        {
            // The switch routes between the two subnets.
            LanNode member = lan.Nodes[0], host = await lan.AddUnconnectedNodeAsync("far", "10.78.0.2");
            await ShellAsync(host, $"""
                ip link add eth0 up type veth peer name far netns {lan.Switch}
                ip address add {host.Address}/24 dev eth0
                ip route add default via 10.78.0.254
                ip -n {lan.Switch} address add 10.78.0.254/24 dev far
                ip -n {lan.Switch} link set far up
                """);
            Assert.True(Netns.Sysctl(lan.Switch, "net/ipv4/ip_forward", "1"));
            await Task.WhenAll(Netns.NftAsync(member.Namespace, Closed), Netns.NftAsync(host.Namespace, Closed));
            member.Start(await InstallAsync(member));
            DaemonSettings waiting = await InstallAsync(host) with { SharedKey = false, Join = [member.Address] };
            host.Start(waiting with { Extra = [.. waiting.Extra, "--found", "never"] });
            await member.AnswersAsync(_timeout);
            await Until.SeenAsync(_timeout, "the host without a cluster admits the member", async () =>
            {
                string rules = await ShellAsync(host, ListMine);
                return rules.Contains($"saddr {member.Address} tcp dport 7946", StringComparison.Ordinal) ? null : rules;
            });
            Assert.DoesNotContain(host.Address, await ShellAsync(member, ListMine), StringComparison.Ordinal);

            string token = (await member.KctlAsync("cluster", "token", "--invite", host.Address)).OrThrow().Stdout.Trim();
            (await host.KctlAsync("cluster", "join", token)).OrThrow();

            await NodeLan.OneClusterAsync([member, host], _timeout);
            await ReachEachOtherAsync(lan, [member, host]);
            Assert.Contains($"saddr {host.Address} udp dport 4789", await ShellAsync(member, ListMine), StringComparison.Ordinal);
        });

    private async Task ConnectAndPurgeAsync(NodeLan lan, string list, string expectedRule)
    {
        string[] before = await Task.WhenAll(lan.Nodes.Select(node => ShellAsync(node, list)));
        foreach (LanNode node in lan.Nodes)
        {
            node.Start(await InstallAsync(node));
        }

        await NodeLan.OneClusterAsync(lan.Nodes, _timeout);
        await ReachEachOtherAsync(lan, lan.Nodes);
        string rules = await ShellAsync(lan.Nodes[1], list);
        output.WriteLine(rules);
        Assert.Contains(expectedRule, rules, StringComparison.Ordinal);
        foreach (LanNode node in lan.Nodes)
        {
            await node.TerminateAsync();
            await ShellAsync(node, PurgeScript(node));
        }

        Assert.Equal(before, await Task.WhenAll(lan.Nodes.Select(node => ShellAsync(node, list))));
    }

    private static async Task ReachEachOtherAsync(NodeLan lan, IReadOnlyList<LanNode> nodes)
    {
        (await nodes[0].KctlAsync("create", "network", "walled", "--type", "vxlan", "--gateway-ip", "10.95.0.1/24", "--wait")).OrThrow();
        List<Guest> guests = [];
        foreach (LanNode node in nodes)
        {
            guests.Add(await lan.AttachAsync(node, "walled", $"guest-{node.Name}"));
        }

        foreach (Guest guest in guests)
        {
            foreach (string address in guests.Select(other => other.Address).Append("10.95.0.1"))
            {
                await Until.SeenAsync(_timeout, $"{guest.Name} reaches {address}", async () =>
                {
                    CommandResult ping = await Netns.ExecAsync(guest.Namespace, "ping", "-c", "1", "-W", "1", address);
                    return ping.ExitCode == 0 ? null : ping.ToString();
                });
            }

            await Until.SeenAsync(_timeout, $"{guest.Node.Name} is healthy", async () =>
                await guest.Node.KctlAsync("status") is { ExitCode: not 0 } bad ? $"{bad}" : null);
        }
    }

    /// <summary>Leaves the settings as the package does in a new installation.</summary>
    private static async Task<DaemonSettings> InstallAsync(LanNode node)
    {
        Directory.CreateDirectory(node.Directory);
        File.Copy(Path.Combine(Repository.Root, "packaging/config/kcored.yaml"), ConfigOf(node)[1]);
        await File.WriteAllTextAsync(Path.Combine(node.Directory, "manage-firewall"), "");
        return new DaemonSettings { Extra = ConfigOf(node), Variables = VariablesOf(node) };
    }

    /// <summary>Each host has its own copy of ufw, which keeps all files in one directory.</summary>
    private static async Task EnableUfwAsync(LanNode node)
    {
        string root = Path.Combine(Directory.CreateDirectory(node.Directory).FullName, "ufw");
        string programs = Directory.CreateDirectory(Path.Combine(node.Directory, "bin")).FullName;
        Executable.Write(Path.Combine(programs, "ufw"), $"""
            #!/bin/sh
            PYTHONPATH={root}/usr/lib/python3/dist-packages exec {root}/usr/sbin/ufw --rootdir={root} --datadir={root} "$@"

            """);
        await ShellAsync(node, $"""
            cp -r {_ufw} {root}
            cp {root}/usr/share/ufw/iptables/*.rules {root}/usr/share/ufw/ufw.conf {root}/etc/ufw/
            sed -i '/^IPT_SYSCTL=/d' {root}/etc/default/ufw
            ufw logging off
            ufw allow 22/tcp
            ufw --force enable
            iptables -S | grep -x -- '-P INPUT DROP'
            """);
    }

    /// <summary>Returns the part of the package's script that concerns other firewalls. The rest would change this machine.</summary>
    private static string PurgeScript(LanNode node)
    {
        IEnumerable<string> part = Repository.Read("packaging/debian/postrm").Split('\n')
            .SkipWhile(line => line != "    if [ -f /var/lib/kcore/firewall.json ]; then")
            .TakeWhile(line => line != "    fi");
        return string.Join('\n', part.Append("fi")).Replace("/var/lib/kcore", node.DataDirectory, StringComparison.Ordinal);
    }

    private static ImmutableArray<string> ConfigOf(LanNode node) => ["--config", Path.Combine(node.Directory, "kcored.yaml")];

    private static ImmutableDictionary<string, string> VariablesOf(LanNode node) =>
        ImmutableDictionary<string, string>.Empty.Add("PATH", $"{node.Directory}/bin:{Environment.GetEnvironmentVariable("PATH")}");

    private static async Task<string> ShellAsync(LanNode node, string script) =>
        (await Command.RunAsync("ip", ["netns", "exec", node.Namespace, "sh", "-ec", script], VariablesOf(node))).OrThrow().Stdout;
}
