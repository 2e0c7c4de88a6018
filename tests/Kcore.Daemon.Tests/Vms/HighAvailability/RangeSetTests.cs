using Kcore.Daemon.Vms.Replication;

namespace Kcore.Daemon.Tests.Vms.HighAvailability;

public sealed class RangeSetTests
{
    private const int Size = 400;

    public static TheoryData<int> Seeds => [.. Enumerable.Range(1, 10)];

    [Theory]
    [MemberData(nameof(Seeds))]
    public void It_agrees_with_a_set_of_single_bytes(int seed)
    {
        var random = new Random(seed);
        long[] borders = [.. Enumerable.Range(0, 60).Select(_ => (long)random.Next(Size)).Order()];
        DiskRange[] ranges = [.. borders.Chunk(2).Select(pair => new DiskRange(pair[0], pair[1]))];
        SortedSet<long> expected = [.. ranges.SelectMany(BytesOf)];
        var set = new RangeSet(ranges);

        for (int i = 0; i < 40; i++)
        {
            int from = random.Next(Size);
            var range = new DiskRange(from, from + random.Next(30));
            Assert.Equal(expected.Contains(from), set.Contains(new DiskRange(from, from + 1)));
            Assert.True(!set.Contains(range) || BytesOf(range).All(expected.Contains));
            Assert.Equal(BytesOf(range).Where(expected.Contains), set.Remove(range).SelectMany(BytesOf).Order());
            expected.ExceptWith(BytesOf(range));
        }

        List<long> rest = [];
        while (set.First(maxBytes: 7) is { } first)
        {
            Assert.InRange(first.Bytes, 1, 7);
            Assert.True(set.Contains(first));
            Assert.Equal([first], set.Remove(first));
            rest.AddRange(BytesOf(first));
        }

        Assert.Equal<long>([.. expected], rest);
    }

    private static IEnumerable<long> BytesOf(DiskRange range) => Enumerable.Range((int)range.From, (int)range.Bytes).Select(at => (long)at);
}
