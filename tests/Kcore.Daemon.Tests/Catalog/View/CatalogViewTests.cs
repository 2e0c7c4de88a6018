using System.Runtime.CompilerServices;
using FsCheck;
using FsCheck.Fluent;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Cluster.Members;
using Kcore.Gossip;
using static Kcore.Daemon.Tests.Catalog.TestFacts;

namespace Kcore.Daemon.Tests.Catalog.View;

public sealed class CatalogViewTests
{
    [Fact]
    public void Any_order_of_the_same_entries_means_the_same()
    {
        Gen<CatalogEntry[]> catalogs = Gen.ArrayOf(AnyEntry(), 24)
            .Select(entries => entries.DistinctBy(e => (e.Origin, e.Key)).ToArray());
        Gen<(CatalogEntry[] One, CatalogEntry[] Other)> pairs =
            from entries in catalogs
            from shuffled in Gen.Shuffle(entries)
            select (entries, shuffled);
        Prop.ForAll(pairs.ToArbitrary(), p => Assert.Equal(Text(CatalogViewBuilder.Build(p.One)), Text(CatalogViewBuilder.Build(p.Other))))
            .Check(Config.QuickThrowOnFailure.WithMaxTest(300));
    }

    [Fact]
    public void A_view_made_after_others_is_the_same_as_one_made_anew()
    {
        Gen<CatalogEntry[][]> histories = Gen.ListOf(Gen.ArrayOf(AnyEntry(), 24), 4)
            .Select(h => h.Select(entries => entries.DistinctBy(e => (e.Origin, e.Key)).ToArray()).ToArray());
        Prop.ForAll(histories.ToArbitrary(), history =>
        {
            var builder = new CatalogViewBuilder();
            CatalogEntry[] kept = [];
            foreach (CatalogEntry[] entries in history)
            {
                // Keep half of the previous entries and replace some of them.
                kept = [.. entries.Concat(kept.Where((_, i) => i % 2 == 0)).DistinctBy(e => (e.Origin, e.Key)).OrderBy(e => e.Origin)];
                Assert.Equal(Text(CatalogViewBuilder.Build(kept)), Text(builder.Next(LiveEntries.Of(kept))));
            }
        }).Check(Config.QuickThrowOnFailure.WithMaxTest(100));
    }

    [Fact]
    public void What_follows_from_unchanged_facts_is_the_same_object()
    {
        CatalogEntry[] before = [Node(A), Claim(Created(A, "prod", 1, uid: 1)), Participation(A, 1), Participation(B, 1), Participation(B, 2)];
        var builder = new CatalogViewBuilder();
        CatalogView first = builder.Next(LiveEntries.Of(before));

        CatalogView second =
            builder.Next(LiveEntries.Of([.. before[..3], Nic(A, NicFact(1, 1, "web-01", 1)), .. before[3..], Participation(C, 2)]));

        Assert.Same(first.Networks["prod"], second.Networks["prod"]);
        Assert.Equal(first.ParticipantsOf(new NetworkUid(1)), second.ParticipantsOf(new NetworkUid(1)));
        Assert.NotEqual(first.ParticipantsOf(new NetworkUid(2)), second.ParticipantsOf(new NetworkUid(2)));
        Assert.Single(second.Nics);
    }

    [Fact]
    public void A_pool_that_fills_names_no_network_anew_after_a_node_was_removed()
    {
        CatalogEntry[] standing = [Node(A), Claim(Created(A, "prod", 1, uid: 1)), Removed(C)];
        var builder = new CatalogViewBuilder();
        CatalogView first = builder.Next(LiveEntries.Of([.. standing, Pool(1, "prod")]));

        CatalogView second = builder.Next(LiveEntries.Of([.. standing, Pool(1, "prod"), Pool(2, "other")]));

        Assert.Same(first.Networks, second.Networks);
        Assert.Equal(2, second.Pools.Count);
    }

    [Fact]
    public void Entries_that_are_gone_are_forgotten()
    {
        var builder = new CatalogViewBuilder();
        WeakReference gone = Fill(builder);
        builder.Next(LiveEntries.Of([Node(A)]));
        GC.Collect();
        Assert.False(gone.IsAlive);

        [MethodImpl(MethodImplOptions.NoInlining)]
        static WeakReference Fill(CatalogViewBuilder builder)
        {
            CatalogEntry first = Claim(Created(A, "n0", 1, uid: 1));
            builder.Next(LiveEntries.Of([Node(A), first]));
            return new WeakReference(first);
        }
    }

