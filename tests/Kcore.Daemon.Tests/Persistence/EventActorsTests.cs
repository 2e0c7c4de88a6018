using Kcore.Daemon.Events;
using Kcore.TestKit;

namespace Kcore.Daemon.Tests.Persistence;

public sealed class EventActorsTests
{
    private static readonly EventActor _root = new("root", null, "node-a", "kctl");

    private readonly SteppedTime _time = new();

    [Fact]
    public async Task A_loop_that_a_request_has_started_does_not_act_for_its_user_afterwards()
    {
        var actors = new EventActors(_time);
        var later = new TaskCompletionSource();
        Task<EventActor?> loop;
        using (actors.Begin(_root, "", []))
        {
            Assert.Equal(_root, actors.Of(EventTypes.GroupCreated, null));
            loop = LoopAsync();
        }

        later.SetResult();
        Assert.Null(await loop);

        async Task<EventActor?> LoopAsync()
        {
            await later.Task;
            return actors.Of(EventTypes.GroupCreated, null);
        }
    }

    [Fact]
    public void A_request_gets_one_event_of_each_expected_type_of_its_VM_until_shortly_after_its_end()
    {
        var actors = new EventActors(_time);
        actors.Begin(_root, "db", [EventTypes.VmStopped, EventTypes.VmStarted]).Dispose();

        Assert.Null(actors.Of(EventTypes.VmStopped, "web"));
        Assert.Null(actors.Of(EventTypes.VmFailed, "db"));
        Assert.Equal(_root, actors.Of(EventTypes.VmStopped, "db"));
        Assert.Null(actors.Of(EventTypes.VmStopped, "db"));
        _time.Advance(2 * EventActors.Lingering);
        Assert.Null(actors.Of(EventTypes.VmStarted, "db"));
    }
}
