using Kcore.Contracts;
using Kcore.SystemTests.Lab;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;

namespace Kcore.SystemTests.Overlay;

/// <summary>Guests whose device another program adds to the bridge of an overlay, as libvirt, Incus and LXC do.</summary>
public sealed class AdoptionTests(ITestOutputHelper output)
{
    private const string Mac = "52:54:00:aa:bb:02";
    private const string Name = "guest-aabb02";

    private static readonly TimeSpan Timeout = Until.Timeout;

    [Fact]
    public Task A_guest_of_another_program_is_a_full_member_of_the_network_and_keeps_its_address() => OwnLan.OnAsync(3, output, async lan =>
    {
        LanNode a = lan.Nodes[0], b = lan.Nodes[1], c = lan.Nodes[2];
        foreach (LanNode node in lan.Nodes)
        {
            node.Start();
        }

        await NodeLan.OneClusterAsync(lan.Nodes, TimeSpan.FromSeconds(60));
        await using TestNetwork network = await TestNetwork.CreateAsync(lan, lan.Nodes, "libvirt", "10.91.0", "--dhcp");
        Guest other = await network.AttachAsync(b, "other");

        string guest = await BootAsync(lan, a, network, "vethone", "one");
        string address = await AddressAsync(guest, network);
        NicInfo nic = Assert.Single(await a.NicsAsync(network.Name), n => n.Name == Name);
        Assert.Equal(($"{address}/24", Mac, "vethone", "node-a"), (nic.Address, nic.Mac, nic.Device, nic.Node));

        // Its name resolves on the other node, and its frames go to this node only.
        await NameIsAsync(other, network, $"{Name}.libvirt.kcore.internal", address);
        await NameIsAsync(other, network, Name, address);
        await other.PingAsync(address);
        Assert.Contains(await FdbEntry.OfAsync(c.Namespace, network.Vxlan), e => e == new FdbEntry(Mac, a.Address));

        // The device belongs to the other program: it can neither be detached nor lose its network.
        KctlResult detach = await a.KctlAsync("detach", "nic", Name, "--network", network.Name);
        Assert.True(detach.ExitCode != 0 && detach.Stderr.Contains("vethone", StringComparison.Ordinal), $"An attached device was detached: {detach}");

        // A guest that is off keeps its address, and the node is healthy.
        await StopAsync(a, "vethone");
        await Until.SeenAsync(Timeout, "the NIC says that the guest is off", async () =>
            (await a.NicsAsync(network.Name)).Single(n => n.Name == Name) is { Reason: { } reason } && reason.Contains("is off", StringComparison.Ordinal) ? null : "not yet");
        KctlResult status = await a.KctlAsync("status");
        Assert.True(status.ExitCode == 0, $"Expected a healthy node: {status}");
        string again = await BootAsync(lan, a, network, "vethtwo", "two");
        Assert.Equal(address, await AddressAsync(again, network));

        // The same guest on another node: it takes its address along.
        await StopAsync(a, "vethtwo");
        string moved = await BootAsync(lan, b, network, "vethsix", "six");
        Assert.Equal(address, await AddressAsync(moved, network));
        Assert.Equal("node-b", Assert.Single(await c.NicsAsync(network.Name), n => n.Name == Name).Node);
        await StopAsync(b, "vethsix");
        await Until.SeenAsync(Timeout, "the NIC of a guest that is off can be detached", async () =>
            await b.KctlAsync("detach", "nic", Name, "--network", network.Name) is { ExitCode: not 0 } refused ? refused.ToString() : null);
    });

