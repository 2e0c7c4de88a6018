using System.Net;
using System.Net.Sockets;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Networks;
using Kcore.Daemon.Catalog.View;
using Kcore.Gossip;
using Kcore.TestKit;

namespace Kcore.Daemon.Tests.Catalog.Networks;

/// <summary>Creating and deleting networks in a cluster with a single node.</summary>
public sealed class NetworkServiceTests : IAsyncLifetime
{
    private static readonly CreateNetworkRequest Prod = new() { Name = "prod", Type = "vxlan", GatewayIp = "10.88.0.1" };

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
    public async Task Whoever_created_a_network_finds_it_at_once_and_creating_it_again_changes_nothing()
    {
        Assert.Equal(new ChangeReceipt("created", "Network", "prod", "node-a"), await _service.CreateAsync(Prod, updates: false, default));
        Network created = View.Find("prod", _node.Self.Id);
        Assert.Equal(_node.Self.Id, created.Creator);

        Assert.Equal("unchanged", (await _service.CreateAsync(Prod, updates: false, default)).Verb);
        Assert.Equal(created.Uid, View.Find("prod", _node.Self.Id).Uid);
    }

    [Fact]
    public async Task The_hint_for_a_missing_gateway_has_a_free_subnet()
    {
        await _service.CreateAsync(Prod with { GatewayIp = "10.250.0.1" }, updates: false, default);
        CreateNetworkRequest request = new() { Name = "lab" };

        RefusedException refusal = await Assert.ThrowsAsync<RefusedException>(() => _service.CreateAsync(request, updates: false, default));
        Assert.Equal("kctl create network lab --gateway-ip 10.250.1.1/24", refusal.Problem.Next);
    }

    [Fact]
    public async Task A_network_created_anew_is_another_one()
    {
        await _service.CreateAsync(Prod, updates: false, default);
        NetworkUid first = View.Find("prod", _node.Self.Id).Uid;
        Assert.Equal("deleted", (await _service.DeleteAsync(" prod ", null, default)).Verb);
        Assert.Empty(View.Networks);

        await _service.CreateAsync(Prod, updates: false, default);

        Assert.NotEqual(first, View.Find("prod", _node.Self.Id).Uid);
    }

    [Fact]
    public async Task Behaviours_79_96_and_107_a_refused_deletion_leaves_no_trace()
    {
        await _service.CreateAsync(Prod, updates: false, default);
        ulong before = Digest;

        await RefusedAsync(ErrorCode.InvalidArgument, "default", () => _service.DeleteAsync("default", null, default));
        await RefusedAsync(ErrorCode.NotFound, "absent", () => _service.DeleteAsync("absent", null, default));
        await RefusedAsync(ErrorCode.NotFound, "node-x", () => _service.DeleteAsync("prod", "node-x", default));

        Assert.Equal(before, Digest);
    }

    [Fact]
    public async Task Behaviours_89_to_92_and_107_a_refused_creation_leaves_no_trace()
    {
        await _service.CreateAsync(Prod, updates: false, default);
        await _service.CreateAsync(Prod with { Name = "overlay", GatewayIp = "10.89.0.1" }, updates: false, default);
        ulong before = Digest;

        await RefusedAsync(ErrorCode.AlreadyExists, "VNI 13959", () => Create("overlay0", "10.90.0.1"), "'overlay0'", "'overlay'");
        await RefusedAsync(ErrorCode.FailedPrecondition, "10.88.0.0/25", () => Create("other", "10.88.0.9", "255.255.255.128"), "10.88.0.0/24", "'prod'");
        await RefusedAsync(ErrorCode.InvalidArgument, "immutable", () => Create("prod", "10.88.0.2"), "gatewayIp: 10.88.0.1 -> 10.88.0.2");
        await RefusedAsync(ErrorCode.InvalidArgument, "only in case", () => Create("Prod", "10.88.0.1"));
        await RefusedAsync(ErrorCode.NotFound, "node-x", () => _service.CreateAsync(Prod with { TargetNode = "node-x" }, updates: false, default));

        Assert.Equal(before, Digest);

        Task<ChangeReceipt> Create(string name, string gateway, string? mask = null) =>
            _service.CreateAsync(Prod with { Name = name, GatewayIp = gateway, InternalNetmask = mask }, updates: false, default);
    }

