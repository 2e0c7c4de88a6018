using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Dataplane.Hosts;
using Kcore.Daemon.Findings;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;

namespace Kcore.Daemon.Dataplane.Probes.Tunnels;

/// <summary>Finds peers that tunnel packets do not reach, or only small ones, and reasons why this node cannot find out.</summary>
internal sealed class PathFindings(
    LocalNode self, CatalogHub catalog, Published<Underlay> underlay, PathObservationSets paths, Published<HostObservations> hosts) : IFindingSource
{
    private readonly Derived<CatalogView, int[]> _mtus = new(view =>
    [
        .. view.Nodes.Where(n => n.Key != self.Id && n.Value is { IsWitness: false, UnderlayMtu: > 0 }).Select(n => SentBy(n.Value, view)),
    ]);

    private static int SentBy(NodeFact node, CatalogView view) =>
        PathMtu.Limit(node.IsInMesh ? Math.Min(node.UnderlayMtu, KernelFacts.InternetMtu) : node.UnderlayMtu, view);

    public IEnumerable<Finding> Findings
    {
        get
        {
            CatalogSnapshot now = catalog.Current.Current;
            Underlay local = underlay.Current;
            int[] others = _mtus.Of(now.View);
            KeyValuePair<NodeId, PathObservation>[] sights = [.. paths.Current.SelectMany(p => p.Paths.OrderBy(s => s.Key))];
            int narrowest = sights.Select(s => MtuAdvice.CarriedBy(s.Value, local)).OfType<int>().Concat(others).Append(local.Mtu).Min();
            if (!self.IsWitness && MtuDifference.Of(local, others, narrowest) is { } mtu)
            {
                yield return mtu;
            }

            if (paths.Current.Select(p => p.Obstacle).FirstOrDefault(o => o is not null) is { } obstacle)
            {
                yield return FindingKinds.TunnelsNotProbed.For(obstacle, Remedy.Run("systemctl status kcored"))
                    .WithAdvice("the service needs the capability CAP_NET_RAW, and an IPv4 address to advertise", ':');
            }

            if (hosts.Current.Obstacle is { } unasked)
            {
                yield return FindingKinds.HostsNotPinged.For(unasked, Remedy.Run("systemctl status kcored"));
            }

            foreach ((NodeId peer, PathObservation sight) in sights)
            {
                if (PathFinding.Of(now.NameOf(peer), sight, local, narrowest) is { } finding)
                {
                    yield return FindingKinds.TunnelBroken.For(now.NameOf(peer), finding.What, finding.Next)
                        .WithAdvice(finding.Advice, ':') with
                    {
                        TextInCheck = finding.ToString(),
                    };
                }
            }
        }
    }
}
