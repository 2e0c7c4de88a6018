using System.Net;
using System.Net.Sockets;
using Kcore.Contracts;
using Kcore.SystemTests.Lab;
using Kcore.TestKit;
using Kcore.TestKit.Lan;

namespace Kcore.SystemTests.Reach;

/// <summary>Each limit that all guests have names the sender, and its command admits this connection and no other.</summary>
public sealed class RefusalAdviceTests(ITestOutputHelper output)
{
    private const int Nfs = 2049, Web = 80, Exporter = 9100, Ssh = 22, Privileged = 700;
    private const string NasAddress = "10.77.0.200";

    [Fact]
    public Task A_guest_mounts_a_share_after_the_advised_command() => OwnLan.OnAsync(1, output, async lan =>
    {
        LanNode node = await StartAsync(lan);
        string nas = await lan.AddHostAsync("nas", 200);
        using Listener shares = new(nas, NasAddress, Nfs), web = new(nas, NasAddress, Web), mounts = new(nas, NasAddress, 20048);
        Guest guest = await lan.AttachAsync(node, "private", "web-01"), other = await lan.AttachAsync(node, "private", "web-02");
        await RunAsync(node, "create group web-01-access --member web-02");
        await web.AdmitsAsync(guest.Namespace);
        Assert.True(await SourcePortAsync(mounts, guest.Namespace, Privileged) >= 1024);
        await shares.RefusesAsync(guest.Namespace);

        await FollowAsync(node, "host-privilege", $"the guest web-01 may not connect to the NFS server at {NasAddress}");

        await shares.AdmitsAsync(guest.Namespace);
        Assert.Equal(Privileged + 1, await SourcePortAsync(mounts, guest.Namespace, Privileged + 1));
        await web.AdmitsAsync(guest.Namespace);
        Assert.Null(await shares.TryConnectAsync(other.Namespace));
    });

    [Fact]
    public Task A_guest_reaches_a_port_of_each_host_after_the_advised_command() => OwnLan.OnAsync(2, output, async lan =>
    {
        (LanNode a, LanNode b) = (lan.Nodes[0], lan.Nodes[1]);
        await Task.WhenAll(lan.Nodes.Select(node => Netns.NftAsync(node.Namespace, $$"""
            table inet mine {
              chain incoming {
                type filter hook input priority 0; policy drop;
                iif lo accept
                ct state established,related accept
                ip saddr { {{a.Address}}, {{b.Address}} } accept
              }
            }

            """)));
        await StartAsync(lan);
        using Listener own = new(a.Namespace, a.Address, Exporter), ssh = new(a.Namespace, a.Address, Ssh);
        using Listener far = new(b.Namespace, b.Address, Exporter + 1);
        Guest guest = await lan.AttachAsync(a, "private", "web-01");
        await guest.PingAsync(guest.Nic.Gateway);
        await guest.PingAsync(b.Address);

        await RunAsync(a, $"create group typo --member web-01 --outgoing any --outgoing none:{Exporter}");
        await own.RefusesAsync(guest.Namespace);
        await FollowAsync(a, "host-port", $"the guest web-01 may not connect to tcp {Exporter} of the host at {a.Address}");
        await own.AdmitsAsync(guest.Namespace);
        Assert.Null(await ssh.TryConnectAsync(guest.Namespace));
        await FollowAsync(a, "host-port", $"tcp {Ssh} of the host");

        await far.RefusesAsync(guest.Namespace);
        await FollowAsync(a, "host-port", $"tcp {Exporter + 1} of the host at {b.Address}");
        await far.AdmitsAsync(guest.Namespace);

        (await Netns.ExecAsync(b.Namespace, "ip", "address", "add", "10.77.0.40/24", "dev", "eth0")).OrThrow();
        using Listener second = new(b.Namespace, "10.77.0.40", Web), unnamed = new(a.Namespace, a.Address, Web + 1);
        await second.RefusesAsync(guest.Namespace);
        await FollowAsync(a, "host-port", $"tcp {Web} of the host at 10.77.0.40");
        await second.AdmitsAsync(guest.Namespace);

        await Netns.NftAsync(a.Namespace, "chain inet mine incoming { policy accept; }\n");
        await unnamed.AdmitsAsync(guest.Namespace);
    });

    [Fact]
    public Task A_routed_LAN_reaches_a_network_after_the_advised_command() => OwnLan.OnAsync(2, output, async lan =>
    {
        LanNode node = await StartAsync(lan);
        string desk = await lan.AddHostAsync("desk", 100);
        (await Netns.ExecAsync(desk, "ip", "route", "add", "10.250.0.0/24", "via", node.Address)).OrThrow();
        Guest guest = await lan.AttachAsync(node, "private", "web-01");
        using Listener web = new(guest.Namespace, guest.Address, Web);
        await web.AdmitsAsync(node.Namespace);
        Assert.Null(await web.TryConnectAsync(desk));

        await FollowAsync(node, "closed", "the machine 10.77.0.100 may not connect to the guests of network private");

        await web.AdmitsAsync(desk);

        // The client is no guest, so it keeps its privileged port also on the way to another node.
        Guest far = await lan.AttachAsync(lan.Nodes[1], "private", "files");
        using Listener shares = new(far.Namespace, far.Address, Nfs), ssh = new(far.Namespace, far.Address, Ssh);
        await ssh.AdmitsAsync(desk);
        Assert.Equal(Privileged, await SourcePortAsync(shares, desk, Privileged));
    });

