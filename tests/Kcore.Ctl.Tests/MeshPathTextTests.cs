using static Kcore.Ctl.Tests.FakeDaemon;

namespace Kcore.Ctl.Tests;

public sealed class MeshPathTextTests
{
    private const string Direct = """ "kind":"direct","answers":true,"endpoint":"203.0.113.2:51820","roundTripSeconds":0.01234""";
    private const string Relayed =
        """ "kind":"relayed","relay":"far","answers":true,"endpoint":"[2001:db8::2]:4000","roundTripSeconds":0.03""";
    private const string Silent = """ "kind":"direct","answers":false,"endpoint":"203.0.113.2:51820" """;
    private const string None = """ "kind":"none","answers":false""";

    [Theory]
    [InlineData(Direct, "direct 203.0.113.2:51820 12.3ms", "direct at 203.0.113.2:51820, round trip 12.3 ms")]
    [InlineData(Relayed, "via:far [2001:db8::2]:4000 30.0ms", "relayed by far at [2001:db8::2]:4000, round trip 30.0 ms")]
    [InlineData(Silent, "direct,silent 203.0.113.2:51820 -", "direct at 203.0.113.2:51820, but kcored does not answer on this path")]
    [InlineData(None, "none - -", "none")]
    public void The_list_and_the_description_show_the_path(string path, string cells, string line)
    {
        string node = Node($$""","meshPath":{"to":"node-b",{{path}}}""");

        string[] list = Lines($"[{Node("")},{node}]", "get", "nodes", "-o", "wide");

        Assert.EndsWith("SITE PATH ENDPOINT RTT", list[0], StringComparison.Ordinal);
        Assert.EndsWith("- - - -", list[1], StringComparison.Ordinal);
        Assert.EndsWith(cells, list[2], StringComparison.Ordinal);
        Assert.EndsWith("NETWORKS", Lines($"[{node}]", "get", "nodes")[0], StringComparison.Ordinal);
        Assert.Contains($"Mesh path: {line}", Lines(Detail(node, ""), "describe", "node", "node-b"));
    }

    [Fact]
    public void The_three_addresses_of_a_node_in_the_mesh_have_their_own_lines()
    {
        string detail = Detail(Node(""","hostAddress":"192.168.1.10" """), ""","candidates":["192.168.1.10:51820","203.0.113.2:4000"]""");

        Assert.Subset(
            Lines(detail, "describe", "node", "node-b").ToHashSet(StringComparer.Ordinal),
            new HashSet<string>(StringComparer.Ordinal)
            {
                "Address: 198.18.0.2 (in the mesh)",
                "Host address: 192.168.1.10 (default route)",
                "Candidates: 192.168.1.10:51820, 203.0.113.2:4000",
                "Tunnel address: 100.127.192.2 (only for encrypted networks)",
            });
    }

    [Fact]
    public void Without_the_mesh_the_released_lines_and_columns_stay()
    {
        string[] lines = Lines(Detail(Node(""), ""), "describe", "node", "node-b");

        Assert.Equal(["Address: 198.18.0.2 (default route)", "Status: alive"], lines[2..4]);
        Assert.Contains("Mesh address: 100.127.192.2", lines);
        Assert.EndsWith("SITE", Lines(Samples.Nodes, "get", "nodes", "-o", "wide")[0], StringComparison.Ordinal);
    }

    private static string Node(string more) => $$"""
        {"id":"bbbbbbbb22222222","name":"node-b","address":"198.18.0.2","status":"alive","role":"voter","vxlanDisabled":false,
         "networks":1,"version":"0.3.0"{{more}}}
        """;

    private static string Detail(string node, string more) => $$"""
        {"summary":{{node}},"addressReason":"default route","epoch":1,"incarnation":1,"gossipPort":7946,"raftPort":7947,
         "wireguardKey":"q6ur=","meshAddress":"100.127.192.2","networks":[],"warnings":[]{{more}}}
        """;

    /// <summary>Returns the output with single blanks.</summary>
    private static string[] Lines(string answer, params string[] words) =>
    [
        .. from line in Kctl.Against(_ => Reply(answer), words).Out.Split('\n')
           select string.Join(' ', line.Split(' ', StringSplitOptions.RemoveEmptyEntries)),
    ];
}
