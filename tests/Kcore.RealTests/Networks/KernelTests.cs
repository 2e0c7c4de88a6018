using Kcore.RealTests.Hosts;

namespace Kcore.RealTests.Networks;

public sealed class KernelTests(RealCluster cluster, ITestOutputHelper output) : RealTest(cluster, output)
{
    [Fact]
    public async Task An_encrypted_network_uses_the_WireGuard_of_the_kernel()
    {
        await CreateNetworkAsync(H1, "secret", "--type vxlan --gateway-ip 10.251.0.1 --encryption wireguard");
        await CreateGuestAsync(H1, "one", "secret");
        string other = await CreateGuestAsync(H2, "other", "secret");

        // The packet of the guest begins at byte 30 of the datagram. Its protocol is at 9, and 1 is ICMP.
        Assert.Empty(await Cluster.Lan.CaptureAsync("udp port 4789 and udp[28:2] = 0x0800 and udp[39] = 1 and udp[42:2] = 0x0afb", () =>
            H1.UntilAsync($"ip netns exec one ping -c 3 -W 5 -s 1300 {other}")));

        foreach (RealHost host in (RealHost[])[H1, H2])
        {
            Assert.NotEmpty(await host.RunAsync("ip -oneline link show type wireguard"));
            Assert.Empty((await host.TryAsync("pgrep wireguard-go")).Stdout);
        }
    }

    [Fact]
    public async Task The_kernel_completes_the_checksums_of_DHCP_answers()
    {
        await CreateNetworkAsync(H1, "leased", "--type nat --gateway-ip 10.40.0.1");
        await CreateGuestAsync(H1, "guest", "leased");
        await H1.UntilAsync("tc filter show dev kbr-leased egress | grep csum", TimeSpan.FromMinutes(1));

        // The action counts the packets that the filter gives it. A DHCP server sends from port 67 to port 68.
        await H1.RunAsync("for port in 68 69; do echo | socat -u - UDP4-DATAGRAM:10.40.0.255:$port,broadcast,bind=:67,reuseaddr; done");

        Assert.Matches(@"Sent \d+ bytes 1 pkt", await H1.RunAsync("tc -statistics filter show dev kbr-leased egress"));
    }

    [Fact]
    public async Task A_host_behind_a_link_with_a_delay_of_20_ms_gets_addresses_and_VMs()
    {
        await ChangeAsync(H2, "tc qdisc add dev eth0 root netem delay 20ms", "tc qdisc delete dev eth0 root");
        await CreateGuestAsync(H1, "near", "private");
        string far = await CreateGuestAsync(H2, "far", "private");
        await H1.UntilAsync($"ip netns exec near ping -c 3 -W 5 {far}");

        await ChangeAsync(H1, "kctl create vm sent --network private --image tiny --memory 192 --disk 1G --stopped", "kctl delete vm sent --force");
        string checksum = await H1.RunAsync("head -c 42M /var/lib/kcore-vm/vms/sent/disk0.raw | cksum");
        await H1.RunAsync("kctl move vm sent --to h2");

        Assert.Equal(checksum, await H2.RunAsync("head -c 42M /var/lib/kcore-vm/vms/sent/disk0.raw | cksum"));
        await Cluster.HealthyAsync();
    }
}
