using System.Collections.Frozen;
using System.Net;
using Kcore.Daemon.Attachments;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Dataplane.Hosts;
using Kcore.Daemon.Tests.Attachments;
using Kcore.Gossip;
using static Kcore.Daemon.Tests.Catalog.TestFacts;

namespace Kcore.Daemon.Tests.Dataplane.Desired;

public sealed class IntentBuilderTests
{
    private static readonly LocalNode Self = new(A, "node-a", false, "0.1.0");
    private static readonly Underlay Underlay = new(new AdvertisedAddress.Chosen(IPAddress.Parse("192.0.2.10"), "eth0", "a test"), 1500);

    [Fact]
    public void An_overlay_is_named_after_its_name_alone()
    {
        OverlayIntent prod = Assert.Single(Build(Prod).Overlays);

        Assert.Equal(("prod", 14458u, "vxlan14458", "kbr-prod", 24, true), (prod.Name, prod.Vni, prod.VxlanDevice, prod.Bridge, prod.PrefixLength, prod.OutboundNat));
    }

    [Fact]
    public void There_is_an_entry_for_every_other_participant_and_none_for_the_node_itself() =>
        Assert.Equal([B, C], Peers(MemberStatus.Alive));

    [Fact]
    public void The_selected_nodes_are_peers_before_they_report()
    {
        NetworkSpec spec = Overlay() with { Nodes = new NodeSelection([], [B]) };
        CatalogEntry[] entries = [Node(A), Node(B), Node(C), Claim(Created(A, "prod", 1, uid: 1, spec))];

        Assert.Equal([C], Build(entries, null, Member(A), Member(B), Member(C)).Overlays[0].Peers.Select(p => p.NodeUid));
    }

    [Fact]
    public void A_dead_daemon_that_knows_only_an_earlier_network_of_this_name_gets_no_frames()
    {
        CatalogEntry[] entries = [Node(A), Node(B), Claim(Created(A, "prod", 2, uid: 2)), Participation(B, 1)];
        IntentBuilder builder = new();

        Assert.Empty(PeersWith(entries, MemberStatus.Dead));
        Assert.Equal([B], PeersWith(entries, MemberStatus.Alive));
        Assert.Empty(PeersWith(entries, MemberStatus.Dead));
        Assert.Equal([B], PeersWith([.. entries, Participation(B, 2)], MemberStatus.Dead));

        IEnumerable<NodeId> PeersWith(CatalogEntry[] facts, MemberStatus status)
        {
            CatalogSnapshot now = Snapshot(facts, Member(A), Member(B, status));
            DataplaneIntent intent = builder.Next(Self, Underlay, null, now, Attachments(), null, _ => null, HostObservations.None);
            return intent.Overlays[0].Peers.Select(p => p.NodeUid);
        }
    }

    [Fact]
    public void Peers_are_in_the_order_of_their_ids()
    {
        CatalogEntry[] entries = [.. Prod];
        Array.Reverse(entries);

        Assert.Equal([B, C], Assert.Single(Build(entries).Overlays).Peers.Select(p => p.NodeUid));
    }

    [Theory]
    [InlineData(MemberStatus.Alive)]
    [InlineData(MemberStatus.Suspect)]
    [InlineData(MemberStatus.Dead)]
    public void Behaviours_15_and_109_a_daemon_that_is_silent_takes_nothing_away(MemberStatus status)
    {
        DataplaneIntent intent = Build(Prod, null, Member(A), Member(B, status), Member(C));

        Assert.Equal([B, C], intent.Overlays[0].Peers.Select(p => p.NodeUid));
        Assert.Equal("10.88.0.2", Assert.Single(intent.Overlays[0].RemoteNics).Address.ToString());
        Assert.Equal(["192.0.2.11", "192.0.2.12"], intent.VtepMembers.Select(v => v.ToString()));
    }

    [Fact]
    public void Behaviours_15_and_109_a_host_that_is_silent_too_is_taken_out_and_still_a_member()
    {
        var hosts = new HostObservations(new Dictionary<NodeId, HostState> { [B] = HostState.Silent, [C] = HostState.Answers }.ToFrozenDictionary(), null);
        DataplaneIntent intent = IntentBuilder.Build(
            Self, Underlay, null, Snapshot(Prod, Member(A), Member(B, MemberStatus.Dead), Member(C, MemberStatus.Dead)), Attachments(), null, hosts: hosts);

        Assert.Equal([C], intent.Overlays[0].Peers.Select(p => p.NodeUid));
        Assert.Empty(intent.Overlays[0].RemoteNics);
        Assert.Equal(["192.0.2.11", "192.0.2.12"], intent.VtepMembers.Select(v => v.ToString()));
    }

