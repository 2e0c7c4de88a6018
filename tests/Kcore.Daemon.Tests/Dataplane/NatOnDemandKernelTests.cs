using System.Net;
using System.Net.Sockets;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Dataplane.Routing;
using Kcore.Gossip;

namespace Kcore.Daemon.Tests.Dataplane;

/// <summary>NAT and connection tracking come and go with their users, tested with the real kernel.</summary>
public sealed class NatOnDemandKernelTests
{
    private static readonly IPAddress _outside = IPAddress.Parse("192.0.2.100");

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Connections_are_tracked_from_the_first_guest_to_the_last(bool locksTables)
    {
        await using KernelLab lab = new();
        LabNode node = lab.AddNode(1);
        string inside = lab.AddNamespace("vm");
        KernelLab.Ip(lab.Underlay, $"addr add {_outside}/24 dev br0");
        using LabGuest guest = new(inside), server = new(lab.Underlay);
        node.Start(locksTables: locksTables);
        await node.ConvergeAsync(Intent(node, LabNode.Overlay()));
        string table = TableWithHandle();
        Assert.False(HasNat(node));
        Assert.False(Tracks(node));

        // The chains exist before a guest that migrates can send its first packet.
        LocalNicIntent nic = Intents.Netns("vm", 1, $"/run/netns/{inside}");
        await node.ConvergeAsync(Intent(node, LabNode.Overlay(nic with { Move = new(70) })));
        Assert.True(HasNat(node));
        await node.ConvergeAsync(Intent(node, LabNode.Overlay()));
        await node.ConvergeAsync(Intent(node, LabNode.Overlay(nic)));

        // One request, because TCP would repeat a lost packet.
        KernelLab.In(inside, $"ping -c 1 -W 30 {_outside}");
        (await guest.ConnectAsync(_outside, LabGuest.Ssh)).Dispose();
        Assert.Equal([Intents.Vtep(1)], server.Clients);
        Assert.True(Tracks(node));

        await node.ConvergeAsync(Intent(node, LabNode.Overlay()));
        Assert.False(HasNat(node));
        await KernelLab.UntilAsync(() => !Tracks(node), "the end of connection tracking");

        // In new tables, firewall groups would forget which UDP answers they expect.
        Assert.Equal(table, TableWithHandle());
        Assert.Empty(node.Failures);

        string TableWithHandle() => KernelLab.In(node.Namespace, "nft --handle list table bridge kcore").Split('\n')[0];
    }

