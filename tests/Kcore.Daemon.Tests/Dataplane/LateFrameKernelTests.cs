using Kcore.Daemon.Dataplane;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.TestKit;
using Kcore.TestKit.Lan;

namespace Kcore.Daemon.Tests.Dataplane;

/// <summary>Frames in a LAN that have the MAC of a guest but come from another place, with the real kernel.</summary>
public sealed class LateFrameKernelTests
{
    private const ushort Rarp = 0x8035;
    private const string Mac = "52:54:00:00:00:01";

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_frame_with_its_MAC_from_the_switch_does_not_cut_a_guest_off(bool isUpgraded)
    {
        await using KernelLab lab = new();
        string guest = lab.AddNamespace("guest");
        LocalNicIntent nic = Intents.Netns("pc", 1, $"/run/netns/{guest}") with { Address = null };
        LabNode node = await StartAsync(lab, nic);
        if (isUpgraded)
        {
            // Earlier versions left entries that are not sticky.
            await node.StopAsync();
            KernelLab.In(node.Namespace, $"bridge fdb replace {Mac} dev {nic.Device} master static");
            node.Start();
            await ConvergeAsync(node, nic);
        }

        // Without the loop, no repair can hide a moved entry.
        await node.StopAsync();
        await ForwardsAsync(node.Namespace, nic.Device);
        using PacketSocket inside = PacketSocket.Open(guest, "eth0", Rarp), outside = PacketSocket.Open(lab.Underlay, "br0", Rarp);
        byte[] frame = new Announcement("br0", nic.Mac, null).Frame();

        outside.Send(frame);
        Assert.Single(await inside.CollectAsync(Until.Timeout, _ => true, most: 1));
        inside.Send(frame);
        Assert.Single(await outside.CollectAsync(Until.Timeout, _ => true, most: 1));
    }

    [Fact]
    public async Task An_entry_that_is_moved_to_the_NIC_of_the_host_returns_without_a_periodic_pass()
    {
        await using KernelLab lab = new();
        LocalNicIntent nic = Intents.Tap("pc", 1);
        LabNode node = await StartAsync(lab, nic);

        // Late notifications about the new devices can cause the first repairs.
        for (int round = 0; round < RepairThrottle.FightCount; round++)
        {
            KernelLab.In(node.Namespace, $"bridge fdb replace {Mac} dev eth0 master static");
            await KernelLab.UntilAsync(
                () => KernelLab.In(node.Namespace, $"bridge fdb get {Mac} br br0").Contains(nic.Device, StringComparison.Ordinal),
                "the entry is at the port of the guest");
        }
    }

    [Fact]
    public async Task A_node_does_not_repeat_the_announcement_of_a_NIC_that_has_left()
    {
        await using KernelLab lab = new();
        LabNode node = await StartAsync(lab, Intents.Tap("pc", 1));
        await ConvergeAsync(node);
        using PacketSocket outside = PacketSocket.Open(lab.Underlay, "br0", Rarp);

        // The repetition for the first NIC would be due before that for this one.
        LocalNicIntent next = Intents.Tap("next", 2);
        await ConvergeAsync(node, next);

        IReadOnlyList<byte[]> frames = await outside.CollectAsync(Until.Timeout, _ => true, most: 2);
        Assert.Equal([next.Mac.ToString(), next.Mac.ToString()], frames.Select(f => Convert.ToHexString(f, 6, 6)), StringComparer.Ordinal);
    }

    /// <summary>Starts a node with a guest on the bridge of its host.</summary>
    private static async Task<LabNode> StartAsync(KernelLab lab, LocalNicIntent nic)
    {
        LabNode node = lab.AddNode(1);
        KernelLab.Ip(node.Namespace, "link add br0 up type bridge");
        KernelLab.Ip(node.Namespace, "link set eth0 master br0");
        await ForwardsAsync(node.Namespace, "eth0");
        await ForwardsAsync(lab.Underlay, "p1");
        node.Start();
        await ConvergeAsync(node, nic);
        return node;
    }

    private static Task ConvergeAsync(LabNode node, params LocalNicIntent[] nics) =>
        node.ConvergeAsync(new DataplaneIntent(node.Self, [], [])
        {
            Locals = [Intents.Office with { Bridge = "br0", IsOnHostBridge = true, Uplink = null, LocalNics = [.. nics] }],
        });

    private static Task ForwardsAsync(string netns, string port) => KernelLab.UntilAsync(
        () => KernelLab.In(netns, $"bridge link show dev {port}").Contains("state forwarding", StringComparison.Ordinal),
        $"{port} forwards");
}