    [Fact]
    public async Task An_overlay_can_be_on_some_nodes_only()
    {
        var other = new NodeId(77);
        await _node.Cluster.PutAsync([FactCodec.Publish(TestFacts.Created(_node.Self.Id, "prod", 1, 5, TestFacts.Overlay() with { Nodes = NodeSelection.OnlyOn(other) }))], default);
        await _node.Catalog.Current.WhenAsync(s => s.View.Networks.ContainsKey("prod"), default).WaitAsync(Until.Timeout);

        // Without a target, the network stays where it is. With one, it also becomes present there.
        Assert.Equal("unchanged", (await _service.CreateAsync(Prod, updates: false, default)).Verb);
        Assert.False(View.Find("prod", _node.Self.Id).Spec.Nodes.Contains(_node.Self.Id));
        ChangeReceipt joined = await _service.CreateAsync(Prod with { TargetNode = "node-a" }, updates: false, default);
        Assert.Equal(("updated", "nodes", "node-a"), (joined.Verb, Assert.Single(joined.Changes!.Value), joined.Node));
        Assert.True(View.Find("prod", _node.Self.Id).Spec.Nodes.Contains(_node.Self.Id));
        Assert.Equal(new NetworkUid(5), View.Find("prod", _node.Self.Id).Uid);

        // No other node is left in this cluster, so the last one takes the network along.
        Assert.Equal("deleted", (await _service.DeleteAsync("prod", "node-a", default)).Verb);
        Assert.Empty(View.Networks);
    }

    [Fact]
    public void Nodes_join_and_leave_a_network()
    {
        NodeId a = new(1), b = new(2);
        Assert.True(NodeSelection.All.Contains(a));
        NodeSelection without = NodeSelection.All.Except(a)!;
        Assert.Equal((false, true), (without.Contains(a), without.Contains(b)));
        Assert.Equal(NodeSelection.All, without.With(a));
        NodeSelection only = NodeSelection.OnlyOn(a);
        Assert.Equal((true, false, true), (only.Contains(a), only.Contains(b), only.With(b).Contains(b)));
        Assert.Null(only.Except(a));
        Assert.Equal(NodeSelection.OnlyOn(b), only.With(b).Except(a));
    }

    [Fact]
    public async Task What_guests_do_not_depend_on_can_change()
    {
        await _service.CreateAsync(Prod, updates: false, default);
        NetworkUid uid = View.Find("prod", _node.Self.Id).Uid;
        CreateNetworkRequest changed = Prod with { NoOutboundNat = true, Dhcp = true };
        await RefusedAsync(ErrorCode.InvalidArgument, "another specification", () => _service.CreateAsync(changed, updates: false, default), "kctl apply");
        await RefusedAsync(ErrorCode.InvalidArgument, "immutable", () => _service.CreateAsync(changed with { GatewayIp = "10.88.0.9" }, updates: true, default), "gatewayIp", "choose another name");

        Assert.Equal("would update", (await _service.TryAsync([changed], updates: true, default))[0].Verb);
        ChangeReceipt receipt = await _service.CreateAsync(changed, updates: true, default);
        Assert.Equal(("updated", "enableOutboundNat, dhcp"), (receipt.Verb, string.Join(", ", receipt.Changes!.Value)));
        Network now = View.Find("prod", _node.Self.Id);
        Assert.Equal((uid, false, true), (now.Uid, now.Spec.OutboundNat, now.Spec.Dhcp));
        Assert.Equal("unchanged", (await _service.CreateAsync(changed, updates: true, default)).Verb);
    }

    [Fact]
    public async Task Ports_that_are_published_at_the_same_time_are_all_kept()
    {
        await _service.CreateAsync(Prod, updates: false, default);
        await Task.WhenAll(Enumerable.Range(181, 8).Select(port => _service.ChangeAsync("prod", null, new ChangeNetworkRequest { Publish = [$"{port}:web:80"] }, default)));
        Assert.Equal(Enumerable.Range(181, 8), View.Find("prod", _node.Self.Id).Spec.Ports.Rules.Select(r => r.Port));

        ChangeNetworkRequest change = new() { Publish = ["182:web:80", "190:dns:53/udp"], Unpublish = ["181:web:80/tcp", "199:web:80"] };
        ChangeReceipt receipt = await _service.ChangeAsync("prod", null, change, default);
        Assert.Equal(("updated", "publish"), (receipt.Verb, Assert.Single(receipt.Changes!.Value)));
        Assert.Equal([182, 183, 184, 185, 186, 187, 188, 190], View.Find("prod", _node.Self.Id).Spec.Ports.Rules.Select(r => r.Port));
        Assert.Equal("unchanged", (await _service.ChangeAsync("prod", null, change, default)).Verb);

        // A node of the network that has left the cluster does not matter.
        Assert.Equal("unchanged", (await _service.ChangeAsync("prod", "gone", change, default)).Verb);
        await RefusedAsync(ErrorCode.NotFound, "absent", () => _service.ChangeAsync("absent", null, change, default));
        await RefusedAsync(ErrorCode.InvalidArgument, "default", () => _service.ChangeAsync("default", null, change, default));
    }

