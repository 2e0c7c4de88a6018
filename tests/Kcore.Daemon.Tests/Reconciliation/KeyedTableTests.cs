using Kcore.Daemon.Reconciliation;

namespace Kcore.Daemon.Tests.Reconciliation;

public sealed class KeyedTableTests
{
    [Fact]
    public void Random_changes_give_the_rows_ranges_and_differences_of_a_sorted_dictionary()
    {
        for (int seed = 0; seed < 30; seed++)
        {
            Random random = new(seed);
            List<(KeyedTable<int, string> Table, SortedDictionary<int, string> Rows)> versions = [(KeyedTable<int, string>.Empty, [])];
            for (int step = 0; step < 200; step++)
            {
                (KeyedTable<int, string> table, SortedDictionary<int, string> rows) = Changed(versions[^1], random);
                (KeyedTable<int, string> earlier, SortedDictionary<int, string> old) = versions[random.Next(versions.Count)];
                int tens = random.Next(8);

                Assert.Equal(rows.ToArray(), table.ToArray());
                Assert.Equal(rows.Count, table.Count);
                Assert.Equal(rows.Where(row => row.Key / 10 == tens).Select(row => row.Value), table.Range(key => (key / 10) - tens));
                Assert.Equal(Differences(old, rows), table.ChangesSince(earlier));
                Assert.Equal(Differences(old, rows), KeyedTable<int, string>.Of(rows.Values, KeyOf).ChangesSince(earlier));
                versions.Add((table, rows));
            }
        }
    }

    [Fact]
    public void A_write_that_changes_nothing_returns_the_same_table()
    {
        var table = KeyedTable<int, string>.Of(["1 a", "2 a", "1 b"], KeyOf);

        Assert.Equal(["1 b", "2 a"], table.Values);
        Assert.Same(table, table.With(1, string.Concat("1", " b")).Without(3));
        Assert.Same(table, table.Without(2).With(2, "2 a").OrSame(table));
    }

    [Fact]
    public void Strings_are_in_ordinal_order() =>
        Assert.Equal(["B", "_", "a"], KeyedTable<string, string>.Of(["a", "B", "_"], s => s).Keys);

    [Fact]
    public void The_changes_of_a_large_table_are_found_without_a_comparison_of_its_other_rows()
    {
        int[] comparisons = [0];
        var table = KeyedTable<int, Counted>.Of(Enumerable.Range(0, 100_000).Select(i => new Counted(i, comparisons)), row => row.Number);
        KeyedTable<int, Counted> changed = table.Without(17).With(100_001, new Counted(100_001, comparisons));
        comparisons[0] = 0;

        Assert.Equal([17, 100_001], changed.ChangesSince(table).Select(row => row.Key));
        Assert.InRange(comparisons[0], 1, 300);
    }

    private static (KeyedTable<int, string>, SortedDictionary<int, string>) Changed(
        (KeyedTable<int, string> Table, SortedDictionary<int, string> Rows) last, Random random)
    {
        SortedDictionary<int, string> rows = new(last.Rows);
        int key = random.Next(80);
        if (random.Next(3) == 0)
        {
            rows.Remove(key);
            return (last.Table.Without(key), rows);
        }

        rows[key] = $"{key} {random.Next(3)}";
        return (last.Table.With(key, rows[key]), rows);
    }

    private static IEnumerable<RowChange<int, string>> Differences(
        SortedDictionary<int, string> old, SortedDictionary<int, string> rows) =>
        old.Keys.Union(rows.Keys).Order()
            .Select(key => new RowChange<int, string>(key, old.GetValueOrDefault(key), rows.GetValueOrDefault(key)))
            .Where(row => row.Old != row.New);

    private static int KeyOf(string value) => int.Parse(value.Split(' ')[0], System.Globalization.CultureInfo.InvariantCulture);

    private sealed record Counted(int Number, int[] Comparisons)
    {
        public bool Equals(Counted? other)
        {
            Comparisons[0]++;
            return Number == other?.Number;
        }

        public override int GetHashCode() => Number;
    }
}
