using Kcore.RealTests.Hosts;

namespace Kcore.RealTests.Networks;

/// <summary>Networks in VLAN 100. Its router has the outside behind it, and no route to the subnets of guests.</summary>
public sealed class VlanTests(RealCluster cluster, ITestOutputHelper output) : RealTest(cluster, output)
{
    private const string Router = "192.168.100.1";
    private const string Nat = "--type nat --vlan-id 100 --external-ip 192.168.100.10 --gateway-ip 10.100.0.1 --internal-netmask 255.255.255.0";
    private const string Bridge = $"--type bridge --vlan-id 100 --gateway-ip {Router}";
    private const string FromPrivateAddress = "src net 10.100.0.0/24 or (vlan and src net 10.100.0.0/24)";

    private const string Manifest = """
        kind: Network
        metadata:
          name: vlan-net
        spec:
          type: nat
          vlanId: 100
          externalIp: 192.168.100.10
          gatewayIp: 10.100.0.1
          internalNetmask: "255.255.255.0"
        """;

    [Theory]
    [InlineData($"kctl create network vlan-net {Nat}")]
    [InlineData($"kctl apply -f - <<'TEXT'\n{Manifest}\nTEXT")]
    public async Task Without_a_router_guests_of_a_nat_network_leave_by_the_default_route(string command)
    {
        await StartRouterAsync();
        await ChangeAsync(H1, $"{command}\nkctl wait network vlan-net", "kctl delete network vlan-net");
        await CreateGuestAsync(H1, "guest", "vlan-net");

        Assert.Empty(await Cluster.Lan.CaptureAsync(FromPrivateAddress, async () =>
        {
            Assert.Equal("vlan 192.168.100.10", await AskAsync(Router));
            Assert.Equal($"lan {H1.Address}", await AskAsync(RealLan.Outside));
        }));
    }

    [Fact]
    public async Task With_a_router_guests_of_a_nat_network_leave_by_the_VLAN()
    {
        await StartRouterAsync();
        await CreateNetworkAsync(H1, "vlan-net", $"{Nat} --vlan-router {Router}");
        await CreateGuestAsync(H1, "guest", "vlan-net");
        string neighbour = await CreateGuestAsync(H2, "neighbour", "private");

        Assert.Empty(await Cluster.Lan.CaptureAsync(FromPrivateAddress, async () =>
            Assert.Equal("vlan 192.168.100.10", await AskAsync(RealLan.Outside))));
        Assert.Equal($"lan {H1.Address}", await H1.RunAsync(RealLan.Ask(RealLan.Outside)));
        await H1.UntilAsync($"ip netns exec guest ping -c 1 -W 5 10.100.0.1 && ping -c 1 -W 5 {neighbour} && kctl doctor", TimeSpan.FromMinutes(1));
    }

    [Theory]
    [InlineData("", "true", "true")]
    [InlineData("--uplink eth1", "ip link set eth1 down", "ip link set eth1 down")]
    [InlineData("--uplink br0", "ip link add br0 up type bridge vlan_filtering 1; ip link set eth1 master br0 up; bridge vlan add dev eth1 vid 100",
        "ip link delete br0; ip link set eth1 down")]
    public async Task Guests_of_a_bridge_network_are_in_the_VLAN(string uplink, string prepare, string undo)
    {
        await StartRouterAsync();
        await ChangeAsync(H1, prepare, undo);

        await CreateBridgedGuestAsync($"{Bridge} {uplink}");

        Assert.Equal("vlan 192.168.100.20", await AskAsync(Router));
    }

    [Fact]
    public async Task Guests_on_a_bond_stay_connected_when_a_card_fails()
    {
        await StartRouterAsync();
        await ChangeAsync(
            H1,
            "ip link add bond0 type bond mode active-backup miimon 100; for card in eth2 eth3; do ip link set $card master bond0; done; ip link set bond0 up",
            "ip link delete bond0");
        await CreateBridgedGuestAsync($"{Bridge} --uplink bond0");
        Assert.Equal("vlan 192.168.100.20", await AskAsync(Router));

        await H1.RunAsync("ip link set $(cat /sys/class/net/bond0/bonding/active_slave) down");

        Assert.Equal("vlan 192.168.100.20", await AskAsync(Router));
    }

    [Fact]
    public async Task The_doctor_names_a_VLAN_that_carries_nothing()
    {
        await ChangeAsync(H1, $"kctl create network vlan-net {Nat} --vlan-router {Router}", "kctl delete network vlan-net");
        await CreateGuestAsync(H1, "guest", "vlan-net");

        await H1.UntilAsync(
            $"ip netns exec guest ping -c 2 -W 1 {RealLan.Outside} || true; {{ kctl doctor || true; }} | grep 'VLAN 100'", TimeSpan.FromMinutes(3));
    }

    private Task<string> AskAsync(string address) => H1.UntilAsync($"ip netns exec guest {RealLan.Ask(address)}", TimeSpan.FromMinutes(1));

    private async Task CreateBridgedGuestAsync(string options)
    {
        await CreateNetworkAsync(H1, "tagged", options);
        await CreateGuestAsync(H1, "guest", "tagged");
        await H1.RunAsync("ip -n guest address add 192.168.100.20/24 dev eth0");
    }

    /// <summary>The router is a namespace of another host, because the kernel of this machine may have no VLANs.</summary>
    private Task<string> StartRouterAsync() => ChangeAsync(
        H3,
        $"""
        ip netns add router
        ip link set eth1 up
        ip link add link eth1 name vlan100 netns router type vlan id 100
        ip -n router address add {Router}/24 dev vlan100
        ip -n router address add {RealLan.Outside} dev lo
        ip -n router link set lo up
        ip -n router link set vlan100 up
        cat > /run/witness <<'SCRIPT'
        {RealLan.Witness("vlan")}
        SCRIPT
        systemd-run --quiet --collect --unit witness --property NetworkNamespacePath=/run/netns/router sh /run/witness
        """,
        "systemctl stop witness; ip -n router link delete vlan100; ip netns delete router; ip link set eth1 down");
}
