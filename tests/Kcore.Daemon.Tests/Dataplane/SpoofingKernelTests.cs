using System.Globalization;
using System.Net;
using System.Net.Sockets;
using Kcore.Daemon.Catalog.Naming;
using Kcore.Daemon.Dataplane;
using Kcore.Daemon.Dataplane.Apply;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Dataplane.Observed;
using Kcore.Daemon.Programs;
using Kcore.Netlink.Namespaces;
using Kcore.TestKit;

namespace Kcore.Daemon.Tests.Dataplane;

/// <summary>Guests that send packets with forged addresses, tested with the real kernel.</summary>
public sealed class SpoofingKernelTests
{
    internal const byte RouterAdvertisement = 134;
    internal const byte NeighbourAdvertisement = 136;

    [Fact]
    public async Task A_guest_can_send_only_with_its_own_addresses_and_the_drops_say_why()
    {
        await using KernelLab lab = new();
        LabNode node = lab.AddNode(1);
        string web = lab.AddNamespace("web");
        string db = lab.AddNamespace("db");

        // Duplicate address detection would keep the guest from sending with its link-local address for up to 2 s.
        KernelLab.In(web, "sysctl -qw net.ipv6.conf.default.accept_dad=0");
        OverlayIntent overlay = LabNode.Overlay(Intents.Netns("web", 1, $"/run/netns/{web}"), Intents.Netns("db", 2, $"/run/netns/{db}") with { Device = "kv-db" });
        node.Start();
        await node.ConvergeAsync(overlay);
        KernelLab.In(web, $"ping -c 1 -W 30 {Intents.Guest(2)}");

        // The guest uses another IP address: as the source of packets, and in an ARP announcement.
        KernelLab.Ip(web, "addr add 10.88.0.77/32 dev eth0");
        Assert.NotEqual(0, KernelLab.TryRun("ip", $"netns exec {web} ping -c 2 -i 0.1 -W 1 -I 10.88.0.77 {Intents.Guest(2)}").ExitCode);
        KernelLab.TryRun("ip", $"netns exec {web} arping -c 1 -w 1 -U -I eth0 -s 10.88.0.77 10.88.0.77");
        Assert.DoesNotContain("10.88.0.77", KernelLab.Ip(db, "neigh"), StringComparison.Ordinal);
        KernelLab.Ip(web, "addr del 10.88.0.77/32 dev eth0");

        // The guest acts as a DHCP server and as an IPv6 router.
        using Socket client = Udp(db, 68);
        using Socket host = Icmp(db);
        using Socket server = Udp(web, 67);
        using Socket rogue = Icmp(web);
        server.SendTo("offer"u8, new IPEndPoint(IPAddress.Broadcast, 68));
        rogue.SendTo((byte[])[RouterAdvertisement, .. new byte[15]], new IPEndPoint(AllNodes(web), 0));
        rogue.SendTo((byte[])[NeighbourAdvertisement, .. new byte[23]], new IPEndPoint(AllNodes(web), 0));
        Assert.Equal(NeighbourAdvertisement, FirstFromOutside(host));
        Assert.False(client.Poll(TimeSpan.Zero, SelectMode.SelectRead));

        // Port 546 belongs to DHCP clients in IPv6 only. In IPv4 it is an ordinary port.
        using Socket service = Udp(db, 546);
        server.SendTo("request"u8, new IPEndPoint(Intents.Guest(2), 546));
        Assert.True(service.Poll(Until.Timeout, SelectMode.SelectRead));

        // The guest uses another MAC.
        KernelLab.Ip(web, "link add nested link eth0 address 52:54:00:00:00:99 type macvlan mode bridge");
        KernelLab.Ip(web, "addr add 10.88.0.78/24 dev nested");
        KernelLab.Ip(web, "link set nested up");
        Assert.NotEqual(0, KernelLab.TryRun("ip", $"netns exec {web} ping -c 2 -i 0.1 -W 1 -I nested {Intents.Guest(2)}").ExitCode);

        string listed = KernelLab.In(node.Namespace, "nft list table bridge kcore");
        foreach (string set in (string[])["not_mac", "not_ip", "not_arp", "not_dhcp", "not_router"])
        {
            Assert.Matches($"set {set} \\{{[^}}]*\"tap-00000001\" counter packets [1-9]", listed);
            Assert.Matches($"set {set} \\{{[^}}]*\"kv-db\" counter packets 0", listed);
        }
    }

