using Kcore.Daemon.Dataplane.HostBridges;
using Kcore.TestKit;
using Kcore.TestKit.Lan;

namespace Kcore.Daemon.Tests.Dataplane;

/// <summary>Runs host-bridge.sh in a network namespace, without systemd and without a DHCP client.</summary>
public sealed class HostBridgeKernelTests
{
    private const string Move = "verb move 600; verb keep";

    [Theory]
    [InlineData("ip route replace 10.0.0.0/24 via 10.0.0.1")]
    [InlineData("ip route add 10.7.0.0/16 via 10.0.0.1 proto 80; ip route add 10.8.0.0/16 dev eth0 scope global")]
    [InlineData("ip route add 10.9.0.0/16 via 10.0.0.1 rto_min 50ms; ip -4 route add default via inet6 fe80::1 dev eth0 table 9")]
    [InlineData("echo 2 > /proc/sys/net/ipv6/conf/eth0/use_tempaddr; ip address add fd00::2/64 dev eth0 mngtmpaddr; ip link set lan down")]
    public async Task The_host_is_the_same_on_the_bridge_and_after_the_way_back(string setup)
    {
        await using KernelLab lab = new();
        Func<string, Task<string>> run = await HostAsync(lab);
        var before = HostNetworking.Parse(await run($"{setup}; verb show eth0"), "eth0");
        Assert.Null(HostNetworking.Parse(await run($"{Move}; verb show kbr-lan"), "kbr-lan").DifferenceFrom(before, mayGrow: false));
        Assert.Null(HostNetworking.Parse(await run("verb back; verb show eth0"), "eth0").DifferenceFrom(before, mayGrow: false));
    }

    [Fact]
    public async Task An_address_that_is_added_to_the_port_does_not_become_the_source()
    {
        await using KernelLab lab = new();
        Func<string, Task<string>> run = await HostAsync(lab);
        await run($"{Move}; ip address add 10.0.0.9/24 dev eth0; ip route add 10.9.0.0/16 via 10.0.0.7 dev eth0; verb release");
        Assert.Contains("10.0.0.9/24", await run("ip address show dev eth0"), StringComparison.Ordinal);
        Assert.Contains("via 10.0.0.7 dev eth0 src 10.0.0.2", await run("ip route get 10.9.0.1"), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_route_that_ip_cannot_parse_does_not_cost_the_others()
    {
        await using KernelLab lab = new();
        Func<string, Task<string>> run = await HostAsync(lab);
        await run("verb move 600; sed -i '1i 4 10.9.0.0/16 dev eth0 unknown word' kbr-lan/routes; verb back");
        Assert.Contains("default via 10.0.0.1 dev eth0", await run("ip route"), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Long_lists_and_the_encryption_of_systemd_resolved_are_copied()
    {
        await using KernelLab lab = new();
        Func<string, Task<string>> run = await HostAsync(lab);
        string calls = await run("""
            . ./host-bridge-kernel.sh
            saved() { echo none; }; has_resolved() { true; }; xargs() { shift 2; command xargs -r echo "$@"; }
            resolvectl() {
              case $* in
                'dns eth0') printf 'Link 2 (eth0): 2001:db8::1\n        2001:db8::2\n' ;;
                'dnsovertls eth0') echo 'Link 2 (eth0): yes' ;;
                dnssec*) echo "Link 2 ($2): no" ;;
              esac
            }
            copy_name_servers eth0 kbr-lan
            """);
        Assert.Equal("dnsovertls kbr-lan yes\ndns kbr-lan 2001:db8::1 2001:db8::2", calls.Trim());
    }

    [Theory]
    [InlineData(0, true)]
    [InlineData(int.MaxValue, false)]
    public async Task An_ifup_that_never_ends_does_not_hold_the_card(int uptime, bool isBusy)
    {
        await using KernelLab lab = new();
        Func<string, Task<string>> run = await HostAsync(lab);
        string users = await run($"""
            ln -s /bin/sh ifup; echo {uptime} > uptime
            unshare --mount ./ifup -ec 'mount --bind uptime /proc/uptime; sh ./host-bridge.sh inspect kbr-lan $0; true' eth0
            """);
        Assert.Equal(isBusy, CardUsers.Parse(users, "eth0").IsBusy);
    }

    [Fact]
    public async Task The_client_for_DHCPv6_starts_when_it_can_bind_to_its_address()
    {
        await using KernelLab lab = new();
        Func<string, Task<string>> run = await HostAsync(lab);
        string addresses = await run("""
            . ./host-bridge-dhcp.sh
            saved() { echo dhclient -6 eth0; }; within() { shift; until "$@"; do sleep 0.1; done; }
            echo 'ip -6 address show dev eth0 -tentative' > systemd-run; chmod +x systemd-run; PATH=$PWD:$PATH
            echo 1 > /proc/sys/net/ipv6/conf/eth0/accept_dad; ip address add fe80::53/64 dev eth0
            start_clients eth0
            """);
        Assert.Contains("fe80::53/64", addresses, StringComparison.Ordinal);
    }

    /// <summary>Returns a function that runs a shell script on a new host.</summary>
    private static async Task<Func<string, Task<string>>> HostAsync(KernelLab lab)
    {
        string host = lab.AddNamespace("host");
        new HostBridgeScript(lab.Folder, commands: null!).Prepare("kbr-lan", "eth0", networkd: null);
        string start = $"cd {lab.Folder}; verb() {{ sh $PWD/host-bridge.sh $1 kbr-lan eth0 $2; }}";
        await RunAsync("""
            ip link add eth0 type veth peer lan; echo 0 > /proc/sys/net/ipv6/conf/eth0/disable_ipv6
            ip link set lan up; ip link set eth0 up
            ip address add 10.0.0.2/24 dev eth0; ip route add default via 10.0.0.1
            """);
        await Until.SeenAsync("IPv6 is up", async () => (await RunAsync("ip -6 address show dev eth0")).Length > 0 ? null : "no address");
        return RunAsync;

        async Task<string> RunAsync(string script) => (await Netns.ExecAsync(host, "sh", "-ec", $"{start}; {script}")).OrThrow().Stdout;
    }
}
