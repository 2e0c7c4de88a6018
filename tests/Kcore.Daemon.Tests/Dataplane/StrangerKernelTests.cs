using System.Buffers.Binary;
using System.Net;
using System.Net.NetworkInformation;
using System.Net.Sockets;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Dataplane.Mesh;
using Kcore.Daemon.Dataplane.Routing;
using Kcore.Daemon.Programs;
using Kcore.Netlink.Namespaces;
using Kcore.TestKit;
using Microsoft.Extensions.Logging.Abstractions;

namespace Kcore.Daemon.Tests.Dataplane;

/// <summary>What a stranger can send to a guest, tested with the real kernel. Each test also shows that the packet would arrive otherwise.</summary>
[Trait("Category", "long")]
public sealed class StrangerKernelTests
{
    private const int Discard = 9;

    private static readonly IPAddress _host = IPAddress.Parse("198.51.100.10");
    private static readonly IPAddress _stranger = IPAddress.Parse("198.51.100.66");
    private static readonly IPAddress _guest = Intents.Guest(1);

    [Fact]
    public async Task A_NIC_is_public_by_its_addresses_unless_it_is_trusted()
    {
        await using KernelLab lab = new();
        LabNode node = lab.AddNode(1);
        string[] commands =
        [
            "link add eth1 type veth", "addr add 10.0.1.2/24 dev eth1", "addr add 2001:db8:1::2/64 dev eth1 nodad",
            "link add eth2 type veth", "addr add 2001:db8:2::2/64 dev eth2 nodad",
            "link add vmbr0 type bridge", "addr add 203.0.113.2/24 dev vmbr0", "link add eth3 master vmbr0 type veth",
            "link add docker0 type bridge", "addr add 172.80.0.1/16 dev docker0",
            "link add link eth1 name mac0 type macvlan", "addr add 198.51.100.2/24 dev mac0",
        ];
        KernelLab.In(node.Namespace, "sysctl -qw net.ipv6.conf.default.disable_ipv6=0");
        Array.ForEach(commands, command => KernelLab.Ip(node.Namespace, command));
        var home = new HomeNamespace(NetworkNamespace.Named(node.Namespace));

        Assert.Equal(new Exposure(["eth2", "mac0"], TrustsAdvertised: true), Watch("eth0", "eth3").Current.Current.Exposure);
        UnderlayWatch watch = Watch();
        Assert.Equal(new Exposure(["eth0", "eth2", "mac0", "vmbr0"], TrustsAdvertised: false), watch.Current.Current.Exposure);

        // A NIC whose DHCP server has failed still forwards.
        KernelLab.Ip(node.Namespace, "addr flush dev vmbr0");
        KernelLab.Ip(node.Namespace, "addr add 169.254.7.7/16 dev vmbr0");
        KernelLab.Ip(node.Namespace, "addr add 10.0.2.2/24 dev eth2");
        NetworkNamespace.Named(node.Namespace).Run(() => watch.Look([]));
        Assert.Equal(["eth0", "mac0", "vmbr0"], watch.Current.Current.Exposure.PublicNics);

        UnderlayWatch Watch(params string[] trusted) =>
            home.Run(() => new UnderlayWatch("eth0", null, TimeProvider.System, NullLogger.Instance, trusted: trusted));
    }

    [Fact]
    public async Task From_a_NIC_that_is_not_trusted_only_forwarded_ports_and_replies_reach_a_closed_network()
    {
        await using KernelLab lab = new();
        LabNode node = lab.AddNode(1);
        string inside = lab.AddNamespace("vm"), outside = AddStranger(lab, node);
        using LabGuest guest = new(inside), stranger = new(outside);
        Socket inbox = Listen(guest);
        OverlayIntent open = OverlayWith(inside) with
        {
            Published = [.. PublishedPort.Of(
                new(Daemon.Catalog.Facts.TransportProtocol.Tcp, 8022, "vm", LabGuest.Ssh),
                Catalog.TestFacts.Overlay(),
                new Underlay(new AdvertisedAddress.Chosen(_host, "eth1", "a test"), 1500),
                _guest,
                null)],
        };
        DataplaneIntent intent = Intents.With(open) with { Self = node.Self with { PublicNics = ["eth1"] } };
        node.Start();
        await node.ConvergeAsync(intent);
        Assert.True(await ArrivesAsync(node, inbox, Send));

        await node.ConvergeAsync(intent with { Overlays = [open with { IsClosed = true }] });
        Assert.False(await ArrivesAsync(node, inbox, Send));
        (await stranger.ConnectAsync(_host, 8022)).Dispose();
        (await guest.ConnectAsync(_stranger, LabGuest.Ssh)).Dispose();

        await node.ConvergeAsync(intent with { Self = node.Self, Overlays = [open with { IsClosed = true }] });
        Assert.False(await ArrivesAsync(node, inbox, Send));

        await node.ConvergeAsync(
            intent with { Self = node.Self with { InnerDevices = ["eth1"] }, Overlays = [open with { IsClosed = true }] });
        Assert.True(await ArrivesAsync(node, inbox, Send));

        void Send() => SendFrom(outside, _stranger, new IPEndPoint(_guest, Discard), [1]);
    }

