using Kcore.Daemon.Peers.Forwarding;
using Kcore.VmSimulation.Runtime;

namespace Kcore.VmSimulation.Nodes;

/// <summary>The cuts between single nodes, each in one direction, and the relays around them.</summary>
internal sealed class Wiring(SimulatedCluster cluster)
{
    /// <summary>After this time, the streams of the log have found a relay, and a probe has confirmed the cut.</summary>
    private static readonly TimeSpan Detection = TimeSpan.FromSeconds(4);

    private readonly Dictionary<(SimulatedNode From, SimulatedNode To), TimeSpan> _cutAt = [];

    /// <summary>The cuts that follow from the <see cref="Cabling"/>.</summary>
    private Dictionary<(SimulatedNode From, SimulatedNode To), TimeSpan> _deadAt = [];

    public bool HasCuts => _cutAt.Count > 0 || cluster.Cabling.HasFault;

    public void Cut(SimulatedNode from, SimulatedNode to)
    {
        from.Machine.Note($"! cannot send to {to.Name}");
        _cutAt.TryAdd((from, to), cluster.Scheduler.Now);
    }

    public void Repair()
    {
        cluster.Scheduler.Note("! the cuts are over");
        _cutAt.Clear();
    }

    public void SetDeadRoutes((SimulatedNode From, SimulatedNode To)[] routes) =>
        _deadAt = routes.ToDictionary(route => route, route => _deadAt.GetValueOrDefault(route, cluster.Scheduler.Now));

    public bool IsCutOnAllLinks(SimulatedNode from, SimulatedNode to) => _cutAt.ContainsKey((from, to));

    public bool IsDirect(SimulatedNode one, SimulatedNode other) => AgeOf(one, other) is null;

    /// <summary>Whether a node may still be waiting for a leader that it no longer reaches.</summary>
    public bool HasNewCut(SimulatedNode node) => HasCuts && cluster.Nodes.Exists(other => AgeOf(node, other) < Detection);

    /// <returns>Null if the nodes need no relay, or have none.</returns>
    public SimulatedNode? RelayOf(SimulatedNode one, SimulatedNode other) => IsDirect(one, other)
        ? null
        : cluster.Nodes.Find(relay => IsDirect(one, relay) && IsDirect(relay, other) && one.Hears(relay));

    /// <summary>Subjects a new connection to the cuts on its way. Until it times out, data passes in an uncut direction.</summary>
    public Link Route(Link link, SimulatedNode client, SimulatedNode server)
    {
        SimulatedNode? relay = RelayOf(client, server);
        Actor? copier = relay?.Daemon!.Process;
        (SimulatedNode From, SimulatedNode To)[] legs = relay is null ? [(client, server)] : [(client, relay), (relay, server)];
        return link with
        {
            IsCut = isForth => copier is { IsWorking: false }
                || legs.Any(leg => isForth ? Drops(leg.From, leg.To) : Drops(leg.To, leg.From)),
            IsBroken = () => copier is { IsAlive: false } || legs.Any(leg => AgeOf(leg.From, leg.To) > ForwardedRequests.SilenceLimit),
        };
    }

    private bool Drops(SimulatedNode from, SimulatedNode to) => CutAt(from, to) is not null || cluster.Cabling.Drops(from, to);

    private TimeSpan? AgeOf(SimulatedNode one, SimulatedNode other) => cluster.Scheduler.Now - (CutAt(one, other) ?? CutAt(other, one));

    private TimeSpan? CutAt(SimulatedNode from, SimulatedNode to) =>
        _cutAt.TryGetValue((from, to), out TimeSpan at) || _deadAt.TryGetValue((from, to), out at) ? at : null;
}
