using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Cluster.Founding;
using Kcore.Daemon.Cluster.Members;
using Kcore.Daemon.Events;
using Kcore.Daemon.Persistence;
using Kcore.Daemon.Vms.Records;

namespace Kcore.Daemon.Vms.HighAvailability;

/// <summary>
/// Records the moves of VMs and replicas that no user has asked for. They are facts of the catalog, so that <see cref="StepRule"/> also
/// holds on the next node of the VM, and after a restart.
/// </summary>
internal sealed class AutomaticSteps(LocalNode self, ICatalog catalog, IOwnFacts cluster, EventLog events, TimeProvider time)
{
    /// <inheritdoc cref="StepRule.WaitOf"/>
    public TimeSpan WaitOf(UInt128 vm, StepReason reason) => StepRule.WaitOf(
        vm, reason, catalog.Current.Current.View.Origins.Values.SelectMany(o => o.Others.OfType<StepFact>()), time.GetUtcNow());

    /// <summary>Begins the pause, and adds the event that causes the alert.</summary>
    /// <param name="message">What has moved, and the cause.</param>
    public async Task RecordAsync(VmRecord vm, StepReason reason, string message, CancellationToken token)
    {
        events.Add(EventTypes.AutomaticStep, message, self.Id.ToString(), null, ("vm", vm.Name), ("reason", reason.ToString()));
        var step = new StepFact(vm.Id, reason, time.GetUtcNow());
        IEnumerable<StepFact> expired = (catalog.Current.Current.View.Origins.GetValueOrDefault(self.Id)?.Others ?? []).OfType<StepFact>()
            .Where(own => (own.Vm, own.Reason) != (vm.Id, reason) && !StepRule.IsRecent(own, step.At));
        try
        {
            // The view may lack a step that has just replaced an expired one.
            await cluster.PutAsync(
                [.. expired.Select(own => FactCodec.Withdraw(own) with { Expected = FactCodec.Encode(own) }), FactCodec.Publish(step)],
                token);
        }
        catch (StorageException)
        {
            // Gossip sends the fact even if the disk is full, and retries the write.
        }
        catch (CatalogLimitException)
        {
            // A full catalog has its own finding, and must not prevent the step.
        }
    }
}
