using System.Text.Json;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.SystemTests.Lab;
using Kcore.TestKit;
using Kcore.TestKit.Lan;

namespace Kcore.SystemTests.Seeing;

public sealed class HostTests(ITestOutputHelper output)
{
    [Fact]
    public Task A_node_counts_its_own_traffic_and_would_not_reboot_without_systemd() => OwnLan.OnAsync(1, output, async lan =>
    {
        LanNode node = lan.Nodes[0];
        node.Start();
        await node.AnswersAsync();

        // Only a dry run, because a bug must not reboot the machine of the tests.
        KctlResult refused = await node.KctlAsync("node", "reboot", node.Name, "--dry-run");
        Assert.Contains("cannot reboot its host", refused.Stderr, StringComparison.Ordinal);

        ApiConnection api = new(new SocketEndpoint(node.Socket), CancellationToken.None);
        await Until.SeenAsync("the history has the packets of mDNS", () =>
        {
            byte[] answer = api.Exchange(HttpMethod.Get, Routes.UsageHistory, null, Until.Timeout);
            UsageSeries series = JsonSerializer.Deserialize(answer, ApiJson.Default.UsageSeries)!;
            return Task.FromResult(series.Points.Any(point => point.Sent > 0) ? null : string.Join('\n', series.Points));
        });
    });
}
