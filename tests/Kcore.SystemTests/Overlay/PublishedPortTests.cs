using Kcore.SystemTests.Lab;
using Kcore.SystemTests.Nat;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;

namespace Kcore.SystemTests.Overlay;

/// <summary>Published ports of an overlay, on real daemons.</summary>
public sealed class PublishedPortTests(ITestOutputHelper output)
{
    private const int Port = 443;

    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(60);

    [Fact]
    public Task A_published_port_answers_on_every_host_and_follows_its_guest() => OwnLan.OnAsync(2, output, async lan =>
    {
        (LanNode a, LanNode b) = (lan.Nodes[0], lan.Nodes[1]);
        a.Start(new DaemonSettings());
        b.Start(new DaemonSettings());
        await NodeLan.OneClusterAsync(lan.Nodes, Timeout);
        await using TestNetwork network = await TestNetwork.CreateAsync(lan, lan.Nodes, "shop", "10.90.0");
        Guest web = await network.AttachAsync(b, "web-01");
        (await a.KctlAsync("create", "group", "web", "--member", "web-01", "--allow", "none")).OrThrow();
        (await a.KctlAsync("publish", $"{Port}:web-01:{Port}")).OrThrow();
        Assert.Contains(
            $"*:{Port}/tcp -> web-01:{Port}\n    https://{a.Address}:{Port}\n    https://{b.Address}:{Port}\n",
            (await b.KctlAsync("describe", "network", "shop")).Stdout,
            StringComparison.Ordinal);
        await using (Echo.Tcp(web, Port, lan.Directory))
        {
            await AnswersAsync(lan, a, Port);
            await AnswersAsync(lan, b, Port);
        }

        // The port is taken on both hosts, and the answer names the owner and a free port.
        KctlResult taken = await b.KctlAsync("create", "network", "lab", "--gateway-ip", "10.91.0.1", "--publish", $"{Port}:x:80");
        Assert.Contains($"port {Port}/tcp of {b.Address} is forwarded by network 'shop'", taken.Stderr, StringComparison.Ordinal);
        Assert.Contains("--publish 444:x:80", taken.Stderr, StringComparison.Ordinal);

        Guest moved = await lan.MoveAsync(b, web, a);
        await network.MovedAsync(web, moved);
        await using Echo again = Echo.Tcp(moved, Port, lan.Directory);
        await AnswersAsync(lan, a, Port);
        await AnswersAsync(lan, b, Port);

        // Only one host opens this port.
        (await a.KctlAsync("publish", $"8443:web-01:{Port}", "--target-node", b.Name)).OrThrow();
        await AnswersAsync(lan, b, 8443);
        Assert.NotNull(await Echo.AskAsync(lan.Switch, $"TCP:{a.Address}:8443"));

        (await b.KctlAsync("unpublish", $"{Port}")).OrThrow();
        await Until.SeenAsync(Timeout, "the port is closed", async () => await Echo.AskAsync(lan.Switch, $"TCP:{a.Address}:{Port}") is null ? "it answers" : null);
        (await a.KctlAsync("delete", "group", "web")).OrThrow();
    });

    [Fact]
    public Task A_published_port_also_answers_at_the_IPv6_addresses_of_the_hosts() => OwnLan.OnAsync(2, output, async lan =>
    {
        (LanNode a, LanNode b) = (lan.Nodes[0], lan.Nodes[1]);
        a.Start(new DaemonSettings());
        b.Start(new DaemonSettings());
        await NodeLan.OneClusterAsync(lan.Nodes, Timeout);
        await using TestNetwork network = await TestNetwork.CreateAsync(lan, lan.Nodes, "shop", "10.90.0", "--ipv6");
        Guest web = await network.AttachAsync(b, "web-01"), client = await network.AttachAsync(a, "client");
        (await a.KctlAsync("create", "group", "web", "--member", "web-01", "--allow", "none")).OrThrow();
        (await a.KctlAsync("publish", $"{Port}:web-01:{Port}")).OrThrow();

        // The hosts get these addresses later.
        (string, string, string)[] addresses = [(lan.Switch, "lan", "2001:db8::1"), (a.Namespace, "eth0", "2001:db8::a"), (b.Namespace, "eth0", "2001:db8::b")];
        foreach ((string netns, string device, string address) in addresses)
        {
            Netns.Sysctl(netns, $"net/ipv6/conf/{device}/disable_ipv6", "0");
            await Command.OutputAsync("ip", "-n", netns, "addr", "add", $"{address}/64", "dev", device, "nodad");
        }

        await using Echo server = Echo.Tcp6(web, Port, lan.Directory);
        foreach (string from in (string[])[lan.Switch, a.Namespace, b.Namespace, client.Namespace, web.Namespace])
        {
            await AnswersAsync(from, "TCP6:[2001:db8::a]:443");
            await AnswersAsync(from, "TCP6:[2001:db8::b]:443");
        }

        // A rule for outgoing connections names the address of the host.
        (await a.KctlAsync("create", "group", "clients", "--member", "client", "--outgoing", "[2001:db8::a]:443")).OrThrow();
        await Until.SeenAsync(Timeout, "the client may connect to one host only", async () =>
            await Echo.AskAsync(client.Namespace, "TCP6:[2001:db8::b]:443") is null ? "it reaches both" : null);
        await AnswersAsync(client.Namespace, "TCP6:[2001:db8::a]:443");

        // A program has a port at the IPv6 addresses only.
        await using BackgroundProcess program = BackgroundProcess.Start(
            "ip", ["netns", "exec", b.Namespace, "socat", "TCP6-LISTEN:8443,ipv6only=1,fork,reuseaddr", "EXEC:/bin/cat"], Path.Combine(lan.Directory, "program.log"));
        await AnswersAsync(b.Namespace, "TCP6:[2001:db8::b]:8443");
        Assert.Contains("port 8443/tcp of 2001:db8::b is in use by socat", (await b.KctlAsync("publish", $"8443:web-01:{Port}")).Stderr, StringComparison.Ordinal);
        (await a.KctlAsync("delete", "group", "clients")).OrThrow();
        (await a.KctlAsync("delete", "group", "web")).OrThrow();
    });

    private static Task AnswersAsync(NodeLan lan, LanNode host, int port) => AnswersAsync(lan.Switch, $"TCP:{host.Address}:{port}");

    private static Task AnswersAsync(string from, string address) => Until.SeenAsync(Timeout, $"{address} answers {from}", () => Echo.AskAsync(from, address));
}
