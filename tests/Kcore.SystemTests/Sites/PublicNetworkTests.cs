using Kcore.Contracts;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using static Kcore.SystemTests.Sites.SiteSteps;

namespace Kcore.SystemTests.Sites;

/// <summary>A cluster switches the mesh on by itself, because a network would cross the internet in clear text.</summary>
public sealed class PublicNetworkTests(ITestOutputHelper output)
{
    private static readonly string[] Pods = ["create", "network", "pods", "--type", "routed", "--pod-cidr", "10.244.0.0/16"];

    [Fact]
    public Task A_LAN_changes_to_the_mesh_before_a_rented_host_gets_a_frame() => OnInternetAsync(output, async (lan, internet) =>
    {
        Router office = await internet.AddRouterAsync("203.0.113.88", "10.1.0", Translation.None);
        LanNode a = await internet.AddBehindAsync("node-a", office, 1), rented = await internet.AddRentedAsync("rented", "198.51.100.10");
        await Task.WhenAll(StartAsync(a, Fresh), StartAsync(rented, Fresh with { Join = [a.Address] }));
        (await a.KctlAsync(["create", "network", Network, "--type", "vxlan", "--gateway-ip", "10.250.0.1", "--wait"], WaitTimeout)).OrThrow();
        Guest near = await AttachAsync(lan, a);
        await using CanaryWatch watch = internet.Watch();

        // Broadcasts go to every node of the network, also to one without guests.
        Task<KctlResult> install = InstallAsync(rented, await TokenAsync(a));
        await Until.SeenAsync(WaitTimeout, "the mesh is on", async () =>
        {
            await Netns.ExecAsync(near.Namespace, "ping", "-b", "-c5", "-i0.05", "-W0.1", "-p", CanaryWatch.Canary, "10.250.0.255");
            return (await a.StatusAsync()).Mesh?.State == MeshInfo.On ? null : "it is not";
        });
        (await install).OrThrow();
        await TransferAsync(near, await AttachAsync(lan, rented));

        Assert.Null((await watch.StopAsync()).Leak);
        Assert.Contains(
            (await a.EventsAsync(0)).Concat(await rented.EventsAsync(0)),
            e => e.Type == "MeshChanged" && e.Message.Contains("has the public address 198.51.100.10", StringComparison.Ordinal));

        string[] advice = ["set", "network", Network, "--encryption", "wireguard"];
        AssertRefused(await a.KctlAsync("set", "cluster", "--mesh", "off"), $"Next: kctl {string.Join(' ', advice)}");
        (await a.KctlAsync(advice)).OrThrow();
        (await a.KctlAsync(["set", "cluster", "--mesh", "off"], WaitTimeout)).OrThrow();
    });

    [Fact]
    [Trait("Category", "slow")]
    public Task A_routed_network_waits_until_the_advice_repairs_a_failed_switch() => OnInternetAsync(output, async (lan, internet) =>
    {
        LanNode a = await internet.AddRentedAsync("node-a", "198.51.100.10"), b = await internet.AddRentedAsync("node-b", "203.0.113.20");
        await Task.WhenAll(StartAsync(a, Fresh), StartAsync(b, Fresh with { Join = [a.Address] }));
        (await InstallAsync(b, await TokenAsync(a))).OrThrow();
        await NodeLan.OneClusterAsync(lan.Nodes, WaitTimeout);
        await internet.FilterAsync($"udp dport {MeshPort} drop");

        Assert.Contains("the cluster switches the mesh on", (await a.KctlAsync(Pods)).OrThrow().Stdout, StringComparison.Ordinal);
        await Until.SeenAsync(WaitTimeout, "the status names the port and the command", async () =>
        {
            string status = (await b.KctlAsync("status")).Stdout;
            bool isNamed = status.Contains("pods needs", StringComparison.Ordinal)
                && status.Contains($"at UDP port {MeshPort}", StringComparison.Ordinal);
            return isNamed && status.Contains("Next: kctl set cluster --mesh on", StringComparison.Ordinal) ? null : status;
        });
        NetworkDetail waiting = await b.DescribeNetworkAsync("pods");
        Assert.Null(waiting.NodeSubnet);
        Assert.All(waiting.Nodes, node => Assert.StartsWith("waits for the mesh, but", node.Reason, StringComparison.Ordinal));
        string[] more = ["create", "network", "more", "--type", "routed", "--pod-cidr", "10.245.0.0/16"];
        AssertRefused(await b.KctlAsync(more), $"at UDP port {MeshPort}");
        (await b.KctlAsync([.. more, "--encryption", "none", "--wait"], WaitTimeout)).OrThrow();

        await internet.FilterAsync();
        (await b.KctlAsync(["set", "cluster", "--mesh", "on"], WaitTimeout)).OrThrow();
        (await b.KctlAsync([.. Pods, "--wait"], WaitTimeout)).OrThrow();
        Assert.Equal(1370, (await b.DescribeNetworkAsync("pods")).Mtu);
        Assert.DoesNotContain("needs the encryption", (await b.KctlAsync("status")).Stdout, StringComparison.Ordinal);

        AssertRefused(await b.KctlAsync("set", "cluster", "--mesh", "off"), "kctl set network pods --encryption none");
        (await b.KctlAsync("set", "network", "pods", "--encryption", "none")).OrThrow();
        (await b.KctlAsync(["set", "cluster", "--mesh", "off"], WaitTimeout)).OrThrow();
    });
}