    [Fact]
    public void A_node_that_left_is_taken_out_everywhere()
    {
        DataplaneIntent intent = Build(Prod, null, Member(A), Member(B, MemberStatus.Left), Member(C));

        Assert.Equal([C], intent.Overlays[0].Peers.Select(p => p.NodeUid));
        Assert.Empty(intent.Overlays[0].RemoteNics);
        Assert.Equal(["192.0.2.12"], intent.VtepMembers.Select(v => v.ToString()));
    }

    [Fact]
    public void A_node_whose_VXLAN_is_disabled_gets_no_frames_at_all()
    {
        DataplaneIntent intent = Build([.. Prod.Where(e => e.Origin != B || e.Key != "n"), Node(B, disabled: true)]);

        Assert.Equal([C], intent.Overlays[0].Peers.Select(p => p.NodeUid));
        Assert.Empty(intent.Overlays[0].RemoteNics);
    }

    [Fact]
    public void A_disabled_node_takes_part_in_nothing()
    {
        DataplaneIntent intent = IntentBuilder.Build(
            Self with { VxlanDisabled = true }, Underlay, null, Snapshot(Prod), Attachments(AttachmentTableTests.Record(5, address: "10.88.0.9")), null);

        Assert.Empty(intent.Overlays);
        Assert.True(intent.Self.VxlanDisabled);
    }

    [Fact]
    public void A_node_that_was_never_heard_of_cannot_be_sent_to() =>
        Assert.Equal([B], Build([.. Prod.Where(e => e.Origin != C || e.Key != "n")]).Overlays[0].Peers.Select(p => p.NodeUid));

    [Fact]
    public void The_lease_decides_which_address_a_remote_NIC_has()
    {
        DataplaneIntent intent = Build([.. Prod, Lease(11, 1, "10.88.0.77", B)]);

        Assert.Equal("10.88.0.77", Assert.Single(intent.Overlays[0].RemoteNics).Address.ToString());
    }

    [Fact]
    public void A_remote_NIC_without_an_address_is_not_there_yet() =>
        Assert.Empty(Build([.. Prod.Where(e => !e.Key.StartsWith('i')), Nic(B, NicFact(11, 1, "web-02", 2))]).Overlays[0].RemoteNics);

    [Fact]
    public void Own_NICs_come_from_the_own_table_once_they_have_their_address()
    {
        DataplaneIntent intent = IntentBuilder.Build(
            Self,
            Underlay,
            null,
            Snapshot([.. Prod, Nic(A, NicFact(5, 1, "web-01", 9, "10.88.0.9"))]),
            Attachments(
                AttachmentTableTests.Record(5, "web-01", "10.88.0.9") with { Netns = "/run/netns/web", Ifname = "eth0" },
                AttachmentTableTests.Record(6, "waits"),
                AttachmentTableTests.Record(7, "goes", "10.88.0.10") with { Releasing = true },
                AttachmentTableTests.Record(8, "elsewhere", "10.88.0.11") with { Network = new NetworkUid(99) }),
            null);

        LocalNicIntent nic = Assert.Single(intent.Overlays[0].LocalNics);
        Assert.Equal(("web-01", "10.88.0.9", "10.88.0.1"), (nic.Name, nic.Address!.ToString(), nic.Gateway.ToString()));
        Assert.Equal(new NicAttachment.Netns("/run/netns/web", "eth0"), nic.Attachment);
        Assert.DoesNotContain(intent.Overlays[0].RemoteNics, n => n.Name == "web-01");
    }

    [Fact]
    public void An_overlay_that_lost_its_VNI_is_not_materialised() => Assert.Equal(
        ["overlay0"],
        Build([Claim(Created(A, "overlay0", 1, uid: 1)), Claim(Created(B, "overlay", 2, uid: 2))]).Overlays.Select(o => o.Name));

