using System.Collections.Immutable;
using System.Net;
using Kcore.Contracts;
using Kcore.Daemon.Attachments;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Daemon.Dataplane;
using Kcore.Daemon.Dataplane.Facts;
using Kcore.Daemon.Tests.Attachments;
using Kcore.Gossip;
using Kcore.TestKit;
using static Kcore.Daemon.Tests.Catalog.TestFacts;

namespace Kcore.Daemon.Tests.Dataplane.Facts;

public sealed class OwnFactsTests
{
    private static readonly LocalNode Self = new(A, "node-a", false, "0.1.0");
    private static readonly AttachmentRecord Web = AttachmentTableTests.Record(5, "web-01", "10.88.0.2");
    private static readonly ClaimFact Prod = Created(B, "prod", 1, uid: 1);

    [Fact]
    public void A_node_states_itself_its_overlays_and_its_NICs()
    {
        ImmutableArray<LocalWrite> writes = Difference([Claim(Prod)], [Web]);

        Assert.Equal([FactKeys.Report, FactKeys.Nic(new AttachmentId(5)), FactKeys.Node], writes.Select(w => w.Key));
        Assert.DoesNotContain(writes, w => w.Tombstone);
    }

    [Fact]
    public void A_restart_that_changes_nothing_writes_nothing()
    {
        CatalogEntry[] stated = Stated([Claim(Prod)], [Web]);

        Assert.Empty(Difference(stated, [Web]));
    }

    [Fact]
    public void The_VMs_of_the_node_are_stated_by_others_and_stay()
    {
        CatalogEntry[] stated = Stated([Claim(Prod)], [Web]);

        Assert.Empty(Difference([.. stated, Vm(A, VmFact(1, "web-01"))], [Web]));
    }

    [Fact]
    public void Only_what_changed_is_written()
    {
        CatalogEntry[] stated = Stated([Claim(Prod)], [Web]);

        LocalWrite write = Assert.Single(Difference(stated, [Web with { Address = IPAddress.Parse("10.88.0.3") }]));

        Assert.Equal(FactKeys.Nic(new AttachmentId(5)), write.Key);
    }

    [Fact]
    public void A_changed_address_of_the_host_is_told()
    {
        CatalogEntry[] stated = Stated([Claim(Prod)], []);

        LocalWrite write = Assert.Single(OwnFacts.Difference(Self, At("192.0.2.99"), Snapshot(stated), Set([]), Kernel(null, null), NoRefusals, false, 0));

        Assert.Equal(FactKeys.Node, write.Key);
    }

    [Fact]
    public void A_detached_NIC_and_a_deleted_network_leave_tombstones()
    {
        CatalogEntry[] stated = Stated([Claim(Prod)], [Web]);

        ImmutableArray<LocalWrite> writes = Difference([.. stated.Where(e => e.Origin == A), Claim(Deleted(B, Prod, 2))], []);

        Assert.Equal([FactKeys.Report, FactKeys.Nic(new AttachmentId(5))], writes.Select(w => w.Key).Order(StringComparer.Ordinal));
        Assert.All(writes, w => Assert.True(w.Tombstone));
    }

    [Fact]
    public void A_NIC_on_its_way_out_is_not_stated_any_more() =>
        Assert.DoesNotContain(Difference([Claim(Prod)], [Web with { Releasing = true }]), w => w.Key == FactKeys.Nic(new AttachmentId(5)));

    [Fact]
    public void A_new_NIC_is_published_with_its_address_or_after_a_second_without()
    {
        var time = new SteppedTime();
        var nics = new OwnNicFacts(time);

        Assert.False(Publishes(Web with { Address = null }));
        Assert.True(nics.IsWaiting);
        Assert.True(Publishes(Web));
        Assert.False(nics.IsWaiting);

        Assert.False(Publishes(Web with { Id = new AttachmentId(6), Address = null }));
        time.Advance(TimeSpan.FromSeconds(1));
        Assert.True(Publishes(Web with { Id = new AttachmentId(6), Address = null }));
        Assert.False(nics.IsWaiting);

        bool Publishes(AttachmentRecord nic) =>
            OwnFacts.Difference(Self, At("192.0.2.10"), Snapshot([Claim(Prod)]), Set([nic]), Kernel(null, null), NoRefusals, false, 0, nics: nics).Any(w => w.Key == FactKeys.Nic(nic.Id));
    }

