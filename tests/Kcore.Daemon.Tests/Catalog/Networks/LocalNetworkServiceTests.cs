using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Networks;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.TestKit;

namespace Kcore.Daemon.Tests.Catalog.Networks;

/// <summary>Networks that exist on one node only, in a cluster with a single node.</summary>
public sealed class LocalNetworkServiceTests : IAsyncLifetime
{
    private static readonly CreateNetworkRequest Lan = new() { Name = "lan", GatewayIp = "10.99.0.1" };

    private readonly LoneNode _node = new();
    private NetworkService _service = null!;

    private CatalogView View => _node.Catalog.Current.Current.View;

    private ulong Digest => _node.Catalog.Current.Current.Gossip.Digest;

    public async ValueTask InitializeAsync()
    {
        await _node.StartAsync();
        _service = _node.Networks(vxlanDisabled: false);
    }

    [Fact]
    public async Task A_network_without_a_type_is_nat_and_on_this_node_alone_010()
    {
        Assert.Equal(new ChangeReceipt("created", "Network", "lan", "node-a"), await _service.CreateAsync(Lan, updates: false, default));

        Network lan = Assert.Single(View.LocalNetworks);
        Assert.Equal((NetworkType.Nat, _node.Self.Id, true), (lan.Spec.Type, lan.Home!.Value, lan.Spec.OutboundNat));
        Assert.Empty(View.Networks);
        Assert.Equal("unchanged", (await _service.CreateAsync(Lan with { TargetNode = "node-a" }, updates: false, default)).Verb);

        Assert.Equal("deleted", (await _service.DeleteAsync("lan", null, default)).Verb);
        Assert.Empty(View.LocalNetworks);
    }

    [Fact]
    public async Task Trying_refuses_what_creating_would_and_changes_nothing_061()
    {
        ulong before = Digest;
        Assert.Equal(new ChangeReceipt("would create", "Network", "lan", "node-a"), (await _service.TryAsync([Lan], updates: false, default))[0]);
        Assert.Equal(before, Digest);

        await _service.CreateAsync(Lan, updates: false, default);
        Assert.Equal("unchanged", (await _service.TryAsync([Lan], updates: false, default))[0].Verb);
        await Assert.ThrowsAsync<RefusedException>(() => _service.TryAsync([Lan with { GatewayIp = "10.99.0.2" }], updates: false, default));
    }

    [Fact]
    public async Task A_node_that_takes_no_part_in_overlays_has_nat_and_bridge_networks_052()
    {
        using NetworkService disabled = _node.Networks(vxlanDisabled: true);

        Assert.Equal("created", (await disabled.CreateAsync(Lan, updates: false, default)).Verb);
        Assert.Equal("created", (await disabled.CreateAsync(new CreateNetworkRequest { Name = "office", Type = "bridge", GatewayIp = "192.168.7.1", Uplink = "eth1" }, updates: false, default)).Verb);
    }

