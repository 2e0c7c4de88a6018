using System.Net;
using System.Net.Sockets;
using Kcore.SystemTests.Lab;
using Kcore.TestKit;
using Kcore.TestKit.Lan;

namespace Kcore.SystemTests.Reach;

/// <summary>
/// Cases that the random clusters of <see cref="PromiseTests"/> lack: lost rules, unusual NICs and the cluster's address.
/// </summary>
public sealed class BadDayTests(ITestOutputHelper output)
{
    private const int Postgres = 5432, Ssh = 22;
    private const ushort Arp = 0x0806, Tagged = 0x8100;

    private static readonly byte[] _broadcast = [255, 255, 255, 255, 255, 255];
    private static readonly DaemonSettings _alone = new() { Mdns = false, Extra = ["--advertise", "eth0"] };

    [Fact]
    public Task Without_the_tables_a_group_admits_nobody_and_keeps_its_connections() => OwnLan.OnAsync(1, output, async lan =>
    {
        LanNode node = await StartAsync(lan);
        await RunAsync(node, "create network private --type vxlan --gateway-ip 10.250.0.1 --wait");
        await RunAsync(node, $"create group db --member db --allow web:{Postgres}");
        Guest db = await lan.AttachAsync(node, "private", "db"), web = await lan.AttachAsync(node, "private", "web");
        using Listener sql = new(db.Namespace, db.Address, Postgres), ssh = new(db.Namespace, db.Address, Ssh);
        using Listener open = new(web.Namespace, web.Address, Ssh);
        Socket? first = null;
        await Until.SeenAsync("the rule holds", async () => (first = await sql.TryConnectAsync(web.Namespace)) is null ? "no" : null);
        using Socket client = first!, server = await sql.AcceptAsync(client);

        await node.TerminateAsync();
        await Netns.NftAsync(node.Namespace, "flush ruleset\n");

        Assert.Null(await ssh.TryConnectAsync(web.Namespace));
        await client.SendAsync(new byte[] { 7 });
        Assert.Equal(1, await server.ReceiveAsync(new byte[1]).WaitAsync(Until.Timeout));
        await open.AdmitsAsync(node.Namespace);

        node.Start(node.Settings);
        await sql.AdmitsAsync(web.Namespace);
        Assert.Null(await ssh.TryConnectAsync(web.Namespace));

        await RunAsync(node, "delete group db");
        await ssh.AdmitsAsync(web.Namespace);
        await Until.SeenAsync("the port has no filter", async () =>
            (await Netns.ExecAsync(node.Namespace, "tc", "filter", "show", "dev", db.Nic.Device, "egress")).Stdout is [_, ..] left
                ? left
                : null);
    });

    [Fact]
    public Task A_group_decides_at_a_port_that_the_address_of_the_cluster_relays() => OwnLan.OnAsync(3, output, async lan =>
    {
        const string Address = "10.77.0.50", Port = $"{Address}:8080";
        foreach (LanNode node in lan.Nodes)
        {
            node.Start(new DaemonSettings());
        }

        await NodeLan.OneClusterAsync(lan.Nodes, Until.Timeout);
        await RunAsync(lan.Nodes[0], $"set cluster --address {Address}");
        string? holder = null;
        await Until.SeenAsync("a node has the address", async () =>
            (holder = (await lan.Nodes[0].ClusterAsync()).Address?.Node) is null ? "none" : null);
        LanNode other = lan.Nodes.First(node => node.Name != holder);
        await RunAsync(other, $"create group db --member db --allow 10.77.0.100:{Postgres}");
        await RunAsync(other, $"create network lab --gateway-ip 10.91.0.1 --publish 8080:db:{Postgres}");
        Guest db = await lan.AttachAsync(other, "lab", "db");
        using Listener sql = new(db.Namespace, db.Address, Postgres);
        string desk = await lan.AddHostAsync("desk", 100), stranger = await lan.AddHostAsync("stranger", 101);

        await sql.AdmitsAsync(desk, Port);
        Assert.Null(await sql.TryConnectAsync(stranger, Port));
        Assert.Null(await sql.TryConnectAsync(stranger, $"{other.Address}:8080"));
        await sql.AdmitsAsync(lan.Nodes.First(node => node != other).Namespace, $"{other.Address}:8080");

        // A rule for guests without ports, as for VRRP, leaves the port open.
        await RunAsync(other, $"set group db --disallow 10.77.0.100:{Postgres} --allow db");
        await sql.AdmitsAsync(stranger, Port);
    });

    [Fact]
    public Task A_port_with_a_bandwidth_limit_of_another_program_keeps_its_traffic() => OwnLan.OnAsync(1, output, async lan =>
    {
        LanNode node = await StartAsync(lan);
        await RunAsync(node, "create network private --type vxlan --gateway-ip 10.250.0.1 --wait");
        Guest db = await lan.AttachAsync(node, "private", "db"), web = await lan.AttachAsync(node, "private", "web");
        using Listener sql = new(db.Namespace, db.Address, Postgres), ssh = new(db.Namespace, db.Address, Ssh);
        await ShellAsync(node.Namespace, $"tc qdisc add dev {db.Nic.Device} ingress");

        await RunAsync(node, $"create group db --member db --allow web:{Postgres}");

        await ssh.RefusesAsync(web.Namespace);
        await sql.AdmitsAsync(web.Namespace);
        await RunAsync(node, "plan");
    });

