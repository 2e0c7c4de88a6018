using System.Net;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Networks;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Cluster.Addressing;

namespace Kcore.Daemon.Tests.Catalog.Networks;

/// <summary>Bridge networks on all nodes, in a cluster with a single node.</summary>
public sealed class LanNetworkServiceTests : IAsyncLifetime
{
    private static readonly CreateNetworkRequest Lan = new() { Name = "lan", Type = "bridge", AllNodes = true };

    private readonly LoneNode _node = new();
    private NetworkService _service = null!;

    private CatalogSnapshot Now => _node.Catalog.Current.Current;

    private Network Network => Assert.Single(Now.View.LanNetworks);

    public async ValueTask InitializeAsync()
    {
        await _node.StartAsync();
        _service = _node.Networks(vxlanDisabled: true);
    }

    [Fact]
    public async Task The_network_belongs_to_the_cluster_and_takes_the_gateway_of_the_host()
    {
        await _service.CreateAsync(Lan, updates: false, default);
        Assert.Equal((null, "192.168.1.1", 23), (Network.Home, Network.Spec.Gateway.ToString(), Network.Spec.PrefixLength));

        // Another node can have another gateway, and the same command must change nothing there.
        _node.Devices = [];
        Assert.Equal("unchanged", (await _service.CreateAsync(Lan, updates: false, default)).Verb);
        Assert.Equal("updated", (await _service.CreateAsync(Lan with { GatewayIp = "192.168.5.1/24" }, updates: true, default)).Verb);

        await Assert.ThrowsAsync<RefusedException>(() => _service.DeleteAsync("lan", "node-a", default));
        await _service.DeleteAsync("lan", null, default);
        Assert.Empty(Now.View.LanNetworks);
    }

    [Theory]
    [InlineData("eth1", 0)]
    [InlineData(null, 20)]
    public async Task Without_an_address_of_the_host_in_the_LAN_the_gateway_stays_unknown(string? uplink, int vlan)
    {
        CreateNetworkRequest request = Lan with { Uplink = uplink, VlanId = vlan };
        await _service.CreateAsync(request, updates: false, default);

        Assert.Equal(request with { NoOutboundNat = true }, NetworkService.RequestOf("lan", Network.Spec, null, Now));
        await RefusedAsync(request with { Name = "second" }, "network 'lan'", "kctl describe network lan");
    }

    [Fact]
    public async Task The_uplink_of_a_node_stays_until_it_is_changed()
    {
        await _service.CreateAsync(Lan, updates: false, default);
        await _service.ChangeAsync("lan", "node-a", new ChangeNetworkRequest { Uplink = "eth1" }, default);
        CreateNetworkRequest exported = NetworkService.RequestOf("lan", Network.Spec, null, Now);
        Assert.Equal((null, "eth1"), (exported.Uplink, exported.NodeUplinks!["node-a"]));

        Assert.Equal("unchanged", (await _service.CreateAsync(exported, updates: true, default)).Verb);
        Assert.Equal("unchanged", (await _service.CreateAsync(Lan, updates: true, default)).Verb);
        await Assert.ThrowsAsync<RefusedException>(() => _service.ChangeAsync("lan", "node-a", new ChangeNetworkRequest { Uplink = "eth9" }, default));
        await Assert.ThrowsAsync<RefusedException>(() => _service.ChangeAsync("lan", "node-x", new ChangeNetworkRequest { Uplink = "eth1" }, default));

        await _service.ChangeAsync("lan", "node-a", new ChangeNetworkRequest { Uplink = "auto" }, default);
        Assert.Empty(Network.Spec.NodeUplinks.Entries);
    }

    [Fact]
    public async Task Refusals_lead_to_the_LAN()
    {
        const string Right = "kctl create network lan --type bridge --all-nodes";
        await RefusedAsync(Lan with { AllNodes = null }, "gateway-ip is required", Right);
        await RefusedAsync(Lan with { AllNodes = null, GatewayIp = "192.168.1.1", Uplink = "eth0" }, "management", $"{Right} --gateway-ip 192.168.1.1");
        await RefusedAsync(Lan with { Type = null }, "only a bridge network", Right);
        await RefusedAsync(Lan with { TargetNode = "node-a" }, "target-node", Right);
        await RefusedAsync(Lan with { MoveHostIp = true }, "move-host-ip", Right);
        await RefusedAsync(Lan with { Uplink = "none" }, "uplink none", Right);
        await RefusedAsync(Lan with { EnableOutboundNat = true }, "outbound NAT", Right);
        await RefusedAsync(Lan with { InternalNetmask = "24" }, "internal-netmask", Right);
        await RefusedAsync(Lan with { Uplink = "eth9" }, "eth9 is not a NIC", $"{Right} --uplink eth1");
        await RefusedAsync(Lan with { GatewayIp = "192.168.7.1" }, "no address in 192.168.7.0/24", $"{Right} --gateway-ip 192.168.7.1 --uplink eth1");
        await RefusedAsync(Lan with { NodeUplinks = LabelText.Parse("node-a=none") }, "uplink of node node-a", "ip -brief link");
    }

    [Fact]
    public async Task A_host_without_a_LAN_is_refused_but_can_have_a_VLAN()
    {
        const string Overlay = "kctl create network lan --type vxlan --gateway-ip 10.250.0.1/24";
        using NetworkService service = _node.Networks(vxlanDisabled: false);
        _node.Devices =
        [
            new("eth0", InterfaceKind.Link, true, [IPAddress.Parse("198.51.100.10")], DefaultRouteMetric: 0)
            {
                Subnets = [IPNetwork.Parse("198.51.100.10/32")],
                DefaultGateway = IPAddress.Parse("192.0.2.254"),
            },
        ];

        foreach (CreateNetworkRequest request in (CreateNetworkRequest[])
            [Lan, Lan with { Uplink = "eth0" }, Lan with { AllNodes = null, Uplink = "eth0", GatewayIp = "192.0.2.254" }])
        {
            RefusedException refusal = await Assert.ThrowsAsync<RefusedException>(() => service.CreateAsync(request, updates: false, default));
            Assert.StartsWith("eth0 leads to no LAN", refusal.Problem.Message, StringComparison.Ordinal);
            Assert.Equal(Overlay, refusal.Problem.Next);
        }

        Assert.Equal("created", (await service.CreateAsync(Lan with { VlanId = 4000 }, updates: false, default)).Verb);
    }

    public async ValueTask DisposeAsync()
    {
        _service.Dispose();
        await _node.DisposeAsync();
    }

    private async Task RefusedAsync(CreateNetworkRequest request, string text, string next)
    {
        Problem problem = (await Assert.ThrowsAsync<RefusedException>(() => _service.CreateAsync(request, updates: false, default))).Problem;
        Assert.Contains(text, problem.Message, StringComparison.Ordinal);
        Assert.Equal(next, problem.Next);
    }
}
