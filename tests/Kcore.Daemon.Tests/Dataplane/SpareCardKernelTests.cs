using Kcore.Daemon.Dataplane;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Programs;
using Kcore.Netlink.Namespaces;
using Kcore.Netlink.Route;

namespace Kcore.Daemon.Tests.Dataplane;

/// <summary>A host with a spare NIC in its own LAN, whose neighbour has learnt the MAC of that NIC for the address of the host.</summary>
public sealed class SpareCardKernelTests
{
    private const string SpareMac = "02:00:00:00:00:e1";

    [Fact]
    public async Task A_neighbour_learns_the_right_MAC_when_the_NIC_becomes_an_uplink()
    {
        await using KernelLab lab = new();
        LabNode node = await StartAsync(lab);
        KernelLab.Ip(node.Namespace, "link set eth1 up");

        await CorrectsNeighbourAsync(lab, node, Intents.Office);
    }

    [Fact]
    public async Task A_neighbour_learns_the_right_MAC_when_the_NIC_goes_down_with_its_last_network()
    {
        await using KernelLab lab = new();
        LabNode node = await StartAsync(lab);
        await ConvergeAsync(node, Intents.Office);

        // The restart drops the repetition of the first announcement.
        await node.StopAsync();
        node.Start();

        await CorrectsNeighbourAsync(lab, node);
    }

    [Fact]
    public async Task Only_the_IPv4_addresses_of_the_hosts_own_interfaces_are_announced_and_a_new_intent_keeps_them()
    {
        await using KernelLab lab = new();
        LabNode node = await StartAsync(lab);
        await node.ConvergeAsync(LabNode.Overlay());
        using RouteSocket socket = new HomeNamespace(NetworkNamespace.Named(node.Namespace)).OpenRoute();

        Announcement told = Assert.Single(Announcements.OfHost(socket.DumpLinks(), socket.DumpAddresses()));

        Assert.Equal(Intents.Vtep(1), told.Address);
        Assert.Empty(Announcements.Outdated([told], Intents.With()));
    }

    private static async Task<LabNode> StartAsync(KernelLab lab)
    {
        LabNode node = lab.AddNode(1);
        KernelLab.Ip(lab.Underlay, $"link add spare up master br0 type veth peer name eth1 address {SpareMac} netns {node.Namespace}");
        await KernelLab.UntilAsync(
            () => KernelLab.In(lab.Underlay, "bridge link show dev p1").Contains("state forwarding", StringComparison.Ordinal),
            "the switch forwards");
        node.Start();
        return node;
    }

    /// <summary>The neighbour sends nothing, so only an announcement can correct its entry.</summary>
    private static async Task CorrectsNeighbourAsync(KernelLab lab, LabNode node, params LocalNetworkIntent[] networks)
    {
        string mac = KernelLab.In(node.Namespace, "cat /sys/class/net/eth0/address").Trim();
        KernelLab.Ip(lab.Underlay, $"neigh replace {Intents.Vtep(1)} dev br0 lladdr {SpareMac} nud stale");

        await ConvergeAsync(node, networks);

        await KernelLab.UntilAsync(
            () => KernelLab.Ip(lab.Underlay, $"neigh show {Intents.Vtep(1)}").Contains(mac, StringComparison.Ordinal),
            "the neighbour has the MAC of eth0");
    }

    private static Task ConvergeAsync(LabNode node, params LocalNetworkIntent[] networks) =>
        node.ConvergeAsync(new DataplaneIntent(node.Self, [], []) { Locals = [.. networks] });
}
