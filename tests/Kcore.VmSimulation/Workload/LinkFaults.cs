using Kcore.VmSimulation.Nodes;
using Kcore.VmSimulation.Runtime;

namespace Kcore.VmSimulation.Workload;

/// <summary>The faults of a node's LAN and of its links.</summary>
/// <param name="random">Chooses the course of a fault, so that two runs can have the same one.</param>
internal sealed class LinkFaults(SimulatedCluster cluster, Random random)
{
    /// <summary>After this time, the nodes use a new link.</summary>
    public static readonly TimeSpan FirstProbes = TimeSpan.FromSeconds(3);

    public static Fault[] All { get; } = [Fault.PulledCable, Fault.DeadNic, Fault.LooseCable, Fault.LossyLink];

    private Scheduler Scheduler => cluster.Scheduler;

    private Cabling Cabling => cluster.Cabling;

    public static IEnumerable<(SimulatedNode, SimulatedNode)> AllPairs(SimulatedCluster cluster) =>
        from one in cluster.Nodes
        from other in cluster.Nodes
        where one.Id.Value < other.Id.Value
        select (one, other);

    /// <summary>Causes a fault of a story. The first one gives the cluster its links, because without them it is a mere split.</summary>
    public async Task LinkAndCauseAsync(Fault fault, SimulatedNode node, Func<Task> last)
    {
        if (!Cabling.HasCables)
        {
            SimulatedNode other = Scheduler.Pick(cluster.Nodes.FindAll(n => n != node));
            Cabling.Connect(Scheduler.OneIn(3) ? AllPairs(cluster) : [(node, other)]);
            await Scheduler.DelayAsync(FirstProbes);
        }

        await CauseAsync(fault, node, last());
    }

    /// <param name="end">The fault lasts until this has ended.</param>
    public async Task CauseAsync(Fault fault, SimulatedNode node, Task end)
    {
        switch (fault)
        {
            case Fault.LossyLink:
                cluster.NoteFault();
                Cabling.SetLoss(node, random.Next(2, 20) / 100.0);
                await end;
                Cabling.EndLoss(node);
                break;
            case Fault.LooseCable:
                while (!end.IsCompleted)
                {
                    await LoseLanAsync(node, changesCarrier: true, SecondsAsync(4, 20, end));
                    await SecondsAsync(2, 10, end);
                }

                break;
            default:
                await LoseLanAsync(node, changesCarrier: fault == Fault.PulledCable, end);
                break;
        }
    }

    private async Task LoseLanAsync(SimulatedNode node, bool changesCarrier, Task end)
    {
        cluster.NoteFault();
        Cabling.SetLan(node, works: false, changesCarrier);
        await end;
        Cabling.SetLan(node, works: true, changesCarrier);
    }

    private async Task SecondsAsync(int least, int most, Task end) =>
        await Task.WhenAny(end, Scheduler.DelayAsync(TimeSpan.FromSeconds(random.Next(least, most))));
}
