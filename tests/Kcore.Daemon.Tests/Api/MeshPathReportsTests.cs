using System.Net;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Dataplane.Probes.Mesh;
using Kcore.Daemon.Operations.Metrics;
using Kcore.Daemon.Operations.Usage;
using Kcore.Gossip;
using static Kcore.Daemon.Tests.Catalog.TestFacts;

namespace Kcore.Daemon.Tests.Api;

public sealed class MeshPathReportsTests
{
    private static readonly CatalogSnapshot Now = Snapshot([], Member(A), Member(B), Member(C));
    private static readonly MeshSight Direct = new(B, IPEndPoint.Parse("[2001:db8::2]:51820"), null, TimeSpan.FromMilliseconds(12), true);
    private static readonly MeshSight Relayed = new(C, IPEndPoint.Parse("240.0.128.3:51820"), B, TimeSpan.FromMilliseconds(30), true);

    [Fact]
    public void A_relayed_path_has_the_name_and_the_endpoint_of_its_relay()
    {
        Dictionary<NodeId, MeshPath> paths = MeshPathReports.Of([Direct, Relayed], Now);

        var direct = new MeshPath(Now.NameOf(B), "direct", true) { Endpoint = "[2001:db8::2]:51820", RoundTripSeconds = 0.012 };
        Assert.Equal(direct, paths[B]);
        Assert.Equal(direct with { To = Now.NameOf(C), Kind = "relayed", Relay = Now.NameOf(B), RoundTripSeconds = 0.03 }, paths[C]);
    }

    [Fact]
    public void A_path_through_a_removed_relay_is_not_direct_and_an_old_round_trip_is_not_shown() => Assert.Equal(
        new MeshPath(Now.NameOf(C), "relayed", false), MeshPathReports.Of([Relayed with { Relay = null, Answers = false }], Now)[C]);

    [Fact]
    public void A_member_without_an_endpoint_is_shown_and_a_node_that_joins_is_not() => Assert.Equal(
        [new MeshPath(Now.NameOf(B), "none", false)],
        MeshPathReports.Of([new MeshSight(B, null, null, null, false), Direct with { Node = new NodeId(99) }], Now).Values);

    [Fact]
    public void A_large_cluster_counts_all_paths_and_lists_the_worst()
    {
        MeshPath[] direct = [.. Enumerable.Range(0, 400).Select(i => new MeshPath($"d{i}", "direct", true))];
        MeshPath[] relayed = [.. Enumerable.Range(0, 98).Select(i => new MeshPath($"r{i}", "relayed", true))];
        var silent = new MeshPath("z", "direct", false);

        MeshPathReport report = MeshPathReports.Summarise([.. direct, .. relayed, silent])!;

        Assert.Equal((400, 98, 1, MeshPathReports.ListedMax), (report.Direct, report.Relayed, report.Unanswered, report.Paths.Length));
        Assert.Equal(silent, report.Paths[0]);
        Assert.Empty(MeshPathReports.Summarise(direct)!.Paths);
        Assert.Equal(MeshPathReports.ListedMax, MeshPathReports.Summarise(direct[..MeshPathReports.ListedMax])!.Paths.Length);
    }

    [Fact]
    public void Only_one_metric_has_the_relay_and_the_endpoint()
    {
        var text = new MetricsText();
        MeshPath relayed = new("c", "relayed", true) { Relay = "b", Endpoint = "203.0.113.2:51820", RoundTripSeconds = 0.03 };

        NodeMetrics.AddMesh(text, [relayed, new MeshPath("d", "none", false)]);

        Assert.Equal(
            [
                """kcore_peer_mesh_up{peer="c"} 1""",
                """kcore_peer_mesh_up{peer="d"} 0""",
                """kcore_peer_mesh_relayed{peer="c"} 1""",
                """kcore_peer_mesh_round_trip_seconds{peer="c"} 0.03""",
                """kcore_peer_mesh_path_info{peer="c",relay="b",endpoint="203.0.113.2:51820"} 1""",
            ],
            text.ToString().Split('\n', StringSplitOptions.RemoveEmptyEntries).Where(line => !line.StartsWith('#')));
    }

    [Fact]
    public void Without_the_mesh_there_is_no_report_and_no_metric()
    {
        var text = new MetricsText();

        NodeMetrics.AddMesh(text, []);

        Assert.Equal("", text.ToString());
        Assert.Null(MeshPathReports.Summarise([]));
    }
}