    [Theory]
    [InlineData(null, null, "eth0", null)]
    [InlineData(null, "lte0", "lte0", "eth0")]
    [InlineData("wan0", "lte0", "wan0", null)]
    public void Guests_leave_by_the_device_the_operator_named_or_where_the_default_route_goes(string? gateway, string? defaultRoute, string egress, string? lan)
    {
        NodeIntent node = IntentBuilder.Build(Self, Underlay with { DefaultRouteDevice = defaultRoute }, gateway, Snapshot(Prod), Attachments(), null).Self;

        Assert.Equal((egress, lan), (node.EgressInterface, node.LanInterface));
    }

    [Theory]
    [InlineData("eth0 eth1", false, "eth0 eth1")]
    [InlineData("eth0 eth1", true, "")]
    [InlineData("eth0", false, "eth0")]
    public void The_cards_of_a_host_are_kept_apart_unless_it_is_a_router(string cards, bool isRouter, string separate)
    {
        Underlay underlay = Underlay with { Cards = HostCards.None with { Names = [.. cards.Split(' ')] } };
        IntentBuilder builder = new() { IsRouter = isRouter };

        NodeIntent node = builder.Next(Self, underlay, null, Snapshot(Prod), Attachments(), null, _ => null, HostObservations.None).Self;
        Assert.Equal(separate, string.Join(' ', node.SeparateCards));
    }

    [Fact]
    public void Intents_are_compared_by_what_they_say()
    {
        DataplaneIntent one = Build(Prod);

        Assert.True(IntentComparison.Same(one, Build(Prod)));
        Assert.False(IntentComparison.Same(one, Build(Prod, null, Member(A), Member(B, MemberStatus.Left))));
        Assert.False(IntentComparison.Same(one, Build([.. Prod, Lease(11, 1, "10.88.0.77", B)])));
        Assert.False(IntentComparison.Same(one, Build([.. Prod, Claim(Created(A, "lan", 1, uid: 2))])));
        Assert.False(IntentComparison.Same(one, Build(Prod, "not yet")));
        Assert.False(IntentComparison.Same(one, one with { VtepMembers = [] }));
        Assert.False(IntentComparison.Same(one, one with { Overlays = [one.Overlays[0] with { Bridge = "kbr-x" }] }));
        Assert.False(IntentComparison.Same(one, one with { Overlays = [one.Overlays[0] with { LocalNics = [Intents.Tap("x", 1)] }] }));
    }

    [Fact]
    public void An_intent_that_is_renewed_says_what_one_built_anew_would_say()
    {
        CatalogEntry[] entries = [.. Prod, Claim(Local(A, "lan", A, 2, uid: 2)), Claim(Created(B, "dmz", 3, uid: 3, Overlay("10.89.0.1"))), Nic(C, NicFact(12, 3, "db-01", 3, "10.89.0.2"))];
        CatalogSnapshot facts = Snapshot(entries, Member(A), Member(B), Member(C));
        DataplaneIntent first = IntentBuilder.Build(Self, Underlay, null, facts, Attachments(), "not yet", _ => 1400);

        DataplaneIntent renewed = IntentBuilder.Renew(first, Self, Underlay, facts, Attachments(), null, _ => 9000);
        Assert.True(IntentComparison.Same(IntentBuilder.Build(Self, Underlay, null, facts, Attachments(), null, _ => 9000), renewed));
        Assert.Equal(["db-01", "web-02"], renewed.Overlays.SelectMany(o => o.RemoteNics).Select(n => n.Name).Order(StringComparer.Ordinal));
    }

