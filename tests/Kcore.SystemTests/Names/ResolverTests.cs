using System.Globalization;
using System.Net.Sockets;
using Kcore.SystemTests.Lab;
using Kcore.SystemTests.Nat;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;

namespace Kcore.SystemTests.Names;

/// <summary>Guests ask the resolver of their own node at the gateway address. It forwards queries to the name servers of the node.</summary>
public sealed class ResolverTests(ITestOutputHelper output)
{
    private const string Name = "www.example.org";

    /// <summary>The address at which systemd-resolved answers.</summary>
    private const string Stub = "127.0.0.53";

    private static readonly TimeSpan Timeout = Until.Timeout;

    [Fact]
    public Task Guests_of_overlay_and_nat_ask_their_own_node_which_asks_the_hosts_name_servers() => OnAsync(2, async lan =>
    {
        LanNode a = lan.Nodes[0], b = lan.Nodes[1];
        await using NameServer ofA = NameServer.Start(a.Namespace, Stub, "192.0.2.1");
        await using NameServer ofB = NameServer.Start(b.Namespace, Stub, "192.0.2.2");
        await using TestNetwork overlay = await TestNetwork.CreateAsync(lan, lan.Nodes, "names", "10.150.0");
        await using NatNetwork nat = await NatNetwork.CreateAsync(lan, a, "home", "10.151.0");
        Assert.Empty(await ResolversAsync(a));

        Guest onA = await overlay.AttachAsync(a, "on-a");
        Guest onB = await overlay.AttachAsync(b, "on-b");
        Guest behind = await nat.AttachAsync("behind");
        await AnswersAsync(onA, overlay.Gateway, "192.0.2.1");
        await AnswersAsync(onB, overlay.Gateway, "192.0.2.2");
        await AnswersAsync(behind, nat.Gateway, "192.0.2.1");

        // The resolver answers only guests, and leaves port 53 free on the other addresses of the host.
        Assert.Null(await DnsMessage.AskAsync(b.Namespace, a.Address, Name, ProtocolType.Udp, TimeSpan.FromSeconds(1)));
        string sockets = (await Netns.ExecAsync(a.Namespace, "ss", "-Hlntu", "sport = :53")).OrThrow().Stdout;
        Assert.Equal(
            new[] { Stub, overlay.Gateway, nat.Gateway }.Order(StringComparer.Ordinal),
            sockets.Split('\n', StringSplitOptions.RemoveEmptyEntries)
                .Select(l => l.Split(' ', StringSplitOptions.RemoveEmptyEntries)[4].Split(':')[0].Split('%')[0]).Distinct().Order(StringComparer.Ordinal));

        int pid = await OnlyAsync(a);
        await Command.OutputAsync("kill", "-9", pid.ToString(CultureInfo.InvariantCulture));
        await Until.SeenAsync("the resolver runs again", async () =>
            (await ResolversAsync(a)).Any(now => now != pid) ? null : "it does not");
        await AnswersAsync(onA, overlay.Gateway, "192.0.2.1");

        // The resolver also answers on a bridge that was created again. Its child for the last TCP query must have ended, because it holds the old port.
        await OnlyAsync(a);
        await Command.OutputAsync("ip", "-n", a.Namespace, "link", "delete", nat.Bridge);
        await AnswersAsync(behind, nat.Gateway, "192.0.2.1");

        // The resolver survives a crash of the daemon, and the next daemon adopts it.
        pid = await OnlyAsync(a);
        await a.KillAsync();
        await AnswersAsync(onA, overlay.Gateway, "192.0.2.1");
        a.Start();
        await a.AnswersAsync();
        await Until.SeenAsync(Timeout, "nothing is left to do", async () => await a.KctlAsync("plan") is { ExitCode: not 0 } plan ? plan.ToString() : null);
        Assert.Equal(pid, await OnlyAsync(a));

        // The resolver waits for the next guest, unless its networks are deleted.
        await nat.DetachAsync(behind);
        await overlay.DetachAsync(onA);
        Assert.Equal(pid, await OnlyAsync(a));
        await OnlyAsync(b);
        await nat.DisposeAsync();
        await overlay.DeleteAsync();
        await Until.SeenAsync(Timeout, "the resolver and its files are gone", async () =>
            (await ResolversAsync(a)).Count > 0 ? "it runs" : Directory.Exists(Path.Combine(a.Directory, "dns")) ? "files are there" : null);
    });

