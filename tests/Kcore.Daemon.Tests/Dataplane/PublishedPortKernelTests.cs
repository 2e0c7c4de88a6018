using System.Collections.Immutable;
using System.Net;
using System.Net.Sockets;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Groups;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Dataplane.Routing;
using Kcore.Gossip;

namespace Kcore.Daemon.Tests.Dataplane;

/// <summary>Published ports of an overlay, tested with the real kernel and real connections to two hosts.</summary>
public sealed class PublishedPortKernelTests
{
    private const int Port = 8443;

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Every_host_forwards_the_port_to_the_guest_before_and_after_it_moves(bool isIpv6)
    {
        await using KernelLab lab = new();
        LabNode a = lab.AddNode(1), b = lab.AddNode(2);
        KernelLab.Ip(lab.Underlay, "addr add 192.0.2.100/24 dev br0");
        string web = lab.AddNamespace("web"), other = lab.AddNamespace("other");
        if (isIpv6)
        {
            // The kernel of these namespaces may have been told to disable IPv6 on new devices.
            Array.ForEach([web, other], ns => KernelLab.In(ns, "sysctl -qw net.ipv6.conf.default.disable_ipv6=0 net.ipv6.conf.default.accept_dad=0"));
            foreach ((string ns, string device, int number) in (ReadOnlySpan<(string, string, int)>)[(a.Namespace, "eth0", 1), (b.Namespace, "eth0", 2), (lab.Underlay, "br0", 100)])
            {
                KernelLab.In(ns, $"sysctl -qw net.ipv6.conf.{device}.disable_ipv6=0");
                KernelLab.Ip(ns, $"addr add {Host(number)}/64 dev {device} nodad");
            }
        }

        using LabGuest webGuest = new(web), otherGuest = new(other), client = new(lab.Underlay), host = new(a.Namespace);
        LocalNicIntent nic = Nic("web", 2, web), neighbour = Nic("other", 3, other);
        a.Start();
        b.Start();
        await a.ConvergeAsync(Intent(a, 2, [neighbour], [Intents.Remote("web", 2, 2)], isIpv6));
        await b.ConvergeAsync(Intent(b, 1, [nic], [Intents.Remote("other", 3, 1)], isIpv6));

        // The host of the guest keeps the address of the client. The other host cannot, because the answers must return to it.
        using Socket near = await client.ConnectAsync(Outside(2), Port), far = await client.ConnectAsync(Outside(1), Port);
        IPAddress[] seen = isIpv6 ? [Host(100), Ipv6.AddressOf(TransitIntent.Prefix6, Intents.Router(1))] : [IPAddress.Parse("192.0.2.100"), Intents.Router(1)];
        Assert.Equal(seen, webGuest.Clients);

        // The host itself and guests reach the port as well.
        foreach (LabGuest from in (LabGuest[])[host, otherGuest, webGuest])
        {
            (await from.ConnectAsync(Outside(1), Port)).Dispose();
        }

        // After the move, the connection through the new host continues. The other one ends at once, because the answers would have another way.
        await b.ConvergeAsync(Intent(b, 1, [], [Intents.Remote("other", 3, 1), Intents.Remote("web", 2, 1)], isIpv6));
        await a.ConvergeAsync(Intent(a, 2, [neighbour, nic], [], isIpv6));
        await LabGuest.TalkAsync(far);
        await Assert.ThrowsAsync<SocketException>(() => LabGuest.TalkAsync(near));
        foreach (LabNode node in (LabNode[])[a, b])
        {
            (await client.ConnectAsync(Outside(node.Number), Port)).Dispose();
            (await otherGuest.ConnectAsync(Outside(node.Number), Port)).Dispose();
        }

        IPAddress Outside(int number) => isIpv6 ? Host(number) : Intents.Vtep(number);
    }

    /// <summary>The IPv6 address of a host in the LAN.</summary>
    private static IPAddress Host(int number) => IPAddress.Parse($"2001:db8::{number}");

    /// <summary>No group allows a connection to the guest, but publishing is a permission.</summary>
    private static LocalNicIntent Nic(string name, int host, string ns) => Intents.Netns(name, host, $"/run/netns/{ns}") with
    {
        Device = $"kv-{name}",
        Filter = name == "web" ? new NicFilter([new Admission(0, null, PortRange.Of((int)TransportProtocol.Tcp, LabGuest.Ssh, LabGuest.Ssh))]) : null,
    };

    private static DataplaneIntent Intent(LabNode node, int peer, ImmutableArray<LocalNicIntent> nics, RemoteNicTable remote, bool isIpv6)
    {
        PublishedPort port = new(Intents.Vtep(node.Number), TransportProtocol.Tcp, Port, Intents.Guest(2), LabGuest.Ssh);
        PublishedPort second = port with { External = Host(node.Number), Target = Ipv6.AddressOf(Ipv6PlanTests.Prefix, port.Target) };
        OverlayIntent overlay = LabNode.Overlay([.. nics]) with { Peers = [LabNode.Peer(peer)], RemoteNics = remote, Published = isIpv6 ? [port, second] : [port] };
        return new DataplaneIntent(node.Self, [isIpv6 ? Ipv6PlanTests.WithIpv6(overlay) : overlay], [Intents.Vtep(1), Intents.Vtep(2)])
        {
            Transit = new TransitIntent(Intents.Router(node.Number), [new TransitPeer($"node-{peer}", new NodeId((UInt128)peer), Intents.Router(peer), Intents.Vtep(peer), null)]) { HasIpv6 = isIpv6 },
        };
    }
}