    [Fact]
    public void An_intent_built_after_others_is_the_same_as_one_built_anew_and_shares_what_did_not_change()
    {
        CatalogEntry[] first = [.. Prod, Claim(Created(B, "dmz", 3, uid: 3, Overlay("10.89.0.1"))), Participation(B, 3), Nic(C, NicFact(12, 3, "db-01", 3, "10.89.0.2"))];
        CatalogEntry[] moved = [Node(A), Node(B, vtep: "192.0.2.99"), .. first[2..]];
        var silent = new HostObservations(new Dictionary<NodeId, HostState> { [B] = HostState.Silent }.ToFrozenDictionary(), null);
        AttachmentRecord record = AttachmentTableTests.Record(1, address: "10.88.0.7");
        (CatalogEntry[] Entries, HostObservations Hosts, AttachmentSet Local, int Shared)[] history =
        [
            (first, HostObservations.None, Attachments(), 0),
            (first, HostObservations.None, Attachments(), 2),
            ([.. first, Nic(B, NicFact(13, 1, "web-03", 4, "10.88.0.3"))], HostObservations.None, Attachments(), 1),
            (first, HostObservations.None, Attachments(record), 1),
            ([.. first, Lease(12, 3, "10.89.0.77", C)], HostObservations.None, Attachments(record), 1),
            ([.. first, Participation(C, 3)], HostObservations.None, Attachments(record), 1),
            (moved, HostObservations.None, Attachments(record), 0),
            (moved, silent, Attachments(record), 0),
            (first[..^1], silent, Attachments(record), 1),
        ];

        IntentBuilder builder = new();
        DataplaneIntent? last = null;
        foreach ((CatalogEntry[] entries, HostObservations hosts, AttachmentSet local, int shared) in history)
        {
            CatalogSnapshot facts = Snapshot(entries, Member(A), Member(B), Member(C));
            DataplaneIntent next = builder.Next(Self, Underlay, null, facts, local, null, _ => null, hosts);

            Assert.True(IntentComparison.Same(IntentBuilder.Build(Self, Underlay, null, facts, local, null, null, hosts), next));
            Assert.Equal(shared, next.Overlays.Count(o => last is not null && last.Overlays.Any(l => ReferenceEquals(l, o))));
            last = next;
        }
    }

    [Fact]
    public void The_NICs_of_a_network_are_all_those_of_it_and_no_others()
    {
        CatalogView view = Snapshot([.. Enumerable.Range(0, 60).Select(i => Nic(i % 2 == 0 ? B : C, NicFact((ulong)i + 1, (ulong)(i * i % 13 * 2), $"vm{i}", (byte)i)))]).View;

        for (ulong network = 0; network < 28; network++)
        {
            Assert.Equal(view.Nics.Where(n => n.Fact.Network.Value == network), view.NicsOf(new NetworkUid(network)));
        }
    }

    [Fact]
    public void A_NIC_that_is_coming_is_another_nodes_until_the_log_says_otherwise()
    {
        AttachmentRecord prepared = AttachmentTableTests.Record(1, address: "10.88.0.2") with { PreparedFor = new MoveId(70) };
        CatalogEntry[] here = [.. Prod.SkipLast(1), Nic(B, NicFact(1, 1, "web-01", 1, "10.88.0.2", 5)), Nic(A, NicFact(1, 1, "web-01", 1, "10.88.0.2"))];

        OverlayIntent waiting = Moving(prepared, [.. here, Lease(1, 1, "10.88.0.2", B), Move(70, 1, 10, from: B, to: A)]);
        Assert.True(Assert.Single(waiting.LocalNics).Arriving);
        Assert.Equal("node-b", Assert.Single(waiting.RemoteNics).NodeName);

        OverlayIntent taken = Moving(prepared, [.. here, Lease(1, 1, "10.88.0.2", A, 20), Move(70, 1, 10, 20, from: B, to: A)]);
        Assert.False(Assert.Single(taken.LocalNics).Arriving);
        Assert.Empty(taken.RemoteNics);
    }

    [Fact]
    public void A_NIC_that_was_handed_over_is_behind_the_other_node_also_before_its_record_is_gone()
    {
        AttachmentRecord left = AttachmentTableTests.Record(1, address: "10.88.0.2");
        CatalogEntry[] there = [.. Prod.SkipLast(1), Nic(A, NicFact(1, 1, "web-01", 1, "10.88.0.2", 5)), Nic(B, NicFact(1, 1, "web-01", 1, "10.88.0.2"))];

        OverlayIntent before = Moving(left, [.. there, Lease(1, 1, "10.88.0.2", A), Move(70, 1, 10)]);
        Assert.False(Assert.Single(before.LocalNics).Arriving);
        Assert.Empty(before.RemoteNics);

        OverlayIntent after = Moving(left, [.. there, Lease(1, 1, "10.88.0.2", B, 20), Move(70, 1, 10, 20)]);
        Assert.Empty(after.LocalNics);
        Assert.Equal("node-b", Assert.Single(after.RemoteNics).NodeName);
    }