    [Fact]
    public async Task Settings_and_ports_that_are_changed_at_the_same_time_are_all_kept()
    {
        await _service.CreateAsync(Prod, updates: false, default);
        await Task.WhenAll(
            ChangeAsync(new ChangeNetworkRequest { Dhcp = true }),
            ChangeAsync(new ChangeNetworkRequest { EnableOutboundNat = false, Adopt = "off" }),
            ChangeAsync(new ChangeNetworkRequest { Publish = ["443:web:443"] }),
            ChangeAsync(new ChangeNetworkRequest { Ipv6Prefix = "2001:db8:5:1::/64" }));
        NetworkSpec now = View.Find("prod", _node.Self.Id).Spec;
        Assert.Equal((true, false, Adoption.Off, "443:web:443/tcp", IPAddress.Parse("2001:db8:5:1::")), (now.Dhcp, now.OutboundNat, now.Adoption, now.Ports.Text, now.Prefix6));

        Assert.Equal("ipv6", Assert.Single((await ChangeAsync(new ChangeNetworkRequest { Ipv6 = false })).Changes!.Value));
        Assert.Equal("unchanged", (await ChangeAsync(new ChangeNetworkRequest { Dhcp = true })).Verb);
        await RefusedAsync(ErrorCode.InvalidArgument, "adopt must be", () => ChangeAsync(new ChangeNetworkRequest { Adopt = "some" }));

        Task<ChangeReceipt> ChangeAsync(ChangeNetworkRequest change) => _service.ChangeAsync("prod", null, change, default);
    }

    [Fact]
    public async Task Networks_of_one_file_are_checked_against_each_other()
    {
        CreateNetworkRequest second = Prod with { Name = "web", GatewayIp = "10.89.0.1" };
        Assert.Equal(["would create", "would create"], (await _service.TryAsync([Prod, second], updates: true, default)).Select(r => r.Verb));
        await RefusedAsync(ErrorCode.FailedPrecondition, "overlaps", () => _service.TryAsync([Prod, second with { GatewayIp = "10.88.0.1" }], updates: true, default), "'prod'");
        Assert.Empty(View.Networks);
    }

    [Fact]
    public async Task A_disabled_node_makes_no_overlay()
    {
        using NetworkService disabled = _node.Networks(vxlanDisabled: true);

        await RefusedAsync(ErrorCode.FailedPrecondition, "VXLAN is disabled on node node-a", () => disabled.CreateAsync(Prod, updates: false, default));
    }

    [Fact]
    public async Task A_network_in_use_is_not_deleted_and_its_users_are_named()
    {
        await _service.CreateAsync(Prod, updates: false, default);
        UInt128 network = View.Find("prod", _node.Self.Id).Uid.Value;
        NicFact nic = TestFacts.NicFact(5, network, "web-01", 1, "10.88.0.2");
        await _node.Cluster.PutAsync([new LocalWrite(FactKeys.Nic(new AttachmentId(5)), (ushort)FactKind.Nic, FactCodec.Encode(nic))], default);
        await _node.Catalog.Current.WhenAsync(s => s.View.Nics.Any(), default).WaitAsync(Until.Timeout);

        await RefusedAsync(ErrorCode.FailedPrecondition, "in use", () => _service.DeleteAsync("prod", null, default), "NIC web-01 on node node-a");
    }