    [Fact]
    public Task A_device_that_is_not_adopted_is_reported_and_keeps_its_network() => OwnLan.OnAsync(1, output, async lan =>
    {
        LanNode node = lan.Nodes[0];
        node.Start();
        await NodeLan.OneClusterAsync(lan.Nodes, TimeSpan.FromSeconds(60));
        await using TestNetwork network = await TestNetwork.CreateAsync(lan, lan.Nodes, "closed", "10.92.0", "--adopt", "reserved");
        await BootAsync(lan, node, network, "vethone", "one");
        await Until.SeenAsync(Timeout, "status names the device", async () =>
            (await node.KctlAsync("status")).Stdout is var said && said.Contains("vethone on kbr-closed is not a NIC", StringComparison.Ordinal) ? null : said);
        KctlResult delete = await node.KctlAsync("delete", "network", "closed");
        Assert.True(delete.ExitCode != 0 && delete.Stderr.Contains("vethone", StringComparison.Ordinal), $"A network in use was deleted: {delete}");

        (await node.KctlAsync("reserve", "nic", "web", "--network", "closed", "--mac", Mac, "--ip", "10.92.0.77")).OrThrow();
        await Until.SeenAsync(Timeout, "the device is the reserved NIC", async () =>
            (await node.NicsAsync("closed")).Any(n => n is { Name: "web", Address: "10.92.0.77/24", State: "Ready", Device: "vethone" }) ? null : "not yet");
        await Until.SeenAsync(Timeout, "the node is healthy", async () => await node.KctlAsync("status") is { ExitCode: not 0 } sick ? sick.ToString() : null);
        await StopAsync(node, "vethone");
        await Until.SeenAsync(Timeout, "the NIC can be detached", async () =>
            await node.KctlAsync("detach", "nic", "web", "--network", "closed") is { ExitCode: not 0 } refused ? refused.ToString() : null);
    });

    [Fact]
    public Task A_reserved_address_follows_the_name_of_the_NIC_from_node_to_node() => OwnLan.OnAsync(2, output, async lan =>
    {
        LanNode a = lan.Nodes[0], b = lan.Nodes[1];
        a.Start();
        b.Start();
        await NodeLan.OneClusterAsync(lan.Nodes, TimeSpan.FromSeconds(60));
        await using TestNetwork network = await TestNetwork.CreateAsync(lan, lan.Nodes, "kept", "10.93.0");
        (await a.KctlAsync("reserve", "nic", "web", "--network", "kept", "--ip", "10.93.0.50")).OrThrow();
        (await b.KctlAsync("reserve", "nic", "web", "--network", "kept")).OrThrow();
        Assert.Contains("reserved", (await b.KctlAsync("get", "ips", "--network", "kept")).OrThrow().Stdout, StringComparison.Ordinal);

        Guest web = await network.AttachAsync(b, "web");
        Assert.Equal("10.93.0.50", web.Address);
        (await b.KctlAsync("detach", "nic", "web", "--network", "kept", "--keep")).OrThrow();
        await Until.SeenAsync(Timeout, "the other node knows that the NIC is gone", async () => (await a.NicsAsync("kept")).IsEmpty ? null : "not yet");
        NicInfo again = (await a.KctlAsync("attach", "nic", "web", "--network", "kept", "-o", "json")).OrThrow().Read(ApiJson.Default.NicInfo);
        Assert.Equal(("10.93.0.50/24", web.Nic.Mac), (again.Address, again.Mac));

        (await a.KctlAsync("detach", "nic", "web", "--network", "kept", "--keep")).OrThrow();
        (await b.KctlAsync("unreserve", "nic", "web", "--network", "kept")).OrThrow();
        NicInfo next = (await b.KctlAsync("attach", "nic", "web", "--network", "kept", "-o", "json")).OrThrow().Read(ApiJson.Default.NicInfo);
        Assert.Equal("10.93.0.2/24", next.Address);
    });