    [Fact]
    public Task Only_the_NIC_of_the_advertised_address_answers_ARP_for_it() => OwnLan.OnAsync(1, output, async lan =>
    {
        await lan.AddCardAsync(lan.Nodes[0], "eth1");
        await ShellAsync(lan.Nodes[0].Namespace, """
            ip address add 172.20.0.1/24 dev eth1
            ip link set eth1 up
            sysctl -qw net.ipv4.conf.all.rp_filter=0 net.ipv4.conf.eth1.rp_filter=0
            """);
        LanNode node = await StartAsync(lan);
        using PacketSocket desk = PacketSocket.Open(await lan.AddHostAsync("desk", 100), "eth0", Arp);
        Assert.Equal(2, await AnswersAsync());

        await RunAsync(node, "create network private --type vxlan --gateway-ip 10.250.0.1 --wait");

        Assert.Equal(1, await AnswersAsync());

        async Task<int> AnswersAsync()
        {
            desk.Send(PacketSocket.Frame(_broadcast, desk.Mac, Arp, Request(desk.Mac, "10.77.0.100", node.Address)));
            return (await desk.CollectAsync(TimeSpan.FromSeconds(2), frame => frame[21] == 2, most: 2)).Count;
        }
    });

    [Fact]
    public Task A_guest_of_the_LAN_cannot_claim_the_address_of_a_node() => OwnLan.OnAsync(1, output, async lan =>
    {
        await lan.AddCardAsync(lan.Nodes[0], "eth2");
        LanNode node = await StartAsync(lan);
        await RunAsync(node, "create network lan --type bridge --all-nodes --uplink eth2 --wait");
        using PacketSocket desk = PacketSocket.Open(await lan.AddHostAsync("desk", 100), "eth0", Arp);
        using PacketSocket guest = (await lan.AttachAsync(node, "lan", "guest")).OpenPacket(Arp);
        using PacketSocket router = (await lan.AttachAsync(node, "lan", "router", "--allow-spoofing")).OpenPacket(Arp);

        await Until.SeenAsync("the guest claims a free address", async () => await ClaimsAsync(guest, "10.77.0.150") == 2 ? null : "no");
        Assert.Equal(0, await ClaimsAsync(guest, node.Address));
        Assert.Equal(2, await ClaimsAsync(router, node.Address));
        await Until.SeenAsync("the finding", async () =>
            ((await node.StatusAsync()).Findings ?? []).Any(f => f is { Kind: "dropped-node-address" }) ? null : "none");

        // The second frame has a tag with only a priority, which a switch treats like no tag.
        async Task<int> ClaimsAsync(PacketSocket sender, string address)
        {
            byte[] claim = Request(sender.Mac, address, "10.77.0.222");
            sender.Send(PacketSocket.Frame(_broadcast, sender.Mac, Arp, claim));
            sender.Send(PacketSocket.Frame(_broadcast, sender.Mac, Tagged, [0x20, 0, Arp >> 8, Arp & 0xff, .. claim]));
            return (await desk.CollectAsync(TimeSpan.FromSeconds(1), frame => frame.AsSpan().IndexOf(claim) >= 0, most: 2)).Count;
        }
    });

    [Fact]
    public Task Rpcbind_is_closed_on_a_public_NIC_of_a_node_without_networks() => OwnLan.OnAsync(1, output, async lan =>
    {
        const string Public = "203.0.113.20";
        string stranger = await lan.AddNamespaceAsync("stranger");
        await ShellAsync(lan.Nodes[0].Namespace, $"""
            ip link add eth1 up type veth peer eth0 netns {stranger}
            ip address add {Public}/24 dev eth1
            ip -n {stranger} link set eth0 up
            ip -n {stranger} address add 203.0.113.66/24 dev eth0
            """);
        LanNode node = await StartAsync(lan);
        using Listener rpcbind = new(node.Namespace, Public, 111), ssh = new(node.Namespace, Public, Ssh);

        await ssh.AdmitsAsync(stranger);
        await rpcbind.RefusesAsync(stranger);
        await rpcbind.AdmitsAsync(await lan.AddHostAsync("nas", 200), $"{node.Address}:111");
    });

    private static byte[] Request(byte[] mac, string sender, string target) =>
        [0, 1, 8, 0, 6, 4, 0, 1, .. mac, .. IPAddress.Parse(sender).GetAddressBytes(), .. new byte[6],
            .. IPAddress.Parse(target).GetAddressBytes()];

    private static async Task<LanNode> StartAsync(NodeLan lan)
    {
        lan.Nodes[0].Start(_alone);
        await lan.Nodes[0].AnswersAsync();
        return lan.Nodes[0];
    }

    private static async Task RunAsync(LanNode node, string words) => (await node.KctlAsync(words.Split(' '))).OrThrow();

    private static async Task ShellAsync(string netns, string script) => (await Netns.ExecAsync(netns, "sh", "-ec", script)).OrThrow();
}
