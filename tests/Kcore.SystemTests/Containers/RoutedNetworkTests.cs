using System.Net;
using Kcore.Contracts;
using Kcore.SystemTests.Lab;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;

namespace Kcore.SystemTests.Containers;

/// <summary>Routed networks as Kubernetes uses them: each node has a subnet for its containers, and routes to the others.</summary>
public sealed class RoutedNetworkTests(ThreeNodes three, ITestOutputHelper output) : SharedLanTest(three, output)
{
    /// <summary>Rules for a service as kube-proxy writes them: a service address and a port of every node lead to one container.</summary>
    private const string Service = """
        table ip service {
          chain pre { type nat hook prerouting priority -100; ip daddr 10.96.0.10 tcp dport 80 dnat to POD:8080; fib daddr type local tcp dport 30080 dnat to POD:8080; }
          chain out { type nat hook output priority -100; ip daddr 10.96.0.10 tcp dport 80 dnat to POD:8080; fib daddr type local tcp dport 30080 dnat to POD:8080; }
          chain post { type nat hook postrouting priority 90; ct status dnat tcp dport 8080 masquerade; }
        }
        """;

    [Fact]
    public async Task Containers_hosts_services_and_node_ports_work_across_nodes()
    {
        await ReadyAsync();
        Assert.SkipUnless(File.Exists("/usr/lib/cni/bridge"), "needs the standard CNI plugins (./dev setup installs them)");
        long before = await A.LastEventAsync();
        Assert.Contains("created Network 'cluster'", (await A.KctlAsync("create", "network", "cluster", "--type", "routed", "--pod-cidr", "10.244.0.0/16", "--ipv6", "--wait")).OrThrow().Stdout, StringComparison.Ordinal);
        try
        {
            Assert.DoesNotContain(await A.EventsAsync(before), e => e.Type == "NetworkFailed");
            NetworkDetail[] networks = await Task.WhenAll(Lan.Nodes.Select(n => n.DescribeNetworkAsync("cluster")));
            Assert.Equal(3, networks.Select(n => n.NodeSubnet).Distinct(StringComparer.Ordinal).Count());
            Assert.All(networks, n => Assert.Matches(@"^10\.244\.\d+\.0/24$", n.NodeSubnet!));
            string gateway = networks[0].NodeSubnet![..^4] + "1";
            Assert.Equal(
                ("cni-cluster", gateway, 16000, "vxlan16000", null),
                (networks[0].Bridge, networks[0].GatewayIp, networks[0].Vni, networks[0].VxlanDevice, networks[0].Domain));
            Assert.Matches($@"cluster +routed +{gateway} .* cni-cluster ", (await A.KctlAsync("get", "networks")).Stdout);
            await Until.SeenAsync("the subnets are counted", async () =>
                (await A.KctlAsync("describe", "network", "cluster")).Stdout is var text
                && text.Contains(" 3 of 256\n", StringComparison.Ordinal) ? null : text);

            await using CniContainer one = await CniContainer.StartAsync(A, "one", CniContainer.On("cluster"));
            await using CniContainer two = await CniContainer.StartAsync(B, "two", CniContainer.On("cluster"));
            Assert.StartsWith(networks[0].NodeSubnet![..^4], one.Address, StringComparison.Ordinal);
            await SeenAsync("container to container", () => one.PingAsync(two.Address));
            await SeenAsync("host to container on another host", () => Netns.ExecAsync(C.Namespace, "ping", "-c", "1", "-W", "2", two.Address));
            await SeenAsync("container to another host", () => one.PingAsync(B.Address));

            // The IPv6 subnet of a host ends with its IPv4 subnet.
            string shown = (await Netns.ExecAsync(two.Namespace, "ip", "-6", "-o", "addr", "show", "dev", "eth0", "scope", "global")).OrThrow().Stdout;
            string six = shown.Split("inet6 ")[1].Split('/')[0];
            Assert.True(IPNetwork.Parse(networks[1].NodeIpv6Subnet!).Contains(IPAddress.Parse(six)), $"{six} is not in {networks[1].NodeIpv6Subnet}");
            await SeenAsync("container to container by IPv6", () => one.PingAsync(six));
            await SeenAsync("host to container on another host by IPv6", () => Netns.ExecAsync(C.Namespace, "ping", "-c", "1", "-W", "2", six));

            await ReachFromEncryptedNetworkAsync(two.Address, six);

            await using BackgroundProcess server = BackgroundProcess.Start(
                "ip", ["netns", "exec", two.Namespace, "socat", "TCP-LISTEN:8080,reuseaddr,fork", "SYSTEM:echo $SOCAT_PEERADDR"], Path.Combine(B.Directory, "server.log"));
            foreach (LanNode node in Lan.Nodes)
            {
                (await Command.RunAsync("ip", ["netns", "exec", node.Namespace, "nft", "-f", "-"], input: Service.Replace("POD", two.Address, StringComparison.Ordinal))).OrThrow();
            }

            // The container sees the other container's own address.
            Assert.Equal(one.Address, (await SeenAsync("container to container by TCP", () => AskAsync(one.Namespace, $"{two.Address}:8080"))).Trim());
            await SeenAsync("container to service address", () => AskAsync(one.Namespace, "10.96.0.10:80"));
            await SeenAsync("host to service address", () => AskAsync(C.Namespace, "10.96.0.10:80"));
            await SeenAsync("node port of a host without the container", () => AskAsync(A.Namespace, $"{C.Address}:30080"));

            string routes = (await Netns.ExecAsync(A.Namespace, "ip", "route", "show")).OrThrow().Stdout;
            Assert.Contains($"{networks[1].NodeSubnet} via ", routes, StringComparison.Ordinal);
            Assert.Contains(" dev vxlan", routes, StringComparison.Ordinal);

            // Node C has no container itself.
            KctlResult refused = await C.KctlAsync("delete", "network", "cluster");
            Assert.Equal(4, refused.ExitCode);
            Assert.Contains($"containers on node {A.Name} use cni-cluster", refused.Stderr, StringComparison.Ordinal);
            Assert.Contains($"containers on node {B.Name} use cni-cluster", refused.Stderr, StringComparison.Ordinal);
        }
        finally
        {
            foreach (LanNode node in Lan.Nodes)
            {
                await Netns.ExecAsync(node.Namespace, "nft", "delete", "table", "ip", "service");
            }

            (await A.KctlAsync("delete", "network", "cluster")).OrThrow();
            await Until.SeenAsync("the routes are gone", async () =>
                (await Netns.ExecAsync(A.Namespace, "ip", "route", "show")).Stdout is var left && left.Split('\n').Any(r => r.StartsWith("10.244.", StringComparison.Ordinal) && r.Contains("vxlan", StringComparison.Ordinal)) ? left : null);
            foreach (LanNode node in Lan.Nodes)
            {
                await Until.SeenAsync("the bridge is gone", async () =>
                    await Netns.ExecAsync(node.Namespace, "ip", "link", "show", "cni-cluster") is { ExitCode: 0 } left ? left.Stdout : null);
            }
        }
    }

