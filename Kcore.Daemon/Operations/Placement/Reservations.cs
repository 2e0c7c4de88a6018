using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Operations.Usage;
using Kcore.Daemon.Vms.Migration;
using Kcore.Daemon.Vms.Records;
using Kcore.Gossip;

namespace Kcore.Daemon.Operations.Placement;

/// <summary>The nodes that this daemon has chosen for VMs. Each choice counts those before it, so simultaneous requests spread.</summary>
internal sealed class Reservations(Func<CatalogSnapshot> catalog, TimeProvider time)
{
    /// <summary>How long a choice counts after its request has ended, because gossip can be slower than the answer.</summary>
    internal static readonly TimeSpan Overlap = TimeSpan.FromSeconds(2);

    private readonly Lock _lock = new();
    private readonly List<Reservation> _all = [];

    /// <param name="isDryRun">The choice then counts for no other request.</param>
    public Reservation Begin(bool isDryRun)
    {
        var reservation = new Reservation(time);
        lock (_lock)
        {
            _all.RemoveAll(r => r.IsOver);
            _all.AddRange(isDryRun ? [] : (Reservation[])[reservation]);
        }

        return reservation;
    }

    /// <summary>Returns the nodes, the best one first. Each is reserved until the caller asks for the next one.</summary>
    /// <param name="preferred">Comes before nodes that only have more capacity.</param>
    /// <param name="near">The nodes at the site of this node come before the preferred one.</param>
    public IEnumerable<NodeId> Rank(
        Reservation reservation, string vm, VmSpec spec, IEnumerable<(NodeId Id, NodeUsage Usage)> nodes, NodeId? preferred = null,
        NodeId? near = null)
    {
        var sites = new Sites(catalog());
        List<(NodeId Id, NodeUsage Usage)> left = [.. nodes];
        while (left.Count > 0)
        {
            NodeId best;
            lock (_lock)
            {
                CatalogSnapshot now = catalog();
                IEnumerable<PlannedVm> newestFirst = _all.Where(r => !r.IsOver).Select(r => r.Vm).OfType<PlannedVm>().Reverse();
                var others = new Occupancy(vm, spec.Apart, now, newestFirst);
                best = (
                    from node in left
                    let capacity = others.CapacityOf(node.Id, NodeRoom.WithVms(node.Usage, now))

                    // Companions rather share a node than lack memory.
                    let isFull = capacity < spec.MemoryBytes
                    let distance = sites.Between(near ?? node.Id, node.Id)
                    orderby isFull, isFull && NodeCapacity.FreeOf(node.Usage) < spec.MemoryBytes,
                        others.CrowdOn(node.Id), distance, node.Id != preferred, capacity descending
                    select node.Id).First();
                reservation.Vm = new PlannedVm(vm, best, spec.MemoryBytes, spec.Apart);
            }

            left.RemoveAll(node => node.Id == best);
            yield return best;
        }

        reservation.Vm = null;
    }
}

/// <summary>The choice for one request. Dispose it when the request has ended.</summary>
internal sealed class Reservation(TimeProvider time) : IDisposable
{
    private long _endedAt = long.MaxValue;

    public PlannedVm? Vm { get; set; }

    public bool IsOver => Volatile.Read(ref _endedAt) is var at && at != long.MaxValue && time.GetElapsedTime(at) >= Reservations.Overlap;

    public void Dispose() => Volatile.Write(ref _endedAt, time.GetTimestamp());
}
