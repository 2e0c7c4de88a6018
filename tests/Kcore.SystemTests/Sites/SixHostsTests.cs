using Kcore.TestKit;
using Kcore.TestKit.Lan;
using static Kcore.SystemTests.Sites.SiteSteps;

namespace Kcore.SystemTests.Sites;

/// <summary>One host for each way to be connected to the internet. All steps share one cluster, because it takes long to form.</summary>
public sealed class SixHostsTests(ITestOutputHelper output)
{
    /// <summary>Five pairs with the hub, three more with the cloud, and home with office. The other six have no direct path.</summary>
    private const int DirectPairs = 9;

    [Fact]
    public Task Hosts_anywhere_form_a_cluster_through_one_UDP_port_and_keep_it() => OnInternetAsync(output, async (lan, internet) =>
    {
        Router homeRouter = await internet.AddRouterAsync("203.0.113.77", "192.168.1", Translation.Masquerade);
        Router officeRouter = await internet.AddRouterAsync("203.0.113.88", "192.168.1", Translation.Masquerade);
        LanNode hub = await internet.AddRentedAsync("hub", "198.51.100.10", "2001:db8:1::1");
        await internet.AddBehindAsync("cloud", await internet.AddRouterAsync("203.0.113.20", "172.31.5", Translation.OneToOne));
        LanNode home = await internet.AddBehindAsync("home", homeRouter);
        LanNode office = await internet.AddBehindAsync("office", officeRouter);
        await internet.AddBehindAsync("mobile", await internet.AddRouterAsync("203.0.113.99", "10.5.0", Translation.RandomPorts));
        await internet.AddRentedAsync("six", "2001:db8:2::1");
        await internet.FilterAsync(OnlyMeshPort);

        Guest[] guests;
        await using (CanaryWatch watch = internet.Watch())
        {
            await InstallAllAsync(lan, hub);
            await CreateNetworkAsync(hub);
            guests = await Task.WhenAll(lan.Nodes.Select(node => AttachAsync(lan, node)));
            await ConnectAllPairsAsync(internet, guests);

            CanaryReport seen = await watch.StopAsync();
            Assert.Null(seen.Leak);
            Assert.True(seen.Secret > 1000, $"the capture has only {seen.Secret} packets of WireGuard");
        }

        await HealthyAsync(lan.Nodes);
        await internet.RenumberAsync(homeRouter, "203.0.113.78");
        Guest atHome = guests.Single(guest => guest.Node == home);
        foreach (Guest other in guests.Where(guest => guest != atHome))
        {
            await TransferAsync(atHome, other);
        }

        await CutPowerOfAllAsync(lan, internet, guests);
        await RemoveAsync(office, hub);
    });

    private static Task<TimeSpan> HealthyAsync(IReadOnlyList<LanNode> nodes) => Until.SeenAsync(WaitTimeout, "all are healthy", async () =>
    {
        foreach (LanNode node in nodes)
        {
            (await node.KctlAsync("status")).OrThrow();
        }

        return null;
    });

    /// <summary>Returns the members whose address in the mesh answers a ping of this host.</summary>
    private static async Task<string[]> AnsweringAsync(LanNode from, Dictionary<string, string> members)
    {
        string?[] names = await Task.WhenAll(members.Select(async member =>
            (await Netns.ExecAsync(from.Namespace, "ping", "-n", "-c", "1", "-W", "3", member.Value)).ExitCode == 0 ? member.Key : null));
        return [.. names.OfType<string>()];
    }

    /// <summary>The daemon of the node is down, so it cannot give up its access itself. Its device keeps the keys and the peers.</summary>
    private static async Task RemoveAsync(LanNode removed, LanNode hub)
    {
        Dictionary<string, string> others = await AddressesAsync(hub);
        others.Remove(removed.Name);
        await Until.SeenAsync(WaitTimeout, $"{removed.Name} reaches all members", () => ExpectAsync(others.Count));
        await removed.KillAsync();
        await Until.SeenAsync(WaitTimeout, $"{removed.Name} is dead", async () =>
            (await hub.StatusAsync()).Members.Any(m => m.Name == removed.Name && m.Status == "dead") ? null : "it is not");
        await Until.SeenAsync(WaitTimeout, "the mesh outlives the daemon", () => ExpectAsync(others.Count));

        (await hub.KctlAsync(["node", "remove", removed.Name, "--force"], WaitTimeout)).OrThrow();

        await Until.SeenAsync(WaitTimeout, $"no member answers {removed.Name}", () => ExpectAsync(0));

        async Task<string?> ExpectAsync(int count)
        {
            string[] answering = await AnsweringAsync(removed, others);
            return answering.Length == count ? null : $"these answer: {string.Join(", ", answering)}";
        }
    }

    private async Task InstallAllAsync(NodeLan lan, LanNode hub)
    {
        await Task.WhenAll(lan.Nodes.Select(node => StartAsync(node, Fresh)));
        string token = await TokenAsync(hub);
        foreach (LanNode host in lan.Nodes.Where(node => node != hub))
        {
            KctlResult installed = (await InstallAsync(host, token)).OrThrow();
            output.WriteLine($"{installed.Command.Elapsed}: {installed.Stdout}");
            string expected = host == lan.Nodes[1] ? "has changed to the mesh" : "uses the mesh";
            Assert.Contains(expected, installed.Stdout, StringComparison.Ordinal);
        }

        await NodeLan.OneClusterAsync(lan.Nodes, WaitTimeout);
    }

    /// <summary>A pair is direct if the internet has carried all its data straight between the two sites.</summary>
    private async Task ConnectAllPairsAsync(Internet internet, Guest[] guests)
    {
        (Guest One, Guest Other)[] pairs = [.. guests.SelectMany((one, index) => guests.Skip(index + 1).Select(other => (one, other)))];
        List<string> relayed = [];
        await Until.SeenAsync(WaitTimeout, $"{DirectPairs} pairs are direct", async () =>
        {
            relayed.Clear();
            foreach ((Guest one, Guest other) in pairs)
            {
                if (await internet.BytesBetweenAsync(one.Node, other.Node, () => TransferAsync(one, other)) < TransferBytes)
                {
                    relayed.Add($"{one.Node.Name} and {other.Node.Name}");
                }
            }

            return pairs.Length - relayed.Count >= DirectPairs ? null : $"relayed: {string.Join("; ", relayed)}";
        });
        output.WriteLine($"of {pairs.Length} pairs, these are relayed: {string.Join("; ", relayed)}");
    }

    /// <summary>Neither gossip nor Raft passes outside of the mesh, so each node must start it from its own files.</summary>
    private async Task CutPowerOfAllAsync(NodeLan lan, Internet internet, Guest[] guests)
    {
        await Task.WhenAll(lan.Nodes.Select(lan.CutPowerAsync));
        await Task.WhenAll(guests.Select(lan.RemoveGuestAsync));
        foreach (LanNode node in lan.Nodes)
        {
            await internet.ReconnectAsync(node);
            node.Start();
        }

        output.WriteLine($"after the power cut, one cluster in {await NodeLan.OneClusterAsync(lan.Nodes, WaitTimeout)}");
    }
}
