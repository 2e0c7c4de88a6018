using Kcore.SystemTests.Lab;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;

namespace Kcore.SystemTests.Survival;

/// <summary>A host is the same before Kcore runs and after its last network is deleted. The output of network tools is compared byte for byte.</summary>
public sealed class RestorationTests(ITestOutputHelper output)
{
    private static readonly TimeSpan Timeout = Until.Timeout;

    [Fact]
    public Task A_host_that_had_networks_of_every_type_is_as_before_byte_for_byte() => OwnLan.OnAsync(2, output, async lan =>
    {
        LanNode node = lan.Nodes[0];
        await lan.AddCardAsync(node, "eth1");
        // Foreign objects of each kind, which must stay unchanged.
        foreach (string command in (string[])[
            "ip link add foreign0 type bridge", "ip addr add 172.31.0.1/24 dev foreign0", "ip link set foreign0 up",
            "nft add table inet stranger", "nft add chain inet stranger input { type filter hook input priority 5 ; }", "nft add rule inet stranger input tcp dport 9 drop"])
        {
            (await Netns.ExecAsync(node.Namespace, command.Split(' '))).OrThrow();
        }

        // Set the card up once before the comparison. This changes its queue and its multicast groups, and no tool can undo that.
        await Command.OutputAsync("ip", "-n", node.Namespace, "link", "set", "eth1", "up");
        await Command.OutputAsync("ip", "-n", node.Namespace, "link", "set", "eth1", "down");
        await HostDump.SettledAsync(command => Netns.ExecAsync(node.Namespace, command));
        string before = await DumpAsync(node);

        foreach (LanNode each in lan.Nodes)
        {
            each.Start(new DaemonSettings { Mdns = true });
        }

        await NodeLan.OneClusterAsync(lan.Nodes, TimeSpan.FromSeconds(60));
        List<string[]> networks =
        [
            ["overlay", "--type", "vxlan", "--gateway-ip", "10.81.0.1"],
            ["inside", "--type", "nat", "--gateway-ip", "10.82.0.1", "--publish", "8080:web:80"],
            ["office", "--type", "bridge", "--gateway-ip", "10.83.0.1", "--uplink", "eth1"],
        ];
        if (File.Exists("/usr/bin/wireguard-go"))
        {
            networks.Add(["secret", "--type", "vxlan", "--gateway-ip", "10.84.0.1", "--encryption", "wireguard"]);
        }

        foreach (string[] network in networks)
        {
            (await node.KctlAsync(["create", "network", .. network, "--wait", "--timeout", "50s"])).OrThrow();
            (await node.KctlAsync("attach", "nic", "vm", "--network", network[0])).OrThrow();
        }

        Guest guest = await lan.AttachAsync(node, "inside", "web");
        Assert.NotNull(await DhcpExchange.RunAsync(guest.Namespace, "eth0", Until.Timeout));
        await guest.PingAsync(NodeLan.Outside);
        Assert.NotEqual(before, await DumpAsync(node));
        Assert.Equal("1", Netns.ReadSysctl(node.Namespace, "net/ipv4/ip_forward"));

        await lan.DetachAsync(guest);
        foreach (string[] network in networks)
        {
            (await node.KctlAsync("detach", "nic", "vm", "--network", network[0])).OrThrow();
            (await node.KctlAsync("delete", "network", network[0])).OrThrow();
        }

        await Until.SeenAsync(Timeout, "the daemon is the only process", async () =>
            (await Command.OutputAsync("ip", "netns", "pids", node.Namespace)).Trim() is var processes && processes == $"{node.Pid}" ? null : processes);
        await Until.SeenAsync(Timeout, "no file of DHCP is left", () =>
            Task.FromResult(Directory.Exists(Path.Combine(node.Directory, "dhcp")) ? "their directory is there" : null));

        // A running daemon is in a multicast group for discovery, so compare after it has ended.
        await Until.SeenAsync(Timeout, "nothing is left to do", async () => (await node.KctlAsync("plan")).ExitCode == 0 ? null : "something is");
        await node.TerminateAsync();
        await Until.SeenAsync(Timeout, "every dump is as before", async () => HostDump.Difference(before, await DumpAsync(node)));
    });

    private static Task<string> DumpAsync(LanNode node) => HostDump.TakeAsync(dump => Netns.ExecAsync(node.Namespace, dump));
}
