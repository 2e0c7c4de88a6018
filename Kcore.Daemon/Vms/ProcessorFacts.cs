using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Cluster.Founding;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Vms.Drivers;
using Kcore.Gossip;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Vms;

/// <summary>Publishes which processors this node can give to guests.</summary>
internal sealed class ProcessorFacts(LocalNode self, IOwnFacts cluster, ICatalog catalog, CapabilityProbe probe, TimeProvider time, ILogger logger)
    : Reconciler<FactKind>("the published processor types", time, logger)
{
    /// <summary>An installation or upgrade of QEMU sends no notification.</summary>
    private static readonly TimeSpan Interval = TimeSpan.FromMinutes(10);

    private volatile Reading? _last;

    protected override IEnumerable<FactKind> Plan(Watch read)
    {
        read.Within(Interval);
        ProcessorFact? published = Published(read.Read(catalog.Current, Published));
        bool isCurrent = _last is { } last && Now - last.At < Interval && last.Fact == published;
        return isCurrent || read.Read(cluster.State).Phase != ClusterPhase.Member ? [] : [FactKind.Processor];
    }

    protected override async Task<StepFailure?> DoAsync(FactKind step, CancellationToken token)
    {
        ProcessorFact? fact = (await probe.ProcessorsAsync(token))?.ToFact();
        if (fact != Published(catalog.Current.Current))
        {
            await cluster.PutAsync([fact is null ? LocalWrite.Remove(FactKeys.Processor, (ushort)step) : FactCodec.Publish(fact)], token);
        }

        _last = new Reading(fact, Now);
        return null;
    }

    private ProcessorFact? Published(CatalogSnapshot now) => now.View.Origins.GetValueOrDefault(self.Id)?.Others.OfType<ProcessorFact>().FirstOrDefault();

    private sealed record Reading(ProcessorFact? Fact, TimeSpan At);
}