    [Fact]
    public async Task A_port_of_another_program_gets_NAT_and_never_sends_untranslated_packets()
    {
        await using KernelLab lab = new();
        LabNode node = lab.AddNode(1);
        string inside = lab.AddNamespace("vm");
        KernelLab.Ip(lab.Underlay, $"addr add {_outside}/24 dev br0");
        KernelLab.Ip(lab.Underlay, $"route add 10.99.0.0/24 via {Intents.Vtep(1)}");
        KernelLab.In(lab.Underlay, "nft add table ip watch");
        KernelLab.In(lab.Underlay, "nft add chain ip watch in { type filter hook prerouting priority raw ; }");
        KernelLab.In(lab.Underlay, "nft add rule ip watch in ip saddr 10.99.0.0/24 counter");
        using LabGuest guest = new(inside), server = new(lab.Underlay);
        node.Start();
        await node.ConvergeAsync(Intent(node, LabNode.Overlay()));
        await node.StopAsync();

        KernelLab.Ip(node.Namespace, $"link add vnet0 type veth peer name eth0 netns {inside}");
        KernelLab.Ip(node.Namespace, "link set vnet0 master kbr-lan up");
        KernelLab.Ip(inside, "addr add 10.99.0.5/24 dev eth0");
        KernelLab.Ip(inside, "link set eth0 up");
        KernelLab.Ip(inside, "route add default via 10.99.0.1");
        KernelLab.In(inside, "ping -c 1 -w 30 10.99.0.1");
        KernelLab.TryRun("ip", $"netns exec {inside} ping -c 1 -W 0.2 {_outside}");
        await Assert.ThrowsAsync<SocketException>(() => server.ConnectAsync(guest.Address, LabGuest.Ssh));

        node.Start();
        await node.ConvergeAsync(Intent(node, LabNode.Overlay()));
        (await guest.ConnectAsync(_outside, LabGuest.Ssh)).Dispose();
        Assert.Equal([Intents.Vtep(1)], server.Clients);
        Assert.Contains("counter packets 0 ", KernelLab.In(lab.Underlay, "nft list table ip watch"), StringComparison.Ordinal);

        // The daemon follows the ports without a new intent, and reports no damage.
        KernelLab.Ip(node.Namespace, "link del vnet0");
        await KernelLab.UntilAsync(() => !HasNat(node), "the removal of the chains");
        await node.StopAsync();
        Assert.Empty(node.Repairs);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_machine_with_a_route_by_a_host_without_guests_reaches_a_guest_of_another_host(bool isBehindVpn)
    {
        await using KernelLab lab = new();
        LabNode a = lab.AddNode(1), b = lab.AddNode(2);
        string inside = lab.AddNamespace("vm"), machine = isBehindVpn ? lab.AddNamespace("laptop") : lab.Underlay;
        if (isBehindVpn)
        {
            KernelLab.Ip(a.Namespace, $"link add vpn0 type veth peer name eth0 netns {machine}");
            KernelLab.Ip(a.Namespace, "addr add 172.29.0.1/24 dev vpn0");
            KernelLab.Ip(a.Namespace, "link set vpn0 up");
            KernelLab.Ip(machine, "addr add 172.29.0.2/24 dev eth0");
            KernelLab.Ip(machine, "link set eth0 up");
            KernelLab.Ip(machine, "route add 10.88.0.0/24 via 172.29.0.1");
        }
        else
        {
            KernelLab.Ip(machine, $"addr add {_outside}/24 dev br0");
            KernelLab.Ip(machine, $"route add 10.88.0.0/24 via {Intents.Vtep(1)}");
        }

        using LabGuest guest = new(inside), client = new(machine);
        a.Start();
        b.Start();
        await a.ConvergeAsync(Intent(a, LabNode.Overlay() with { RemoteNics = [Intents.Remote("vm", 1, 2)] }));
        await b.ConvergeAsync(Intent(b, LabNode.Overlay(Intents.Netns("vm", 1, $"/run/netns/{inside}"))));

        await client.ReachesAsync(1, LabGuest.Ssh);
        Assert.Equal([isBehindVpn ? Intents.Router(1) : _outside], guest.Clients);
        Assert.Equal(isBehindVpn, HasNat(a));
    }

    private static DataplaneIntent Intent(LabNode node, OverlayIntent overlay)
    {
        int other = 3 - node.Number;
        TransitPeer peer = new($"node-{other}", new NodeId((UInt128)other), Intents.Router(other), Intents.Vtep(other), null);
        return new DataplaneIntent(node.Self, [overlay with { Peers = [LabNode.Peer(other)] }], [Intents.Vtep(1), Intents.Vtep(2)])
        {
            Locals = [NatOnDemandTests.EmptyNat],
            Transit = new TransitIntent(Intents.Router(node.Number), [peer]),
        };
    }

    private static bool HasNat(LabNode node) =>
        KernelLab.In(node.Namespace, "nft list ruleset").Contains("type nat", StringComparison.Ordinal);

    /// <summary>Sends a packet to a new address, because the entries of earlier flows stay until they expire.</summary>
    private static bool Tracks(LabNode node)
    {
        IPAddress address = new([127, (byte)Random.Shared.Next(1, 255), (byte)Random.Shared.Next(256), (byte)Random.Shared.Next(256)]);
        KernelLab.In(node.Namespace, $"ping -c 1 {address}");
        return KernelLab.In(node.Namespace, "cat /proc/net/nf_conntrack").Contains($"dst={address} ", StringComparison.Ordinal);
    }
}
