using System.Net;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Cluster.Founding;
using Kcore.Daemon.Events;
using Kcore.Daemon.Persistence;
using Kcore.Daemon.Tests.Persistence;
using Microsoft.Extensions.Logging.Abstractions;

namespace Kcore.Daemon.Tests.Cluster.Founding;

public sealed class DuplicateNodeDetectorTests : IDisposable
{
    private static readonly IPEndPoint There = new(new IPAddress([192, 0, 2, 4]), 7946);
    private readonly TestDatabase _test = new();

    [Theory]
    [InlineData("node-a", "node-b", +1, false)]
    [InlineData("node-a", "node-b", -1, false)]
    [InlineData("node-b", "node-a", +1, true)]
    [InlineData("node-b", "node-a", -1, true)]
    [InlineData("node-a", "node-a", +1, false)]
    [InlineData("node-a", "node-a", -1, true)]
    [InlineData("node-b", "node-c", +1, false)]
    [InlineData("node-b", "node-c", -1, true)]
    public void The_copy_with_the_name_of_the_identity_keeps_it_and_otherwise_the_one_with_the_smaller_nonce(string own, string other, int otherNonce, bool yields)
    {
        NodeIdentity identity = Load();
        identity.RememberName("node-a");
        DuplicateNodeDetector watch = Watch(identity, own);
        watch.Met(There, other, identity.BootNonce + (ulong)otherNonce);

        Assert.Equal(yields, watch.Yields);

        // If this node keeps the identity but started earlier, other nodes ignore its messages until it starts again.
        Assert.Equal(!yields && otherNonce > 0, watch.IsOvertaken);
    }

    [Fact]
    public void A_node_with_the_same_nonce_or_without_one_is_no_copy()
    {
        NodeIdentity identity = Load();
        DuplicateNodeDetector watch = Watch(identity, "node-x");
        watch.Met(There, "node-x", identity.BootNonce);
        watch.Met(There, "node-x", 0);

        Assert.False(watch.Yields);
    }

    public void Dispose() => _test.Dispose();

    private NodeIdentity Load() => NodeIdentity.Load(new MetaStore(_test.Database), "machine-1", NullLogger.Instance);

    private DuplicateNodeDetector Watch(NodeIdentity identity, string name) =>
        new(identity, name, new EventLog(_test.Database, TimeProvider.System, name, NullLogger.Instance), NullLogger.Instance);
}
