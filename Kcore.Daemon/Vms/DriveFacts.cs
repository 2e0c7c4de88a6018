using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Cluster.Founding;
using Kcore.Daemon.Findings;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Vms.Disks;
using Kcore.Gossip;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Vms;

/// <summary>Publishes the failed drives of this node, and shows those of all nodes.</summary>
internal sealed class DriveFacts(LocalNode self, IOwnFacts cluster, ICatalog catalog, DriveWatch drives, TimeProvider time, ILogger logger)
    : Reconciler<LocalWrite>("the published state of the drives", time, logger)
{
    private readonly Derived<CatalogSnapshot, Finding[]> _ofNodes = new(now => [.. FailedDrives.FindingsOf(now)]);

    public override IEnumerable<Finding> Findings => base.Findings.Concat(_ofNodes.Of(catalog.Current.Current));

    protected override IEnumerable<LocalWrite> Plan(Watch read)
    {
        read.Read(drives.Failed);
        DriveFact? fact = drives.Fact;
        return fact == Published(read.Read(catalog.Current, Published)) || read.Read(cluster.State).Phase != ClusterPhase.Member
            ? []
            : [fact is null ? LocalWrite.Remove(FactKeys.Drive, (ushort)FactKind.Drive) : FactCodec.Publish(fact)];
    }

    protected override object KeyOf(LocalWrite step) => self;

    protected override async Task<StepFailure?> DoAsync(LocalWrite step, CancellationToken token)
    {
        await cluster.PutAsync([step], token);
        return null;
    }

    private DriveFact? Published(CatalogSnapshot now) => FailedDrives.Of(self.Id, now);
}
