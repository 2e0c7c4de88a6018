using System.Net;
using System.Net.Sockets;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Dataplane.Routing;
using Kcore.Gossip;

namespace Kcore.Daemon.Tests.Dataplane;

/// <summary>Guests with IPv6 on two nodes, tested with the real kernel.</summary>
public sealed class Ipv6KernelTests
{
    private static readonly string Web = Ipv6.AddressOf(Ipv6PlanTests.Prefix, Intents.Guest(1)).ToString();
    private static readonly string Db = Ipv6.AddressOf(Ipv6PlanTests.Prefix, Intents.Guest(2)).ToString();
    private static readonly string Gateway = Ipv6.AddressOf(Ipv6PlanTests.Prefix, Intents.Prod.Gateway).ToString();

    [Trait("Category", "long")]
    [Fact]
    public async Task Guests_and_hosts_reach_each_other_and_only_from_their_own_addresses()
    {
        await using KernelLab lab = new();
        LabNode a = lab.AddNode(1), b = lab.AddNode(2);
        string web = lab.AddNamespace("web"), db = lab.AddNamespace("db"), other = lab.AddNamespace("other");
        foreach (string ns in (string[])[web, db, other])
        {
            // The kernel of this namespace may have been told to disable IPv6 on new devices.
            KernelLab.In(ns, "sysctl -qw net.ipv6.conf.default.disable_ipv6=0 net.ipv6.conf.default.accept_dad=0");
        }

        // The host has its default route from a router advertisement.
        KernelLab.In(a.Namespace, "sysctl -qw net.ipv6.conf.eth0.disable_ipv6=0 net.ipv6.conf.eth0.accept_ra=1 net.ipv6.conf.all.forwarding=0");
        string router = lab.AddNamespace("router");
        KernelLab.Ip(lab.Underlay, $"link add router type veth peer name eth0 netns {router}");
        KernelLab.Ip(lab.Underlay, "link set router master br0 up");
        KernelLab.In(router, "sysctl -qw net.ipv6.conf.eth0.disable_ipv6=0");
        KernelLab.Ip(router, "link set eth0 addrgenmode none up");
        KernelLab.Ip(router, "addr add fe80::99/64 dev eth0 nodad");
        using Socket advertiser = SpoofingKernelTests.Icmp(router);
        var neighbours = new IPEndPoint(SpoofingKernelTests.AllNodes(router), 0);

        // A hop limit of 64, and a lifetime of 30 minutes (RFC 4861, section 4.2).
        byte[] advertisement = [SpoofingKernelTests.RouterAdvertisement, 0, 0, 0, 64, 0, 7, 8, 0, 0, 0, 0, 0, 0, 0, 0];
        await KernelLab.UntilAsync(() => advertiser.SendTo(advertisement, neighbours) > 0 && HasRouter(a), "the host to have a router");
        a.Start();
        b.Start();
        OverlayIntent onA = LabNode.Overlay(Intents.Netns("web", 1, $"/run/netns/{web}"), Intents.Netns("other", 3, $"/run/netns/{other}") with { Device = "kv-other" }) with
        {
            Peers = [LabNode.Peer(2)],
            RemoteNics = [Intents.Remote("db", 2, 2)],
        };
        OverlayIntent onB = LabNode.Overlay(Intents.Netns("db", 2, $"/run/netns/{db}")) with { Peers = [LabNode.Peer(1)], RemoteNics = [Intents.Remote("web", 1, 1), Intents.Remote("other", 3, 1)] };
        await a.ConvergeAsync(Intent(a, onA, 2, hasIpv6: false));
        string[] before = [.. Objects(a)];

        // The network gets IPv6 while its guests run. One guest is not known to use its address.
        OverlayIntent six = Ipv6PlanTests.WithIpv6(onA);
        six = six with { LocalNics = [six.LocalNics[0], six.LocalNics[1] with { UsesIpv6 = false }] };
        await a.ConvergeAsync(Intent(a, six, 2, hasIpv6: true));
        await b.ConvergeAsync(Intent(b, Ipv6PlanTests.WithIpv6(onB), 1, hasIpv6: true));
        KernelLab.In(web, $"ping -c 1 -W 30 {Db}");
        KernelLab.In(web, $"ping -c 1 -W 30 {Gateway}");
        KernelLab.In(web, "ping -c 1 -W 30 fe80::1%eth0");
        KernelLab.In(a.Namespace, $"ping -c 1 -W 30 {Db}");
        KernelLab.In(b.Namespace, $"ping -c 1 -W 30 {Web}");
        Assert.Contains("default via", KernelLab.Ip(web, "-6 route"), StringComparison.Ordinal);
        Assert.True(HasRouter(a));
        Assert.Equal("2", KernelLab.In(a.Namespace, "cat /proc/sys/net/ipv6/conf/eth0/accept_ra").Trim());
        Assert.Equal("1", KernelLab.In(a.Namespace, "cat /proc/sys/net/ipv6/conf/all/forwarding").Trim());

        // A guest uses a free address, and the one of another guest. The owner stays reachable.
        KernelLab.Ip(other, $"addr add {Db}/128 dev eth0 nodad");
        KernelLab.Ip(other, "addr add fd00:1:2:3::77/128 dev eth0 nodad");
        Assert.NotEqual(0, KernelLab.TryRun("ip", $"netns exec {other} ping -c 2 -i 0.1 -W 1 -I fd00:1:2:3::77 {Web}").ExitCode);
        Assert.NotEqual(0, KernelLab.TryRun("ip", $"netns exec {other} ping -c 2 -i 0.1 -W 1 -I {Db} {Web}").ExitCode);

        // It also claims to be that neighbour (RFC 4861, section 4.4, with the flag Override), and a router.
        using Socket rogue = SpoofingKernelTests.Icmp(other);
        var everybody = new IPEndPoint(SpoofingKernelTests.AllNodes(other), 0);
        rogue.SendTo((byte[])[SpoofingKernelTests.NeighbourAdvertisement, 0, 0, 0, 0x20, 0, 0, 0, .. IPAddress.Parse(Db).GetAddressBytes(), 2, 1, .. Intents.Mac(3).GetAddressBytes()], everybody);
        rogue.SendTo(advertisement, everybody);
        await CountedAsync(a, "not_nd");
        await CountedAsync(a, "not_router");
        Assert.DoesNotContain("proto ra", KernelLab.Ip(web, "-6 route"), StringComparison.Ordinal);

        // The kernel still asks for the neighbour under the address of the first ping.
        KernelLab.In(other, $"ping -c 10 -i 0.5 -W 30 -I {Ipv6.AddressOf(Ipv6PlanTests.Prefix, Intents.Guest(3))} {Web}");
        KernelLab.In(web, $"ping -c 1 -W 30 {Db}");
        Assert.Matches("\"kv-other\" counter packets [1-9]", KernelLab.In(a.Namespace, "nft list set bridge kcore not_ip6"));
        Assert.Matches("\"kv-other\" counter packets [1-9]", KernelLab.In(a.Namespace, "nft list set bridge kcore quiet6"));

        // A daemon that starts again finds everything as it should be.
        int repairs = a.Repairs.Count;
        await a.StopAsync();
        a.Start();
        await a.ConvergeAsync(Intent(a, six, 2, hasIpv6: true));
        Assert.Equal(repairs, a.Repairs.Count);

        await a.ConvergeAsync(Intent(a, onA, 2, hasIpv6: false));
        Assert.Equal(before, Objects(a));
        Assert.DoesNotContain("fd00:1:2:3:", KernelLab.Ip(web, "-6 addr"), StringComparison.Ordinal);
        Assert.Equal("1", KernelLab.In(a.Namespace, "cat /proc/sys/net/ipv6/conf/eth0/accept_ra").Trim());
        Assert.Equal("0", KernelLab.In(a.Namespace, "cat /proc/sys/net/ipv6/conf/all/forwarding").Trim());
        Assert.True(HasRouter(a));
    }

