using System.Net;
using Kcore.Daemon;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Daemon.Dataplane.Probes.Links;
using Kcore.Daemon.Reconciliation;
using Kcore.VmSimulation.Runtime;

namespace Kcore.VmSimulation.Nodes;

/// <summary>
/// The LAN and the direct cables. The real <see cref="LinkWatch"/> of each daemon probes them, and chooses the routes of its host.
/// A route that leads nowhere is a cut of the <see cref="Wiring"/>.
/// </summary>
internal sealed class Cabling(SimulatedCluster cluster)
{
    private const int Mtu = 1500;

    private static readonly TimeSpan ProbeInterval = TimeSpan.FromMilliseconds(200);

    private readonly List<Cable> _cables = [];
    private readonly HashSet<SimulatedNode> _withoutLan = [];
    private readonly Dictionary<SimulatedNode, double> _losses = [];
    private readonly Dictionary<SimulatedDaemon, LinkWatch> _watches = [];

    /// <summary>The routes through cables. They outlast a daemon, but not the power of its host.</summary>
    private readonly HashSet<(SimulatedNode From, SimulatedNode To)> _routes = [];

    public bool HasCables => _cables.Count > 0;

    public bool HasFault => _withoutLan.Count > 0 || _losses.Count > 0;

    private Scheduler Scheduler => cluster.Scheduler;

    /// <summary>Connects each pair of nodes by a direct cable, and makes it a link. Call this once.</summary>
    public void Connect(IEnumerable<(SimulatedNode One, SimulatedNode Other)> pairs)
    {
        foreach ((SimulatedNode one, SimulatedNode other) in pairs)
        {
            one.Machine.Note($"gets a link to {other.Name}");
            _cables.Add(new Cable(one, other, IPNetwork.Parse($"10.99.{_cables.Count}.0/24")));
        }

        Probe();
    }

    public bool HasLan(SimulatedNode node) => !_withoutLan.Contains(node);

    /// <param name="changesCarrier">Whether the kernel tells the daemon.</param>
    public void SetLan(SimulatedNode node, bool works, bool changesCarrier)
    {
        node.Machine.Note(works ? "has its LAN again" : "loses its LAN");
        _ = works ? _withoutLan.Remove(node) : _withoutLan.Add(node);
        if (changesCarrier && node.Daemon is not null)
        {
            _watches.GetValueOrDefault(node.Daemon)?.Sweep();
        }

        CutDeadRoutes();
    }

    /// <param name="share">The share of the packets that the cables of the node lose.</param>
    public void SetLoss(SimulatedNode node, double share) => _losses[node] = share;

    public void EndLoss(SimulatedNode node) => _losses.Remove(node);

    /// <summary>Decides whether a lossy cable drops the next packet on the present route.</summary>
    public bool Drops(SimulatedNode from, SimulatedNode to) => _routes.Contains((from, to)) && IsLostOnCable(from, to);

    private static LinkEnd EndOf(SimulatedNode node, IPNetwork link)
    {
        bool isAdvertised = link == LinkEnd.Advertised;
        uint subnet = Ipv4.ToNumber(isAdvertised ? IPAddress.Parse("192.0.2.0") : link.BaseAddress);
        return new LinkEnd(link, Ipv4.ToAddress(subnet + (uint)node.Id.Value), isAdvertised ? "eth0" : "eth1", Mtu);
    }

    private bool IsLostOnCable(SimulatedNode from, SimulatedNode to)
    {
        double share = Math.Max(_losses.GetValueOrDefault(from), _losses.GetValueOrDefault(to));
        return share > 0 && Scheduler.Random.NextDouble() < share;
    }

    private void Probe()
    {
        _routes.RemoveWhere(route => !route.From.Machine.IsOn);
        foreach (SimulatedNode node in cluster.Nodes.Where(node => node.Hears(node) && _cables.Exists(cable => cable.Ends(node))))
        {
            LinkWatch watch = WatchOf(node);
            if (Scheduler.Now >= watch.NextRound)
            {
                watch.Round(Scheduler.Now).ForEach(question => Ask(node, question));
                Route(node, watch.Sights);
            }
        }

        CutDeadRoutes();
        Scheduler.After(ProbeInterval, Probe);
    }

    private LinkWatch WatchOf(SimulatedNode node)
    {
        if (_watches.TryGetValue(node.Daemon!, out LinkWatch? known))
        {
            return known;
        }

        ValueList<LinkPeer> peers = [.. _cables.Where(cable => cable.Ends(node)).Select(cable => cable.PeerOf(node))];
        Dictionary<IPAddress, IPAddress> gateways = peers
            .Where(peer => _routes.Contains((node, cluster[peer.Node])))
            .ToDictionary(peer => peer.Address, peer => peer.Paths[0].Far.Address);
        var watch = new LinkWatch(Scheduler.Random.Next());
        watch.Observe(peers, gateways);
        _watches.Add(node.Daemon!, watch);
        return watch;
    }

    private void Ask(SimulatedNode from, LinkProbe question)
    {
        SimulatedNode to = cluster[question.Peer];
        if (to.Hears(to) && Passes(from, to, question.Link))
        {
            WatchOf(to).Receive(question with { Peer = from.Id }, isAnswer: false);
            if (Passes(to, from, question.Link))
            {
                WatchOf(from).Receive(question, isAnswer: true);
            }
        }
    }

    private bool Passes(SimulatedNode from, SimulatedNode to, IPNetwork link)
    {
        bool works = link == LinkEnd.Advertised ? HasLan(from) && HasLan(to) : !IsLostOnCable(from, to);
        return works && from.Side == to.Side && !cluster.Wiring.IsCutOnAllLinks(from, to);
    }

    private void Route(SimulatedNode node, ValueList<LinkSight> sights)
    {
        Published<LinkStatus> status = node.Daemon!.Get<Published<LinkStatus>>();
        if (!ReferenceEquals(sights, status.Current.Sights))
        {
            _routes.RemoveWhere(route => route.From == node);
            _routes.UnionWith(sights.Where(s => s is { IsInUse: true, Path.IsAdvertised: false }).Select(s => (node, cluster[s.Peer])));
            status.Replace(LinkStatus.None with { Sights = sights });
        }
    }

    private void CutDeadRoutes() => cluster.Wiring.SetDeadRoutes(
    [
        .. from one in cluster.Nodes
           from other in cluster.Nodes
           where one != other && !_routes.Contains((one, other)) && !(HasLan(one) && HasLan(other))
           select (one, other),
    ]);

    private sealed record Cable(SimulatedNode One, SimulatedNode Other, IPNetwork Subnet)
    {
        public bool Ends(SimulatedNode node) => node == One || node == Other;

        public LinkPeer PeerOf(SimulatedNode self)
        {
            SimulatedNode peer = self == One ? Other : One;
            IPNetwork[] links = [Subnet, LinkEnd.Advertised];
            return new LinkPeer(peer.Id, Port: 0, [.. links.Select(link => new LinkPath(EndOf(self, link), EndOf(peer, link)))]);
        }
    }
}