    [Fact]
    public void A_published_port_leads_to_its_guest_on_whatever_node_this_is()
    {
        PortRules ports = new(
        [
            new PublishRule(TransportProtocol.Tcp, 443, "web-02", 8443), new PublishRule(TransportProtocol.Tcp, 80, "web-02", 80) { Host = "node-b" },
            new PublishRule(TransportProtocol.Udp, 53, "web-01", 53), new PublishRule(TransportProtocol.Tcp, 25, "gone", 25),
        ]);
        CatalogEntry[] entries = [.. Prod.Where(e => e.Key != Prod[3].Key), Claim(Created(A, "prod", 1, uid: 1, Overlay() with { Ports = ports }))];
        AttachmentRecord here = AttachmentTableTests.Record(1, address: "10.88.0.7");
        CatalogSnapshot facts = Snapshot(entries, Member(A), Member(B), Member(C));

        IntentBuilder builder = new();
        OverlayIntent overlay = Assert.Single(builder.Next(Self, Underlay, null, facts, Attachments(here), null, _ => null, HostObservations.None).Overlays);
        Assert.Equal(["192.0.2.10 . tcp . 443 : 10.88.0.2 . 8443", "192.0.2.10 . udp . 53 : 10.88.0.7 . 53"], overlay.Published.Select(p => p.Element));
        Assert.Same(overlay, Assert.Single(builder.Next(Self, Underlay, null, facts, Attachments(here), null, _ => null, HostObservations.None).Overlays));

        OverlayIntent without = Assert.Single(builder.Next(Self, Underlay, null, facts, Attachments(), null, _ => null, HostObservations.None).Overlays);
        Assert.Equal([443], without.Published.Select(p => p.Port));
    }

    [Fact]
    public void A_port_of_one_host_stays_on_this_host_when_its_name_changes()
    {
        PortRules ports = new(
        [
            new PublishRule(TransportProtocol.Tcp, 1, "web-02", 80) { Host = "former", HostId = A }, new PublishRule(TransportProtocol.Tcp, 2, "web-02", 80) { Host = "node-a", HostId = B },
            new PublishRule(TransportProtocol.Tcp, 3, "web-02", 80) { Host = "node-a" },
        ]);
        CatalogEntry[] entries = [.. Prod.Where(e => e.Key != Prod[3].Key), Claim(Created(A, "prod", 1, uid: 1, Overlay() with { Ports = ports }))];
        Assert.Equal([1, 3], Assert.Single(Build(entries, null, Member(A), Member(B), Member(C)).Overlays).Published.Select(p => p.Port));
    }

    [Theory]
    [InlineData("192.0.2.12", false)]
    [InlineData("192.0.2.100", true)]
    public void Ports_of_another_nodes_address_are_left_to_that_node(string external, bool isPublished)
    {
        NetworkSpec spec = Overlay() with { Ports = new PortRules([new PublishRule(TransportProtocol.Tcp, 22, "web-02", 22)]), ExternalIp = IPAddress.Parse(external) };
        CatalogEntry[] entries = [.. Prod.Where(e => e.Key != Prod[3].Key), Claim(Created(A, "prod", 1, uid: 1, spec))];

        OverlayIntent overlay = Assert.Single(Build(entries, null, Member(A), Member(B), Member(C)).Overlays);
        Assert.Equal(isPublished, !overlay.Published.IsEmpty);
    }

    private static OverlayIntent Moving(AttachmentRecord record, CatalogEntry[] entries) =>
        Assert.Single(IntentBuilder.Build(Self, Underlay, null, Snapshot(entries, Member(A), Member(B), Member(C)), Attachments(record), null).Overlays);

    private static CatalogEntry[] Prod =>
    [
        Node(A),
        Node(B),
        Node(C),
        Claim(Created(A, "prod", 1, uid: 1)),
        Participation(A, 1),
        Participation(B, 1),
        Participation(C, 1),
        Nic(B, NicFact(11, 1, "web-02", 2, "10.88.0.2")),
    ];

    private static AttachmentSet Attachments(params AttachmentRecord[] records) =>
        new(System.Collections.Immutable.ImmutableSortedDictionary.CreateRange(records.Select(r => KeyValuePair.Create(r.Id, r))));

    private static IEnumerable<NodeId> Peers(MemberStatus status) =>
        Assert.Single(Build(Prod, null, Member(A, status), Member(B, status), Member(C, status)).Overlays).Peers.Select(p => p.NodeUid);

    private static DataplaneIntent Build(IEnumerable<CatalogEntry> entries, string? heldBack = null, params Member[] members) =>
        IntentBuilder.Build(Self, Underlay, null, Snapshot(entries, members), Attachments(), heldBack);
}
