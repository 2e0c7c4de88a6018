using System.Text;
using Kcore.Contracts;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.TestKit;
using Kcore.TestKit.Lan;

namespace Kcore.Daemon.Tests.Dataplane;

/// <summary>Tagged frames of guests on a bridge network of all nodes, with the real kernel. It needs no support for VLAN devices.</summary>
public sealed class TrunkKernelTests
{
    private const ushort AllTypes = 0x0003;

    /// <summary>The tags of frames, from the outer one to the inner one. A number alone is a tag of 802.1Q.</summary>
    private static readonly string[] Stacks =
    [
        "0", "9", "10", "11", "19", "20", "25", "29", "30", "266", "4094", "4095", "8100:a014", "8100:a01e",
        "88a8:0014", "88a8:0000", "9100:0014", "0 20", "0 0 20", "20 30", "20 20", "30 20", "20 88a8:001e", "88a8:0014 20", "0 9100:0014", "untagged",
    ];

    private static readonly string[] WithoutVlans = ["0", "untagged"];
    private static readonly string[] OfTrunk = ["0", "10", "20", "25", "29", "8100:a014", "untagged"];

    private int _round;

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Tagged_frames_pass_a_port_only_for_its_VLANs(bool isOnHostBridge)
    {
        await using KernelLab lab = new();
        LabNode node = lab.AddNode(1);
        string outside = Uplink(lab, node), router = lab.AddNamespace("router"), plain = lab.AddNamespace("plain");
        LocalNetworkIntent lan = Intents.Office with { LocalNics = [Nic(router, 1, "10,20-29"), Nic(plain, 2, "none")] };
        if (isOnHostBridge)
        {
            KernelLab.Ip(node.Namespace, "link add br0 up type bridge");
            KernelLab.Ip(node.Namespace, "link set eth1 master br0 up");
            lan = lan with { Bridge = "br0", IsOnHostBridge = true, Uplink = null };
        }

        node.Start();
        await ConvergeAsync(node, lan);
        await UpAsync(node, "eth1", "tap-00000001", "tap-00000002");

        Assert.Equal(OfTrunk, await PassingAsync((router, "eth0"), outside, OfTrunk));
        Assert.Equal(WithoutVlans, await PassingAsync((plain, "eth0"), outside, WithoutVlans));
        Assert.Equal(WithoutVlans, await PassingAsync((router, "eth0"), plain, WithoutVlans));

        // The kernel moves the outer tag of a received frame into its metadata. The frames of the host keep it in their header.
        foreach ((string, string) sender in ((string, string)[])[(outside, "eth0"), (node.Namespace, lan.Bridge)])
        {
            Assert.Equal(OfTrunk, await PassingAsync(sender, router, OfTrunk));
            Assert.Equal(WithoutVlans, await PassingAsync(sender, plain, WithoutVlans));
        }

        // Other ports of the bridge are not filtered.
        Assert.Equal(Stacks, await PassingAsync((node.Namespace, lan.Bridge), outside, Stacks));

        // The new range overlaps the old one, and the next daemon reads the tables that this one has written.
        string[] changed = ["0", "25", "29", "30", "266", "8100:a01e", "untagged"];
        lan = lan with { LocalNics = [Nic(router, 1, "25-300"), lan.LocalNics[1]] };
        await ConvergeAsync(node, lan);
        Assert.Equal(changed, await PassingAsync((router, "eth0"), outside, changed));
        string rules = KernelLab.In(node.Namespace, "nft --handle --terse list table bridge kcore");
        await node.StopAsync();
        node.Start();
        await ConvergeAsync(node, lan);
        Assert.Equal(rules, KernelLab.In(node.Namespace, "nft --handle --terse list table bridge kcore"));
    }

    [Fact]
    public async Task A_trunk_that_arrives_is_announced_with_the_tag_of_each_VLAN()
    {
        await using KernelLab lab = new();
        LabNode node = lab.AddNode(1);
        string outside = Uplink(lab, node), router = lab.AddNamespace("router");
        LocalNicIntent nic = Nic(router, 1, "20,300");
        KernelLab.In(outside, "nft add table netdev switch");
        KernelLab.In(outside, "nft add chain netdev switch port { type filter hook ingress device eth0 priority 0 ; }");
        foreach (int vlan in (int[])[20, 300])
        {
            KernelLab.In(outside, $"nft add rule netdev switch port ether saddr 52:54:00:00:00:01 vlan id {vlan} vlan type 0x8035 counter");
        }

        node.Start();
        await ConvergeAsync(node, Intents.Office with { LocalNics = [nic with { Move = new(70) }] });
        await UpAsync(node, "eth1");
        await ConvergeAsync(node, Intents.Office with { LocalNics = [nic] });

        await Until.SeenAsync("both VLANs have the announcement", () => Task.FromResult(
            KernelLab.In(outside, "nft list table netdev switch") is var counted && counted.Contains("packets 0", StringComparison.Ordinal) ? counted : null));
    }

    private static LocalNicIntent Nic(string netns, int number, string vlans) =>
        Intents.Netns($"guest-{number}", number, $"/run/netns/{netns}") with { Address = null, Vlans = VlanList.Read(vlans).List };

    private static Task ConvergeAsync(LabNode node, LocalNetworkIntent lan) => node.ConvergeAsync(new DataplaneIntent(node.Self, [], []) { Locals = [lan] });

    /// <summary>The kernel notices the carrier of a port up to a second late, and forwards nothing until then.</summary>
    private static Task UpAsync(LabNode node, params string[] ports) => KernelLab.UntilAsync(
        () => ports.All(port => KernelLab.In(node.Namespace, $"bridge link show dev {port}").Contains("state forwarding", StringComparison.Ordinal)),
        "the ports forward");

    /// <returns>The namespace at the other end of the card <c>eth1</c>.</returns>
    private static string Uplink(KernelLab lab, LabNode node)
    {
        string outside = lab.AddNamespace("switch");
        KernelLab.Ip(node.Namespace, $"link add eth1 type veth peer name eth0 netns {outside}");
        KernelLab.Ip(outside, "link set eth0 up");
        return outside;
    }

    private static byte[] Tags(string stack) => Convert.FromHexString(string.Concat(stack.Split(' ').Select(tag =>
        tag == "untagged" ? "" : ushort.TryParse(tag, out ushort id) ? $"8100{id:x4}" : tag.Replace(":", "", StringComparison.Ordinal))));

    /// <summary>Broadcasts a frame with each of <see cref="Stacks"/>, and returns those that have arrived when the expected ones have.</summary>
    private async Task<string[]> PassingAsync((string Netns, string Device) from, string to, string[] expected)
    {
        using PacketSocket sender = PacketSocket.Open(from.Netns, from.Device, AllTypes), receiver = PacketSocket.Open(to, "eth0", AllTypes);
        string mark = $"<round {++_round}>";
        foreach (string stack in Stacks)
        {
            // The type is reserved for experiments (IEEE 802).
            sender.Send([.. Enumerable.Repeat((byte)0xff, 6), .. sender.Mac, .. Tags(stack), 0x88, 0xb5, .. Encoding.ASCII.GetBytes($"{mark}{stack,-60}")]);
        }

        HashSet<string> arrived = [];
        while (!arrived.IsSupersetOf(expected) && await receiver.CollectAsync(Until.Timeout, _ => true, most: 1) is [var frame])
        {
            arrived.UnionWith(Encoding.ASCII.GetString(frame).Split(mark).Skip(1).Select(stack => stack.Trim()));
        }

        return [.. Stacks.Where(arrived.Contains)];
    }
}
