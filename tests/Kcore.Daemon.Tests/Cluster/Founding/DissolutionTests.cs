using Kcore.Daemon.Tests.Catalog;
using Kcore.TestKit;

namespace Kcore.Daemon.Tests.Cluster.Founding;

public sealed class DissolutionTests
{
    [Fact]
    [Trait("Category", "long")]
    public async Task A_node_whose_cluster_dissolved_for_one_that_is_gone_founds_another()
    {
        await using var node = new LoneNode();
        await node.StartAsync();
        UInt128 first = node.Identity.Cluster!.Value.Id;

        await node.Consensus.DissolveAsync(7, default);

        await Until.SeenAsync(TimeSpan.FromMinutes(2), "the node leads a new cluster, and its events say why", () =>
        {
            string[] events = [.. node.Events.Since(0, 100).Select(e => e.Type).Where(t => t is "ClusterDissolved" or "ClusterFounded")];
            bool leads = node.Cluster.State.Current.Cluster?.Id != first && node.Consensus is { Leads: true, KnowsUse: true };
            return Task.FromResult(leads && events is ["ClusterDissolved", "ClusterFounded"] ? null : string.Join(' ', events));
        });
        Assert.Null(node.Consensus.DissolvedInto);
    }
}
