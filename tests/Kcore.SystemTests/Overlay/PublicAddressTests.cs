using Kcore.SystemTests.Lab;
using Kcore.SystemTests.Nat;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;

namespace Kcore.SystemTests.Overlay;

/// <summary>Two rented servers that reach each other on public addresses. The switch is a neighbour in their subnet.</summary>
public sealed class PublicAddressTests(ITestOutputHelper output)
{
    private const int Port = 443;
    private const string First = "203.0.113.11", Second = "203.0.113.12";

    [Fact]
    public Task Networks_are_closed_and_encrypted_and_the_advice_encrypts_another_one() => OwnLan.OnAsync(2, output, async lan =>
    {
        (LanNode a, LanNode b) = (lan.Nodes[0], lan.Nodes[1]);
        await Command.OutputAsync("ip", "-n", lan.Switch, "address", "add", "203.0.113.66/24", "dev", "lan");
        await Command.OutputAsync("ip", "-n", lan.Switch, "route", "add", "10.90.0.0/15", "via", First);
        foreach ((LanNode node, string address) in ((LanNode, string)[])[(a, First), (b, Second)])
        {
            await Command.OutputAsync("ip", "-n", node.Namespace, "address", "add", $"{address}/24", "dev", "eth0");
            node.Start(new DaemonSettings { Extra = ["--advertise", address] });
        }

        await NodeLan.OneClusterAsync(lan.Nodes, Until.Timeout);
        await Until.SeenAsync("the public NIC is known", async () =>
            (await a.KctlAsync("describe", "node", b.Name)).Stdout.Contains("Public NICs", StringComparison.Ordinal) ? null : "it is not");
        Assert.Contains("is encrypted with WireGuard", await CreateAsync(a, "secret", "10.90.0.1"), StringComparison.Ordinal);
        Assert.Contains("is not encrypted", await CreateAsync(a, "plain", "10.91.0.1", "--encryption", "none"), StringComparison.Ordinal);
        Guest client = await lan.AttachAsync(a, "secret", "client"), near = await lan.AttachAsync(a, "plain", "near");
        Guest web = await lan.AttachAsync(b, "plain", "web");
        await using Echo echo = Echo.Tcp(web, Port, lan.Directory);
        (await a.KctlAsync("publish", $"{Port}:web:{Port}")).OrThrow();

        // The answers to the encrypted guest must take the encrypted way, although the server is in an unencrypted network.
        await AnswersAsync(lan.Switch, First);
        await AnswersAsync(client.Namespace, First);
        Assert.NotNull(await Echo.AskAsync(lan.Switch, $"TCP:{web.Address}:{Port}"));
        (await b.KctlAsync("set", "network", "plain", "--public-access")).OrThrow();
        await AnswersAsync(lan.Switch, web.Address);

        string[] advice = ["set", "network", "plain", "--encryption", "wireguard"];
        await Until.SeenAsync("the status has the advice", async () =>
            (await b.KctlAsync("status")).Stdout.Contains(string.Join(' ', advice), StringComparison.Ordinal) ? null : "it has not");
        (await b.KctlAsync(advice)).OrThrow();
        await Until.SeenAsync("both tunnels use the mesh", async () =>
        {
            string device = $"vxlan{TestNetwork.VniOf("plain")}";
            Link?[] tunnels = await Task.WhenAll(lan.Nodes.Select(node => Link.FindAsync(node.Namespace, device)));
            string?[] ends = [.. tunnels.Select(tunnel => (string?)tunnel?.Data?["local"])];
            return ends.All(end => end?.StartsWith("100.127.", StringComparison.Ordinal) == true) ? null : string.Join(", ", ends);
        });
        await AnswersAsync(near.Namespace, web.Address);
        await AnswersAsync(client.Namespace, First);
    });

    private static async Task<string> CreateAsync(LanNode node, string name, string gateway, params string[] more)
    {
        KctlResult result = await node.KctlAsync(["create", "network", name, "--type", "vxlan", "--gateway-ip", gateway, "--wait", .. more]);
        result.OrThrow();
        return result.Stdout + result.Stderr;
    }

    private static Task<TimeSpan> AnswersAsync(string from, string address) =>
        Until.SeenAsync($"{address} answers", () => Echo.AskAsync(from, $"TCP:{address}:{Port}"));
}
