using Kcore.SystemTests.Lab;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;

namespace Kcore.SystemTests.Overlay;

/// <summary>Hosts whose own firewall drops everything that it does not know. Kcore adds the rules that it needs, if it may.</summary>
public sealed class FirewallTests(ITestOutputHelper output)
{
    private const string Closed = """
        table inet mine {
          chain incoming {
            type filter hook input priority 0; policy drop;
            iif lo accept
            ct state established,related accept
            udp dport { 5353, 7946 } accept
            tcp dport { 7946, 7947 } accept
          }
        }

        """;

    private static readonly TimeSpan Timeout = Until.Timeout;

    [Fact]
    public Task A_closed_firewall_is_opened_for_the_networks_and_closed_again_after_them() => OwnLan.OnAsync(2, output, async lan =>
    {
        string before = await StartBehindFirewallsAsync(lan);
        await NodeLan.OneClusterAsync(lan.Nodes, TimeSpan.FromSeconds(60));
        await using (TestNetwork network = await TestNetwork.CreateAsync(lan, lan.Nodes, "walled", "10.95.0"))
        {
            Guest a = await network.AttachAsync(lan.Nodes[0], "a"), b = await network.AttachAsync(lan.Nodes[1], "b");
            await Until.SeenAsync(Timeout, "the guests reach each other", async () =>
                await Command.RunAsync("ip", ["netns", "exec", a.Namespace, "ping", "-c", "1", "-W", "1", b.Address]) is { ExitCode: not 0 } lost ? lost.ToString() : null);
            await Until.SeenAsync(Timeout, "nothing is blocked", async () => await lan.Nodes[0].KctlAsync("status") is { ExitCode: not 0 } bad ? bad.ToString() : null);
            const string Tunnel = "iifname \"eth0\" ip saddr 10.77.0.0/24 udp dport 4789 accept";
            Assert.Contains(Tunnel, await RulesAsync(lan.Nodes[0]), StringComparison.Ordinal);

            // Somebody loads his own rules again.
            await NftAsync(lan.Nodes[0], "delete table inet mine\n" + Closed);
            await Until.SeenAsync(Timeout, "the rule is there again", async () =>
                await RulesAsync(lan.Nodes[0]) is var now && now.Contains("4789", StringComparison.Ordinal) ? null : now);

            // The record outlives the daemon. If it may no longer change the firewall, it removes its rules.
            await lan.Nodes[1].KillAsync();
            lan.Nodes[1].Start(new DaemonSettings());
            await Until.SeenAsync(Timeout, "the rules are removed without permission", async () => await RulesAsync(lan.Nodes[1]) is var now && now == before ? null : now);
        }

        await IsOpenOnlyForJoinsAsync(lan.Nodes[0], before);
        string events = (await lan.Nodes[0].KctlAsync("events")).Stdout;
        Assert.Contains("FirewallRuleAdded", events, StringComparison.Ordinal);
        Assert.Contains("FirewallRuleRemoved", events, StringComparison.Ordinal);
    });

    [Fact]
    public Task The_port_for_HTTPS_is_open_while_the_node_serves_it() => OwnLan.OnAsync(2, output, async lan =>
    {
        const string ClusterAddress = "10.77.0.200";
        (LanNode a, LanNode b) = (lan.Nodes[0], lan.Nodes[1]);
        string before = await StartBehindFirewallsAsync(lan);
        await NodeLan.OneClusterAsync(lan.Nodes, TimeSpan.FromSeconds(60));
        (await a.KctlAsync(["set", "cluster", "--https", "8443", "--address", ClusterAddress], Timeout)).OrThrow();
        foreach ((LanNode client, LanNode server) in new[] { (a, b), (b, a) })
        {
            await AnswersAsync(client, $"{server.Address}:8443");
            await AnswersAsync(client, $"{ClusterAddress}:8443");
        }

        // Another program has the new port on one host. Its firewall must not open for that program.
        await using (BackgroundProcess.Start(
            "ip", ["netns", "exec", b.Namespace, "socat", "TCP-LISTEN:9443,fork", "/dev/null"], Path.Combine(lan.Directory, "socat.log")))
        {
            await Until.SeenAsync("the other program listens", async () =>
                await Command.OutputAsync("ip", "netns", "exec", b.Namespace, "ss", "-Hltn", "sport = 9443") == "" ? "not yet" : null);
            (await a.KctlAsync(["set", "cluster", "--https", "9443"], Timeout)).OrThrow();
            await AnswersAsync(b, $"{a.Address}:9443");
            await IsOpenOnlyForJoinsAsync(b, before);
        }

        (await a.KctlAsync(["set", "cluster", "--https", "off"], Timeout)).OrThrow();
        await IsOpenOnlyForJoinsAsync(a, before);
    });

    /// <summary>A cluster without guests listens at the WireGuard port, so that a host behind NAT can join.</summary>
    private static Task IsOpenOnlyForJoinsAsync(LanNode node, string before) =>
        Until.SeenAsync($"the firewall of {node.Name} has only the rule for joins in addition", async () =>
        {
            const string Policy = "policy drop;\n", Rule = "\t\tudp dport 51820 accept comment \"kcore: udp dport 51820\"\n";
            string rules = await RulesAsync(node);
            return rules == before.Replace(Policy, Policy + Rule, StringComparison.Ordinal) ? null : rules;
        });

    /// <returns>The rules of a host before its daemon has started.</returns>
    private static async Task<string> StartBehindFirewallsAsync(NodeLan lan)
    {
        await Task.WhenAll(lan.Nodes.Select(node => NftAsync(node, Closed)));
        string before = await RulesAsync(lan.Nodes[0]);
        foreach (LanNode node in lan.Nodes)
        {
            node.Start(new DaemonSettings { Extra = ["--firewall", "manage"] });
        }

        return before;
    }

    private static Task AnswersAsync(LanNode client, string server) => Until.SeenAsync($"{server} answers {client.Name}", async () =>
    {
        CommandResult asked = await Command.RunAsync(
            "ip", ["netns", "exec", client.Namespace, "curl", "-fsSk", "--noproxy", "*", "-m", "3", $"https://{server}/"]);
        return asked.ExitCode == 0 ? null : asked.ToString();
    });

    private static async Task NftAsync(LanNode node, string commands) =>
        (await Command.RunAsync("ip", ["netns", "exec", node.Namespace, "nft", "-f", "-"], input: commands)).OrThrow();

    private static async Task<string> RulesAsync(LanNode node) =>
        (await Command.RunAsync("ip", ["netns", "exec", node.Namespace, "nft", "list", "table", "inet", "mine"])).OrThrow().Stdout;
}