    [Trait("Category", "slow")]
    [Fact]
    public Task A_taken_port_is_reported_and_keeps_no_other_network_from_its_resolver() => OnAsync(1, async lan =>
    {
        LanNode node = lan.Nodes[0];
        await using NameServer host = NameServer.Start(node.Namespace, Stub, "192.0.2.1");
        await using NatNetwork free = await NatNetwork.CreateAsync(lan, node, "free", "10.152.0");
        await using NatNetwork taken = await NatNetwork.CreateAsync(lan, node, "taken", "10.153.0");
        Guest one, other;
        await using (NameServer.Start(node.Namespace, taken.Gateway, "192.0.2.9"))
        {
            one = await free.AttachAsync("one");
            other = await taken.AttachAsync("other");
            await AnswersAsync(one, free.Gateway, "192.0.2.1");
            await Until.SeenAsync(Timeout, "the status names the address", async () =>
                (await node.KctlAsync("status")).Stdout is var said && said.Contains($"cannot answer at {taken.Gateway}", StringComparison.Ordinal) ? null : said);
        }

        // The other program may be restarting, so the daemon leaves the address free for a while after that program has ended.
        await Task.Delay(TimeSpan.FromSeconds(1));
        await using (NameServer.Start(node.Namespace, taken.Gateway, "192.0.2.9"))
        {
            await AnswersAsync(other, taken.Gateway, "192.0.2.9");
        }

        await AnswersAsync(other, taken.Gateway, "192.0.2.1");
        await Until.SeenAsync(Timeout, "the status no longer names the address", async () =>
            (await node.KctlAsync("status")).Stdout is var said && said.Contains("cannot answer", StringComparison.Ordinal) ? said : null);
    });

    private static Task AnswersAsync(Guest guest, string gateway, string expected) => Until.SeenAsync(
        $"{guest.Name} gets {expected} from {gateway} by UDP and TCP", async () =>
        {
            string?[] said = await Task.WhenAll(new[] { ProtocolType.Udp, ProtocolType.Tcp }
                .Select(p => DnsMessage.AskAsync(guest.Namespace, gateway, Name, p, TimeSpan.FromSeconds(1))));
            return said.All(s => s == expected) ? null : string.Join(' ', said.Select(s => s ?? "nothing"));
        });

    private static Task<IReadOnlyList<int>> ResolversAsync(LanNode node) => NatNetwork.ProcessesAsync(node, "/dns/resolver.");

    /// <summary>Waits until only one resolver process is left, because it starts a child for each TCP connection. Returns its process id.</summary>
    private static async Task<int> OnlyAsync(LanNode node)
    {
        int pid = 0;
        await Until.SeenAsync(Timeout, $"one resolver on {node.Name}", async () =>
        {
            IReadOnlyList<int> running = await ResolversAsync(node);
            pid = running.Count > 0 ? running[0] : 0;
            return running.Count == 1 ? null : $"{running.Count} run";
        });
        return pid;
    }

    /// <summary>Runs a test on nodes whose <c>/etc/resolv.conf</c> names the stub. ip-netns(8) provides the file from <c>/etc/netns</c>.</summary>
    private Task OnAsync(int nodes, Func<NodeLan, Task> test) => OwnLan.OnAsync(nodes, output, async lan =>
    {
        string[] folders = [.. lan.Nodes.Select(n => $"/etc/netns/{n.Namespace}")];
        try
        {
            foreach ((LanNode node, string folder) in lan.Nodes.Zip(folders))
            {
                Directory.CreateDirectory(folder);
                await File.WriteAllTextAsync(Path.Combine(folder, "resolv.conf"), $"nameserver {Stub}\noptions edns0 trust-ad\n");
                node.Start();
            }

            await NodeLan.OneClusterAsync(lan.Nodes, TimeSpan.FromSeconds(60));
            await test(lan);
        }
        finally
        {
            foreach (string folder in folders)
            {
                Directory.Delete(folder, recursive: true);
            }
        }
    });
}
