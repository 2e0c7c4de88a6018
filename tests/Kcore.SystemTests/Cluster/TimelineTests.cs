using Kcore.SystemTests.Ui;
using Kcore.SystemTests.Vms;
using Kcore.TestKit;
using Kcore.TestKit.Lan;

namespace Kcore.SystemTests.Cluster;

public sealed class TimelineTests(ITestOutputHelper output)
{
    [Fact]
    public Task A_pulled_cable_is_one_line_and_the_history_outlives_its_node() => ProtectedCluster.RunAsync(output, async cluster =>
    {
        (LanNode owner, LanNode other) = (cluster.A, cluster.C);
        await cluster.CreateAsync("db");
        (await other.KctlAsync("set", "vm", "db", "--description", "changed-before")).OrThrow();
        int before = (await ShowsAsync(other, "changed-before", "--timeline")).Length;

        await cluster.Lan.SetCableAsync(owner, isPluggedIn: false);
        await ShowsAsync(other, $"node {owner.Name} is dead", "--timeline");
        await ShowsAsync(other, "changed-before", "--vm", "db", "--since", "yesterday");
        await ShowsAsync(other, "changed-before", "--user", "root");
        await ShowsAsync(other, "changed-before", "--all-nodes");
        await ShowsAsync(other, "VmTakenOver", "--timeline", "-o", "json");

        await cluster.Lan.SetCableAsync(owner, isPluggedIn: true);
        string[] lines = await ShowsAsync(other, "ended after", "--timeline");
        output.WriteLine(string.Join('\n', await LinesAsync(other, "--timeline", "-o", "wide")));
        Assert.InRange(lines.Length - before, 1, 5);
        await Until.SeenAsync(ProtectedCluster.WaitTimeout, "all nodes show the same timeline", async () =>
        {
            string[][] all = await Task.WhenAll(cluster.Lan.Nodes.Select(node => LinesAsync(node, "--timeline", "-o", "json")));
            return all.All(one => one.SequenceEqual(all[0])) ? null : "they differ";
        });

        await using Browser page = await Browser.OpenAsync(other.Socket, cluster.Lan.Directory);
        await page.GoAsync("timeline");
        await page.SeesAsync("Ended after", ".timeline-incident");
        page.Run("document.querySelector('.timeline-incident summary').click()");
        Appearance.Desktop.Show(page, "timeline-cable");
    });

    private static async Task<string[]> LinesAsync(LanNode node, params string[] options) =>
        (await node.KctlAsync(["events", .. options])).Stdout.Split('\n', StringSplitOptions.RemoveEmptyEntries);

    private static async Task<string[]> ShowsAsync(LanNode node, string text, params string[] options)
    {
        string[] lines = [];
        await Until.SeenAsync(ProtectedCluster.WaitTimeout, $"kctl events {string.Join(' ', options)} shows {text}", async () =>
        {
            lines = await LinesAsync(node, options);
            return lines.Any(line => line.Contains(text, StringComparison.Ordinal)) ? null : string.Join('\n', lines);
        });
        return lines;
    }
}
