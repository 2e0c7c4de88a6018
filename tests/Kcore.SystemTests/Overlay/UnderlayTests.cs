using Kcore.Contracts;
using Kcore.SystemTests.Lab;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;

namespace Kcore.SystemTests.Overlay;

/// <summary>The MTU and the address that an overlay takes from the underlying network, and how it follows their changes.</summary>
public sealed class UnderlayTests(ITestOutputHelper output)
{
    [Trait("Category", "slow")]
    [Fact]
    public Task Jumbo_frames_reach_the_guests_and_an_address_that_changes_is_followed_in_place() => OwnLan.OnAsync(3, output, async lan =>
    {
        foreach (LanNode node in lan.Nodes)
        {
            await Command.OutputAsync("ip", "-n", lan.Switch, "link", "set", "p" + node.Address.Split('.')[^1], "mtu", "9000");
            await Command.OutputAsync("ip", "-n", node.Namespace, "link", "set", "eth0", "mtu", "9000");
            node.Start(new DaemonSettings { Mdns = true });
        }

        await NodeLan.OneClusterAsync(lan.Nodes, TimeSpan.FromSeconds(60));
        await using TestNetwork network = await TestNetwork.CreateAsync(lan, lan.Nodes, "jumbo", "10.67.0");
        Guest a = await network.AttachAsync(lan.Nodes[0], "ja");
        Guest b = await network.AttachAsync(lan.Nodes[1], "jb");
        await network.AttachAsync(lan.Nodes[2], "jc");
        await network.ForwardingIsExactAsync();
        foreach (LanNode node in lan.Nodes)
        {
            foreach (string device in (string[])[network.Vxlan, network.Bridge])
            {
                Assert.Equal(8950, (await Link.FindAsync(node.Namespace, device))!.Mtu);
            }
        }

        Assert.Equal((8950, 8950), (a.Nic.Mtu, (await Link.FindAsync(a.Namespace, "eth0"))!.Mtu));
        CommandResult full = await a.ExecAsync("ping", "-n", "-c", "2", "-W", "2", "-M", "do", "-s", "8922", b.Address);
        Assert.True(full.ExitCode == 0, full.ToString());

        // The host of b gets another address and loses the old one immediately.
        LanNode moved = lan.Nodes[1];
        const string To = "10.77.0.122";
        string indexes = await network.IndexesAsync();
        await Command.OutputAsync("ip", "-n", moved.Namespace, "addr", "del", moved.Address + "/24", "dev", "eth0");
        await Command.OutputAsync("ip", "-n", moved.Namespace, "addr", "add", To + "/24", "dev", "eth0");
        await Command.OutputAsync("ip", "-n", moved.Namespace, "route", "replace", "default", "via", "10.77.0.254");
        TimeSpan took = await Until.SeenAsync("every node sends to the new address, and the moved one from it", async () =>
        {
            string? local = (string?)(await Link.FindAsync(moved.Namespace, network.Vxlan))!.Data?["local"];
            if (local != To)
            {
                return $"the tunnel of {moved.Name} has the address {local}";
            }

            foreach (LanNode node in lan.Nodes.Where(n => n != moved))
            {
                IReadOnlyList<FdbEntry> fdb = await FdbEntry.OfAsync(node.Namespace, network.Vxlan);
                if (fdb.Any(e => e.Destination == moved.Address) || fdb.Count(e => e.Destination == To) != 2)
                {
                    return $"{node.Name}: {string.Join("; ", fdb)}";
                }
            }

            return null;
        });
        await Until.SeenAsync("guests reach each other again", async () =>
            (await a.ExecAsync("ping", "-n", "-c", "1", "-W", "1", b.Address)).ExitCode == 0 ? null : "no answer");
        output.WriteLine($"followed {took.TotalSeconds:0.0} s after the address changed");
        Assert.Equal(indexes, await network.IndexesAsync());
        await Until.SeenAsync("the change is an event", async () =>
            (await lan.Nodes[0].EventsAsync()).Any(e => e.Type == "AddressChanged" && e.Message.Contains(To, StringComparison.Ordinal)) ? null : "there is none");
    });

    [Fact]
    public Task A_second_uplink_that_takes_the_default_route_cuts_no_guest_off() => OwnLan.OnAsync(2, output, async lan =>
    {
        (LanNode first, LanNode second) = (lan.Nodes[0], lan.Nodes[1]);
        await AddUplinkAsync(second, "lte0", "10.79.0.1");
        foreach (LanNode node in lan.Nodes)
        {
            node.Start();
        }

        await NodeLan.OneClusterAsync(lan.Nodes, TimeSpan.FromSeconds(60));
        await using TestNetwork network = await TestNetwork.CreateAsync(lan, lan.Nodes, "private", "10.67.0");
        Guest a = await network.AttachAsync(first, "a"), b = await network.AttachAsync(second, "b");
        await ReachAsync(a, b);

        await Command.OutputAsync("ip", "-n", second.Namespace, "route", "replace", "default", "via", "10.79.0.254", "dev", "lte0");
        await Until.SeenAsync("guests leave the host by the new default route", async () =>
            (await Command.OutputAsync("ip", "netns", "exec", second.Namespace, "nft", "list", "set", "inet", "kcore", "egress")).Contains("lte0", StringComparison.Ordinal) ? null : "not by lte0");

        // The egress of the guests has changed, so the daemon has seen the new default route. It must still advertise its old address.
        Assert.Equal(second.Address, (await first.StatusAsync()).Members.Single(m => m.Name == second.Name).Address);
        await ReachAsync(a, b);

        // A daemon that starts now has to choose its address before any peer answers.
        await second.KillAsync();
        second.Start();
        await NodeLan.OneClusterAsync(lan.Nodes, TimeSpan.FromSeconds(60));
        Assert.Equal(second.Address, (await first.StatusAsync()).Members.Single(m => m.Name == second.Name).Address);
        await ReachAsync(a, b);
    });