    [Fact]
    public async Task Refused_creations_leave_no_trace_107()
    {
        await _service.CreateAsync(Lan with { Publish = ["8080:web:80"] }, updates: false, default);
        await _service.CreateAsync(new CreateNetworkRequest { Name = "office", Type = "bridge", GatewayIp = "192.168.7.1", Uplink = "eth1" }, updates: false, default);
        await _service.CreateAsync(new CreateNetworkRequest { Name = "prod", Type = "vxlan", GatewayIp = "10.88.0.1" }, updates: false, default);
        ulong before = Digest;

        // The settings of a network cannot change. The name of an overlay is taken on every node.
        await RefusedAsync(ErrorCode.InvalidArgument, "immutable", Lan with { GatewayIp = "10.99.0.2" }, "gatewayIp: 10.99.0.1 -> 10.99.0.2");
        await RefusedAsync(ErrorCode.InvalidArgument, "immutable", Lan with { Type = "vxlan" }, "type: nat -> vxlan");
        await RefusedAsync(ErrorCode.InvalidArgument, "immutable", Lan with { Name = "prod" }, "type: vxlan -> nat");
        await RefusedAsync(ErrorCode.InvalidArgument, "only in case", Lan with { Name = "LAN" });

        // The subnet of a network must not overlap with another local network or with an overlay.
        await RefusedAsync(ErrorCode.FailedPrecondition, "10.99.0.0/25", Lan with { Name = "b", InternalNetmask = "255.255.255.128" }, "10.99.0.0/24", "'lan'");
        await RefusedAsync(ErrorCode.FailedPrecondition, "10.88.0.0/24", Lan with { Name = "b", GatewayIp = "10.88.0.1" }, "'prod'");
        await RefusedAsync(ErrorCode.FailedPrecondition, "10.99.0.0/24", new CreateNetworkRequest { Name = "c", Type = "vxlan", GatewayIp = "10.99.0.1" }, "'lan' of node");

        // Two networks cannot publish the same port.
        await RefusedAsync(ErrorCode.AlreadyExists, "8080/tcp", Lan with { Name = "b", GatewayIp = "10.98.0.1", Publish = ["8080:x:1"] }, "'lan'");

        // An uplink must exist, must not be used by another network, and must not be the management interface.
        await RefusedAsync(ErrorCode.FailedPrecondition, "management", Bridge("b", "eth0"), "default route", "--uplink");
        await RefusedAsync(ErrorCode.FailedPrecondition, "eth9", Bridge("b", "eth9"));
        await RefusedAsync(ErrorCode.FailedPrecondition, "uplink of network 'office'", Bridge("b", "eth1"));

        await RefusedAsync(ErrorCode.InvalidArgument, "a bridge network forwards no ports", Bridge("b", "eth1") with { Publish = ["1:a:1"] });
        await RefusedAsync(ErrorCode.InvalidArgument, "takes no uplink", Lan with { Name = "b", Uplink = "eth1" });
        await RefusedAsync(ErrorCode.NotFound, "node-x", Lan with { Name = "b", TargetNode = "node-x" });

        Assert.Equal(before, Digest);
    }

    [Fact]
    public async Task A_network_that_is_not_possible_is_answered_with_the_command_for_a_similar_one_that_is()
    {
        await _service.CreateAsync(Lan with { Publish = ["8080:web:80"] }, updates: false, default);
        await _service.CreateAsync(Bridge("office", "eth1"), updates: false, default);
        await _service.CreateAsync(new CreateNetworkRequest { Name = "overlay", Type = "vxlan", GatewayIp = "10.88.0.1" }, updates: false, default);

        // Everything else that the user gave stays.
        CreateNetworkRequest other = Lan with { Name = "b", GatewayIp = "10.98.0.1", Publish = ["81:x:80", "53:dns:53/udp"] };
        await SuggestsAsync("kctl create network b --gateway-ip 10.250.0.1/24 --publish 81:x:80 --publish 53:dns:53/udp", other with { GatewayIp = "10.99.0.1/24" });
        await SuggestsAsync("kctl create network b --gateway-ip 10.250.0.1/20 --publish 81:x:80 --publish 53:dns:53/udp", other with { GatewayIp = "10.99.0.1", InternalNetmask = "20" });
        await SuggestsAsync("kctl create network b --gateway-ip 10.98.0.1 --publish 8081:x:80", other with { Publish = ["8080:x:80"] });
        await SuggestsAsync("kctl create network b --gateway-ip 10.98.0.1", other with { Publish = null, ExternalIp = "192.0.2.77" });
        await SuggestsAsync("kctl create network b --type bridge --all-nodes", Bridge("b", "eth0"));
        await SuggestsAsync("kctl create network overlay0-2 --type vxlan --gateway-ip 10.98.0.1", new CreateNetworkRequest { Name = "overlay0", Type = "vxlan", GatewayIp = "10.98.0.1" });

        // No subnet helps if the port is in use, too.
        await SuggestsAsync("kctl get networks --all", other with { GatewayIp = "10.99.0.1", Publish = ["8080:x:80"] });

        async Task SuggestsAsync(string next, CreateNetworkRequest request) =>
            Assert.Equal(next, (await Assert.ThrowsAsync<RefusedException>(() => _service.CreateAsync(request, updates: false, default))).Problem.Next);
    }

