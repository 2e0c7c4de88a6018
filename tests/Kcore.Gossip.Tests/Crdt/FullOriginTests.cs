using Kcore.Gossip.Wire;
using static Kcore.Gossip.Tests.LoneCore;

namespace Kcore.Gossip.Tests.Crdt;

/// <summary>No limit of an origin drops a fact that was written.</summary>
public sealed class FullOriginTests
{
    private const int Limit = WireLimits.EntriesPerOrigin;

    private static readonly GossipOptions _fewTombstones = new() { TombstonesPerOrigin = 8 };

    [Fact]
    public void Released_leases_leave_few_tombstones_and_the_latest_ones_stay()
    {
        var node = new LoneCore(_fewTombstones);
        Commit(node, 0, 1, Write("stays"));
        for (ulong index = 1; index < 100; index += 2)
        {
            Commit(node, index, index + 1, Write($"lease-{index}"));
            Commit(node, index + 1, index + 2, LocalWrite.Remove($"lease-{index}", 1));
            Assert.InRange(Log(node).Tombstones, 1, 8);
            Assert.True(Log(node).Find($"lease-{index}")?.IsTombstone);
        }

        Assert.Equal(["stays"], LiveKeys(Log(node)));
    }

    [Fact]
    public void A_node_keeps_few_tombstones_of_its_own_although_a_member_has_not_acknowledged_them()
    {
        var node = new LoneCore(_fewTombstones);
        node.Receive(2, Frames.Member(Peer(2), null));
        for (int i = 0; i < 50; i++)
        {
            node.Handle(new GossipInput.Put([Write($"nic-{i}")]));
            node.Handle(new GossipInput.Put([LocalWrite.Remove($"nic-{i}", 1)]));
            Assert.InRange(node.Core.Catalog.Find(Id(1))!.Count, 1, 8);
        }
    }

    [Fact]
    public void A_copy_that_is_full_of_tombstones_takes_a_new_fact_from_a_peer()
    {
        var node = new LoneCore(stored: FullOfTombstones(Id(7)));

        node.Receive(2, Delta(7, 1, Limit, Limit + 1, Entry(7, "new", Limit + 1)));

        OriginState origin = node.Core.Catalog.Find(Id(7))!;
        Assert.Equal(["new"], LiveKeys(origin));
        Assert.InRange(origin.Count, 1, Limit);
    }

    /// <summary>After a start, the log can be behind the stored catalog until it learns that its last entries are committed.</summary>
    [Theory]
    [InlineData(0)]
    [InlineData(5)]
    public void A_stored_catalog_that_is_full_of_tombstones_gets_the_committed_facts_that_it_lacks(ulong behind)
    {
        var node = new LoneCore(stored: FullOfTombstones(NodeId.Raft));

        Commit(node, 0, Limit - behind, Write("lost") with { Version = 9 });
        if (behind > 0)
        {
            Commit(node, Limit - behind, Limit);
        }

        Assert.Equal(["lost"], LiveKeys(Log(node)));
        Assert.Equal(1, Log(node).Count);
        Assert.Contains(node.Effects.OfType<GossipEffect.Persist>().SelectMany(rows => rows.Entries), entry => entry.Key == "lost");
    }

    [Fact]
    public void A_committed_fact_that_the_delta_of_a_faster_peer_lacks_comes_from_the_own_log()
    {
        var node = new LoneCore();
        Commit(node, 0, 1, Write("first"));
        node.Receive(2, Frames.Delta(new OriginHead(NodeId.Raft, 1, 9, 0, true), 1, 9, []));

        Commit(node, 1, 2, Write("second"));

        Assert.Equal(9UL, Log(node).Version);
        Assert.Equal(["first", "second"], LiveKeys(Log(node)));
    }

    [Fact]
    public void A_log_that_has_committed_more_facts_than_the_limit_loses_none()
    {
        var node = new LoneCore();
        Commit(node, 0, 1, [.. Enumerable.Range(0, Limit).Select(i => Write($"lease-{i}"))]);

        Commit(node, 1, 2, Write("more"));

        Assert.Equal(Limit + 1, Log(node).LiveCount);
    }

    [Fact]
    public void Own_facts_beyond_a_limit_are_refused_with_the_cause()
    {
        CatalogEntry[] entries = [.. Enumerable.Range(1, Limit).Select(i => Entry(1, $"key-{i}", (ulong)i))];
        var node = new LoneCore(stored: new CatalogState([new OriginHead(Id(1), 1, Limit, 0, true)], entries));
        LocalWrite large = new("key-1", 1, new byte[WireLimits.ValueBytes + 1]);

        Assert.Contains("limit of 65536 entries", node.Core.RefusalOf([Write("new")]), StringComparison.Ordinal);
        Assert.Contains("4097 bytes", node.Core.RefusalOf([large]), StringComparison.Ordinal);
        Assert.Contains("129 bytes", node.Core.RefusalOf([Write(new string('k', 129))]), StringComparison.Ordinal);
        Assert.Null(node.Core.RefusalOf([Write("key-1")]));

        node.Handle(new GossipInput.Put([Write("new"), LocalWrite.Remove("key-1", 1)]));
        OriginState own = node.Core.Catalog.Find(Id(1))!;
        Assert.NotNull(own.Find("new"));
        Assert.Equal(Limit, own.Count);
    }

    private static CatalogState FullOfTombstones(NodeId origin) => new(
        [new OriginHead(origin, 1, Limit, 0, true)],
        Enumerable.Range(1, Limit).Select(i => CatalogEntry.Create(origin, $"gone-{i}", (ulong)i, 1, EntryFlags.Tombstone, default)));

    private static LocalWrite Write(string key) => new(key, 1, new byte[] { 2 });

    private static void Commit(LoneCore node, ulong from, ulong to, params LocalWrite[] writes) =>
        node.Handle(new GossipInput.PutCluster(from, to, 1, [.. writes]));

    private static OriginState Log(LoneCore node) => node.Core.Catalog.Find(NodeId.Raft)!;

    private static IEnumerable<string> LiveKeys(OriginState origin) => origin.Entries.Where(e => !e.IsTombstone).Select(e => e.Key);
}