    [Fact]
    public async Task A_guest_that_may_spoof_reaches_others_from_any_address_and_learns_nothing_to_the_bridge()
    {
        await using KernelLab lab = new();
        LabNode node = lab.AddNode(1);
        string router = lab.AddNamespace("router");
        string db = lab.AddNamespace("db");
        OverlayIntent overlay = LabNode.Overlay(
            Intents.Netns("router", 1, $"/run/netns/{router}") with { AllowSpoofing = true },
            Intents.Netns("db", 2, $"/run/netns/{db}") with { Device = "kv-db" });
        node.Start();
        await node.ConvergeAsync(overlay);
        KernelLab.Ip(router, "link add nested link eth0 address 52:54:00:00:00:99 type macvlan mode bridge");
        KernelLab.Ip(router, "addr add 10.88.0.77/24 dev nested");
        KernelLab.Ip(router, "link set nested up");

        KernelLab.In(router, $"ping -c 2 -i 0.1 -W 30 -I nested {Intents.Guest(2)}");
        Assert.DoesNotContain("52:54:00:00:00:99", KernelLab.Run("bridge", $"-n {node.Namespace} fdb show br kbr-prod"), StringComparison.Ordinal);

        // Removing the permission takes effect while the guest runs.
        await node.ConvergeAsync(overlay with { LocalNics = [overlay.LocalNics[0] with { AllowSpoofing = false }, overlay.LocalNics[1]] });
        Assert.NotEqual(0, KernelLab.TryRun("ip", $"netns exec {router} ping -c 2 -i 0.1 -W 1 -I nested {Intents.Guest(2)}").ExitCode);
        KernelLab.In(router, $"ping -c 1 -W 30 -I eth0 {Intents.Guest(2)}");
    }

    [Trait("Category", "long")]
    [Fact]
    public async Task A_floating_address_moves_to_a_guest_of_another_node_with_its_announcement()
    {
        await using KernelLab lab = new();
        LabNode a = lab.AddNode(1);
        LabNode b = lab.AddNode(2);
        string first = lab.AddNamespace("first");
        string second = lab.AddNamespace("second");
        string client = lab.AddNamespace("client");
        a.Start();
        b.Start();
        OverlayIntent onA = LabNode.Overlay(Intents.Netns("client", 3, $"/run/netns/{client}")) with { Peers = [LabNode.Peer(2)], RemoteNics = [Intents.Remote("second", 2, 2)] };
        await a.ConvergeAsync(onA);
        await b.ConvergeAsync(LabNode.Overlay(Intents.Netns("second", 2, $"/run/netns/{second}") with { AllowSpoofing = true }) with
        {
            Peers = [LabNode.Peer(1)],
            RemoteNics = [Intents.Remote("first", 1, 1), Intents.Remote("client", 3, 1)],
        });

        // The first guest is added while the network exists already.
        await a.ConvergeAsync(onA with { LocalNics = [Intents.Netns("first", 1, $"/run/netns/{first}") with { AllowSpoofing = true }, .. onA.LocalNics] });

        // Without an announcement, the client's ARP entry stays valid for longer than this test runs.
        KernelLab.In(client, "sysctl -qw net.ipv4.neigh.eth0.base_reachable_time_ms=3600000 net.ipv4.neigh.eth0.locktime=0");
        Take(first, 1);
        Take(second, 2);
        Take(first, 1);

        void Take(string guest, int host)
        {
            KernelLab.TryRun("ip", $"-n {(guest == first ? second : first)} addr del 10.88.0.200/32 dev eth0");
            KernelLab.Ip(guest, "addr add 10.88.0.200/32 dev eth0");

            // One announcement is enough, so the first packet after it reaches the new owner.
            KernelLab.TryRun("ip", $"netns exec {guest} arping -c 1 -w 1 -U -I eth0 -s 10.88.0.200 10.88.0.200");
            KernelLab.In(client, "ping -c 1 -W 30 10.88.0.200");
            Assert.Contains(DerivedNames.MacText(Intents.Mac(host)), KernelLab.Ip(client, "neigh show 10.88.0.200"), StringComparison.Ordinal);
        }
    }

