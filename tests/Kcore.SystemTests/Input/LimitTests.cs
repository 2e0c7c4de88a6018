using Kcore.Contracts;
using Kcore.SystemTests.Lab;
using Kcore.TestKit.Lan;

namespace Kcore.SystemTests.Input;

/// <summary>Input at and beyond the limits in docs/limits.md.</summary>
public sealed class LimitTests(ITestOutputHelper output)
{
    private static readonly TimeSpan Timeout = TimeSpan.FromMinutes(2);

    [Trait("Category", "slow")]
    [Fact]
    public Task Too_many_networks_in_a_file_and_too_many_guests_on_a_bridge_are_refused_with_the_limit() => OwnLan.OnAsync(1, output, async lan =>
    {
        LanNode node = lan.Nodes[0];
        node.Start();
        await NodeLan.OneClusterAsync(lan.Nodes, Timeout);

        string file = Path.Combine(lan.Directory, "networks.yaml");
        await File.WriteAllLinesAsync(
            file, Enumerable.Range(0, 5000).Select(i => $"---\nkind: Network\nmetadata: {{name: net{i}}}\nspec: {{type: vxlan, gatewayIp: 10.{100 + (i / 256)}.{i % 256}.1/28}}"));
        KctlResult many = await node.KctlAsync(["apply", "--dry-run", "-f", file], Timeout);
        Assert.True(many.ExitCode != 0 && many.Stderr.Contains("at most", StringComparison.Ordinal), many.ToString());

        (await node.KctlAsync("create", "network", "full", "--type", "vxlan", "--gateway-ip", "10.99.0.1/20", "--wait")).OrThrow();
        using var api = new NodeApi(node.Socket, Timeout);
        await Parallel.ForEachAsync(Enumerable.Range(0, 1022), new ParallelOptions { MaxDegreeOfParallelism = 32 }, async (i, _) =>
        {
            ApiAnswer<NicInfo> answer = await api.AttachAsync("full", $"guest-{i}");
            Assert.True(answer.Value is not null, answer.TestFacts);
        });
        KctlResult last = await node.KctlAsync("attach", "nic", "last", "--network", "full");
        Assert.Contains("has 1,022 NICs", last.Stderr, StringComparison.Ordinal);
    });
}
