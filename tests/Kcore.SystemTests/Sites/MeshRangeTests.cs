using Kcore.TestKit;
using Kcore.TestKit.Lan;
using static Kcore.SystemTests.Sites.SiteSteps;

namespace Kcore.SystemTests.Sites;

public sealed class MeshRangeTests(ITestOutputHelper output)
{
    [Fact]
    public Task The_mesh_avoids_the_range_of_a_proxy_and_changes_its_range_with_a_node_behind_NAT() =>
        OnInternetAsync(output, async (lan, internet) =>
        {
            Router office = await internet.AddRouterAsync("203.0.113.88", "10.1.0", Translation.None);
            LanNode a = await internet.AddBehindAsync("node-a", office, 1), b = await internet.AddBehindAsync("node-b", office, 2);
            Router router = await internet.AddRouterAsync("203.0.113.77", "192.168.1", Translation.Masquerade);
            LanNode home = await internet.AddBehindAsync("home", router);
            await AddProxyAsync(b, "proxy", "198.18.0.1/30");
            await Task.WhenAll(StartAsync(a, new()), StartAsync(b, new()), StartAsync(home, Fresh with { Join = [a.Address] }));
            await NodeLan.OneClusterAsync([a, b], WaitTimeout);
            await CreateNetworkAsync(a);
            Guest left = await AttachAsync(lan, a);

            (await SetAsync(a, "--mesh", "on")).OrThrow();
            (await InstallAsync(home, await TokenAsync(a))).OrThrow();
            await AssertRangeAsync(lan, "10.198.0.");
            Guest far = await AttachAsync(lan, home);
            await TransferAsync(left, far);

            AssertRefused(await SetAsync(b, "--mesh-range", "198.18.0.0/17"), "device proxy has the address 198.18.0.1");
            (await Netns.ExecAsync(b.Namespace, "ip", "route", "add", "172.16.0.0/12", "dev", "eth0")).OrThrow();
            KctlResult covered = await SetAsync(b, "--mesh-range", "172.20.0.0/17");
            AssertRefused(covered, "has a route to 172.16.0.0/12");
            AssertRefused(covered, "Next: kctl set cluster --mesh-range 10.141.128.0/17");
            await AddProxyAsync(home, "vpn", "10.77.0.1/30");
            AssertRefused(await SetAsync(a, "--mesh-range", "10.77.0.0/17"), "undone, because on node home, device vpn has the address");
            await AssertRangeAsync(lan, "10.198.0.");

            (await SetAsync(home, "--mesh-range", "10.77.128.0/17")).OrThrow();
            await AssertRangeAsync(lan, "10.77.128.");
            await TransferAsync(left, far);
            await Until.SeenAsync(WaitTimeout, "no connection hangs at a former address", async () =>
            {
                string open = (await Netns.ExecAsync(a.Namespace, "ss", "-Htn", "src", "10.198.0.0/17")).OrThrow().Stdout;
                return open.Length == 0 ? null : open;
            });

            await home.KillAsync();
            home.Start();
            await AssertRangeAsync(lan, "10.77.128.");
            await TransferAsync(await AttachAsync(lan, b), far);
        });

    private static Task<KctlResult> SetAsync(LanNode node, string option, string value) =>
        node.KctlAsync(["set", "cluster", option, value], WaitTimeout);

    private static async Task AddProxyAsync(LanNode node, string device, string address) =>
        (await Netns.ExecAsync(node.Namespace, "sh", "-ec", $"ip tuntap add {device} mode tun; ip address add {address} dev {device}"))
        .OrThrow();

    private static async Task AssertRangeAsync(NodeLan lan, string prefix)
    {
        await NodeLan.OneClusterAsync(lan.Nodes, WaitTimeout);
        foreach (LanNode node in lan.Nodes)
        {
            Assert.All((await AddressesAsync(node)).Values, address => Assert.StartsWith(prefix, address, StringComparison.Ordinal));
            await Until.SeenAsync(WaitTimeout, $"{node.Name} has one range, with one unreachable route", async () =>
            {
                string routes = (await Netns.ExecAsync(node.Namespace, "ip", "route")).OrThrow().Stdout;
                string[] ofRanges = [.. routes.Split('\n').Where(route => route.Contains("/17 ", StringComparison.Ordinal))];
                return ofRanges.Length == 2 && ofRanges.All(route => route.Contains(prefix, StringComparison.Ordinal)) ? null : routes;
            });
        }
    }
}
