using System.Net;
using System.Net.Sockets;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Dataplane.Routing;
using Kcore.Netlink.Namespaces;

namespace Kcore.Daemon.Tests.Dataplane;

/// <summary>What the rules of Kcore change in the packets of guests, tested with the real kernel.</summary>
public sealed class TranslationKernelTests
{
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_pod_keeps_its_address_if_another_program_translates_the_destination(bool isIpv6)
    {
        await using KernelLab lab = new();
        LabNode node = lab.AddNode(1);
        KernelLab.Ip(node.Namespace, "link add cni-pods up type bridge");
        string first = Pod(1), second = Pod(2), family = isIpv6 ? "ip6" : "ip";
        IPAddress service = IPAddress.Parse(isIpv6 ? "fd96::1" : "10.96.0.1");
        KernelLab.In(node.Namespace, $"nft add table {family} proxy");
        KernelLab.In(node.Namespace, $"nft add chain {family} proxy pre {{ type nat hook prerouting priority dstnat ; }}");
        KernelLab.In(node.Namespace, $"nft add rule {family} proxy pre {family} daddr {service} dnat to {Address(2, 2)}");
        using LabGuest client = new(first), server = new(second);
        RoutedIntent pods =
            new("pods", IPNetwork.Parse("10.244.0.0/16"), OutboundNat: true, HasSubnet: true, []) { Prefix6 = isIpv6 ? IPNetwork.Parse("fd44::/64") : null };
        node.Start();
        await node.ConvergeAsync(
            new DataplaneIntent(node.Self, [], [Intents.Vtep(1)]) { Routed = [pods], Transit = Intents.Transit(1) with { HasIpv6 = isIpv6 } });

        (await client.ConnectAsync(service, LabGuest.Ssh)).Dispose();
        Assert.Equal([Address(1, 2)], server.Clients);

        IPAddress Address(int pod, int host) => IPAddress.Parse(isIpv6 ? $"fd44::{pod}:{host}" : $"10.244.{pod}.{host}");

        string Pod(int number)
        {
            string ns = lab.AddNamespace($"pod{number}");
            KernelLab.Ip(node.Namespace, $"link add pod{number} type veth peer name eth0 netns {ns}");
            KernelLab.Ip(node.Namespace, $"link set pod{number} master cni-pods up");
            (string Where, string Device, int Host)[] ends = [(node.Namespace, "cni-pods", 1), (ns, "eth0", 2)];
            foreach ((string where, string device, int host) in ends)
            {
                KernelLab.In(where, $"sysctl -qw net.ipv6.conf.{device}.disable_ipv6=0 net.ipv6.conf.{device}.accept_dad=0");
                KernelLab.Ip(where, $"addr add {Address(number, host)}{(isIpv6 ? "/112 nodad" : "/24")} dev {device}");
                KernelLab.Ip(where, $"link set {device} up");
            }

            KernelLab.Ip(ns, $"route add default via {Address(number, 1)}");
            return ns;
        }
    }

    [Theory]
    [InlineData(false, 1410)]
    [InlineData(true, 1390)]
    public async Task Guests_that_ignore_the_MTU_of_an_overlay_send_segments_that_fit(bool isIpv6, int largest)
    {
        // TCP_MAXSEG (tcp(7)).
        const int tcp = 6, segmentSize = 2;
        await using KernelLab lab = new();
        LabNode node = lab.AddNode(1);
        string[] guests = [lab.AddNamespace("one"), lab.AddNamespace("two")];
        Array.ForEach(guests, ns =>
            KernelLab.In(ns, "sysctl -qw net.ipv6.conf.default.disable_ipv6=0 net.ipv6.conf.default.accept_dad=0 net.ipv4.tcp_timestamps=0"));
        using LabGuest client = new(guests[0]), server = new(guests[1]);
        OverlayIntent overlay = LabNode.Overlay([.. guests.Select((ns, i) => Intents.Netns($"g{i}", i + 1, $"/run/netns/{ns}") with { Device = $"kv-{i}" })]);
        node.Start();
        await node.ConvergeAsync(isIpv6 ? Ipv6PlanTests.WithIpv6(overlay) : overlay);
        await node.StopAsync();
        Array.ForEach(guests, ns => KernelLab.Ip(ns, "link set eth0 mtu 1500"));

        using Socket socket = await client.ConnectAsync(isIpv6 ? Ipv6.AddressOf(Ipv6PlanTests.Prefix, Intents.Guest(2)) : Intents.Guest(2), LabGuest.Ssh);
        byte[] size = new byte[4];
        socket.GetRawSocketOption(tcp, segmentSize, size);
        Assert.Equal(largest, BitConverter.ToInt32(size));
    }

    [Fact]
    public async Task A_packet_that_fits_no_connection_does_not_leave_with_the_address_of_the_guest()
    {
        await using KernelLab lab = new();
        LabNode node = lab.AddNode(1);
        string inside = lab.AddNamespace("vm");
        IPAddress outside = IPAddress.Parse("192.0.2.100");
        KernelLab.Ip(lab.Underlay, $"addr add {outside}/24 dev br0");
        KernelLab.In(lab.Underlay, "nft add table ip watch");
        KernelLab.In(lab.Underlay, "nft add chain ip watch in { type filter hook prerouting priority raw ; }");
        KernelLab.In(lab.Underlay, "nft add rule ip watch in ip saddr 10.88.0.0/24 counter");
        using LabGuest guest = new(inside), server = new(lab.Underlay);
        node.Start();
        await node.ConvergeAsync(LabNode.Overlay(Intents.Netns("vm", 1, $"/run/netns/{inside}") with { Device = "kv-vm" }));
        (await guest.ConnectAsync(outside, LabGuest.Ssh)).Dispose();

        // A TCP header with the flag RST. The connection after it takes the same way, so the packet has passed by then.
        using Socket raw = NetworkNamespace.Named(inside).Run(() => new Socket(AddressFamily.InterNetwork, SocketType.Raw, ProtocolType.Tcp));
        await raw.SendToAsync(Convert.FromHexString("1000200000000001000000005004000000000000"), new IPEndPoint(outside, 0));
        (await guest.ConnectAsync(outside, LabGuest.Ssh)).Dispose();

        Assert.Contains("counter packets 0 ", KernelLab.In(lab.Underlay, "nft list table ip watch"), StringComparison.Ordinal);
    }
}
