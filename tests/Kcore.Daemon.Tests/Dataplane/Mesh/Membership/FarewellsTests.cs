using Kcore.Daemon.Dataplane.Mesh.Membership;
using Kcore.Gossip;

namespace Kcore.Daemon.Tests.Dataplane.Mesh.Membership;

public sealed class FarewellsTests
{
    [Fact]
    public void Only_a_node_that_was_removed_just_now_keeps_its_path_for_a_moment()
    {
        (NodeId earlier, NodeId leaving) = (new(1), new(2));
        var farewells = new Farewells();
        TimeSpan removedAt = TimeSpan.FromMinutes(1);

        Assert.Equal([earlier], farewells.Ended([earlier], TimeSpan.Zero));
        Assert.Equal([earlier], farewells.Ended([earlier, leaving], removedAt));
        Assert.True(farewells.IsWaiting);
        Assert.Equal([earlier, leaving], farewells.Ended([earlier, leaving], removedAt + Farewells.Grace));
        Assert.False(farewells.IsWaiting);
    }
}