    [Fact]
    public void A_new_overlay_is_pending_on_all_active_nodes_without_a_fact()
    {
        Member[] members = [Member(A, MemberStatus.Alive), Member(B, MemberStatus.Alive), Member(C, MemberStatus.Dead)];
        CatalogEntry[] entries = [Claim(Prod), Node(A), Node(B), Node(C), Participation(B, 1)];
        CatalogSnapshot fresh = Snapshot(entries, members);

        Assert.Equal([A], fresh.ImpliedParticipants(fresh.View.Networks["prod"]));
        Assert.False(Reports(fresh, ReconcileStatus.None));
        Assert.True(Reports(fresh, Kernel(null, null)));
        Assert.True(Reports(fresh, Kernel("no device", null)));
        Assert.True(Reports(Snapshot([.. entries, Participation(A, 1)], members), ReconcileStatus.None));

        static bool Reports(CatalogSnapshot now, ReconcileStatus kernel) =>
            OwnFacts.Difference(Self, At("192.0.2.10"), now, Set([]), kernel, NoRefusals, false, 0)
                .Any(w => w is { Kind: (ushort)FactKind.Participation or (ushort)FactKind.Report, Tombstone: false });
    }

    [Fact]
    public void Own_claims_and_facts_of_others_are_left_alone()
    {
        CatalogEntry[] stated = Stated([Claim(Created(A, "prod", 1, uid: 1)), Node(B), Participation(B, 7), Pool(1, "prod")], []);

        Assert.Empty(Difference(stated, []));
    }

    [Fact]
    public void A_disabled_node_takes_part_in_no_overlay_and_takes_back_that_it_did()
    {
        CatalogEntry[] stated = Stated([Claim(Prod)], []);

        ImmutableArray<LocalWrite> writes = OwnFacts.Difference(
            Self with { VxlanDisabled = true }, At("192.0.2.10"), Snapshot(stated), Set([]), Kernel(null, null), NoRefusals, false, 0);

        Assert.True(writes.Single(w => w.Key == FactKeys.Report).Tombstone);
        Assert.Contains(writes, w => w.Key == FactKeys.Node && !w.Tombstone);
    }

    [Fact]
    public void A_NIC_is_ready_when_its_network_its_lease_and_its_device_are()
    {
        Assert.Equal((ObjectState.Ready, null), State(Web, Kernel(null, null)));
        Assert.Equal((ObjectState.Pending, null), State(Web, ReconcileStatus.None));
        Assert.Equal((ObjectState.PendingAddress, null), State(Web with { Address = null }, Kernel(null, null)));
        Assert.Equal((ObjectState.Failed, "no such namespace"), State(Web, Kernel(null, "no such namespace")));
        Assert.Equal((ObjectState.Failed, "full"), State(Web with { Address = null }, Kernel(null, null), new LeaseRefusal(ErrorCode.ResourceExhausted, "full")));
        Assert.Equal(ObjectState.Failed, OwnFacts.StateOf(Web, Snapshot([]), Kernel(null, null), null).State);
    }

    [Fact]
    public void A_NIC_that_waits_for_its_hand_over_is_stated_as_prepared_and_claims_nothing()
    {
        CatalogEntry[] entries = [Claim(Prod), Lease(5, 1, "10.88.0.2", B, 7)];
        AttachmentRecord prepared = Web with { PreparedFor = new MoveId(70) };
        CatalogSnapshot catalog = Snapshot(entries);
        NicFact fact = OwnFacts.Of(prepared, catalog, KernelDuring(prepared.PreparedFor), null, catalog.View.Leases[prepared.Id]);
        Assert.Equal((ObjectState.Prepared, 0ul, prepared.PreparedFor), (fact.State, fact.LeaseIndex, fact.PreparedFor));
    }

    [Fact]
    public void The_device_of_an_earlier_stay_or_move_does_not_make_a_NIC_prepared()
    {
        AttachmentRecord returning = Web with { PreparedFor = new MoveId(70) };

        Assert.Equal((ObjectState.Pending, null), State(returning, KernelDuring(null)));
        Assert.Equal((ObjectState.Pending, null), State(returning, KernelDuring(new MoveId(69))));
        Assert.Equal((ObjectState.Pending, null), State(returning, Kernel(null, "no such namespace")));
    }

    [Fact]
    public void A_NIC_that_was_handed_over_is_not_ready_while_its_port_is_closed() =>
        Assert.Equal((ObjectState.Prepared, null), State(Web, KernelDuring(new MoveId(70))));

