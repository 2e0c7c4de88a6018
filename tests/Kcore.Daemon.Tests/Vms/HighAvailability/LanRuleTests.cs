using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Vms.HighAvailability;
using Kcore.Daemon.Vms.Records;
using Kcore.Gossip;
using static Kcore.Daemon.Tests.Catalog.TestFacts;

namespace Kcore.Daemon.Tests.Vms.HighAvailability;

/// <summary>The VM is on node A, and its replica on node B. It has two LANs and an overlay.</summary>
public sealed class LanRuleTests
{
    private const uint Lan = 1, Storage = 2, Private = 3;

    private static readonly AdvertisedFact Isolated = new(IsIsolated: true, IsLost: false), Lost = new(IsIsolated: true, IsLost: true);

    private readonly Dictionary<NodeId, AdvertisedFact> _advertised = [];
    private readonly LanRule _rule;
    private bool _isCut;
    private VmRecord _vm = VmSample.Record with
    {
        Phase = VmPhase.Ready,
        IsWanted = true,
        Nics = [new VmNic("private", null, null), new VmNic("lan", null, null), new VmNic("storage", null, null)],
        Protection = new VmProtection(B, 1),
    };

    private ProtectionFact _row = new(VmSample.Record.Id, "web-01", A, B, IsComplete: true, IsClaimed: false);
    private Member _peer = Member(B);

    public LanRuleTests() => _rule = new LanRule(A, _ => _isCut);

    [Fact]
    public void A_VM_follows_any_of_its_LANs_after_30_seconds()
    {
        Assert.Empty(At(0, (A, Storage)));
        Assert.Empty(At(29, (A, Storage)));

        LanMove move = Assert.Single(At(30, (A, Storage)));

        Assert.Equal((B, "network storage has failed on node node-a: no carrier"), (move.To.Id, move.Cause));
    }

    [Fact]
    public void A_VM_is_due_again_as_soon_as_its_migration_has_failed()
    {
        Assert.Empty(At(0, (A, Lan)));
        Assert.Single(At(30, (A, Lan)));
        _vm = _vm with { Phase = VmPhase.Leaving };
        Assert.Empty(At(31, (A, Lan)));
        _vm = _vm with { Phase = VmPhase.Ready };
        Assert.Single(At(35, (A, Lan)));
    }

    [Fact]
    public void A_switch_whose_ports_return_seconds_apart_moves_nothing()
    {
        Assert.Empty(At(0, (A, Lan)));
        Assert.Empty(At(1, (A, Lan), (B, Lan)));
        Assert.Empty(At(90, (A, Lan)));
        Assert.Empty(At(110, (A, Lan)));
        Assert.Empty(At(111));
        Assert.Empty(At(125, (A, Lan)));
    }

    [Fact]
    public void The_facts_of_a_silent_or_restarted_node_count_only_after_30_seconds()
    {
        _peer = Member(B, MemberStatus.Suspect);
        Stays((A, Lan));
        _peer = Member(B);
        Assert.Empty(At(100, (A, Lan)));
        _peer = _peer with { Epoch = 2 };
        Assert.Empty(At(130, (A, Lan)));
        Assert.Single(At(160, (A, Lan)));
    }

    [Theory]
    [InlineData(Lan)]
    [InlineData(Storage)]
    [InlineData(Private)]
    public void A_VM_stays_if_the_other_node_lacks_any_of_its_networks(uint network) => Stays((A, Lan), (B, network));

    [Fact]
    public void An_overlay_is_no_LAN() => Stays((A, Private));

    [Fact]
    public void A_NIC_whose_link_is_down_needs_no_LAN()
    {
        _vm = _vm with { Nics = _vm.Nics.SetItem(1, _vm.Nics[1].WithLink(isDown: true)) };
        Stays((A, Lan));
    }

    [Fact]
    public void A_VM_without_high_availability_stays()
    {
        _vm = _vm with { Protection = null };
        Stays((A, Lan));
    }

    [Fact]
    public void A_VM_waits_until_its_replica_is_complete()
    {
        _row = _row with { IsComplete = false };
        Stays((A, Lan));
        _row = _row with { IsComplete = true };
        Assert.Single(At(61, (A, Lan)));
    }

