using Kcore.SystemTests.Lab;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;

namespace Kcore.SystemTests.Traffic;

/// <summary>Nodes accept tunnel packets only from members, and these packets are plain VXLAN on the LAN.</summary>
[Collection(OverlayNodes.Name)]
public sealed class TunnelGuardTests(ThreeNodes three, ITestOutputHelper output) : SharedLanTest(three, output)
{
    private const string Admin = "table inet admin";

    [Fact]
    public async Task Tunnel_packets_are_taken_from_the_addresses_of_members_only_whatever_an_administrator_accepts()
    {
        await ReadyAsync();
        await using TestNetwork network = await TestNetwork.CreateAsync(Lan, Lan.Nodes, "guarded", Three.NextSubnet());
        Guest guest = await network.AttachAsync(A, "guarded-a");
        string stranger = await Lan.AddHostAsync("stranger", 77);
        string wrong = "10.77.0.177";
        await Command.OutputAsync("ip", "-n", B.Namespace, "addr", "add", wrong + "/24", "dev", "eth0");
        try
        {
            Assert.False(await GuestProbe.TunnelFrameArrivesAsync(stranger, network.Vni, guest, 1), "A frame in a tunnel packet of a non-member reached the guest");
            Assert.False(
                await GuestProbe.TunnelFrameArrivesAsync(B.Namespace, network.Vni, guest, 2, wrong), "A frame that a member sent from another address than its own reached the guest");

            // Rules that accept VXLAN, one before and one after Kcore's own chain, as firewall guides recommend them.
            await NftAsync($$"""
                {{Admin}} {
                  chain first { type filter hook input priority -400; policy accept; udp dport 4789 accept; }
                  chain second { type filter hook input priority 10; policy accept; udp dport 4789 accept; }
                }

                """);
            Assert.False(
                await GuestProbe.TunnelFrameArrivesAsync(stranger, network.Vni, guest, 3), "With an administrator's accept, a frame of a non-member reached the guest");
            Assert.False(
                await GuestProbe.TunnelFrameArrivesAsync(B.Namespace, network.Vni, guest, 4, wrong), "With an administrator's accept, a frame from a wrong address reached the guest");

            // The same packet from a member's own address arrives. The packets above were therefore dropped only because of their source.
            Assert.True(
                await GuestProbe.TunnelFrameArrivesAsync(B.Namespace, network.Vni, guest, 5, wait: Until.Timeout),
                "A frame in a tunnel packet of a member did not reach the guest");
        }
        finally
        {
            await NftAsync($"add {Admin}\ndelete {Admin}\n");
            await Command.OutputAsync("ip", "-n", B.Namespace, "addr", "del", wrong + "/24", "dev", "eth0");
        }

        // The rules exist only while there is an overlay.
        Assert.Contains("udp dport 4789", await RulesAsync(), StringComparison.Ordinal);
        await network.DeleteAsync();
        await Kcore.TestKit.Until.SeenAsync("no rule about UDP 4789 is left", async () =>
            (await RulesAsync()).Contains("4789", StringComparison.Ordinal) ? "there is" : null);
    }

    [Fact]
    public async Task A_capture_on_the_uplink_shows_VXLAN_with_the_VNI_of_the_network()
    {
        await ReadyAsync();
        Assert.SkipUnless(File.Exists("/usr/bin/tcpdump"), "needs the program tcpdump (./dev setup installs it)");
        await using TestNetwork network = await TestNetwork.CreateAsync(Lan, Lan.Nodes, "seen", Three.NextSubnet());
        Guest a = await network.AttachAsync(A, "sa");
        Guest b = await network.AttachAsync(B, "sb");
        await network.ForwardingIsExactAsync();
        // Match only IPv4 packets of this network. The daemons send path probes to the same port, and the kernels of guests send IPv6 by themselves.
        string filter = $"udp port 4789 and udp[12:4] = {network.Vni << 8} and udp[28:2] = 0x0800";
        Task<CommandResult> listening = Netns.ExecAsync(A.Namespace, "timeout", "10", "tcpdump", "-l", "-n", "-c", "2", "-i", "eth0", filter);
        for (int i = 0; i < 50 && !listening.IsCompleted; i++)
        {
            await a.ExecAsync("ping", "-n", "-c", "1", "-W", "1", b.Address);
        }

        CommandResult heard = await listening;
        Assert.True(heard.Stdout.Contains($"VXLAN, flags [I] (0x08), vni {network.Vni}", StringComparison.Ordinal), heard.ToString());
        Assert.True(heard.Stdout.Contains($"IP {a.Address} > {b.Address}: ICMP echo request", StringComparison.Ordinal), heard.ToString());
    }

    private async Task<string> RulesAsync() => (await Netns.ExecAsync(A.Namespace, "nft", "list", "ruleset")).OrThrow().Stdout;

    private async Task NftAsync(string commands) =>
        (await Command.RunAsync("ip", ["netns", "exec", A.Namespace, "nft", "-f", "-"], input: commands)).OrThrow();
}
