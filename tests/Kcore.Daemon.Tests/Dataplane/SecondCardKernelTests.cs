using System.Net;
using System.Net.Sockets;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Programs;
using Kcore.Daemon.Tests.Catalog;
using Kcore.Netlink.Namespaces;
using Microsoft.Extensions.Logging.Abstractions;

namespace Kcore.Daemon.Tests.Dataplane;

/// <summary>A host with several cards, tested with the real kernel.</summary>
[Trait("Category", "long")]
public sealed class SecondCardKernelTests
{
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Guests_reach_a_machine_behind_a_card_that_was_added_later_with_the_address_of_the_host(bool isIpv6)
    {
        await using KernelLab lab = new();
        LabNode node = lab.AddNode(1);
        string inside = lab.AddNamespace("vm");
        KernelLab.In(inside, "sysctl -qw net.ipv6.conf.default.disable_ipv6=0 net.ipv6.conf.default.accept_dad=0");
        node.Start();
        await node.ConvergeAsync(Ipv6PlanTests.WithIpv6(LabNode.Overlay(Intents.Netns("vm", 1, $"/run/netns/{inside}") with { Device = "kv-vm" })));
        using LabGuest guest = new(inside), nas = new(Connect(lab, node, "eth1", 78));

        (await guest.ConnectAsync(Address(78, 9, isIpv6), LabGuest.Ssh)).Dispose();
        Assert.Equal([Address(78, 1, isIpv6)], nas.Clients);
    }