    [Fact]
    public async Task The_default_of_the_cluster_is_for_overlays_created_after_it_that_do_not_choose()
    {
        await _service.CreateAsync(Prod, updates: false, default);
        Assert.Equal(new ChangeReceipt("unchanged", "DefaultEncryption", "none", "node-a"), await SetAsync("none"));
        Assert.Empty(View.Settings);
        Assert.Equal(new ChangeReceipt("set", "DefaultEncryption", "wireguard", "node-a"), await SetAsync(" WireGuard "));
        Assert.Equal("wireguard", View.DefaultEncryption);

        await _service.CreateAsync(Prod with { Name = "left-open", GatewayIp = "10.89.0.1" }, updates: false, default);
        await _service.CreateAsync(Prod with { Name = "chosen", GatewayIp = "10.90.0.1", Encryption = "none" }, updates: false, default);
        await _service.CreateAsync(new CreateNetworkRequest { Name = "lan", GatewayIp = "10.91.0.1" }, updates: false, default);

        Assert.Equal(["chosen none", "left-open wireguard", "prod none"], View.Networks.Values.Select(n => $"{n.Name} {n.Spec.EncryptionName}"));
        Assert.Equal("none", View.Find("lan", _node.Self.Id).Spec.EncryptionName);

        // Creating a network again returns the existing one, even if the default of the cluster has changed.
        Assert.Equal("unchanged", (await _service.CreateAsync(Prod, updates: false, default)).Verb);
        await SetAsync("none");
        Assert.Equal("unchanged", (await _service.CreateAsync(Prod with { Name = "left-open", GatewayIp = "10.89.0.1" }, updates: false, default)).Verb);
        await RefusedAsync(ErrorCode.InvalidArgument, "another specification", () => _service.CreateAsync(Prod with { Encryption = "wireguard" }, updates: false, default), "encryption: none -> wireguard");
    }

    [Fact]
    public async Task A_default_that_cannot_be_is_refused_and_one_of_a_newer_version_never_becomes_none()
    {
        await RefusedAsync(ErrorCode.InvalidArgument, "none, wireguard", () => SetAsync("ipsec"), "ipsec");
        await RefusedAsync(ErrorCode.InvalidArgument, "no setting", () => SetAsync(null));
        var newer = new SettingFact(SettingFact.Encryption, "macsec", new ClaimStamp(9, _node.Self.Id, 0));
        await _node.Cluster.PutAsync([new LocalWrite(FactKeys.Setting(newer.Name), (ushort)FactKind.Setting, FactCodec.Encode(newer))], default);
        await _node.Catalog.Current.WhenAsync(s => !s.View.Settings.IsEmpty, default).WaitAsync(Until.Timeout);

        await RefusedAsync(ErrorCode.FailedPrecondition, "macsec", () => _service.CreateAsync(Prod, updates: false, default));
        Assert.Equal("created", (await _service.CreateAsync(Prod with { Encryption = "wireguard" }, updates: false, default)).Verb);
    }

    [Fact]
    public async Task Two_creations_of_one_name_at_once_are_one_creation()
    {
        ChangeReceipt[] receipts = await Task.WhenAll(Enumerable.Range(0, 8).Select(_ => _service.CreateAsync(Prod, updates: false, default)));

        Assert.Single(receipts, r => r.Verb == "created");
        Assert.Equal(7, receipts.Count(r => r.Verb == "unchanged"));
    }

    [Fact]
    public async Task A_network_over_the_address_of_a_tunnel_is_refused()
    {
        var host = new NodeFact("node-a", IPAddress.Parse("10.88.0.77"), false, "0.1.0", 1500, "eth0", false);
        await _node.Cluster.PutAsync([new LocalWrite(FactKeys.Node, (ushort)FactKind.Node, FactCodec.Encode(host))], default);
        await _node.Catalog.Current.WhenAsync(s => s.View.Nodes.Count == 1, default).WaitAsync(Until.Timeout);

        await RefusedAsync(ErrorCode.FailedPrecondition, "10.88.0.77/32", () => _service.CreateAsync(Prod, updates: false, default), "10.88.0.0/24", "node-a");
    }

    public async ValueTask DisposeAsync()
    {
        _service.Dispose();
        await _node.DisposeAsync();
    }

    [Fact]
    public async Task A_newcomer_that_has_heard_nobody_does_not_guess_whether_its_cluster_encrypts()
    {
        _node.RememberContact("192.0.2.9:7946");
        var time = new SteppedTime();
        using NetworkService service = _node.Networks(vxlanDisabled: false, time);
        Task<ChangeReceipt> asked = service.CreateAsync(Prod, updates: false, default);
        Assert.False(asked.IsCompleted);

        time.Advance(TimeSpan.FromSeconds(10));

        await RefusedAsync(ErrorCode.Unavailable, "--encryption wireguard", () => asked);
        Assert.Empty(View.Networks);
        Assert.Equal("created", (await service.CreateAsync(Prod with { Encryption = "none" }, updates: false, default)).Verb);
        Assert.Equal("unchanged", (await service.CreateAsync(Prod, updates: false, default)).Verb);
    }