    [Fact]
    public Task Hosts_whose_card_is_in_a_bridge_find_each_other() => OwnLan.OnAsync(2, output, async lan =>
    {
        foreach (LanNode node in lan.Nodes)
        {
            foreach (string command in (string[])[
                "link add br0 type bridge", "link set br0 up", "link set eth0 master br0", "addr flush dev eth0",
                $"addr add {node.Address}/24 dev br0", "route replace default via 10.77.0.254 dev br0"])
            {
                await Command.OutputAsync("ip", ["-n", node.Namespace, .. command.Split(' ')]);
            }

            node.Start();
        }

        await NodeLan.OneClusterAsync(lan.Nodes, TimeSpan.FromSeconds(60));
    });

    [Fact]
    public Task Nodes_that_all_have_the_same_address_behind_a_NAT_advertise_their_LAN_address() => OwnLan.OnAsync(3, output, async lan =>
    {
        foreach (LanNode node in lan.Nodes)
        {
            await AddUplinkAsync(node, "nat0", "10.0.2.15");
            await Command.OutputAsync("ip", "-n", node.Namespace, "route", "replace", "default", "via", "10.0.2.2", "dev", "nat0");
        }

        lan.Nodes[0].Start(new DaemonSettings { Mdns = false });
        await lan.Nodes[0].AnswersAsync();
        foreach (LanNode node in lan.Nodes.Skip(1))
        {
            node.Start(new DaemonSettings { Mdns = false, Join = [lan.Nodes[0].Address] });
        }

        await NodeLan.OneClusterAsync(lan.Nodes, TimeSpan.FromSeconds(60));
        await Until.SeenAsync("every node is known by its address on the LAN", async () =>
            (await lan.Nodes[0].StatusAsync()).Members.Select(m => m.Address).Order(StringComparer.Ordinal).SequenceEqual(lan.Nodes.Select(n => n.Address).Order(StringComparer.Ordinal))
                ? null
                : string.Join(", ", (await lan.Nodes[0].StatusAsync()).Members.Select(m => m.Address)));
    });

    [Fact]
    public Task Without_an_address_a_daemon_serves_what_is_on_its_host_and_says_what_it_waits_for() => OwnLan.OnAsync(1, output, async lan =>
    {
        LanNode node = lan.Nodes[0];
        await FlushAsync();
        node.Start();
        await Until.SeenAsync("a node that was in no cluster answers and waits", () => WaitsAsync("founding"));
        Assert.Equal(0, await node.TerminateAsync());

        node.Start();
        await Until.SeenAsync("it answers and waits", () => WaitsAsync("founding"));
        await Command.OutputAsync("ip", "-n", node.Namespace, "addr", "add", node.Address + "/24", "dev", "eth0");
        await node.AnswersAsync();
        await Until.SeenAsync("nothing is wrong any more", async () =>
            (await node.StatusAsync()).Degraded is [] ? null : string.Join("; ", (await node.StatusAsync()).Degraded));
        (await node.KctlAsync("create", "network", "lab", "--type", "nat", "--gateway-ip", "10.40.0.1", "--wait")).OrThrow();
        Guest before = await lan.AttachAsync(node, "lab", "before");

        Assert.Equal(0, await node.TerminateAsync());
        await FlushAsync();
        node.Start();
        await node.AnswersAsync();
        Assert.Null(await WaitsAsync("member"));
        Guest after = await lan.AttachAsync(node, "lab", "after");
        await ReachAsync(before, after);

        Task FlushAsync() => Command.OutputAsync("ip", "-n", node.Namespace, "addr", "flush", "dev", "eth0");

        async Task<string?> WaitsAsync(string phase)
        {
            StatusReport status = await node.StatusAsync();
            return status.Phase == phase && status.Degraded.Any(d => d.StartsWith("this node waits for an address to advertise", StringComparison.Ordinal))
                ? null
                : $"{status.Phase}: {string.Join("; ", status.Degraded)}";
        }
    });

    /// <summary>Adds a network card that is not connected to the LAN.</summary>
    private static async Task AddUplinkAsync(LanNode node, string name, string address)
    {
        foreach (string command in (string[])[$"link add {name} type veth peer name far0", $"addr add {address}/24 dev {name}", $"link set {name} up", "link set far0 up"])
        {
            await Command.OutputAsync("ip", ["-n", node.Namespace, .. command.Split(' ')]);
        }
    }

    private static Task ReachAsync(Guest from, Guest to) => Until.SeenAsync($"{from.Name} reaches {to.Name}", async () =>
        (await from.ExecAsync("ping", "-n", "-c", "1", "-W", "1", to.Address)).ExitCode == 0 ? null : "no answer");
}