    [Fact]
    public async Task A_published_port_answers_on_every_card_but_not_on_the_devices_of_other_programs()
    {
        await using KernelLab lab = new();
        LabNode node = lab.AddNode(1);
        string inside = lab.AddNamespace("vm");
        using LabGuest guest = new(inside), office = new(Connect(lab, node, "eth1", 78));
        Connect(lab, node, "ve-box", 79);
        string[] others =
        [
            "link add docker0 type bridge", "addr add 172.17.0.1/16 dev docker0", "link add veth1 master docker0 type veth",
            "tuntap add tun0 mode tun", "addr add 10.8.0.1/24 dev tun0",
            "link add vmbr0 type bridge", "addr add 10.80.0.1/24 dev vmbr0", "link add eth2 master vmbr0 type veth",
            "addr add 10.78.0.50/24 dev eth1",
        ];
        Array.ForEach(others, command => KernelLab.Ip(node.Namespace, command));

        Underlay underlay = UnderlayOf(node);
        Assert.Equal("eth0 eth1 vmbr0", string.Join(' ', underlay.Cards.Names));
        Assert.Equal("10.78.0.1 fd78::1 10.80.0.1", underlay.Cards.Addresses.ToString());

        PublishRule rule = new(TransportProtocol.Tcp, 8022, "vm", LabGuest.Ssh);
        node.Start();
        await node.ConvergeAsync(LabNode.Overlay(Intents.Netns("vm", 1, $"/run/netns/{inside}") with { Device = "kv-vm" }) with
        {
            Published = [.. PublishedPort.Of(rule, TestFacts.Overlay(), underlay, Intents.Guest(1), null)],
        });
        (await office.ConnectAsync(Address(78, 1), 8022)).Dispose();
        Assert.Equal([Address(78, 9)], guest.Clients);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task The_LANs_of_a_host_stay_apart_but_other_programs_and_routers_can_forward(bool isIpv6)
    {
        await using KernelLab lab = new();
        LabNode node = lab.AddNode(1);
        using LabGuest office = Machine("eth1", 77), nas = Machine("eth2", 78);
        DataplaneIntent intent = Intents.With(Ipv6PlanTests.WithIpv6(LabNode.Overlay())) with
        {
            Self = node.Self with { Cards = [.. UnderlayOf(node).Cards.Names] },
        };
        node.Start();
        await node.ConvergeAsync(intent);

        // A VPN or a container that comes later is reached, and reaches the LANs. The attempt before it takes the same way as far as the host.
        using LabGuest later = Machine("ve-box", 79);
        Socket closed = office.Open(ProtocolType.Udp, Address(78, 9, isIpv6).AddressFamily);
        await later.AsksAsync(Address(77, 9, isIpv6), [1]);
        await later.AsksAsync(Address(78, 9, isIpv6), [1]);
        await closed.SendToAsync(new byte[1], new IPEndPoint(Address(78, 9, isIpv6), LabGuest.Dns));
        (await office.ConnectAsync(Address(79, 9, isIpv6), LabGuest.Ssh)).Dispose();
        await later.AsksAsync(Address(78, 9, isIpv6), [1]);
        Assert.Equal(0, closed.Available);

        // The next daemon still knows who has turned forwarding on.
        await node.StopAsync();
        node.Start();
        await node.ConvergeAsync(intent);
        Assert.Contains("ipv4, ipv6", KernelLab.In(node.Namespace, "nft list set inet kcore unrouted"), StringComparison.Ordinal);

        await node.ConvergeAsync(intent with { Self = node.Self });
        await office.AsksAsync(Address(78, 9, isIpv6), [1]);

        LabGuest Machine(string card, int lan)
        {
            string ns = Connect(lab, node, card, lan);
            KernelLab.Ip(ns, $"route add default via {Address(lan, 1, isIpv6)}");
            return new LabGuest(ns);
        }
    }

    [Fact]
    public async Task A_host_that_forwarded_before_Kcore_stays_a_router()
    {
        await using KernelLab lab = new();
        LabNode node = lab.AddNode(1);
        string first = Connect(lab, node, "eth1", 77), second = Connect(lab, node, "eth2", 78);
        KernelLab.Ip(first, $"route add default via {Address(77, 1)}");
        KernelLab.Ip(second, $"route add default via {Address(78, 1)}");
        KernelLab.In(node.Namespace, "sysctl -qw net.ipv4.ip_forward=1");
        using LabGuest office = new(first), nas = new(second);
        node.Start();
        await node.ConvergeAsync(
            Intents.With(LabNode.Overlay()) with { Self = node.Self with { Cards = [.. UnderlayOf(node).Cards.Names] } });

        (await office.ConnectAsync(Address(78, 9), LabGuest.Ssh)).Dispose();
        Assert.Equal([Address(77, 9)], nas.Clients);
    }

    private static Underlay UnderlayOf(LabNode node) => new HomeNamespace(NetworkNamespace.Named(node.Namespace)).Run(
        () => new UnderlayWatch(Intents.Vtep(node.Number).ToString(), null, TimeProvider.System, NullLogger.Instance).Current.Current);

    private static IPAddress Address(int lan, int host, bool isIpv6 = false) => IPAddress.Parse(isIpv6 ? $"fd{lan}::{host}" : $"10.{lan}.0.{host}");

    /// <summary>Connects a new machine to a new device of the node, and returns its namespace. The node is host 1 there, the machine host 9.</summary>
    private static string Connect(KernelLab lab, LabNode node, string card, int lan)
    {
        string machine = lab.AddNamespace($"lan{lan}");
        KernelLab.Ip(node.Namespace, $"link add {card} type veth peer name eth0 netns {machine}");
        foreach ((string ns, string device, int host) in (ReadOnlySpan<(string, string, int)>)[(node.Namespace, card, 1), (machine, "eth0", 9)])
        {
            KernelLab.In(ns, $"sysctl -qw net.ipv6.conf.{device}.disable_ipv6=0 net.ipv6.conf.{device}.accept_dad=0");
            KernelLab.Ip(ns, $"addr add {Address(lan, host)}/24 dev {device}");
            KernelLab.Ip(ns, $"addr add {Address(lan, host, isIpv6: true)}/64 dev {device} nodad");
            KernelLab.Ip(ns, $"link set {device} up");
        }

        return machine;
    }
}