    [Fact]
    public void Of_two_creations_of_one_name_the_later_stamp_wins_and_the_loser_is_shown()
    {
        ClaimFact mine = Created(A, "prod", 1, uid: 1);
        ClaimFact theirs = Created(B, "prod", 1, uid: 2, Overlay("10.99.0.1"));

        Network network = View(Claim(mine), Claim(theirs)).Networks["prod"];

        Assert.Equal(new NetworkUid(2), network.Uid);
        Assert.Contains("10.88.0.1/24", Assert.Single(network.Losers), StringComparison.Ordinal);
    }

    [Fact]
    public void A_deletion_beats_the_creation_it_was_made_in_knowledge_of()
    {
        ClaimFact created = Created(B, "prod", 1, uid: 1);

        CatalogView view = View(Claim(created), Claim(Deleted(A, created, 2)));

        Assert.Empty(view.Networks);
        Assert.Null(Assert.Single(view.Verdicts).Spec);
        Assert.Equal(2UL, view.ClaimCounter);
    }

    [Fact]
    public void A_network_created_anew_after_its_deletion_is_another_one()
    {
        ClaimFact created = Created(A, "prod", 1, uid: 1);

        CatalogView view = View(Claim(Deleted(B, created, 2)), Claim(Created(A, "prod", 3, uid: 9)));

        Assert.Equal(new NetworkUid(9), view.Find("prod", A).Uid);
    }

    [Fact]
    public void Of_two_names_with_one_VNI_the_earlier_creation_keeps_it()
    {
        CatalogView view = View(Claim(Created(A, "overlay0", 1, uid: 1)), Claim(Created(B, "overlay", 2, uid: 2)));

        Assert.Null(view.Networks["overlay0"].Conflict);
        Assert.Contains("'overlay0'", view.Networks["overlay"].Conflict, StringComparison.Ordinal);
    }

    [Fact]
    public void Of_two_overlays_with_one_subnet_that_which_has_its_addresses_keeps_it_and_else_the_earlier()
    {
        CatalogEntry[] both =
        [
            Claim(Created(A, "big", 1, uid: 1, Overlay("10.88.0.1", 16))),
            Claim(Created(B, "small", 2, uid: 2, Overlay("10.88.7.1"))),
            Claim(Created(B, "apart", 3, uid: 3, Overlay("10.99.0.1"))),
        ];

        CatalogView view = View(both);
        Assert.Equal([null, null, "subnet 10.88.7.0/24 overlaps 10.88.0.0/16 of network 'big', which keeps it; if nobody needs it any more (cannot be undone): kctl delete network small"], view.Networks.Values.Select(n => n.Overlap));
        Assert.Equal(view.Networks["small"], view.NetworksByUid[new NetworkUid(2)]);

        CatalogView pooled = View([.. both, Pool(2, "small")]);
        Assert.Equal(["big"], pooled.Networks.Values.Where(n => n.Fault is not null).Select(n => n.Name));
        Assert.All(View(both[1..]).Networks.Values, n => Assert.Null(n.Fault));
    }

    [Fact]
    public void Networks_that_are_no_overlays_have_no_VNI_to_fight_about()
    {
        NetworkSpec nat = Overlay() with { Type = NetworkType.Nat };

        CatalogView view = View(Claim(Created(A, "overlay0", 1, uid: 1)), Claim(Created(B, "overlay", 2, uid: 2, nat)));

        Assert.All(view.Networks.Values, n => Assert.Null(n.Conflict));
    }

    [Fact]
    public void Names_that_differ_only_in_case_are_one_name()
    {
        CatalogView view = View(Claim(Created(A, "Prod", 1, uid: 1)), Claim(Created(B, "prod", 2, uid: 2)));

        Assert.Equal(["prod"], view.Networks.Keys);
        Assert.Contains("'Prod'", Assert.Single(view.Networks["prod"].Losers), StringComparison.Ordinal);
    }

