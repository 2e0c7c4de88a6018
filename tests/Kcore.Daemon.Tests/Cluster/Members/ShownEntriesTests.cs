using System.Net;
using Kcore.Daemon.Cluster.Members;
using Kcore.Gossip;

namespace Kcore.Daemon.Tests.Cluster.Members;

public sealed class ShownEntriesTests
{
    private static readonly NodeId A = new((UInt128)1);
    private static readonly NodeId B = new((UInt128)2);
    private readonly CatalogState _catalog = new(
        [new OriginHead(A, 1, 2, 0, true), new OriginHead(B, 1, 2, 0, true)],
        [Entry(A, "x", 1), Entry(A, "gone", 2, EntryFlags.Tombstone), Entry(B, "y", 1), Entry(B, "z", 2)]);

    [Fact]
    public void The_live_facts_of_all_origins_stand_one_after_another() =>
        Assert.Equal(["x", "y", "z"], Keys(new ShownEntries(_catalog, default).All(LiveEntries.TableOf([]))));

    [Fact]
    public void Of_this_node_those_are_shown_that_are_given()
    {
        var shown = new ShownEntries(_catalog, A);
        Assert.Equal(["old", "y", "z"], Keys(shown.All(LiveEntries.TableOf([Entry(A, "old", 1)]))));
        Assert.Equal(["x", "y", "z"], Keys(shown.All(shown.Own)));
        Assert.Equal(["y", "z"], Keys(shown.All(LiveEntries.TableOf([]))));
    }

    [Fact]
    public void Facts_that_have_not_changed_stay_in_the_same_tables()
    {
        var shown = new ShownEntries(_catalog, A);
        LiveEntries before = shown.All(shown.Own);
        shown.Void(A);
        shown.Void(B);
        Assert.True(before == shown.All(shown.Own));

        LiveEntries after = shown.All(LiveEntries.TableOf([Entry(A, "x", 3)]));
        Assert.Equal([A, B], after.Origins.Keys);
        Assert.True(before.From(A) != after.From(A));
        Assert.True(before.From(B) == after.From(B));
    }

    [Fact]
    public void Changed_facts_that_are_read_alone_give_the_same_as_all_facts()
    {
        var random = new Random(5);
        var core = new GossipCore(
            new GossipOptions(), new LocalMember(A, 1, 1, new IPEndPoint(IPAddress.Loopback, 1), 1, "node"), new CatalogState(), random, TimeSpan.Zero);
        var shown = new ShownEntries(core.Catalog, A);
        for (int round = 0; round < 200; round++)
        {
            List<GossipEffect> effects = [];
            string[] keys = [.. Enumerable.Range(0, random.Next(1, 30)).Select(_ => $"k{random.Next(60)}").Distinct(StringComparer.Ordinal)];
            core.Handle(new GossipInput.Put([.. keys.Select(k => new LocalWrite(k, 10, new[] { (byte)round }, Tombstone: random.Next(3) == 0))]), TimeSpan.Zero, effects);
            foreach (CatalogEntry entry in effects.OfType<GossipEffect.CatalogChanged>().SelectMany(e => e.Changed))
            {
                shown.Void(entry);
            }

            Assert.Equal(new ShownEntries(core.Catalog, A).Own.Values, shown.Own.Values);
        }
    }

    private static IEnumerable<string> Keys(LiveEntries origins) => origins.All.Select(e => e.Key);

    private static CatalogEntry Entry(NodeId origin, string key, ulong version, EntryFlags flags = default) =>
        CatalogEntry.Create(origin, key, version, 10, flags, new byte[] { 1 });
}