    private async Task ReachFromEncryptedNetworkAsync(params string[] containers)
    {
        const string Secret = "pods-secret";
        Assert.SkipUnless(File.Exists("/usr/bin/wireguard-go"), "needs the program wireguard-go (./dev setup installs it)");
        (await A.KctlAsync(
            "create", "network", Secret, "--type", "vxlan", "--gateway-ip", Three.NextSubnet() + ".1",
            "--encryption", "wireguard", "--ipv6", "--wait")).OrThrow();
        try
        {
            Guest guest = await Lan.AttachAsync(A, Secret, "pods-vault");
            foreach (string container in containers)
            {
                await SeenAsync("encrypted guest to remote container", () => Netns.ExecAsync(guest.Namespace, "ping", "-c", "1", "-W", "2", container));
            }
        }
        finally
        {
            await A.KctlAsync("detach", "nic", "pods-vault", "--network", Secret);
            await Until.SeenAsync("the encrypted network is deleted", async () =>
                await A.KctlAsync("delete", "network", Secret) is { ExitCode: not 0 } refused ? refused.Stderr : null);
        }
    }

    private static Task<CommandResult> AskAsync(string netns, string address) => Netns.ExecAsync(netns, "socat", "-T", "2", "-", $"TCP:{address},connect-timeout=2");

    private static async Task<string> SeenAsync(string what, Func<Task<CommandResult>> attempt)
    {
        string answer = "";
        await Until.SeenAsync(what, async () =>
        {
            CommandResult result = await attempt();
            answer = result.Stdout;
            return result.ExitCode == 0 && answer.Length > 0 ? null : result.ToString();
        });
        return answer;
    }
}
