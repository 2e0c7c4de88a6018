using System.Collections.Concurrent;
using Kcore.Transfers;

namespace Kcore.Ctl.Tests;

public sealed class OrderedWorkTests
{
    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    public void Results_and_output_keep_their_order_and_no_item_overtakes_one_that_excludes_it(int seed)
    {
        var random = new Random(seed);
        (int Number, int Lane)[] items = [.. Enumerable.Range(0, 200).Select(number => (number, random.Next(6)))];
        ConcurrentDictionary<int, bool> ended = [];
        List<int> output = [];
        int running = 0;
        var work = new OrderedWork<(int Number, int Lane), int>(items, (item, turn) =>
        {
            Assert.InRange(Interlocked.Increment(ref running), 1, 4);
            Assert.All(items[..item.Number].Where(other => other.Lane == item.Lane), other => Assert.Contains(other.Number, ended));
            turn.Write(() => output.Add(item.Number));
            ended[item.Number] = true;
            Interlocked.Decrement(ref running);
            return item.Number;
        })
        {
            AtOnce = 4,
            Excludes = (earlier, later) => earlier.Lane == later.Lane,
            EndsAll = _ => true,
        };

        Assert.Equal(Enumerable.Range(0, 200), work.Run().Select(step => step.Result()));
        Assert.Equal(Enumerable.Range(0, 200), output);
    }

    [Fact]
    public void Items_that_have_begun_get_their_results_after_a_failure_and_no_other_begins()
    {
        var work = new OrderedWork<string, string>(["a1", "a2", "b1"], (item, _) => item == "a1" ? throw new IOException(item) : item)
        {
            AtOnce = 4,
            Excludes = (earlier, later) => earlier[0] == later[0],
            EndsAll = _ => true,
        };

        List<(string, bool)> steps = [.. work.Run().Select(step => (step.Item, Record.Exception(step.Result) is null))];

        Assert.Equal([("a1", false), ("b1", true)], steps);
    }
}