    [Trait("Category", "slow")]
    [Fact]
    public Task The_name_of_a_guest_leads_to_its_IPv6_address_as_soon_as_the_guest_uses_it() => OwnLan.OnAsync(2, output, async lan =>
    {
        (LanNode a, LanNode b) = (lan.Nodes[0], lan.Nodes[1]);
        a.Start();
        b.Start();
        await NodeLan.OneClusterAsync(lan.Nodes, TimeSpan.FromSeconds(60));
        await using TestNetwork network = await TestNetwork.CreateAsync(lan, lan.Nodes, "six", "10.94.0", "--ipv6");
        Guest asks = await network.AttachAsync(b, "asks");
        string guest = await BootAsync(lan, a, network, "vethone", "one"), address = "";
        await Until.SeenAsync(Timeout, "the NIC can have an IPv6 address", async () =>
            (address = (await b.NicsAsync(network.Name)).FirstOrDefault(n => n.Name == Name)?.Ipv6Address ?? "").Length == 0 ? "not yet" : null);
        string name = $"{Name}.{network.Name}.kcore.internal";
        await NameIsAsync(asks, network, name, (await b.NicsAsync(network.Name)).Single(n => n.Name == Name).Address!.Split('/')[0]);

        // The program has found no address.
        Assert.Equal(2, (await PingAsync()).ExitCode);

        // The kernel of the guest checks whether the address is free. The host reads its counters every 10 s.
        Netns.Sysctl(guest, "net/ipv6/conf/eth0/disable_ipv6", "0");
        Netns.Sysctl(guest, "net/ipv6/conf/eth0/accept_dad", "1");
        await Command.OutputAsync("ip", "-n", guest, "addr", "add", address, "dev", "eth0");
        await Until.SeenAsync(TimeSpan.FromSeconds(45), "the name leads to the address", async () => await PingAsync() is { ExitCode: not 0 } failed ? failed.ToString() : null);
        await StopAsync(a, "vethone");
        await Until.SeenAsync(Timeout, "the NIC can be detached", async () =>
            await a.KctlAsync("detach", "nic", Name, "--network", network.Name) is { ExitCode: not 0 } refused ? refused.ToString() : null);

        Task<CommandResult> PingAsync() => Netns.ExecAsync(asks.Namespace, "ping", "-6", "-c", "1", "-W", "2", name);
    });

    /// <summary>Connects a namespace with the guest's MAC to the bridge, as another program does it. The guest sends a frame.</summary>
    private static async Task<string> BootAsync(NodeLan lan, LanNode node, TestNetwork network, string device, string name)
    {
        string guest = await lan.AddNamespaceAsync(name);
        await Command.OutputAsync("ip", "-n", node.Namespace, "link", "add", device, "type", "veth", "peer", "name", "eth0", "address", Mac, "netns", guest);
        await Command.OutputAsync("ip", "-n", guest, "link", "set", "eth0", "up");
        await Command.OutputAsync("ip", "-n", node.Namespace, "link", "set", device, "master", network.Bridge, "up");
        await DhcpExchange.RunAsync(guest, "eth0", TimeSpan.FromMilliseconds(1));
        return guest;
    }

    private static Task StopAsync(LanNode node, string device) => Command.OutputAsync("ip", "-n", node.Namespace, "link", "delete", device);

    /// <summary>Gets an address by DHCP and configures it, like the guest itself.</summary>
    private static async Task<string> AddressAsync(string guest, TestNetwork network)
    {
        DhcpLease lease = await DhcpExchange.RunAsync(guest, "eth0", TimeSpan.FromSeconds(30)) ?? throw new NotInTimeException("Expected an address by DHCP; no server answered");
        Assert.Equal(network.Gateway, lease.Server.ToString());
        Assert.Equal("libvirt.kcore.internal", lease.TextOf(15));
        await Command.OutputAsync("ip", "-n", guest, "addr", "add", $"{lease.Address}/24", "dev", "eth0");
        return lease.Address.ToString();
    }

    private static Task NameIsAsync(Guest asks, TestNetwork network, string name, string address) => Until.SeenAsync(Timeout, $"{name} is {address}", async () =>
        await DnsMessage.AskAsync(asks.Namespace, network.Gateway, name, System.Net.Sockets.ProtocolType.Udp, TimeSpan.FromSeconds(1)) is var said && said == address ? null : said ?? "no answer");
}
