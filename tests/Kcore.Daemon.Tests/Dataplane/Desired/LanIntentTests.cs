using System.Collections.Immutable;
using System.Net;
using Kcore.Daemon.Attachments;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Networks;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Dataplane.HostNics;
using Kcore.Daemon.Dataplane.Hosts;
using static Kcore.Daemon.Tests.Catalog.TestFacts;

namespace Kcore.Daemon.Tests.Dataplane.Desired;

/// <summary>Which device of the host a bridge network uses.</summary>
public sealed class LanIntentTests
{
    private static readonly LocalNode Self = new(A, "node-a", VxlanDisabled: true, "0.1.0");
    private static readonly Underlay Underlay = new(new AdvertisedAddress.Chosen(IPAddress.Parse("10.9.0.10"), "eth9", "a test"), 1500);
    private static readonly NetworkSpec Lan = Overlay("192.168.7.1") with { Type = NetworkType.Bridge, OutboundNat = false, AllNodes = true };
    private static readonly HostInterface Spare = Card("eth1", "AA");
    private static readonly HostInterface Cluster = With(Card("eth9", "99"), "10.9.0.10");
    private static readonly HostInterface[] OnCard = [Cluster, Spare, With(Card("eth0", "00"), "192.168.7.10")];
    private static readonly HostInterface[] OnBridge =
        [Cluster, Spare, Card("eth0", "00") with { Master = "br0" }, With(new("br0", InterfaceKind.Bridge, true, []), "192.168.7.10")];

    [Fact]
    public void The_card_of_the_host_is_not_taken_and_its_bridge_is_used()
    {
        Assert.True(Build(OnCard, Lan)[0] is { IsWaiting: true, Conflict: not null, Connection.Uplink: "eth0" });
        Assert.True(Build(OnBridge, Lan)[0] is { Conflict: null, IsOnHostBridge: true, Bridge: "br0" });
        Assert.True(Build(OnBridge, Lan with { Uplink = "eth0" })[0] is { Conflict: null, IsOnHostBridge: true, Bridge: "br0" });
    }

    [Fact]
    public void A_node_can_name_another_card_and_a_witness_has_no_LAN()
    {
        NetworkSpec spec = Lan with { Uplink = "eth5", NodeUplinks = NodeUplinks.None.With(A, "eth1").With(B, "eth2") };

        Assert.True(Build(OnCard, spec)[0] is { Conflict: null, IsOnHostBridge: false, Uplink: "eth1", Bridge: "kbr-n0" });
        Assert.Empty(Build(Self with { IsWitness = true }, OnCard, [spec]));
    }

    [Theory]
    [InlineData(null, "no address in 192.168.7.0/24")]
    [InlineData("eth5", "no NIC or bridge eth5")]
    public void A_host_without_the_LAN_says_how_to_name_a_card(string? uplink, string cause)
    {
        LocalNetworkIntent lan = Build([Cluster, Spare], Lan with { Uplink = uplink })[0];

        Assert.False(lan.IsWaiting);
        Assert.Matches($"{cause}.*kctl set network n0 --uplink DEVICE --target-node node-a", lan.Conflict);
    }

    [Theory]
    [InlineData("eth1", true, "kbr-n0")]
    [InlineData("eth1", false, "kbr-n0")]
    [InlineData("eth0", true, "br0")]
    [InlineData("eth0", false, "br0")]
    public void A_VLAN_beside_a_trunk_is_on_the_bridge_of_the_card(string card, bool allNodes, string carrier)
    {
        NetworkSpec trunk = card == "eth0" ? Lan : Lan with { Uplink = card }, vlan = Lan with { Uplink = card, VlanId = 20, AllNodes = allNodes };

        Assert.True(Build(OnBridge, trunk, vlan)[1] is { Conflict: null, Vlan: { } device } && device.Parent == carrier && device.Device == $"{carrier}.20");
    }

    [Fact]
    public void A_VLAN_uses_the_card_of_the_host_at_once() =>
        Assert.True(Build(OnCard, Lan with { Uplink = "eth0", VlanId = 20 })[0] is { Conflict: null, Vlan.Parent: "eth0" });

    [Fact]
    public void An_older_network_keeps_its_card() => Assert.Contains(
        "uplink of network 'n0'", Build(OnCard, Lan with { AllNodes = false, Uplink = "eth1" }, Lan with { Uplink = "eth1" })[1].Conflict,
        StringComparison.Ordinal);