    [Fact]
    public async Task A_tunnel_packet_counts_only_on_the_device_on_which_its_sender_is_expected()
    {
        await using KernelLab lab = new();
        LabNode node = lab.AddNode(1);
        string inside = lab.AddNamespace("vm"), outside = AddStranger(lab, node);
        IPAddress member = Intents.Vtep(2);
        KernelLab.Ip(outside, $"addr add {member}/32 dev eth0");
        using LabGuest guest = new(inside);
        Socket inbox = Listen(guest);
        DataplaneIntent intent = Intents.With(OverlayWith(inside)) with { Self = node.Self with { UnderlayInterface = "eth0" } };
        node.Start();
        await node.ConvergeAsync(intent);
        Assert.False(await ArrivesAsync(node, inbox, Send));

        await node.ConvergeAsync(intent with { Self = intent.Self with { BesideUnderlay = ["eth1"] } });
        Assert.True(await ArrivesAsync(node, inbox, Send));

        await node.ConvergeAsync(intent);
        KernelLab.Ip(node.Namespace, $"route add {member} via {_stranger}");
        Assert.True(await ArrivesAsync(node, inbox, Send));

        void Send() => SendFrom(outside, member, new IPEndPoint(_host, KernelFacts.VxlanPort), Tunnelled(Intents.Prod.Vni, Intents.Mac(1)));
    }

    [Fact]
    public async Task A_public_NIC_does_not_take_the_place_of_a_VPN_that_is_down()
    {
        await using KernelLab lab = new();
        LabNode node = lab.AddNode(1);
        string inside = lab.AddNamespace("vm"), outside = AddStranger(lab, node);
        IPAddress member = IPAddress.Parse("10.8.0.2");
        KernelLab.Ip(outside, $"addr add {member}/32 dev eth0");
        KernelLab.Ip(node.Namespace, $"route replace default via {_stranger}");
        using LabGuest guest = new(inside);
        Socket inbox = Listen(guest);
        DataplaneIntent intent = new(node.Self with { UnderlayInterface = "wg0" }, [OverlayWith(inside) with { OutboundNat = false }], [member]);
        node.Start();
        await node.ConvergeAsync(intent);
        Assert.True(await ArrivesAsync(node, inbox, Send));

        await node.ConvergeAsync(intent with { Self = intent.Self with { PublicNics = ["eth1"] } });
        Assert.False(await ArrivesAsync(node, inbox, Send));

        void Send() => SendFrom(outside, member, new IPEndPoint(_host, KernelFacts.VxlanPort), Tunnelled(Intents.Prod.Vni, Intents.Mac(1)));
    }

