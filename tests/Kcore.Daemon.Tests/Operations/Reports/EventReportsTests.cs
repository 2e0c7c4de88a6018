using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Operations.Reports;

namespace Kcore.Daemon.Tests.Operations.Reports;

public sealed class EventReportsTests
{
    private static readonly DateTimeOffset Begin = new(2026, 1, 1, 0, 0, 0, TimeSpan.Zero);

    [Fact]
    public void Events_of_several_nodes_are_ordered_by_time_and_shared_observations_appear_once()
    {
        EventInfo[] merged = [.. EventReports.Merge([
            Event("a", 1, 0, "node c is dead"), Event("a", 2, 30, "VM web runs"), Event("a", 3, 31, "VM web runs"),
            Event("b", 7, 1, "node c is dead"), Event("b", 8, 10, "VM db runs"), Event("b", 9, 300, "node c is dead")])];
        Assert.Equal([1L, 8, 2, 3, 9], merged.Select(e => e.Sequence));
    }

    [Theory]
    [InlineData("a NicHandedOver, b VmArrived, b NicMoved, a VmMoved, b VmStarted", "VmMoved")]
    [InlineData("a VmStarted, b VmArrived, a VmMoved, b VmFailed, b VmStarted", "VmStarted VmMoved VmFailed VmStarted")]
    [InlineData("b VmArrived, a VmMoved, b VmStarted root", "VmMoved VmStarted")]
    [InlineData("b NicMoved, b VmArrived, b VmStarted", "NicMoved VmArrived VmStarted")]
    public void A_completed_move_is_one_event(string recorded, string shown)
    {
        EventInfo[] events = [.. recorded.Split(", ").Select(text => text.Split(' ')).Select((words, i) => Event(words[0], i, i, "") with
        {
            Type = words[1],
            Details = ImmutableSortedDictionary<string, string>.Empty
                .Add(words[1] is ['N', ..] ? "nic" : "vm", "web").Add("from", "a").Add("to", "b")
                .AddRange(words.Skip(2).Select(user => KeyValuePair.Create("user", user))),
        })];

        Assert.Equal(shown.Split(' '), EventReports.WithoutSteps(events).Select(e => e.Type));
    }

    private static EventInfo Event(string reporter, long sequence, int second, string message) =>
        new(sequence, Begin.AddSeconds(second), "Any", null, reporter, null, message, ImmutableSortedDictionary<string, string>.Empty);
}
