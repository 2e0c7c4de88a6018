using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Operations.Departures;
using Kcore.Daemon.Operations.Placement;
using Kcore.Daemon.Vms.Migration;
using Kcore.Daemon.Vms.Records;
using Kcore.Gossip;
using Kcore.TestKit;
using static Kcore.Contracts.ByteSize;
using static Kcore.Daemon.Tests.Catalog.TestFacts;

namespace Kcore.Daemon.Tests.Vms;

/// <summary>The choice among three nodes for VMs with 2 GiB.</summary>
public sealed class ReservationTests
{
    private readonly SteppedTime _time = new();
    private readonly List<CatalogEntry> _facts = [Node(A), Node(B), Node(C)];
    private readonly Reservations _all;
    private long[] _free = [16, 16, 16];

    public ReservationTests() => _all = new Reservations(Now, _time);

    [Fact]
    public void Simultaneous_choices_spread_and_count_once_when_the_catalog_has_them()
    {
        Assert.Equal([A, B, C], Enumerable.Range(0, 3).Select(i => Choose($"web-{i}")));
        _facts.Add(Vm(A, VmFact(1, "web-0") with { MemoryBytes = 2 * GiB }));
        Assert.Equal([A, B, C], Enumerable.Range(3, 3).Select(i => Choose($"web-{i}")));
    }

    [Fact]
    public void A_choice_ends_a_little_after_its_request_and_a_dry_run_makes_none()
    {
        using (Reservation failed = _all.Begin(isDryRun: false))
        {
            Assert.Equal(A, Choose("one", reservation: failed));
            _time.Advance(TimeSpan.FromHours(1));
        }

        Assert.Equal(B, Choose("two", reservation: _all.Begin(isDryRun: true)));
        _time.Advance(Reservations.Overlap);
        Assert.Equal([A, B], [Choose("three"), Choose("four")]);
    }

    [Fact]
    public void A_migration_of_another_node_counts_at_its_destination()
    {
        _facts.Add(Vm(C, VmFact(1, "db", VmState.Moving) with { MemoryBytes = GiB, Destination = A }));
        Assert.Equal(B, Choose("web"));
    }

    [Fact]
    public void Companions_get_different_nodes_unless_they_could_not_start_there()
    {
        _free = [64, 3, 1];
        Assert.Equal([A, B, A], Enumerable.Range(0, 3).Select(i => Choose($"ns-{i}", "dns")));
    }

    [Fact]
    public void A_VM_avoids_the_replica_of_its_companion()
    {
        _facts.Add(Vm(A, VmFact(1, "ns-1") with { Apart = "dns" }));
        var row = new ProtectionFact(1, "ns-1", A, B, true, true);
        _facts.Add(Entry(NodeId.Raft, FactKeys.Protection(1), FactKind.Protection, FactCodec.Encode(row)));
        Assert.Equal(C, Choose("ns-2", "dns"));
    }

    [Fact]
    public void The_node_of_a_complete_replica_comes_first_unless_it_was_chosen_lacks_capacity_or_has_a_companion()
    {
        _free = [16, 3, 16];
        Protect(isComplete: false);
        Assert.Equal(A, ChooseForProtected());
        Protect(isComplete: true);
        Assert.Equal([B, A], [ChooseForProtected(), ChooseForProtected(isChosen: true)]);

        _free = [16, 1, 16];
        Assert.Equal(A, ChooseForProtected());

        _free = [16, 8, 16];
        _facts.Add(Vm(B, VmFact(2, "ns-2") with { Apart = "dns" }));
        Assert.Equal([B, A], [ChooseForProtected(), ChooseForProtected("dns")]);
    }

    [Fact]
    public void Advice_to_migrate_names_the_node_of_the_replica()
    {
        _facts.Add(Vm(C, VmFact(1, "ns-1", VmState.Stopped)));
        Protect(isComplete: true);

        RefusedException refusal = HostedVms.Refusal(new LocalNode(C, "node-c", false, ""), Now())!;

        Assert.Equal(Remedy.Migrate("ns-1", "node-b").Command, refusal.Problem.Remedy?.Command);
    }

    [Fact]
    public void The_own_site_comes_before_the_replica_and_the_capacity_unless_it_is_full()
    {
        _facts.Clear();
        _facts.AddRange(Catalog.SitesTests.NodesAt("branch main main"));
        _free = [64, 3, 1];
        Assert.Equal([B, A], Enumerable.Range(0, 2).Select(i => Choose($"web-{i}", preferred: A, near: C)));
    }

    private CatalogSnapshot Now() => Snapshot([.. _facts], Member(A), Member(B), Member(C));

    /// <summary>Gives VM 1 of node C its replica on node B.</summary>
    private void Protect(bool isComplete)
    {
        var row = new ProtectionFact(1, "ns-1", C, B, isComplete, false);
        _facts.RemoveAll(fact => fact.Key == FactKeys.Protection(1));
        _facts.Add(Entry(NodeId.Raft, FactKeys.Protection(1), FactKind.Protection, FactCodec.Encode(row)));
    }

    private NodeId ChooseForProtected(string? apart = null, bool isChosen = false)
    {
        VmRecord vm = VmSample.Record with { Id = 1, Protection = new VmProtection(B, 1) { IsChosen = isChosen } };
        return Choose("ns-1", apart, _all.Begin(isDryRun: true), VmPlacement.PreferredFor(vm, Now()));
    }

    private NodeId Choose(string vm, string? apart = null, Reservation? reservation = null, NodeId? preferred = null, NodeId? near = null)
    {
        NodeId[] nodes = [A, B, C];
        return _all.Rank(
            reservation ?? _all.Begin(isDryRun: false), vm, VmSpec.Default with { Apart = apart },
            nodes.Select((id, i) => (id, new NodeUsage($"node-{"abc"[i]}", 1, 0, _free[i] * GiB, 0, 0, 0, []))), preferred, near).First();
    }
}
