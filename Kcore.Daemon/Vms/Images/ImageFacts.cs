using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Cluster.Founding;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Vms.Images;

/// <summary>Removes deleted images from this node, publishes the others, and ends its deletions when they have done their work.</summary>
internal sealed class ImageFacts(
    LocalNode self, ImageStore images, CatalogHub catalog, ClusterLoop cluster, TimeProvider time, ILogger logger)
    : HostReconciler("the images in the catalog", time, logger)
{
    /// <summary>Other nodes find further images by asking.</summary>
    private const int PublishedMax = 256;

    /// <summary>The file system of the images can be mounted late.</summary>
    private static readonly TimeSpan _recheck = TimeSpan.FromMinutes(5);

    /// <summary>For this long, a deletion also holds for a node that is restored from a copy, or whose drive is missing.</summary>
    private static readonly TimeSpan _deletionLife = TimeSpan.FromDays(30);

    protected override async Task CheckAsync(Watch read, CancellationToken token)
    {
        read.Read(images.Changes);
        read.Within(_recheck);
        CatalogSnapshot now = read.Read(catalog.Current, facts => (Published(facts), facts.View.ClaimCounter, facts.View.Settings.Count));
        if (read.Read(cluster.State).Phase != ClusterPhase.Member)
        {
            return;
        }

        ImageFact[] own = [.. images.Facts().OrderByDescending(image => image.Edition).Take(PublishedMax)];
        LocalWrite[] writes =
        [
            .. Published(now).Where(old => !own.Any(image => image.HasName(old.Name))).Select(FactCodec.Withdraw),
            .. own.Except(Published(now)).Select(FactCodec.Publish),
        ];
        await (writes is [] ? Task.CompletedTask : cluster.PutAsync([.. writes], token));
        foreach (string deletion in Finished(now))
        {
            await ClusterSetting.SetAsync(self, cluster, catalog, deletion, "", token);
        }
    }

    private ValueList<ImageFact> Published(CatalogSnapshot now) =>
        [.. now.View.Origins.GetValueOrDefault(self.Id)?.Others.OfType<ImageFact>() ?? []];

    /// <summary>Absent nodes can have images that the catalog lacks.</summary>
    private IEnumerable<string> Finished(CatalogSnapshot now) =>
        now.Members.Any(m => m.Status is not (MemberStatus.Alive or MemberStatus.Left))
            ? []
            : ClusterImages.Of(now).FinishedBefore(Time.GetUtcNow() - _deletionLife)
                .Where(name => now.View.Settings[name].Stamp.Node == self.Id);
}