    [Fact]
    public void A_NIC_on_a_network_that_lost_its_VNI_fails_with_the_reason()
    {
        CatalogSnapshot snapshot = Snapshot([Claim(Created(B, "overlay0", 1, uid: 9)), Claim(Created(B, "overlay", 2, uid: 1))]);

        (ObjectState state, string? reason) = OwnFacts.StateOf(Web, snapshot, Kernel(null, null), null);

        Assert.Equal(ObjectState.Failed, state);
        Assert.Contains("'overlay0'", reason, StringComparison.Ordinal);
    }

    [Fact]
    public void A_network_is_what_the_kernel_says()
    {
        var network = Snapshot([Claim(Prod)]).View.Networks["prod"];

        Assert.Equal((ObjectState.Ready, null), OwnFacts.StateOf(network, Kernel(null, null)));
        Assert.Equal((ObjectState.Failed, "no device"), OwnFacts.StateOf(network, Kernel("no device", null)));
        Assert.Equal((ObjectState.Pending, null), OwnFacts.StateOf(network, ReconcileStatus.None));
    }

    [Fact]
    public void A_network_that_waits_for_a_bridge_fails_if_the_host_has_given_up_the_move()
    {
        var network = Snapshot([Claim(Prod)]).View.Networks["prod"];
        ReconcileStatus ready = Kernel(null, null);
        NetworkHealth waits = ready.Networks["prod"] with { Failure = "waits", IsPending = true };
        ReconcileStatus waiting = ready with { Networks = ready.Networks.SetItem("prod", waits) };
        var failures = new LanFailures([("deleted", "no gateway"), ("prod", "it is Wi-Fi")]);

        Assert.Equal((ObjectState.Pending, "waits"), OwnFacts.StateOf(network, LanFailures.None.AppliedTo(waiting)));
        Assert.Equal((ObjectState.Failed, "it is Wi-Fi"), OwnFacts.StateOf(network, failures.AppliedTo(waiting)));
        Assert.Equal((ObjectState.Failed, "it is Wi-Fi"), OwnFacts.StateOf(network, failures.AppliedTo(ready)));
    }

    [Fact]
    public void A_reason_of_any_length_can_be_told()
    {
        LocalWrite write = OwnFacts.Difference(Self, At("192.0.2.10"), Snapshot([Claim(Prod)]), Set([]), Kernel(new string('€', 10_000), null), NoRefusals, false, 0)
            .Single(w => w.Key == FactKeys.Participation(new NetworkUid(1)));

        Assert.True(FactCodec.TryDecode(Entry(A, write.Key, FactKind.Participation, write.Value), out ParticipationFact? fact));
        Assert.Equal(ObjectState.Failed, fact.State);
    }

    private static (ObjectState State, string? Reason) State(AttachmentRecord record, ReconcileStatus kernel, LeaseRefusal? refusal = null) =>
        OwnFacts.StateOf(record, Snapshot([Claim(Prod)]), kernel, refusal);

    private static Underlay At(string address) => new(new AdvertisedAddress.Chosen(IPAddress.Parse(address), "eth0", "a test"), 1500);

    private static AttachmentSet Set(IEnumerable<AttachmentRecord> records) => new(records.ToImmutableSortedDictionary(r => r.Id, r => r));

    private static ReconcileStatus KernelDuring(MoveId? move)
    {
        ReconcileStatus open = Kernel(null, null);
        NetworkHealth prod = open.Networks["prod"];
        NetworkHealth changed = prod with { Nics = prod.Nics.SetItem(Web.Name, prod.Nics[Web.Name] with { Move = move }) };
        return open with { Networks = open.Networks.SetItem("prod", changed) };
    }

    private static ReconcileStatus Kernel(string? failure, string? nicFailure) => ReconcileStatus.None with
    {
        Networks = ImmutableSortedDictionary<string, NetworkHealth>.Empty.Add(
            "prod", new NetworkHealth(failure, ImmutableSortedDictionary<string, NicHealth>.Empty.Add("web-01", new NicHealth(FactKeys.Hex(5), nicFailure)))),
    };

    private static ImmutableArray<LocalWrite> Difference(IEnumerable<CatalogEntry> entries, IEnumerable<AttachmentRecord> records) =>
        OwnFacts.Difference(Self, At("192.0.2.10"), Snapshot(entries), Set(records), Kernel(null, null), NoRefusals, false, 0);

    /// <summary>The catalog after the node has written all of its facts.</summary>
    private static CatalogEntry[] Stated(CatalogEntry[] entries, AttachmentRecord[] records) =>
        [.. entries, .. Difference(entries, records).Select(w => Entry(A, w.Key, (FactKind)w.Kind, w.Value))];
}
