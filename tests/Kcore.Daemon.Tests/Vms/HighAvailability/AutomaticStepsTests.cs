using System.Collections.Immutable;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Cluster.Founding;
using Kcore.Daemon.Events;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Tests.Persistence;
using Kcore.Daemon.Vms.HighAvailability;
using Kcore.Gossip;
using Kcore.TestKit;
using Microsoft.Extensions.Logging.Abstractions;
using static Kcore.Daemon.Tests.Catalog.TestFacts;

namespace Kcore.Daemon.Tests.Vms.HighAvailability;

public sealed class AutomaticStepsTests : ICatalog, IOwnFacts, IDisposable
{
    private readonly TestDatabase _database = new();
    private readonly SteppedTime _time = new();
    private readonly Published<CatalogSnapshot> _catalog = new(Snapshot([]));
    private readonly List<CatalogEntry> _entries = [];

    Published<CatalogSnapshot> ICatalog.Current => _catalog;

    Published<ClusterState> IOwnFacts.State => throw new NotSupportedException();

    Task IOwnFacts.PutAsync(ImmutableArray<LocalWrite> writes, CancellationToken token)
    {
        _entries.RemoveAll(entry => writes.Any(write => write.Key == entry.Key));
        _entries.AddRange(writes.Where(write => !write.Tombstone).Select(write => Entry(A, write.Key, (FactKind)write.Kind, write.Value)));
        _catalog.Replace(Snapshot(_entries));
        return Task.CompletedTask;
    }

    public void Dispose() => _database.Dispose();

    [Fact]
    public async Task A_step_counts_on_other_nodes_and_after_a_restart_and_replaces_expired_ones()
    {
        StepFact recent = new(7, StepReason.LanLost, _time.GetUtcNow()), expired = new(8, StepReason.LanLost, recent.At - StepRule.Pause);
        await ((IOwnFacts)this).PutAsync([FactCodec.Publish(recent), FactCodec.Publish(expired)], CancellationToken.None);

        await Started(A).RecordAsync(VmSample.Record, StepReason.DriveFailed, "it moved", CancellationToken.None);

        Assert.All([A, B], node => Assert.Equal(StepRule.Pause, Started(node).WaitOf(VmSample.Record.Id, StepReason.DriveFailed)));
        Assert.Equal(
            [FactKeys.Step(7, recent.Reason), FactKeys.Step(VmSample.Record.Id, StepReason.DriveFailed)], _entries.Select(e => e.Key));
    }

    private AutomaticSteps Started(NodeId node) => new(
        new LocalNode(node, "node", false, "0.1.0"), this, this, new EventLog(_database.Database, _time, "node", NullLogger.Instance),
        _time);
}