    [Fact]
    public async Task A_bridge_network_without_a_card_can_translate_addresses()
    {
        CreateNetworkRequest alone = Bridge("alone", "none");
        Assert.Equal("created", (await _service.CreateAsync(alone, updates: false, default)).Verb);
        Assert.Equal("created", (await _service.CreateAsync(alone with { Name = "out", GatewayIp = "192.168.9.1", EnableOutboundNat = true }, updates: false, default)).Verb);
        Assert.Equal([false, true], View.LocalNetworks.Select(n => n.Spec.IsTranslated));
        await RefusedAsync(ErrorCode.InvalidArgument, "has no outbound NAT", Bridge("b", "eth1") with { EnableOutboundNat = true }, "--uplink none");
        await RefusedAsync(ErrorCode.FailedPrecondition, "overlaps", Lan with { GatewayIp = "192.168.9.1" });
    }

    [Fact]
    public async Task The_external_address_of_a_VLAN_need_not_exist_yet()
    {
        await RefusedAsync(ErrorCode.InvalidArgument, "not an address of node", Lan with { ExternalIp = "192.0.2.77" });
        Assert.Equal("created", (await _service.CreateAsync(Lan with { ExternalIp = "192.0.2.77", VlanId = 100, Uplink = "eth0" }, updates: false, default)).Verb);
        Assert.Equal(24, Assert.Single(View.LocalNetworks).Spec.ExternalPrefix);
    }

    [Fact]
    public async Task Another_prefix_length_of_the_external_address_is_a_change()
    {
        await _service.CreateAsync(Lan with { ExternalIp = "192.0.2.77/24", VlanId = 100, Uplink = "eth0" }, updates: false, default);
        ChangeReceipt receipt = await _service.ChangeAsync("lan", null, new ChangeNetworkRequest { ExternalIp = "192.0.2.77/23" }, default);

        Assert.Equal("externalIp", Assert.Single(receipt.Changes!.Value));
        Assert.Equal(23, Assert.Single(View.LocalNetworks).Spec.ExternalPrefix);
    }

    [Fact]
    public async Task A_VLAN_without_a_router_names_the_way_out_and_can_get_a_router_later()
    {
        ChangeReceipt created = await _service.CreateAsync(Lan with { ExternalIp = "192.168.100.10", VlanId = 100, Uplink = "eth0" }, updates: false, default);
        Assert.Equal(
            "guests reach the outside by the default route of the host, not through VLAN 100. "
            + "To use a router in the VLAN: kctl set network lan --vlan-router ROUTER",
            Assert.Single(created.Warnings!.Value));

        Assert.Null((await _service.ChangeAsync("lan", null, new ChangeNetworkRequest { VlanRouter = " 192.168.100.1" }, default)).Warnings);
        await _service.ChangeAsync("lan", null, new ChangeNetworkRequest { ExternalIp = "192.168.100.11" }, default);
        Assert.Equal("192.168.100.1", Assert.Single(View.LocalNetworks).Spec.VlanRouter?.ToString());

        Assert.NotNull((await _service.ChangeAsync("lan", null, new ChangeNetworkRequest { VlanRouter = "none" }, default)).Warnings);
        Assert.Null(Assert.Single(View.LocalNetworks).Spec.VlanRouter);
    }

    [Theory]
    [InlineData(0, null, "192.168.100.1", "only a nat network with vlan-id")]
    [InlineData(100, null, "192.168.100.1", "needs external-ip")]
    [InlineData(100, "192.168.100.10", "router", "not an IPv4 address")]
    [InlineData(100, "192.168.100.10", "192.168.101.1", "is not in 192.168.100.0/24")]
    [InlineData(100, "192.168.100.10", "192.168.100.10", "an address of its own")]
    [InlineData(100, "192.168.100.10", "192.168.100.255", "broadcast")]
    [InlineData(100, "10.99.1.10/16", "10.99.1.1", "overlaps")]
    public Task A_router_that_guests_cannot_use_is_refused(int vlan, string? external, string router, string cause) =>
        RefusedAsync(ErrorCode.InvalidArgument, cause, Lan with { VlanId = vlan, ExternalIp = external, VlanRouter = router });