    [Fact]
    public Task A_guest_reaches_a_container_of_Docker_only_after_the_advised_command() => OwnLan.OnAsync(1, output, async lan =>
    {
        Assert.SkipUnless(File.Exists("/usr/sbin/iptables-nft"), "needs iptables");
        string container = await lan.AddNamespaceAsync("container");
        (await Netns.ExecAsync(lan.Nodes[0].Namespace, "sh", "-ec", $"""
            ip link add docker0 up type bridge
            ip address add 172.17.0.1/16 dev docker0
            ip link add veth1 up master docker0 type veth peer eth0 netns {container}
            ip -n {container} link set eth0 up
            ip -n {container} address add 172.17.0.2/16 dev eth0
            ip -n {container} route add default via 172.17.0.1
            iptables-nft -N DOCKER-USER
            iptables-nft -A FORWARD -j DOCKER-USER
            iptables-nft -A FORWARD -i docker0 -j ACCEPT
            iptables-nft -P FORWARD DROP
            """)).OrThrow();
        LanNode node = await StartAsync(lan);
        using Listener database = new(container, "172.17.0.2", 5432), web = new(await lan.AddHostAsync("nas", 200), NasAddress, Web);
        Guest guest = await lan.AttachAsync(node, "private", "web-01");
        await web.AdmitsAsync(guest.Namespace);
        Assert.Null(await database.TryConnectAsync(guest.Namespace));

        await FollowAsync(node, "host-privilege", "tcp 5432 of the container at 172.17.0.2");

        await database.AdmitsAsync(guest.Namespace);
    });

    [Fact]
    public Task A_guest_of_the_LAN_sends_into_a_VLAN_after_the_advised_command() => OwnLan.OnAsync(1, output, async lan =>
    {
        const ushort Tagged = 0x8100, Experimental = 0x88b5;
        await lan.AddCardAsync(lan.Nodes[0], "eth2");
        LanNode node = await StartAsync(lan);
        await RunAsync(node, "create network lan --type bridge --uplink eth2 --gateway-ip 10.78.0.254 --wait");
        using PacketSocket outside = PacketSocket.Open(await lan.AddHostAsync("desk", 100), "eth0", Experimental);
        using PacketSocket guest = (await lan.AttachAsync(node, "lan", "router")).OpenPacket(Experimental);
        await Until.SeenAsync("untagged frames pass", async () => await PassesAsync(vlan: 0) ? null : "none");
        Assert.False(await PassesAsync(vlan: 20));

        await FollowAsync(node, "dropped-vlan", "NIC router on lan sends into VLAN 20");

        await Until.SeenAsync("tagged frames pass", async () => await PassesAsync(vlan: 20) ? null : "none");
        Assert.False(await PassesAsync(vlan: 30));

        async Task<bool> PassesAsync(byte vlan)
        {
            byte[] mark = Guid.NewGuid().ToByteArray(), broadcast = [255, 255, 255, 255, 255, 255];
            guest.Send(PacketSocket.Frame(broadcast, guest.Mac, Tagged, [0, vlan, Experimental >> 8, Experimental & 0xff, .. mark]));
            return (await outside.CollectAsync(TimeSpan.FromSeconds(1), frame => frame.AsSpan().IndexOf(mark) >= 0, most: 1)).Count > 0;
        }
    });

    private static async Task<LanNode> StartAsync(NodeLan lan)
    {
        foreach (LanNode node in lan.Nodes)
        {
            string[] join = node == lan.Nodes[0] ? [] : [lan.Nodes[0].Address];
            node.Start(new DaemonSettings { Mdns = false, Join = [.. join], Extra = ["--firewall", "manage", "--advertise", "eth0"] });
            await node.AnswersAsync();
        }

        await NodeLan.OneClusterAsync(lan.Nodes, Until.Timeout);
        await RunAsync(lan.Nodes[0], "create network private --type vxlan --gateway-ip 10.250.0.1 --wait");
        return lan.Nodes[0];
    }

    private static async Task RunAsync(LanNode node, string words) => (await node.KctlAsync(words.Split(' '))).OrThrow();

    private static async Task<int> SourcePortAsync(Listener server, string netns, int sourcePort)
    {
        using Socket? client = await server.TryConnectAsync(netns, sourcePort: sourcePort);
        using Socket accepted = await server.AcceptAsync();
        return ((IPEndPoint)accepted.RemoteEndPoint!).Port;
    }

    /// <summary>Waits for a finding, runs its command, and waits until the finding has ended.</summary>
    private static async Task FollowAsync(LanNode node, string kind, string text)
    {
        FindingInfo? found = null;
        await Until.SeenAsync($"the finding {kind}", async () => (found = await FindAsync()) is null ? "none" : null);
        Assert.StartsWith("kctl ", found!.Next, StringComparison.Ordinal);
        await RunAsync(node, found.Next!["kctl ".Length..]);
        await Until.SeenAsync($"the end of the finding {kind}", async () => (await FindAsync())?.Text);

        async Task<FindingInfo?> FindAsync() => ((await node.StatusAsync()).Findings ?? [])
            .FirstOrDefault(finding => finding.Kind == kind && finding.Text.Contains(text, StringComparison.Ordinal));
    }
}
