using System.Collections.Immutable;
using Kcore.Daemon.Reconciliation;

namespace Kcore.Daemon.Tests.Reconciliation;

public sealed class ListChangeTests
{
    [Fact]
    public void Only_changed_items_are_told_wherever_they_are()
    {
        ImmutableArray<Item> before = [.. Enumerable.Range(0, 5000).Select(i => new Item(i))];
        Item early = new(-1), late = new(-2), other = new(-3);
        ImmutableArray<Item> now = before.RemoveAt(4000).SetItem(3000, other).Insert(2000, late).Insert(10, early);

        var change = new ListChange<Item>(before, now);

        Assert.Equal([before[3000], before[4000]], change.Old.ToArray());
        Assert.Equal([early, late, other], change.New.ToArray());
    }

    [Trait("Category", "long")]
    [Fact]
    public void The_later_version_follows_from_the_earlier_one_and_the_changed_places()
    {
        Random random = new(7);
        ImmutableArray<Item> before = [];
        Item[] results = [];
        for (int round = 0; round < 150; round++)
        {
            ImmutableArray<Item> now = before;
            for (int count = random.Next(50); count > 0; count--)
            {
                int at = random.Next(now.Length + 1);
                now = random.Next(3) switch
                {
                    0 when at < now.Length => now.RemoveAt(at),
                    1 when at < now.Length => now.SetItem(at, new Item(round)),
                    _ => now.InsertRange(at, Enumerable.Range(0, random.Next(1, 50)).Select(i => new Item(i))),
                };
            }

            var change = new ListChange<Item>(before, now);
            List<Item> made = [], old = [], added = [];
            int from = 0;
            foreach ((Range gone, Range come) in change.Parts)
            {
                made.AddRange(before.AsSpan(from..gone.Start.Value));
                made.AddRange(now.AsSpan(come));
                old.AddRange(before.AsSpan(gone));
                added.AddRange(now.AsSpan(come));
                from = gone.End.Value;
            }

            made.AddRange(before.AsSpan(from..));
            Assert.Equal(now, made, ReferenceEqualityComparer.Instance);
            Assert.Equal(old, change.Old.ToArray(), ReferenceEqualityComparer.Instance);
            Assert.Equal(added, change.New.ToArray(), ReferenceEqualityComparer.Instance);

            int computed = 0;
            results = change.Renew<Item>(results, item =>
            {
                computed++;
                return item;
            });
            Assert.Equal(now, results, ReferenceEqualityComparer.Instance);
            Assert.Equal(added.Count, computed);
            before = now;
        }
    }

    private sealed record Item(int Number);
}
