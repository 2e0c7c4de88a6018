using System.Net;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Networks;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Gossip;
using Kcore.TestKit;

namespace Kcore.Daemon.Tests.Catalog.Networks;

/// <summary>The defaults, warnings and findings of networks on nodes with public addresses.</summary>
public sealed class PublicNetworkTests : IAsyncLifetime
{
    private const string Rented = "198.51.100.10";

    private static readonly CreateNetworkRequest _prod = new() { Name = "prod", Type = "vxlan", GatewayIp = "10.88.0.1" };
    private static readonly Exposure _exposed = new(["eth0"], TrustsAdvertised: false);

    private readonly LoneNode _node = new();
    private NetworkService _service = null!;

    private CatalogSnapshot Now => _node.Catalog.Current.Current;

    private NetworkSpec Spec => Now.View.Networks["prod"].Spec;

    public async ValueTask InitializeAsync()
    {
        await _node.StartAsync();
        _service = _node.Networks(vxlanDisabled: false);
    }

    [Fact]
    public async Task A_new_network_on_a_public_address_is_encrypted_and_closed_and_the_answer_says_why()
    {
        await PutAsync(NodeAt(Rented, _exposed));
        ChangeReceipt receipt = await _service.CreateAsync(_prod, updates: false, default);

        Assert.Equal((Encryption.Wireguard, PublicAccess.Closed), (Spec.Encryption, Spec.PublicAccess));
        Assert.Contains(
            $"is encrypted with WireGuard, because node node-a has the public address {Rented}",
            Assert.Single(receipt.Warnings!.Value),
            StringComparison.Ordinal);
        Assert.Empty(PublicNetworks.FindingsOf(Now));
    }

    [Fact]
    public async Task A_routed_network_is_closed_but_never_called_encrypted()
    {
        await PutAsync(NodeAt(Rented, _exposed));
        CreateNetworkRequest request = new() { Name = "prod", Type = "routed", PodCidr = "10.244.0.0/16" };

        Assert.Null((await _service.CreateAsync(request, updates: false, default)).Warnings);
        Assert.Equal((Encryption.None, PublicAccess.Closed), (Spec.Encryption, Spec.PublicAccess));
    }

    [Theory]
    [InlineData("10.0.1.2", false)]
    [InlineData(Rented, true)]
    public async Task A_private_or_trusted_address_needs_no_encryption(string address, bool isTrusted)
    {
        await PutAsync(NodeAt(address, _exposed with { TrustsAdvertised = isTrusted }));

        Assert.Null((await _service.CreateAsync(_prod, updates: false, default)).Warnings);
        Assert.Equal((Encryption.None, PublicAccess.Closed), (Spec.Encryption, Spec.PublicAccess));
    }

    [Theory]
    [InlineData("none")]
    [InlineData("wireguard")]
    public async Task The_setting_of_the_cluster_is_stored_and_wins_over_the_addresses(string chosen)
    {
        await PutAsync(NodeAt(Rented, _exposed));
        Assert.Equal("set", (await _service.SetAsync(new ClusterSettingsRequest { Encryption = chosen }, default)).Verb);
        await _service.CreateAsync(_prod, updates: false, default);

        Assert.Equal((chosen, chosen), (Now.View.ChosenEncryption, Spec.EncryptionName));
    }

    [Fact]
    public async Task A_network_of_a_version_without_public_access_is_closed_until_the_user_opens_it()
    {
        await PutAsync(NodeAt(Rented, _exposed));
        await PutAsync(TestFacts.Created(_node.Self.Id, "prod", 1, 1));

        Assert.Equal("unchanged", (await _service.CreateAsync(_prod, updates: false, default)).Verb);
        Assert.Equal("unchanged", (await _service.CreateAsync(_prod with { PublicAccess = false }, updates: false, default)).Verb);
        Assert.Equal(PublicAccess.Unset, Spec.PublicAccess);
        Assert.False(Spec.AllowsPublicAccess);
        Assert.Empty(PublicNetworks.FindingsOf(Now));

        await _service.ChangeAsync("prod", null, new ChangeNetworkRequest { PublicAccess = true }, default);
        Assert.True(Spec.AllowsPublicAccess);
    }