    [Fact]
    public async Task A_host_passes_no_tunnel_packet_from_its_public_NIC_on_to_another_node()
    {
        await using KernelLab lab = new();
        LabNode node = lab.AddNode(1), other = lab.AddNode(2);
        string inside = lab.AddNamespace("vm"), outside = AddStranger(lab, node);
        IPAddress member = Intents.Vtep(3);
        KernelLab.Ip(outside, $"addr add {member}/32 dev eth0");
        using LabGuest guest = new(inside);
        Socket inbox = Listen(guest);
        DataplaneIntent relay = Intents.With(LabNode.Overlay()) with
        {
            Self = node.Self,
            NodeAddresses = [Intents.Vtep(2), member],
            ClusterHasTunnels = true,
        };
        node.Start();
        other.Start();
        await other.ConvergeAsync(Intents.With(OverlayWith(inside)) with { Self = other.Self });
        await node.ConvergeAsync(relay);
        Assert.True(await ArrivesAsync(other, inbox, Send));

        await node.ConvergeAsync(relay with { Self = node.Self with { PublicNics = ["eth1"] } });
        Assert.False(await ArrivesAsync(other, inbox, Send));

        void Send() =>
            SendFrom(outside, member, new IPEndPoint(Intents.Vtep(2), KernelFacts.VxlanPort), Tunnelled(Intents.Prod.Vni, Intents.Mac(1)));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task No_unencrypted_tunnel_leads_into_an_encrypted_network(bool isEncrypted)
    {
        await using KernelLab lab = new();
        LabNode node = lab.AddNode(1), other = lab.AddNode(2);
        string inside = lab.AddNamespace("vm");
        using LabGuest guest = new(inside);
        Socket inbox = Listen(guest);
        OverlayIntent plain = Intents.Numbered(1) with { Peers = [], RemoteNics = [], LocalNics = [] };
        node.Start();
        await node.ConvergeAsync(Intents.With(OverlayWith(inside) with { Encrypted = isEncrypted }, plain) with
        {
            Self = node.Self,
            Transit = Intents.Transit(1, 2),
            Mesh = isEncrypted ? new MeshIntent(IPAddress.Parse("100.127.192.1"), 1440, []) : null,
        });

        (uint Vni, PhysicalAddress Mac)[] doors =
        [
            (TransitIntent.Vni, KernelFacts.TunnelMac(node.Self.Uid, TransitIntent.Vni)),
            (plain.Vni, KernelFacts.GatewayMac(plain.Vni)),
            (plain.Vni, KernelFacts.TunnelMac(node.Self.Uid, plain.Vni)),
        ];
        foreach ((uint vni, PhysicalAddress mac) in doors)
        {
            IPEndPoint target = new(Intents.Vtep(1), KernelFacts.VxlanPort);
            bool arrives = await ArrivesAsync(node, inbox, () => SendFrom(other.Namespace, Intents.Vtep(2), target, Tunnelled(vni, mac)));
            Assert.True(arrives != isEncrypted, $"VNI {vni}, MAC {mac}");
        }
    }

    private static OverlayIntent OverlayWith(string guest) => LabNode.Overlay(Intents.Netns("vm", 1, $"/run/netns/{guest}") with { Device = "kv-vm" });

    /// <summary>Connects a machine to the new device eth1 of the node, with a default route by the node. Returns its namespace.</summary>
    private static string AddStranger(KernelLab lab, LabNode node)
    {
        string machine = lab.AddNamespace("stranger");
        KernelLab.Ip(node.Namespace, $"link add eth1 up type veth peer name eth0 netns {machine}");
        KernelLab.Ip(node.Namespace, $"addr add {_host}/24 dev eth1");
        KernelLab.In(node.Namespace, "sysctl -qw net.ipv4.conf.all.rp_filter=0 net.ipv4.conf.eth1.rp_filter=0");
        KernelLab.Ip(machine, "link set eth0 up");
        KernelLab.Ip(machine, $"addr add {_stranger}/24 dev eth0");
        KernelLab.Ip(machine, $"route add default via {_host}");
        return machine;
    }

    private static Socket Listen(LabGuest guest)
    {
        Socket inbox = guest.Open(ProtocolType.Udp);
        inbox.Bind(new IPEndPoint(IPAddress.Any, Discard));
        return inbox;
    }

    /// <summary>Sends a datagram of one byte, and then one of two bytes from the host. The first is lost if only the second arrives.</summary>
    private static async Task<bool> ArrivesAsync(LabNode node, Socket inbox, Action send)
    {
        send();
        SendFrom(node.Namespace, IPAddress.Any, new IPEndPoint(_guest, Discard), [2, 2]);
        using CancellationTokenSource limit = new(Until.Timeout);
        byte[] buffer = new byte[2];
        bool isFirst = await inbox.ReceiveAsync(buffer, limit.Token) == 1;

        // The two can overtake each other.
        bool hasSecond = isFirst || inbox.Poll(TimeSpan.FromSeconds(1), SelectMode.SelectRead);
        if (hasSecond)
        {
            await inbox.ReceiveAsync(buffer, limit.Token);
        }

        return hasSecond;
    }

    private static void SendFrom(string ns, IPAddress source, IPEndPoint target, byte[] data) => NetworkNamespace.Named(ns).Run(() =>
    {
        using Socket socket = new(AddressFamily.InterNetwork, SocketType.Dgram, ProtocolType.Udp);
        socket.Bind(new IPEndPoint(source, 0));
        socket.SendTo(data, target);
    });

    /// <summary>Returns a VXLAN header (RFC 7348 §5) and a frame with a datagram of one byte from another node to the guest.</summary>
    private static byte[] Tunnelled(uint vni, PhysicalAddress mac)
    {
        byte[] header = [0x45, 0, 0, 29, 0, 1, 0, 0, 64, 17, 0, 0, .. Intents.Router(2).GetAddressBytes(), .. _guest.GetAddressBytes()];
        int sum = header.Chunk(2).Sum(word => BinaryPrimitives.ReadUInt16BigEndian(word));
        BinaryPrimitives.WriteUInt16BigEndian(header.AsSpan(10), (ushort)~((sum & 0xffff) + (sum >> 16)));
        return
        [
            0x08, 0, 0, 0, (byte)(vni >> 16), (byte)(vni >> 8), (byte)vni, 0,
            .. mac.GetAddressBytes(), 0x02, 0, 0, 0, 0, 0x42, 0x08, 0x00,
            .. header, 0, Discard, 0, Discard, 0, 9, 0, 0, 1,
        ];
    }
}
