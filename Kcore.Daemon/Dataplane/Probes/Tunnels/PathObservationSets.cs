using Kcore.Daemon.Reconciliation;

namespace Kcore.Daemon.Dataplane.Probes.Tunnels;

/// <summary>The state of the paths to other nodes: for direct tunnel packets and for those inside the encrypted mesh.</summary>
internal sealed record PathObservationSets(Published<PathObservations> Direct, Published<PathObservations> Mesh)
{
    public IEnumerable<PathObservations> Current => [Direct.Current, Mesh.Current];
}