    [Fact]
    public async Task An_uplink_can_be_changed_but_not_to_the_management_interface()
    {
        _node.Devices = _node.Devices.Add(new("eth2", InterfaceKind.Link, true, []));
        await _service.CreateAsync(Bridge("office", "eth1"), updates: false, default);
        NetworkUid uid = View.LocalNetworks[0].Uid;

        Assert.Equal("updated", (await _service.ChangeAsync("office", null, new ChangeNetworkRequest { Uplink = "eth2" }, default)).Verb);
        Assert.Equal((uid, "eth2"), (Assert.Single(View.LocalNetworks).Uid, View.LocalNetworks[0].Spec.Uplink));

        RefusedException refusal = await Assert.ThrowsAsync<RefusedException>(() => _service.CreateAsync(Bridge("office", "eth0"), updates: true, default));
        Assert.Equal("kctl set network office --uplink eth1 --target-node node-a", refusal.Problem.Next);
    }

    [Fact]
    public async Task A_VLAN_may_be_on_the_management_interface()
    {
        await _service.CreateAsync(Bridge("tagged", "eth0") with { VlanId = 120 }, updates: false, default);

        await RefusedAsync(ErrorCode.FailedPrecondition, "VLAN 120", Bridge("other", "eth0") with { VlanId = 120 });
        Assert.Equal("created", (await _service.CreateAsync(Bridge("other", "eth0") with { VlanId = 121 }, updates: false, default)).Verb);
    }

    [Fact]
    public async Task The_default_network_is_made_once_with_the_same_uid_and_goes_when_it_is_not_wanted_A7()
    {
        using CancellationTokenSource stop = new();
        Task keeping = _service.RunAsync(stop.Token);
        await _node.Catalog.Current.WhenAsync(s => s.View.LocalNetworks.Length == 1, default).WaitAsync(Until.Timeout);
        Network first = View.LocalNetworks[0];
        Assert.Equal(("default", NetworkType.Nat, 24), (first.Name, first.Spec.Type, first.Spec.PrefixLength));
        Assert.Contains(first.Spec.Gateway, NetworkService.DefaultGateways());
        await RefusedDeletionAsync(ErrorCode.InvalidArgument, "default");

        await stop.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => keeping);
        using CancellationTokenSource again = new();
        using NetworkService without = _node.Networks(vxlanDisabled: false, hasDefault: false);
        keeping = without.RunAsync(again.Token);
        await _node.Catalog.Current.WhenAsync(s => s.View.LocalNetworks.IsEmpty, default).WaitAsync(Until.Timeout);
        await again.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => keeping);
    }

    public async ValueTask DisposeAsync()
    {
        _service.Dispose();
        await _node.DisposeAsync();
    }

    private static CreateNetworkRequest Bridge(string name, string uplink) => new() { Name = name, Type = "bridge", GatewayIp = "192.168.8.1", Uplink = uplink };

    private async Task RefusedAsync(ErrorCode code, string text, CreateNetworkRequest request, params string[] more)
    {
        Problem problem = (await Assert.ThrowsAsync<RefusedException>(() => _service.CreateAsync(request, updates: false, default))).Problem;
        string all = $"{problem.Message} {string.Join(' ', problem.Details)} {problem.Next}";
        Assert.Equal((code, true), (problem.Code, all.Contains(text, StringComparison.Ordinal)));
        Assert.All(more, part => Assert.Contains(part, all, StringComparison.Ordinal));
    }

    private async Task RefusedDeletionAsync(ErrorCode code, string name) =>
        Assert.Equal(code, (await Assert.ThrowsAsync<RefusedException>(() => _service.DeleteAsync(name, null, default))).Problem.Code);
}