    [Fact]
    public void The_settings_of_the_cluster_are_known_after_agreeing_with_a_node_or_if_no_other_node_is_alive()
    {
        static bool Heard(CatalogEntry[] held, Member[] members, bool hasContacts = true, bool hasAgreed = false)
        {
            CatalogSnapshot now = TestFacts.Snapshot(held, members);
            return NetworkService.HasHeardTheOthers(now with { Gossip = now.Gossip with { HasAgreed = hasAgreed } }, TestFacts.A, hasContacts);
        }

        CatalogEntry[] own = [TestFacts.Node(TestFacts.A)], both = [TestFacts.Node(TestFacts.A), TestFacts.Node(TestFacts.B)];
        Member[] alone = [TestFacts.Member(TestFacts.A)], two = [TestFacts.Member(TestFacts.A), TestFacts.Member(TestFacts.B)], lost = [TestFacts.Member(TestFacts.A), TestFacts.Member(TestFacts.B, MemberStatus.Dead)];
        Assert.True(Heard(own, alone, hasContacts: false));
        Assert.False(Heard(own, alone));
        Assert.False(Heard(own, two));

        // A live node may still be sending its facts.
        Assert.False(Heard(both, two));
        Assert.True(Heard(both, two, hasAgreed: true));

        // The last live node of a cluster must not wait for the dead ones.
        Assert.True(Heard(both, alone));
        Assert.True(Heard(both, lost));
    }

    [Fact]
    public async Task The_path_MTU_limits_larger_cards_until_it_is_turned_off()
    {
        Assert.Equal("unchanged", (await MtuAsync("off")).Verb);
        await RefusedAsync(ErrorCode.InvalidArgument, "from 686", () => MtuAsync("142"));
        await RefusedAsync(
            ErrorCode.InvalidArgument, "two settings", () => _service.SetAsync(new ClusterSettingsRequest { Encryption = "none", PathMtu = "1420" }, default));

        Assert.Equal(new ChangeReceipt("set", "PathMtu", "1420", "node-a"), await MtuAsync(" 1420 "));
        Assert.Equal((1420, 1400), (PathMtu.Limit(9000, View), PathMtu.Limit(1400, View)));
        await MtuAsync("off");
        Assert.Equal(9000, PathMtu.Limit(9000, View));

        Task<ChangeReceipt> MtuAsync(string bytes) => _service.SetAsync(new ClusterSettingsRequest { PathMtu = bytes }, default);
    }

    [Fact]
    public async Task The_range_of_the_nodes_addresses_can_be_chosen_unless_it_is_in_use()
    {
        await _service.CreateAsync(Prod, updates: false, default);
        Assert.Equal(new ChangeReceipt("unchanged", "TransitRange", "198.19.192.0/18", "node-a"), await RangeAsync("198.19.192.0/18"));
        await RefusedAsync(ErrorCode.FailedPrecondition, "network 'prod'", () => RangeAsync("10.88.0.0/18"), "kctl cluster set transit-range 198.19.192.0/18");
        await RefusedAsync(ErrorCode.FailedPrecondition, "encrypted", () => RangeAsync("100.127.192.0/18"));
        await RefusedAsync(ErrorCode.InvalidArgument, "/18", () => RangeAsync("172.30.0.0/16"));
        await RefusedAsync(ErrorCode.InvalidArgument, "two settings", () => _service.SetAsync(new ClusterSettingsRequest { Encryption = "none", TransitRange = "172.30.0.0/18" }, default));

        // The request may contain any address of the range, like the gateway of a network.
        Assert.Equal(new ChangeReceipt("set", "TransitRange", "172.30.0.0/18", "node-a"), await RangeAsync(" 172.30.1.1/18 "));
        Assert.Equal(IPNetwork.Parse("172.30.0.0/18"), View.TransitRange);
        await RefusedAsync(ErrorCode.FailedPrecondition, "routing between hosts", () => _service.CreateAsync(Prod with { Name = "later", GatewayIp = "172.30.2.1" }, updates: false, default));

        Task<ChangeReceipt> RangeAsync(string range) => _service.SetAsync(new ClusterSettingsRequest { TransitRange = range }, default);
    }