    [Fact]
    public void A_VM_does_not_wait_for_a_replica_behind_a_cut()
    {
        (_row, _isCut) = (_row with { IsComplete = false }, true);
        Assert.Empty(At(0, (A, Lan)));
        Assert.Single(At(30, (A, Lan)));
    }

    [Fact]
    public void The_outages_of_a_loose_cable_add_up()
    {
        int due = Enumerable.Range(0, 100).First(second => At(second, LooseCable(second, A)).Length > 0);

        Assert.Equal(60, due);
    }

    [Fact]
    public void A_VM_stays_if_both_cables_are_loose() =>
        Assert.Empty(Enumerable.Range(0, 600).SelectMany(second => At(second, [.. LooseCable(second, A), .. LooseCable(second + 10, B)])));

    [Fact]
    public void A_VM_leaves_a_node_that_has_lost_the_advertised_network_although_its_networks_are_ready()
    {
        _advertised[A] = Isolated;
        Stays();
        _advertised[A] = Lost;
        Assert.Equal("node node-a has lost the advertised network", Assert.Single(At(61)).Cause);

        // The verdict outlasts the repair.
        _advertised[A] = Lost with { IsIsolated = false };
        Assert.Empty(At(62));
    }

    [Theory]
    [InlineData(true, false)]
    [InlineData(false, true)]
    public void A_VM_stays_if_the_other_node_lacks_the_advertised_network_too(bool isIsolated, bool isLost)
    {
        (_advertised[A], _advertised[B]) = (Lost, new AdvertisedFact(isIsolated, isLost));
        Stays((A, Lan));
    }

    [Fact]
    public void The_rule_needs_no_polling_five_minutes_after_the_last_fault()
    {
        At(0);
        Assert.False(_rule.IsWatching);
        At(1, (A, Lan));
        At(301);
        Assert.True(_rule.IsWatching);
        At(302);
        Assert.False(_rule.IsWatching);
    }

    [Fact]
    public void A_VM_could_not_work_where_one_of_its_networks_has_failed_or_the_advertised_one_is_lost()
    {
        _advertised[B] = Isolated;
        Assert.Null(NetworkFaults.Of(_vm, B, Facts((A, Lan))));
        Assert.Equal("network private has failed on node node-b: no carrier", NetworkFaults.Of(_vm, B, Facts((B, Private))));
        _advertised[B] = Lost;
        Assert.Equal("node node-b has lost the advertised network", NetworkFaults.Of(_vm, B, Facts()));
    }

    /// <summary>A loose cable has no contact in the first half of every 20 s.</summary>
    private static (NodeId, uint)[] LooseCable(int second, NodeId node) => second % 20 < 10 ? [(node, Lan)] : [];

    private static CatalogEntry Part(NodeId node, uint network, bool isFailed)
    {
        var part = new ParticipationFact(new NetworkUid(network), isFailed ? ObjectState.Failed : ObjectState.Ready, "no carrier")
        {
            Connection = network == Private ? null : new LanConnection("eth1", "br0", 1500) { IsDown = isFailed },
        };
        return Entry(node, FactKeys.Participation(part.Network), FactKind.Participation, FactCodec.Encode(part));
    }

    private static NetworkSpec Bridge(string gateway) =>
        Overlay(gateway) with { Type = NetworkType.Bridge, AllNodes = true, OutboundNat = false };

    private void Stays(params (NodeId, uint)[] failed) => Assert.Empty(At(0, failed).Concat(At(60, failed)));

    private LanMove[] At(int second, params (NodeId, uint)[] failed) => _rule.Next([_vm], Facts(failed), TimeSpan.FromSeconds(second));

    private CatalogSnapshot Facts(params (NodeId, uint)[] failed) => Snapshot(
        [
            CurrentNode(A), CurrentNode(B), Row(_row), Claim(Created(A, "private", 1, Private)),
            Claim(Created(A, "lan", 2, Lan, Bridge("10.1.0.1"))), Claim(Created(A, "storage", 3, Storage, Bridge("10.2.0.1"))),
            .. from node in new[] { A, B }
               from network in new[] { Lan, Storage, Private }
               select Part(node, network, failed.Contains((node, network))),
            .. _advertised.Select(own => Entry(own.Key, FactKeys.Advertised, FactKind.Advertised, FactCodec.Encode(own.Value))),
        ],
        Member(A),
        _peer);
}