    [Theory]
    [InlineData("enp4s0=AA", "enp4s0")]
    [InlineData("eth1=BB eth2=AA", "eth2")]
    [InlineData("eth1=BB", "eth1")]
    [InlineData("eth1=AA eth2=AA", "eth1")]
    [InlineData("eth2=BB", "eth1")]
    public void A_card_is_found_by_its_MAC_and_otherwise_by_its_name(string cards, string found)
    {
        NetworkSpec spec = Lan with { AllNodes = false, Uplink = "eth1" };
        ImmutableArray<HostInterface> later = [.. cards.Split(' ').Select(c => Card(c.Split('=')[0], c.Split('=')[1]))];
        CardMemory? memory = CardRules.Choose(spec, A, Underlay, [Spare], null, isPatient: false).Memory;
        memory = CardRules.Choose(spec, A, Underlay, [], memory, isPatient: false).Memory;

        Assert.Equal(found, CardRules.Choose(spec, A, Underlay, later, memory, isPatient: false).Choice.Card);
        Assert.Equal("eth7", CardRules.Choose(spec with { Uplink = "eth7" }, A, Underlay, later, memory, isPatient: false).Choice.Card);
    }

    [Theory]
    [InlineData("eth0", true, "HostCard")]
    [InlineData("eth0", false, "SpareCard")]
    [InlineData(null, false, "HostCard")]
    public void A_card_that_waits_for_its_lease_is_not_taken(string? uplink, bool isPatient, string use)
    {
        NetworkSpec spec = Lan with { Uplink = uplink };
        CardMemory? memory = CardRules.Choose(spec, A, Underlay, [.. OnCard], null, isPatient).Memory;

        Assert.Equal(use, CardRules.Choose(spec, A, Underlay, [Cluster, Card("eth0", "00")], memory, isPatient).Choice.Device.Use.ToString());
    }

    [Fact]
    public void Guests_stay_on_the_bridge_of_a_host_that_has_lost_its_lease()
    {
        CardMemory? memory = CardRules.Choose(Lan, A, Underlay, [.. OnBridge], null, isPatient: false).Memory;
        ImmutableArray<HostInterface> bare = [Cluster, new("br0", InterfaceKind.Bridge, true, [])];

        Assert.Equal(new LanDevice("br0", LanDeviceUse.HostBridge), CardRules.Choose(Lan, A, Underlay, bare, memory, isPatient: false).Choice.Device);
    }

    [Fact]
    public void A_NIC_that_has_failed_over_wins_against_the_fact_of_its_dead_node()
    {
        CatalogSnapshot handedOver = Snapshot([Nic(A, NicFact(1, 7, "web-01", 1)), Nic(B, NicFact(1, 7, "web-01", 1)), Move(5, 7, begun: 8, handedOver: 9)]);
        CatalogSnapshot later = Snapshot([Nic(A, NicFact(1, 7, "web-01", 1)), Nic(B, NicFact(1, 7, "web-01", 1, lease: 9))]);

        Assert.Equal((B, B), (Assert.Single(handedOver.View.Nics).Node, Assert.Single(later.View.Nics).Node));
    }

    private static HostInterface Card(string name, string mac) => new(name, InterfaceKind.Link, true, []) { CardMac = mac };

    private static HostInterface With(HostInterface device, string address) =>
        device with { Addresses = [IPAddress.Parse(address)], Subnets = [Ipv4.Subnet(IPAddress.Parse(address), 24)] };

    private static ImmutableArray<LocalNetworkIntent> Build(HostInterface[] devices, params NetworkSpec[] specs) => Build(Self, devices, specs);

    /// <summary>The networks are called n0, n1 and so on. Their specifications pass through the codec.</summary>
    private static ImmutableArray<LocalNetworkIntent> Build(LocalNode self, HostInterface[] devices, NetworkSpec[] specs)
    {
        CatalogSnapshot now = Snapshot(
            specs.Select((spec, i) => Claim(Created(B, $"n{i}", (uint)i + 1, (uint)i + 1, spec) with { Home = spec.AllNodes ? null : A })));
        ImmutableDictionary<NetworkUid, UplinkChoice> uplinks =
            now.View.AllNetworks.ToImmutableDictionary(n => n.Uid, n => CardRules.Choose(n.Spec, A, Underlay, [.. devices], null, isPatient: false).Choice);
        AttachmentSet none = new(ImmutableSortedDictionary<AttachmentId, AttachmentRecord>.Empty);
        return new IntentBuilder().Next(self, Underlay, null, now, none, null, _ => null, HostObservations.None, uplinks).Locals;
    }
}
