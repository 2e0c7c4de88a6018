using System.Text.Json.Nodes;
using Kcore.Contracts;
using Kcore.SystemTests.Lab;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;

namespace Kcore.SystemTests.Overlay;

/// <summary>A node reports paths to other nodes on which UDP 4789 is blocked or packets of full size are lost.</summary>
public sealed class PathTests(ThreeNodes three, ITestOutputHelper output) : SharedLanTest(three, output)
{
    private const string Rule = "table inet stranger";

    [Fact]
    public async Task A_node_reports_a_blocked_path_and_one_with_a_small_MTU_until_they_work_again()
    {
        await ReadyAsync();
        long before = await A.LastEventAsync();
        string port = "p" + B.Address.Split('.')[^1];

        // A switch with a smaller MTU than the network cards of its hosts. It silently drops longer packets.
        await NftAsync(Lan.Switch, $"table bridge fault {{\n chain forward {{\n type filter hook forward priority 0; policy accept;\n oifname {port} meta length > 1400 drop\n }}\n}}\n");
        try
        {
            await NftAsync(C.Namespace, $"{Rule} {{\n chain input {{\n type filter hook input priority 0; policy accept;\n ip saddr {A.Address} udp dport 4789 drop\n }}\n}}\n");
            await using TestNetwork network = await TestNetwork.CreateAsync(Lan, Lan.Nodes, "path", Three.NextSubnet());
            TimeSpan took = await Until.SeenAsync("both paths are named by kctl doctor", async () =>
            {
                string[] findings = await FindingsAsync(A);
                return findings.Any(f => f.Contains($"UDP 4789 to node {C.Name} ({C.Address})", StringComparison.Ordinal))
                    && findings.Any(f => f.Contains($"to node {B.Name} ({B.Address}) carries packets of at most 1400 bytes", StringComparison.Ordinal)) ? null : string.Join('\n', findings);
            });
            Output.WriteLine($"both named after {took.TotalSeconds:0.0} s");

            Assert.Equal("broken", await PathAsync(A, C));
            Assert.Equal("too-small", await PathAsync(A, B));
            Assert.Equal("works", await PathAsync(B, A));
            NetworkDetail seen = await A.DescribeNetworkAsync("path");
            Assert.Equal([false, true, true], new[] { A, B, C }.Select(n => seen.Nodes.Single(s => s.Node == n.Name).Warning is not null));
            EventInfo[] events = [.. await A.EventsAsync(before)];
            Assert.Contains(events, e => e.Type == "PathBroken" && e.Message.Contains(C.Name, StringComparison.Ordinal));
            Assert.Contains(events, e => e.Type == "PathTooSmall" && e.Message.Contains(B.Name, StringComparison.Ordinal));

            await NftAsync(C.Namespace, $"delete {Rule}\n");
            await Until.SeenAsync(
                "the restored path is reported",
                async () => (await A.EventsAsync(before)).Any(e => e.Type == "PathRestored" && e.Message.Contains(C.Name, StringComparison.Ordinal)) ? null : string.Join('\n', await FindingsAsync(A)));
            Assert.Equal("works", await PathAsync(A, C));

            // The advice gives all hosts one MTU, and no other advice follows.
            Assert.EndsWith("kctl cluster set path-mtu 1400", Assert.Single(await FindingsAsync(A)), StringComparison.Ordinal);
            (await A.KctlAsync("cluster", "set", "path-mtu", "1400")).OrThrow();
            foreach (LanNode node in Lan.Nodes)
            {
                await Until.SeenAsync($"{node.Name} uses the MTU and is healthy", async () =>
                    (await Link.FindAsync(node.Namespace, network.Bridge))!.Mtu is not 1350 and var mtu ? $"the MTU is {mtu}"
                    : await node.KctlAsync("doctor") is { ExitCode: not 0 } doctor ? doctor.ToString()
                    : null);
            }

            Assert.Equal(1350, (await network.AttachAsync(B, "narrow")).Nic.Mtu);
        }
        finally
        {
            await A.KctlAsync("cluster", "set", "path-mtu", "off");
            await Lan.HealAsync();
            await NftAsync(C.Namespace, $"add {Rule}\ndelete {Rule}\n");
        }
    }

    [Fact]
    [Trait("Category", "slow")]
    public async Task Both_nodes_name_a_translation_of_addresses_instead_of_a_firewall()
    {
        const string Router = "10.77.0.99";
        await ReadyAsync();
        string chain = $"chain out {{\n type filter hook postrouting priority 90;\n ip daddr {A.Address} udp dport 4789 ip saddr set {Router}\n }}";
        await NftAsync(C.Namespace, $"{Rule} {{\n {chain}\n}}\n");
        try
        {
            await using TestNetwork network = await TestNetwork.CreateAsync(Lan, Lan.Nodes, "translated", Three.NextSubnet());
            foreach (LanNode node in (LanNode[])[A, C])
            {
                await Until.SeenAsync($"{node.Name} names the translation", async () =>
                    await FindingsAsync(node) is var all && all is [var only] && only.Contains($"{Router} instead of {C.Address}", StringComparison.Ordinal)
                        ? null
                        : string.Join('\n', all));
            }

            Assert.Empty(await FindingsAsync(B));
        }
        finally
        {
            await NftAsync(C.Namespace, $"delete {Rule}\n");
        }
    }

    private static async Task<string[]> FindingsAsync(LanNode node)
    {
        // kctl doctor exits with 9 if a check fails, so ignore the exit code.
        string text = (await node.KctlAsync("doctor", "-o", "json")).Stdout;
        return [.. JsonNode.Parse(text)!["checks"]!.AsArray().Single(c => (string)c!["name"]! == "paths")!["findings"]!.AsArray().Select(f => (string)f!)];
    }

    private static async Task<string?> PathAsync(LanNode from, LanNode to) =>
        (string?)JsonNode.Parse((await from.KctlAsync("describe", "node", to.Name, "-o", "json")).OrThrow().Stdout)!["path"]?["state"];

    private static async Task NftAsync(string netns, string commands) =>
        (await Command.RunAsync("ip", ["netns", "exec", netns, "nft", "-f", "-"], input: commands)).OrThrow();
}