    [Fact]
    public void What_Raft_commits_counts_only_from_the_Raft_origin()
    {
        CatalogView view = View(
            Pool(1, "prod", origin: A),
            Lease(1, 1, "10.88.0.2", A, origin: A),
            Entry(A, FactKeys.Admission(B), FactKind.Admission, FactCodec.Encode(new AdmissionFact(B, 1, "b"))),
            Entry(A, FactKeys.Dissolved, FactKind.Dissolved, FactCodec.Encode(new DissolvedFact(9))));

        Assert.Equal(Text(CatalogView.Empty), Text(view));
        Assert.Single(View(Pool(1, "prod")).Pools);
    }

    [Fact]
    public void What_a_node_states_does_not_count_from_the_Raft_origin()
    {
        CatalogView view = View(
            Node(NodeId.Raft, "x", "192.0.2.1"),
            Participation(NodeId.Raft, 1),
            Nic(NodeId.Raft, NicFact(1, 1, "web-01", 1)),
            Claim(Created(A, "prod", 1, uid: 1), origin: NodeId.Raft));

        Assert.Equal(Text(CatalogView.Empty), Text(view));
    }

    [Fact]
    public void Of_two_values_of_a_setting_the_later_applies_on_all_nodes()
    {
        Assert.Equal("none", CatalogView.Empty.DefaultEncryption);
        Assert.Equal("wireguard", View(Setting(A, "wireguard", 1)).DefaultEncryption);

        // In the first case, A knew B's value when it set its own. In the second case, both set a value at the same time during a partition.
        Assert.Equal("none", View(Setting(B, "wireguard", 1), Setting(A, "none", 2)).DefaultEncryption);
        Assert.Equal("wireguard", View(Setting(B, "wireguard", 2), Setting(A, "none", 2)).DefaultEncryption);
        Assert.Equal(3UL, View(Setting(A, "wireguard", 3), Claim(Created(A, "prod", 2, uid: 1))).ClaimCounter);
    }

    [Fact]
    public void A_setting_counts_from_the_node_that_stamped_it_alone() =>
        Assert.Empty(View(Setting(A, "wireguard", 1, origin: B), Setting(NodeId.Raft, "wireguard", 1)).Settings);

    [Fact]
    public void A_claim_stamped_in_the_name_of_another_node_is_ignored() =>
        Assert.Empty(View(Claim(Created(B, "prod", 1, uid: 1), origin: A)).Verdicts);

    [Fact]
    public void A_fact_under_a_key_that_is_not_its_own_is_ignored() =>
        Assert.Empty(View(Entry(A, FactKeys.Claim("other"), FactKind.Claim, FactCodec.Encode(Created(A, "prod", 1, uid: 1)))).Verdicts);

    [Fact]
    public void Two_networks_that_claim_one_uid_do_not_take_the_view_down()
    {
        CatalogView view = View(Claim(Created(A, "prod", 1, uid: 1)), Claim(Created(B, "lan", 1, uid: 1)));

        Assert.Equal(["lan", "prod"], view.Networks.Keys);
        Assert.Equal("prod", view.NetworksByUid[new NetworkUid(1)].Name);
    }

    [Fact]
    public void Of_two_nodes_that_state_one_MAC_the_later_lease_wins()
    {
        CatalogView view = View(Nic(A, NicFact(1, 1, "web-01", 1, lease: 10)), Nic(B, NicFact(2, 1, "web-01", 1, lease: 11)));

        Assert.Equal(B, Assert.Single(view.Nics).Node);
    }

    [Fact]
    public void One_MAC_on_two_networks_is_no_conflict() =>
        Assert.Equal(2, View(Nic(A, NicFact(1, 1, "web-01", 1)), Nic(A, NicFact(2, 2, "web-01", 1))).Nics.Count());

