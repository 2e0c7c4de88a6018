using System.Text;
using Kcore.SystemTests.Lab;
using Kcore.SystemTests.Nat;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;

namespace Kcore.SystemTests.Names;

/// <summary>Guests resolve what their host resolves, and the host says so if that is nothing.</summary>
public sealed class HostNameServerTests(ITestOutputHelper output)
{
    private const string First = "127.0.0.11";
    private const string Second = "127.0.0.12";
    private const byte DomainSearch = 119;

    [Trait("Category", "slow")]
    [Fact]
    public Task Guests_follow_the_servers_and_domains_of_the_host_and_a_dead_server_is_a_failure() => OnAsync(async (lan, node) =>
    {
        await WriteAsync(node, $"nameserver {First}\n");
        await using NameServer first = NameServer.Start(node.Namespace, First, "192.0.2.1");
        await using TestNetwork overlay = await TestNetwork.CreateAsync(lan, lan.Nodes, "back", "10.154.0");
        await using NatNetwork nat = await NatNetwork.CreateAsync(lan, node, "home", "10.155.0");
        Guest db = await overlay.AttachAsync(node, "db"), web = await nat.AttachAsync("web");
        await FindsAsync(web, "www.example.org", "192.0.2.1");
        int dhcp = await nat.ServerAsync();

        await using (NameServer.Start(node.Namespace, Second, "192.0.2.2"))
        {
            await WriteAsync(node, $"search lan.example\r\nnameserver {Second}\r\n");
            await FindsAsync(web, "nas", "192.0.2.2");

            // The server of the LAN knows every name in its domain, but a guest of another network comes first.
            await FindsAsync(web, "db", db.Address);
            Assert.Contains("\u0003lan\u0007example", Encoding.ASCII.GetString((await nat.AskAsync(web)).Options[DomainSearch]), StringComparison.Ordinal);
            Assert.Equal(dhcp, await nat.ServerAsync());
            Assert.Equal("kcore.internal lan.example", string.Join(' ', (await node.DescribeNetworkAsync("back")).SearchDomains ?? []));
            await Until.SeenAsync("the node has probed the server", async () =>
                (await Command.RunAsync("grep", [Second, Path.Combine(node.DataDirectory, "name-servers.json")])).ExitCode == 0 ? null : "it has not");
        }

        await Until.SeenAsync("the status names the dead server", async () =>
            await node.KctlAsync("status") is var status && status.ExitCode == 9 && status.Stdout.Contains($"answers ({Second})", StringComparison.Ordinal)
                ? null
                : status.ToString());
        await FindsAsync(web, "db", db.Address);
    });

    [Fact]
    public Task A_network_with_the_name_server_of_the_host_is_ready_after_a_reboot() => OnAsync(async (lan, node) =>
    {
        await using TestNetwork network = await TestNetwork.CreateAsync(lan, lan.Nodes, "dns", "10.156.0");
        await Until.SeenAsync("the subnet is stored", async () =>
            (await Command.RunAsync("grep", ["10.156.0.0/24", Path.Combine(node.DataDirectory, "checked-subnets.json")])).ExitCode == 0 ? null : "it is not");
        await WriteAsync(node, "nameserver 10.156.0.53\n");
        await node.KillAsync();
        await Command.OutputAsync("ip", "-n", node.Namespace, "link", "delete", network.Bridge);

        node.Start();
        await node.AnswersAsync();
        await Until.SeenAsync("the host has the gateway address", async () =>
            await Command.OutputAsync("ip", "-n", node.Namespace, "a") is var all && all.Contains("10.156.0.1/24", StringComparison.Ordinal) ? null : all);
        await network.ReadyAsync();
    });

    private static Task WriteAsync(LanNode node, string text) => File.WriteAllTextAsync($"/etc/netns/{node.Namespace}/resolv.conf", text);

    private static Task<TimeSpan> FindsAsync(Guest guest, string name, string address) => Until.SeenAsync($"{name} is {address}", async () =>
        await guest.ExecAsync("getent", "ahostsv4", name) is var found && found.Stdout.StartsWith($"{address} ", StringComparison.Ordinal)
            ? null
            : found.ToString());

    private Task OnAsync(Func<NodeLan, LanNode, Task> test) => OwnLan.OnAsync(1, output, async lan =>
    {
        Assert.SkipUnless(File.Exists("/etc/resolv.conf"), "needs a file /etc/resolv.conf, which namespaces can cover");
        lan.Nodes[0].Start();
        await NodeLan.OneClusterAsync(lan.Nodes, TimeSpan.FromSeconds(60));
        await test(lan, lan.Nodes[0]);
    });
}
