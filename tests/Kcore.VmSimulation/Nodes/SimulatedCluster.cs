using Kcore.Contracts;
using Kcore.Gossip;
using Kcore.VmSimulation.Checks;
using Kcore.VmSimulation.Machines;
using Kcore.VmSimulation.Qemu;
using Kcore.VmSimulation.Runtime;

namespace Kcore.VmSimulation.Nodes;

/// <summary>Three to five nodes, their log, and the spreading of facts between them.</summary>
internal sealed class SimulatedCluster : IDisposable
{
    /// <param name="hasWitness">Whether the third node, which is one of the first voters, is a witness.</param>
    /// <param name="hosts">Null leaves their number to chance.</param>
    public SimulatedCluster(Scheduler scheduler, IGuestObserver observer, bool hasWitness, bool comparesOften, int? hosts = null)
    {
        (Scheduler, Coverage, ComparesOften) = (scheduler, new Coverage(this), comparesOften);
        (Wiring, Cabling) = (new Wiring(this), new Cabling(this));
        Version qemu = scheduler.Pick<Version>([new(7, 2, 0), new(10, 0, 0)]);
        Nodes =
        [
            .. Enumerable.Range(1, hosts ?? scheduler.Pick([3, 3, 3, 4, 5]))
                .Select(i => new SimulatedNode(this, new NodeId((UInt128)i), new Machine(scheduler, $"n{i}", observer) { QemuVersion = qemu })
                {
                    IsWitness = hasWitness && i == 3,
                }),
        ];
        Log = new SimulatedLog(this);
        Log.Found();
        Nodes.ForEach(node => node.Start());
        Tick();
    }

    public Scheduler Scheduler { get; }

    public List<SimulatedNode> Nodes { get; }

    public Wiring Wiring { get; }

    public Cabling Cabling { get; }

    public AutomaticMigration AutomaticMigration { get; set; }

    public SimulatedLog Log { get; }

    public Coverage Coverage { get; }

    /// <summary>Whether replicas are compared with their disks twice a minute.</summary>
    public bool ComparesOften { get; }

    /// <summary>When all hosts last lost their power.</summary>
    public TimeSpan LostPowerAt { get; set; }

    /// <summary>When a fault last began, or took a further step.</summary>
    public TimeSpan LastFaultAt { get; private set; }

    /// <summary>Receives the events of all daemons.</summary>
    public Action<SimulatedNode, EventInfo>? EventAdded { get; set; }

    /// <summary>The nodes that were not removed.</summary>
    public IEnumerable<SimulatedNode> Members => Nodes.Where(node => !Log.State.WasRemoved(node.Id));

    public SimulatedNode this[NodeId id] => Nodes[(int)id.Value - 1];

    /// <summary>Lets most nodes learn of a change soon. The others do so at a later tick.</summary>
    public void Spread() => Nodes.ForEach(node => node.Daemon?.Process.After(Scheduler.Latency(), node.Daemon.View.Receive));

    public void NoteFault() => LastFaultAt = Scheduler.Now;

    public void NoteEvent(SimulatedNode node, EventInfo item)
    {
        node.Machine.Note($"event {item.Type}: {item.Message}");
        EventAdded?.Invoke(node, item);
    }

    public void Dispose() => Nodes.ForEach(node => node.Dispose());

    private void Tick()
    {
        Nodes.ForEach(node => node.Daemon?.View.Receive());
        Log.Lead();
        Scheduler.After(TimeSpan.FromSeconds(1), Tick);
    }
}