    [Fact]
    public void An_unknown_network_is_not_found_by_name()
    {
        Problem problem = Assert.Throws<RefusedException>(() => CatalogView.Empty.Find("prod", A)).Problem;

        Assert.Equal(ErrorCode.NotFound, problem.Code);
        Assert.Contains("prod", problem.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void A_node_is_found_by_name_and_by_id()
    {
        CatalogSnapshot snapshot = Snapshot([Node(B)], Member(A), Member(B));

        Assert.Equal(B, snapshot.FindNode("node-b"));
        Assert.Equal(B, snapshot.FindNode(B.ToString()));
        Assert.Null(snapshot.FindNode("node-x"));
        Assert.Null(snapshot.FindNode(C.ToString()));
    }

    [Fact]
    public void What_lists_show_of_an_id_is_enough_to_find_a_node()
    {
        NodeId far = new(UInt128.MaxValue / 3);
        CatalogSnapshot snapshot = Snapshot([], Member(A), Member(C) with { Id = far, Name = "far" });

        Assert.Equal(far, snapshot.FindNode(far.Short));
        Assert.Null(snapshot.FindNode(far.Short[..7]));
    }

    [Fact]
    public void A_name_that_two_nodes_have_is_refused_with_what_tells_them_apart()
    {
        CatalogSnapshot snapshot = Snapshot([], Member(A), Member(B) with { Name = "node-a" }, Member(C) with { Name = "node-c" });
        Problem problem = Assert.Throws<RefusedException>(() => snapshot.FindNode("node-a")).Problem;

        Assert.Equal(ErrorCode.InvalidArgument, problem.Code);
        Assert.Equal([A.Short, B.Short], problem.Details.Take(2).Select(d => d[..8]));
        Assert.Equal(A, snapshot.FindNode(A.ToString()));
        Assert.Equal(C, snapshot.FindNode("node-c"));
    }

    [Fact]
    public void A_node_that_has_left_gives_its_name_to_the_next()
    {
        CatalogSnapshot snapshot = Snapshot([], Member(A) with { Status = MemberStatus.Left }, Member(B) with { Name = "node-a" }, Member(C) with { Status = MemberStatus.Left });

        Assert.Equal(B, snapshot.FindNode("node-a"));
        Assert.Equal(C, snapshot.FindNode("node-c"));
    }

    private static CatalogView View(params CatalogEntry[] entries) => CatalogViewBuilder.Build(entries);

    /// <summary>Random entries with few different names and ids, so that conflicts are frequent. Some entries are invalid.</summary>
    private static Gen<CatalogEntry> AnyEntry()
    {
        Gen<NodeId> nodes = Gen.Elements(A, B, C);
        Gen<NodeId> origins = Gen.Elements(A, B, C, NodeId.Raft);
        Gen<UInt128> ids = Gen.Choose(1, 3).Select(i => (UInt128)i);
        Gen<string> names = Gen.Elements("prod", "Prod", "overlay", "overlay0", "app", "back");
        Gen<CatalogEntry> claims =
            from origin in nodes
            from stamped in Gen.Frequency((9, Gen.Constant(origin)), (1, nodes))
            from name in names
            from counter in Gen.Choose(1, 2)
            from uid in ids
            from hash in Gen.Choose(1, 2)
            from live in Gen.Choose(0, 3)
            from key in Gen.Frequency((9, Gen.Constant(name)), (1, names))
            let fact = Created(stamped, name, (ulong)counter, uid, Overlay($"10.{uid}.0.1"), (ulong)hash)
            select Entry(origin, FactKeys.Claim(key), FactKind.Claim, FactCodec.Encode(live == 0 ? fact with { Spec = null } : fact));
        Gen<CatalogEntry> nics =
            from origin in nodes
            from attachment in ids
            from key in ids
            from network in ids
            from mac in Gen.Choose(1, 2)
            from lease in Gen.Choose(0, 1)
            select Entry(origin, FactKeys.Nic(new AttachmentId(key)), FactKind.Nic, FactCodec.Encode(NicFact(attachment, network, $"n{attachment}", (byte)mac, null, (ulong)lease)));
        Gen<CatalogEntry> others = Gen.OneOf(
            from origin in nodes select Node(origin),
            from origin in nodes from stamped in nodes from value in Gen.Elements("none", "wireguard", "newer") from counter in Gen.Choose(1, 2) select Setting(stamped, value, (ulong)counter, origin: origin),
            from origin in nodes from network in ids from key in ids select Entry(origin, FactKeys.Participation(new NetworkUid(key)), FactKind.Participation, FactCodec.Encode(new ParticipationFact(new NetworkUid(network), ObjectState.Ready, null))),
            from origin in origins from node in nodes select Removed(node, origin),
            from origin in origins from network in ids from name in names select Pool(network, name, origin),
            from origin in origins from attachment in ids from network in ids select Lease(attachment, network, "10.88.0.2", A, 5, origin));
        Gen<CatalogEntry> vms =
            from origin in origins
            from id in ids
            from key in ids
            from name in names
            select Entry(origin, FactKeys.Vm(key), FactKind.Vm, FactCodec.Encode(VmFact(id, name, VmState.Running, id)));
        return Gen.OneOf(claims, claims, nics, vms, others);
    }
}
