using System.Collections.Immutable;
using System.Text.RegularExpressions;
using Kcore.SystemTests.Lab;
using Kcore.TestKit;
using Kcore.TestKit.Lan;

namespace Kcore.SystemTests.Seeing;

/// <summary>The metrics of two real nodes, as a collector reads them.</summary>
public sealed partial class MetricsTests(ITestOutputHelper output)
{
    [Fact]
    public Task A_collector_sees_peers_networks_addresses_and_whether_the_catalogs_agree() => OwnLan.OnAsync(2, output, async lan =>
    {
        foreach (LanNode node in lan.Nodes)
        {
            node.Start(new DaemonSettings { Extra = ["--metrics", "127.0.0.1:9478"] });
        }

        await NodeLan.OneClusterAsync(lan.Nodes, TimeSpan.FromSeconds(60));
        await using TestNetwork network = await TestNetwork.CreateAsync(lan, lan.Nodes, "measured", "10.68.0");
        await network.AttachAsync(lan.Nodes[0], "ma");
        await Until.SeenAsync("both nodes export the expected values", async () =>
        {
            ImmutableDictionary<string, double> a = await ScrapeAsync(lan.Nodes[0]), b = await ScrapeAsync(lan.Nodes[1]);
            (string Metric, double Value, double Expected)[] seen =
            [
                ("alive peers", a["kcore_peers{state=\"alive\"}"], 1),
                ("dead peers", a["kcore_peers{state=\"dead\"}"], 0),
                ("quorum", b["kcore_quorum"], 1),
                ("leaders", a["kcore_log_leader"] + b["kcore_log_leader"], 1),
                ("digest", a["kcore_state_digest"], b["kcore_state_digest"]),
                ("ready there", b["kcore_network_ready{network=\"measured\"}"], 1),
                ("NICs here", a["kcore_nics{network=\"measured\",state=\"ready\"}"], 1),
                ("NICs there", b["kcore_nics{network=\"measured\",state=\"ready\"}"], 0),
                ("addresses used", b["kcore_ipam_addresses{network=\"measured\",state=\"used\"}"], 1),
            ];
            string wrong = string.Join(", ", seen.Where(s => !s.Value.Equals(s.Expected)).Select(s => $"{s.Metric}: {s.Value} instead of {s.Expected}"));
            return wrong.Length == 0 ? null : wrong;
        });

        // The metrics port serves nothing but metrics.
        Assert.Equal("404", await CurlAsync(lan.Nodes[0], "-o", "/dev/null", "-w", "%{http_code}", "http://127.0.0.1:9478/v1/status"));
        Assert.Contains("# TYPE kcore_peers gauge", await CurlAsync(lan.Nodes[0], "--unix-socket", lan.Nodes[0].Socket, "http://kcore/metrics"), StringComparison.Ordinal);
    });

    private static async Task<ImmutableDictionary<string, double>> ScrapeAsync(LanNode node)
    {
        string page = await CurlAsync(node, "http://127.0.0.1:9478/metrics");
        string[] lines = page.Split('\n', StringSplitOptions.RemoveEmptyEntries);
        Assert.All(lines, line => Assert.Matches(Line(), line));
        return lines.Where(l => l[0] != '#').ToImmutableDictionary(l => l[..l.LastIndexOf(' ')], l => double.Parse(l[l.LastIndexOf(' ')..], System.Globalization.CultureInfo.InvariantCulture));
    }

    private static async Task<string> CurlAsync(LanNode node, params string[] arguments) =>
        (await Netns.ExecAsync(node.Namespace, ["curl", "-sS", "--max-time", "5", .. arguments])).OrThrow().Stdout;

    [GeneratedRegex("""^(# (HELP|TYPE) [a-z_]+ .+|[a-z_]+(\{[a-z_]+="[^"]*"(,[a-z_]+="[^"]*")*\})? [0-9.E+-]+)$""", RegexOptions.ExplicitCapture, matchTimeoutMilliseconds: 5000)]
    private static partial Regex Line();
}
