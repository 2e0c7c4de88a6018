using Kcore.VmSimulation.Nodes;

namespace Kcore.VmSimulation.Workload;

/// <summary>The faults that hit all hosts, or that a host does not survive.</summary>
internal sealed partial class Faults
{
    /// <summary>A second loss could leave the log without a quorum for good.</summary>
    private bool MayLoseHost => cluster.Members.Count(node => node.DiedAt is null) == cluster.Nodes.Count && !_isLosingHost;

    /// <summary>Stops the daemons of these nodes one after the other, and starts them again later. No other fault may be in progress.</summary>
    public Task StopDaemonsAsync(SimulatedNode[] order) => StopAllAsync(order, withHosts: false, areTogether: false);

    /// <summary>Runs a fault while no other one does.</summary>
    private async Task ExclusivelyAsync(Func<Task> fault)
    {
        if (_affected.Count == 1)
        {
            _affected.UnionWith(cluster.Nodes);
            await fault();
            Array.ForEach([.. cluster.Members], node => node.Start());
            _affected.Clear();
        }
    }

    private void LeaveDead(SimulatedNode node)
    {
        node.Machine.Note("stays dead");
        node.DiedAt = Scheduler.Now;
        _operator.Watch();
    }

    private async Task CutSitePowerAsync(SimulatedNode victim, bool staysDead)
    {
        cluster.LostPowerAt = Scheduler.Now;
        Array.ForEach([.. cluster.Nodes.Where(node => node.Machine.IsOn)], CutPower);
        if (staysDead && MayLoseHost)
        {
            LeaveDead(victim);
        }

        await StartOneByOneAsync();
    }

    /// <summary>Stops all daemons or all hosts in order, as an upgrade or an uninterruptible power supply does.</summary>
    private async Task StopAllAsync(SimulatedNode[] order, bool withHosts, bool areTogether)
    {
        List<Task> stops = [];
        availability.IsStopOrderly = !areTogether && !withHosts && availability.IsCalm;
        foreach (SimulatedNode node in order.Where(node => node.Daemon is not null))
        {
            stops.Add(withHosts ? ShutDownAsync(node, node.Daemon!) : node.Daemon!.StopAsync());
            await (areTogether ? Task.CompletedTask : Task.WhenAll(stops[^1], Scheduler.DelayAsync(Scheduler.Between(0.1, 8))));
        }

        await Task.WhenAll(stops);
        await Scheduler.DelayAsync(Scheduler.Between(15, 40));
        availability.IsStopOrderly = false;
        await StartOneByOneAsync();
    }

    /// <summary>All other hosts fail, an operator continues with the old log of this one, and the others return after all.</summary>
    private async Task RecoverAsync(SimulatedNode survivor)
    {
        cluster.Nodes.ForEach(CutPower);
        promises.IsRewound = true;
        cluster.Log.Recover(survivor);
        survivor.Start();
        await WhileAsync();
    }

    private async Task StartOneByOneAsync()
    {
        foreach (SimulatedNode node in Shuffled())
        {
            await Scheduler.DelayAsync(Scheduler.Between(0.05, 15));
            node.Start();
        }
    }

    private SimulatedNode[] Shuffled()
    {
        SimulatedNode[] nodes = [.. cluster.Members];
        Scheduler.Random.Shuffle(nodes);
        return nodes;
    }
}