    private static Task CountedAsync(LabNode node, string set) => KernelLab.UntilAsync(
        () => KernelLab.In(node.Namespace, $"nft list set bridge kcore {set}").Split("\"kv-other\" counter packets ") is [_, [not '0', ..]], $"a frame to be counted in {set}");

    private static bool HasRouter(LabNode node) => KernelLab.Ip(node.Namespace, "-6 route show default").Contains("via fe80::99 dev eth0 proto ra", StringComparison.Ordinal);

    /// <summary>The kernel lists some of these objects in an order that changes. The route of <see cref="HasRouter"/> has a lifetime.</summary>
    private static IEnumerable<string> Objects(LabNode node) => string.Join('\n', (string[])
    [
        KernelLab.In(node.Namespace, "nft -s -t list ruleset"), KernelLab.Ip(node.Namespace, "-6 addr"), KernelLab.Ip(node.Namespace, "-6 route"), KernelLab.Ip(node.Namespace, "-6 neigh show nud permanent"),
        .. KernelLab.Run("bridge", $"-n {node.Namespace} fdb").Split('\n').Where(l => !IsGroupOfAllNodes(l)),
    ]).Replace(" tentative", "", StringComparison.Ordinal).Split('\n').Where(l => !l.Contains(" proto ra ", StringComparison.Ordinal)).Order(StringComparer.Ordinal);

    /// <summary>
    /// The kernel adds each new device to ff02::1. When IPv6 is disabled, it removes the device only if its link was ready by then
    /// (<c>was_ready</c> in <c>addrconf_ifdown</c>).
    /// </summary>
    private static bool IsGroupOfAllNodes(string entry) => entry.StartsWith("33:33:00:00:00:01 ", StringComparison.Ordinal);

    private static DataplaneIntent Intent(LabNode node, OverlayIntent overlay, int other, bool hasIpv6) =>
        new(node.Self, [overlay], [Intents.Vtep(1), Intents.Vtep(2)])
        {
            Transit = new TransitIntent(Intents.Router(node.Number), [new TransitPeer($"node-{other}", new NodeId((UInt128)other), Intents.Router(other), Intents.Vtep(other), null)]) { HasIpv6 = hasIpv6 },
        };
}