    [Fact]
    public async Task What_was_dropped_is_reported_for_the_NIC_and_is_kept_when_the_table_is_replaced()
    {
        await using KernelLab lab = new();
        LabNode node = lab.AddNode(1);
        string web = lab.AddNamespace("web");
        OverlayIntent overlay = LabNode.Overlay(Intents.Netns("web", 1, $"/run/netns/{web}"));
        node.Start(locksTables: false);
        await node.ConvergeAsync(overlay);
        KernelLab.Ip(web, "addr add 10.88.0.77/32 dev eth0");
        KernelLab.TryRun("ip", $"netns exec {web} ping -c 3 -i 0.1 -W 1 -I 10.88.0.77 10.88.0.1");
        KernelLab.Ip(web, "addr del 10.88.0.77/32 dev eth0");

        // The damage makes the daemon read the table and write it again.
        KernelLab.In(node.Namespace, "nft flush chain bridge kcore guests");
        await KernelLab.UntilAsync(() => node.Loop.Status.Drops.Any(d => d is { Network: "prod", Nic: "web", Reason: DropReason.Address or DropReason.Arp }), "the drops to be reported");
        ulong before = Total(node);
        await node.ConvergeAsync(overlay with { LocalNics = [overlay.LocalNics[0], Intents.Tap("vm", 5)] });
        Assert.True(Total(node) >= before);
        Assert.Matches("\"tap-00000001\" counter packets [1-9]", KernelLab.In(node.Namespace, "nft list table bridge kcore"));
    }

    [Fact]
    public async Task A_change_of_elements_does_not_bring_older_counters_back()
    {
        await using KernelLab lab = new();
        LabNode node = lab.AddNode(1);
        string web = lab.AddNamespace("web");
        node.Start();
        await node.ConvergeAsync(LabNode.Overlay(Intents.Netns("web", 1, $"/run/netns/{web}")));
        HomeNamespace home = new(NetworkNamespace.Named(node.Namespace));
        using RulesetReader reader = new(home, new NftProcess(home, TimeProvider.System));
        await reader.ReadAsync(default);
        KernelLab.Ip(web, "addr add 10.88.0.77/32 dev eth0");
        KernelLab.TryRun("ip", $"netns exec {web} ping -c 1 -W 1 -I 10.88.0.77 10.88.0.1");

        NftTables? counted = await reader.ReadAsync(default);

        Assert.NotEmpty(GuestGuard.Drops(counted));
        Assert.Equal(GuestGuard.Drops(counted), GuestGuard.Drops(await reader.ChangeAsync([], [], default)));
    }

    private static ulong Total(LabNode node) => node.Loop.Status.Drops.Aggregate(0ul, (sum, d) => sum + d.Count.Packets);

    private static Socket Udp(string ns, int port) => NetworkNamespace.Named(ns).Run(() =>
    {
        Socket socket = new(AddressFamily.InterNetwork, SocketType.Dgram, ProtocolType.Udp) { EnableBroadcast = true };
        socket.Bind(new IPEndPoint(IPAddress.Any, port));
        return socket;
    });

    /// <summary>A socket for ICMPv6 messages between neighbours. The namespace has a device eth0.</summary>
    internal static Socket Icmp(string ns) => NetworkNamespace.Named(ns).Run(() =>
    {
        Socket socket = new(AddressFamily.InterNetworkV6, SocketType.Raw, ProtocolType.IcmpV6) { ReceiveTimeout = 60_000 };
        socket.SetSocketOption(SocketOptionLevel.IPv6, SocketOptionName.MulticastTimeToLive, 255);
        socket.SetSocketOption(SocketOptionLevel.IPv6, SocketOptionName.AddMembership, new IPv6MulticastOption(AllNodes(ns), AllNodes(ns).ScopeId));
        return socket;
    });

    /// <summary>The address of all neighbours of a namespace.</summary>
    internal static IPAddress AllNodes(string ns) =>
        new(IPAddress.Parse("ff02::1").GetAddressBytes(), long.Parse(KernelLab.In(ns, "cat /sys/class/net/eth0/ifindex"), CultureInfo.InvariantCulture));

    /// <summary>
    /// Returns the type of the first advertisement that arrives. The forged one was sent first, so it must have been dropped if the allowed one arrives first.
    /// </summary>
    private static byte FirstFromOutside(Socket socket)
    {
        byte[] buffer = new byte[2048];
        while (true)
        {
            socket.Receive(buffer);
            if (buffer[0] is RouterAdvertisement or NeighbourAdvertisement)
            {
                return buffer[0];
            }
        }
    }
}
