using Kcore.Daemon.Cluster;
using Kcore.Daemon.Cluster.Trust;
using Kcore.Daemon.Tests.Catalog;

namespace Kcore.Daemon.Tests.Cluster.Trust;

public sealed class KeyLoopTests
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(60);

    [Trait("Category", "long")]
    [Fact]
    public async Task A_rotation_begins_only_when_the_previous_one_has_ended_and_leaves_one_key()
    {
        await using var node = new LoneNode();
        await node.StartAsync();
        using var stop = new CancellationTokenSource();
        Task running = node.Get<KeyLoop>().RunAsync(stop.Token);
        OwnKeys keys = node.Get<OwnKeys>();
        uint first = keys.Content.Active;

        Assert.Null(node.Get<KeyRequests>().Rotate(TimeSpan.Zero));
        Assert.Equal("a rotation is under way", node.Get<KeyRequests>().Rotate(TimeSpan.Zero)?.Text);
        KeyStatus after = await keys.Status.WhenAsync(s => s.Content.Keys.Length == 1, default).WaitAsync(Timeout);

        Assert.NotEqual(first, after.Content.Active);
        KeyHolding published = after.Content.Holding with { NodeKey = node.Get<NodeIdentity>().KeyPair.Public };
        await node.Cluster.View.WhenAsync(v => v.Entries.Select(KeyHolding.Read).Contains(published), default).WaitAsync(Timeout);

        await stop.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => running);
    }
}