    [Fact]
    public async Task Another_range_is_chosen_only_in_place_of_one_that_was_chosen_automatically()
    {
        await _service.CreateAsync(Prod with { GatewayIp = "198.19.128.1" }, updates: false, default);
        IPNetwork taken = IPNetwork.Parse("198.19.64.0/18");
        Assert.True(await _service.LeaveTransitRangeAsync(View.TransitRange!.Value, r => r == taken, default));
        Assert.Equal(IPNetwork.Parse("198.19.0.0/18"), View.TransitRange);
        Assert.False(await _service.LeaveTransitRangeAsync(View.TransitRange!.Value, _ => true, default));

        await _service.SetAsync(new ClusterSettingsRequest { TransitRange = "172.30.0.0/18" }, default);
        Assert.False(await _service.LeaveTransitRangeAsync(View.TransitRange!.Value, _ => false, default));
        Assert.Equal(IPNetwork.Parse("172.30.0.0/18"), View.TransitRange);
    }

    [Fact]
    public async Task A_second_creation_does_not_isolate_a_network()
    {
        CreateNetworkRequest isolated = Prod with { Isolated = true };
        Assert.Equal("created", (await _service.CreateAsync(Prod, updates: false, default)).Verb);
        await RefusedAsync(ErrorCode.InvalidArgument, "isolated: false -> true", () => _service.CreateAsync(isolated, updates: false, default));
    }

    [Fact]
    public async Task A_port_of_the_hosts_leads_to_one_guest_only()
    {
        await _node.Cluster.PutAsync(
            [new LocalWrite(FactKeys.Node, (ushort)FactKind.Node, FactCodec.Encode(
                new NodeFact("node-a", IPAddress.Loopback, false, "0.1.0", 1500, "lo", true)))],
            default);
        await _node.Catalog.Current.WhenAsync(s => s.View.Nodes.Count > 0, default).WaitAsync(Until.Timeout);
        await _service.CreateAsync(new CreateNetworkRequest { Name = "lan", GatewayIp = "10.99.0.1", Publish = ["8080:web:80"] }, updates: false, default);
        await _service.CreateAsync(Prod, updates: false, default);

        await RefusedAsync(
            ErrorCode.AlreadyExists,
            "port 8080/tcp of 127.0.0.1 is forwarded by network 'lan'",
            () => PublishAsync("8080:web-01:80"),
            "kctl publish 8081:web-01:80/tcp --network prod");
        using TcpListener program = new(IPAddress.Loopback, 0);
        program.Start();
        int taken = ((IPEndPoint)program.LocalEndpoint).Port;
        await RefusedAsync(ErrorCode.FailedPrecondition, $"port {taken}/tcp of 127.0.0.1 is in use by", () => PublishAsync($"{taken}:web-01:80"), $"(process {Environment.ProcessId})", "kctl publish ");
        await RefusedAsync(ErrorCode.NotFound, "node-x", () => PublishAsync("node-x:443:web-01:443"));
        await RefusedAsync(
            ErrorCode.InvalidArgument,
            "an isolated network forwards no ports",
            () => _service.CreateAsync(Prod with { Isolated = true, Publish = ["443:web-01:443"] }, updates: true, default));

        ChangeReceipt receipt = await PublishAsync("node-a:443:web-01:443", "53:dns:53/udp");
        Assert.Equal(("updated", "publish", null), (receipt.Verb, Assert.Single(receipt.Changes!.Value), receipt.Warnings));

        // The id of a node means the same as its name.
        Assert.Equal("unchanged", (await PublishAsync("node-a:443:web-01:443", $"{_node.Self.Id}:443:web-01:443", "53:dns:53/udp")).Verb);
        await RefusedAsync(
            ErrorCode.AlreadyExists, "port 443/tcp is forwarded twice", () => PublishAsync("node-a:443:web-01:443", $"{_node.Self.Id}:443:web-02:443"));
        await RefusedAsync(ErrorCode.AlreadyExists, "'prod'", () => _service.CreateAsync(new CreateNetworkRequest { Name = "b", GatewayIp = "10.98.0.1", Publish = ["443:web:80"] }, updates: false, default), "kctl create network b");

        Task<ChangeReceipt> PublishAsync(params string[] rules) => _service.CreateAsync(Prod with { Publish = [.. rules] }, updates: true, default);
    }

    private Task<ChangeReceipt> SetAsync(string? encryption) => _service.SetAsync(new ClusterSettingsRequest { Encryption = encryption }, default);

    private static async Task RefusedAsync(ErrorCode code, string text, Func<Task> call, params string[] more)
    {
        Problem problem = (await Assert.ThrowsAsync<RefusedException>(call)).Problem;
        Assert.Equal(code, problem.Code);
        Assert.All([text, .. more], t => Assert.Contains(t, problem.Message + string.Join(' ', [.. problem.Details, problem.Next]), StringComparison.Ordinal));
    }
}
