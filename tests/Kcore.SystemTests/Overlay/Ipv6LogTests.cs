using Kcore.Contracts;
using Kcore.SystemTests.Lab;
using Kcore.TestKit;
using Kcore.TestKit.Lan;

namespace Kcore.SystemTests.Overlay;

/// <summary>IPv6 addresses follow from the leases of IPv4, so they cost nothing in the log.</summary>
public sealed class Ipv6LogTests(ITestOutputHelper output)
{
    private const int Guests = 100, AtOnce = 16;

    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(60);

    [Trait("Category", "slow")]
    [Fact]
    public Task A_network_with_100_guests_gets_IPv6_without_an_entry_in_the_log() => OwnLan.OnAsync(1, output, async lan =>
    {
        LanNode node = lan.Nodes[0];
        node.Start();
        await NodeLan.OneClusterAsync(lan.Nodes, Timeout);

        // Guests in namespaces get their address at once. The network is not disposed, because detaching all guests would take longer than the test.
        TestNetwork network = await TestNetwork.CreateAsync(lan, lan.Nodes, "many", "10.96.0");
        List<string> namespaces = [];
        for (int i = 0; i < Guests; i++)
        {
            namespaces.Add(await lan.AddNamespaceAsync($"box-{i}"));
        }

        using NodeApi api = new(node.Socket, Timeout);
        await Parallel.ForEachAsync(
            namespaces,
            new ParallelOptions { MaxDegreeOfParallelism = AtOnce },
            async (box, _) => Assert.Equal("", (await api.AttachAsync(new AttachNicRequest { Name = box, Network = network.Name, Netns = box })).TestFacts));
        await NodeLan.SettledAsync(lan.Nodes);
        ulong before = (await node.ClusterAsync()).Last;

        (await node.KctlAsync("set", "network", network.Name, "--ipv6")).OrThrow();
        await Until.SeenAsync(Timeout, "all guests have an IPv6 address", async () =>
            (await node.NicsAsync(network.Name)).Count(n => n.Ipv6Address is not null) is var count && count == Guests ? null : $"{count} have one");
        Assert.Equal(before, (await node.ClusterAsync()).Last);

        // The number does increase when the log gets an entry.
        Assert.Equal("", (await api.AttachAsync(network.Name, "next")).TestFacts);
        Assert.NotEqual(before, (await node.ClusterAsync()).Last);
    });
}
