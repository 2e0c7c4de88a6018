using Kcore.Daemon.Tests.Catalog;
using Kcore.Daemon.Vms.HighAvailability;
using Kcore.Daemon.Vms.Records;
using Kcore.Gossip;
using static Kcore.Daemon.Tests.Catalog.TestFacts;

namespace Kcore.Daemon.Tests.Vms.HighAvailability;

/// <summary>Node A learns that other daemons stop in order.</summary>
public sealed class StoppingNodesTests : IAsyncLifetime
{
    private static readonly VmRecord Running = VmSample.Record, Off = Running with { IsWanted = false };

    private readonly LoneNode _node = new();
    private readonly FixedVoters _voters = new() { Nodes = [A, B, C] };
    private readonly StoppingNodes _stopping;

    public StoppingNodesTests()
    {
        _stopping = new StoppingNodes(_node.Catalog, _voters);
        _node.Catalog.Current.Replace(Snapshot([], Member(A), Member(B), Member(C)));
    }

    public ValueTask InitializeAsync() => ValueTask.CompletedTask;

    public async ValueTask DisposeAsync() => await _node.DisposeAsync();

    [Fact]
    public void A_running_VM_waits_for_its_owner_for_a_while_and_a_stopped_one_without_a_limit()
    {
        Assert.Equal((false, false), AreAwaiting());
        _stopping.Note(B);
        Assert.Equal((true, true), AreAwaiting());
        Assert.False(_stopping.Awaits(C, Running));

        Age(B, StoppingNodes.Grace);

        Assert.Equal((false, true), AreAwaiting());
    }

    [Fact]
    public void The_next_start_of_a_daemon_makes_its_announcement_void()
    {
        _stopping.Note(B);

        _node.Catalog.Current.Replace(Snapshot([], Member(A), Member(B) with { Epoch = 2 }, Member(C)));

        Assert.Equal((false, false), AreAwaiting());
        Assert.False(_stopping.Endanger(B));
    }

    [Fact]
    public void A_guest_goes_on_alone_before_the_node_of_its_replica_stops()
    {
        Assert.False(_stopping.Endanger(B));
        _stopping.Note(B);
        Assert.Equal((true, false), (_stopping.Endanger(B), _stopping.Endanger(C)));

        Age(B, TimeSpan.FromMinutes(1));

        Assert.False(_stopping.Endanger(B));
    }

    [Fact]
    public void All_guests_go_on_alone_before_the_quorum_ends()
    {
        _voters.Dead = C;
        Assert.False(_stopping.Endanger(C));

        _stopping.Note(B);

        Assert.True(_stopping.Endanger(C));
    }

    private (bool Running, bool Off) AreAwaiting() => (_stopping.Awaits(B, Running), _stopping.Awaits(B, Off));

    private void Age(NodeId node, TimeSpan by)
    {
        StopNote note = _stopping.Notes.Current[node];
        _stopping.Notes.Replace(_stopping.Notes.Current.SetItem(node, note with { At = note.At - by }));
    }
}