    [Fact]
    public async Task A_closed_network_with_a_routed_prefix_names_the_setting_also_on_a_private_NIC()
    {
        await PutAsync(NodeAt("10.0.1.2", Exposure.None));
        ChangeReceipt receipt = await _service.CreateAsync(_prod with { Ipv6Prefix = "2001:db8:5:1::/64" }, updates: false, default);

        Assert.Contains("--public-access opens all ports", Assert.Single(receipt.Warnings!.Value), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("vxlan")]
    [InlineData("routed")]
    public async Task Only_an_explicit_none_is_a_choice_of_clear_text_and_it_survives_other_changes(string type)
    {
        CreateNetworkRequest request = type == "vxlan" ? _prod : new() { Name = "prod", Type = type, PodCidr = "10.244.0.0/16" };
        await PutAsync(NodeAt("10.0.1.2", Exposure.None));
        await _service.CreateAsync(request, updates: false, default);
        await _service.ChangeAsync("prod", null, new ChangeNetworkRequest { PublicAccess = true }, default);
        await _service.CreateAsync(NetworkService.RequestOf("prod", Spec, null, Now) with { PublicAccess = null }, updates: true, default);
        Assert.False(Spec.IsClearTextChosen);

        await _service.CreateAsync(request with { Encryption = " None" }, updates: false, default);
        Assert.Equal("unchanged", (await _service.CreateAsync(request, updates: true, default)).Verb);
        await _service.ChangeAsync("prod", null, new ChangeNetworkRequest { PublicAccess = true }, default);
        Assert.True(Spec.IsClearTextChosen);
    }

    [Fact]
    public async Task A_network_that_the_user_has_opened_has_no_finding_and_stays_open_in_its_manifest()
    {
        await PutAsync(NodeAt(Rented, _exposed));
        await _service.CreateAsync(_prod with { PublicAccess = true }, updates: false, default);
        await _service.ChangeAsync("prod", null, new ChangeNetworkRequest { Dhcp = true }, default);

        Assert.Empty(PublicNetworks.FindingsOf(Now));
        Assert.True(NetworkService.RequestOf("prod", Spec, null, Now).PublicAccess);

        await _service.CreateAsync(_prod, updates: true, default);
        Assert.Equal(PublicAccess.Closed, Spec.PublicAccess);
    }

    [Theory]
    [InlineData("nat", false)]
    [InlineData("vxlan", true)]
    public async Task A_network_that_no_route_reaches_refuses_public_access(string type, bool isIsolated)
    {
        CreateNetworkRequest request = _prod with { Type = type, Isolated = isIsolated, PublicAccess = true };

        RefusedException refusal = await Assert.ThrowsAsync<RefusedException>(() => _service.CreateAsync(request, updates: false, default));
        Assert.Contains("takes public-access", refusal.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void Chosen_clear_text_between_public_addresses_has_a_finding_with_the_command_that_encrypts_it()
    {
        NetworkSpec chosen = TestFacts.Overlay() with { IsClearTextChosen = true };

        Assert.Equal(["kctl set network prod --encryption wireguard"], Commands(chosen, "203.0.113.20"));
        Assert.Empty(Commands(chosen with { Encryption = Encryption.Wireguard }, "203.0.113.20"));
        Assert.Single(Commands(chosen with { Nodes = NodeSelection.OnlyOn(TestFacts.B) }, "203.0.113.20"));
        Assert.Empty(Commands(chosen with { Nodes = NodeSelection.OnlyOn(TestFacts.A) }, "203.0.113.20"));
        Assert.Equal(["kctl set cluster --mesh on"], Commands(chosen with { NodePrefix = 26 }, "203.0.113.20"));
        Assert.Empty(Commands(chosen, "10.0.1.3"));

        static IEnumerable<string?> Commands(NetworkSpec spec, string second)
        {
            CatalogEntry claim = TestFacts.Claim(TestFacts.Created(TestFacts.A, "prod", 1, 1, spec));
            CatalogSnapshot now = TestFacts.Snapshot([TestFacts.Node(TestFacts.A, vtep: "10.0.1.2"), TestFacts.Node(TestFacts.B, vtep: second), claim]);
            return PublicNetworks.FindingsOf(now).Select(finding => finding.Next?.Command);
        }
    }

    public async ValueTask DisposeAsync()
    {
        _service.Dispose();
        await _node.DisposeAsync();
    }

    private static NodeFact NodeAt(string address, Exposure exposure) =>
        new("node-a", IPAddress.Parse(address), false, "0.4.0", 1500, "eth0", false) { Level = FeatureLevel.Current, Exposure = exposure };

    private async Task PutAsync(object fact)
    {
        LocalWrite write = FactCodec.Publish(fact);
        await _node.Cluster.PutAsync([write], default);
        await _node.Catalog.Current.WhenAsync(s => fact is NodeFact ? s.View.Nodes.Count == 1 : s.View.Networks.Count == 1, default)
            .WaitAsync(Until.Timeout);
    }
}
