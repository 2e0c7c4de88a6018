using Kcore.SystemTests.Lab;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;
using Xunit.Abstractions;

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

    private static readonly TimeSpan Patience = Until.Patience;

    [SkippableFact]
    public Task A_closed_firewall_is_opened_for_the_networks_and_closed_again_after_them() => OwnLan.OnAsync(2, output, async lan =>
    {
        foreach (LanNode node in lan.Nodes)
        {
            await NftAsync(node, Closed);
            node.Start(new DaemonSettings { Extra = ["--firewall", "manage"] });
        }

        string before = await RulesAsync(lan.Nodes[0]);
        await NodeLan.OneClusterAsync(lan.Nodes, TimeSpan.FromSeconds(60));
        await using (TestNetwork network = await TestNetwork.CreateAsync(lan, lan.Nodes, "walled", "10.95.0"))
        {
            Guest a = await network.AttachAsync(lan.Nodes[0], "a"), b = await network.AttachAsync(lan.Nodes[1], "b");
            await Until.SeenAsync(Patience, "the guests reach each other", async () =>
                await Command.RunAsync("ip", ["netns", "exec", a.Namespace, "ping", "-c", "1", "-W", "1", b.Address]) is { ExitCode: not 0 } lost ? lost.ToString() : null);
            await Until.SeenAsync(Patience, "nothing is blocked", async () => await lan.Nodes[0].KctlAsync("status") is { ExitCode: not 0 } bad ? bad.ToString() : null);
            const string Tunnel = "iifname \"eth0\" ip saddr 10.77.0.0/24 udp dport 4789 accept";
            Assert.Contains(Tunnel, await RulesAsync(lan.Nodes[0]), StringComparison.Ordinal);

            // Somebody loads his own rules again.
            await NftAsync(lan.Nodes[0], "delete table inet mine\n" + Closed);
            await Until.SeenAsync(Patience, "the rule is there again", async () =>
                await RulesAsync(lan.Nodes[0]) is var now && now.Contains("4789", StringComparison.Ordinal) ? null : now);

            // The record outlives the daemon. If it may no longer change the firewall, it removes its rules.
            await lan.Nodes[1].KillAsync();
            lan.Nodes[1].Start(new DaemonSettings());
            await Until.SeenAsync(Patience, "the rules are removed without permission", async () => await RulesAsync(lan.Nodes[1]) is var now && now == before ? null : now);
        }

        await Until.SeenAsync(Patience, "the firewall is as before", async () => await RulesAsync(lan.Nodes[0]) is var now && now == before ? null : now);
        string events = (await lan.Nodes[0].KctlAsync("events")).Stdout;
        Assert.Contains("FirewallRuleAdded", events, StringComparison.Ordinal);
        Assert.Contains("FirewallRuleRemoved", events, StringComparison.Ordinal);
    });

    private static async Task NftAsync(LanNode node, string commands) =>
        (await Command.RunAsync("ip", ["netns", "exec", node.Namespace, "nft", "-f", "-"], input: commands)).OrThrow();

    private static async Task<string> RulesAsync(LanNode node) =>
        (await Command.RunAsync("ip", ["netns", "exec", node.Namespace, "nft", "list", "table", "inet", "mine"])).OrThrow().Stdout;
}
