using System.Net;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Dataplane.Routing;

namespace Kcore.Daemon.Tests.Dataplane;

/// <summary>Guests on a host with a VPN, tested with the real kernel: its small MTU, and its routing rules.</summary>
public sealed class VpnKernelTests
{
    private const string Internet = "192.0.2.254";

    private static readonly IPAddress _guest6 = Ipv6.AddressOf(Ipv6PlanTests.Prefix, Intents.Guest(1));

    [Fact]
    public async Task Guests_work_at_the_first_attempt_with_an_MTU_of_1280_and_when_it_changes()
    {
        await using KernelLab lab = new();
        LabNode node = lab.AddNode(1);
        string web = GuestOf(lab);
        node.Start();
        foreach (int mtu in (int[])[1280, 1500, 1280])
        {
            await node.ConvergeAsync(Intent(node, web, mtu));

            Assert.Empty(node.Failures);
            KernelLab.In(node.Namespace, $"ping -c 1 -W 30 -M do -s {mtu - 78} {Intents.Guest(1)}");
            if (mtu == 1500)
            {
                KernelLab.In(node.Namespace, $"ping -c 1 -W 30 {_guest6}");
                Assert.Equal("1", KernelLab.In(node.Namespace, "cat /proc/sys/net/ipv6/conf/vxlan14458/disable_ipv6").Trim());
                Assert.Equal("0", KernelLab.In(node.Namespace, "cat /proc/sys/net/ipv6/conf/kbr-prod/accept_ra").Trim());
            }
        }
    }

    [Theory]
    [InlineData("default")]
    [InlineData("10.88.0.0/24")]
    public async Task A_route_of_a_VPN_does_not_cut_guests_off(string route)
    {
        await using KernelLab lab = new();
        LabNode node = lab.AddNode(1);
        string web = GuestOf(lab);
        KernelLab.Ip(lab.Underlay, $"addr add {Internet}/24 dev br0");
        node.Start();
        DataplaneIntent intent = Intent(node, web, 1500);
        await node.ConvergeAsync(intent);
        string before = Rules(node);

        // The far end of the VPN is the switch of the lab, which has no route to the guests.
        KernelLab.Ip(node.Namespace, $"route add {route} via {Internet} table 52");
        KernelLab.Ip(node.Namespace, "-6 route add unreachable default table 52");
        KernelLab.Ip(node.Namespace, "rule add pref 5270 lookup 52");
        KernelLab.Ip(node.Namespace, "-6 rule add pref 5270 lookup 52");
        await LeadsAsync(node, $"{Intents.Guest(1)}", "kbr-prod");
        await LeadsAsync(node, $"{_guest6}", "kbr-prod");
        KernelLab.In(web, $"ping -c 1 -W 30 {Internet}");
        KernelLab.In(node.Namespace, $"ping -c 1 -W 30 {Intents.Guest(1)}");
        await LeadsAsync(node, $"{Intents.Guest(2)}", TransitIntent.Device);

        await node.ConvergeAsync(intent with { Overlays = intent.Overlays.Add(Intents.Numbered(1)) });
        await LeadsAsync(node, "10.77.1.9", "kbr-n1");

        KernelLab.Ip(node.Namespace, "rule del pref 5270");
        KernelLab.Ip(node.Namespace, "-6 rule del pref 5270");
        await KernelLab.UntilAsync(() => Rules(node) == before, "the rules go with the VPN");
        Assert.Empty(node.Failures);
    }

    [Fact]
    public async Task Guests_of_an_encrypted_network_keep_their_table_when_wg_quick_puts_its_rules_first()
    {
        await using KernelLab lab = new();
        LabNode node = lab.AddNode(1);
        OverlayIntent secret = Intents.Numbered(1) with { Encrypted = true, Peers = [] };
        DataplaneIntent plain = Intent(node, GuestOf(lab), 1500);
        TransitPeer peer = plain.Transit!.Peers[0] with { SecretVtep = IPAddress.Parse("100.127.192.2") };
        DataplaneIntent intent = plain with
        {
            Overlays = plain.Overlays.Add(secret),
            Transit = plain.Transit with { Peers = [peer] },
            Mesh = new(IPAddress.Parse("100.127.192.1"), 1440, []),
        };
        node.Start();
        await node.ConvergeAsync(intent);

        // As those of wg-quick, the rules have no priority. The kernel puts each before all others.
        await node.StopAsync();
        KernelLab.Ip(node.Namespace, $"route add default via {Internet} table 51820");
        KernelLab.Ip(node.Namespace, "rule add not fwmark 51820 table 51820");
        KernelLab.Ip(node.Namespace, "rule add table main suppress_prefixlength 0");
        string packet = $"{Intents.Guest(2)} from 10.77.1.9 iif kbr-n1";
        await LeadsAsync(node, packet, TransitIntent.Device);

        node.Start();
        await node.ConvergeAsync(intent);
        await LeadsAsync(node, packet, TransitIntent.SecretDevice);
    }

    private static string GuestOf(KernelLab lab)
    {
        string guest = lab.AddNamespace("web");
        KernelLab.In(guest, "sysctl -qw net.ipv6.conf.default.disable_ipv6=0 net.ipv6.conf.default.accept_dad=0");
        return guest;
    }

    private static string Rules(LabNode node) => KernelLab.Ip(node.Namespace, "rule") + KernelLab.Ip(node.Namespace, "-6 rule");

    private static Task LeadsAsync(LabNode node, string packet, string device) => KernelLab.UntilAsync(
        () => KernelLab.TryRun("ip", $"-n {node.Namespace} route get {packet}").Stdout.Contains($"dev {device} ", StringComparison.Ordinal),
        $"the route to {packet} leads to {device}");

    /// <summary>As on a real node, the network has IPv6 only if the MTU allows it.</summary>
    private static DataplaneIntent Intent(LabNode node, string guest, int mtu)
    {
        OverlayIntent overlay = LabNode.Overlay(Intents.Netns("web", 1, $"/run/netns/{guest}"), Intents.Tap("vm", 3)) with
        {
            Peers = [LabNode.Peer(2)],
            RemoteNics = [Intents.Remote("db", 2, 2)],
        };
        bool hasIpv6 = KernelFacts.OverlayMtu(mtu, node.Self.Vtep) >= Ipv6.MtuMin;
        return new(node.Self with { UnderlayMtu = mtu }, [hasIpv6 ? Ipv6PlanTests.WithIpv6(overlay) : overlay], [Intents.Vtep(2)])
        {
            Transit = Intents.Transit(1, 2) with { HasIpv6 = hasIpv6 },
        };
    }
}
