using System.Net;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Daemon.Dataplane.Probes.Links;
using Kcore.Gossip;

namespace Kcore.Daemon.Tests.Dataplane.Probes.Links;

/// <summary>The watches of several nodes with two links and the advertised network, in simulated time.</summary>
internal sealed class LinkedCluster
{
    public static readonly IPNetwork First = IPNetwork.Parse("10.99.0.0/24"), Second = IPNetwork.Parse("10.98.0.0/24");

    private static readonly TimeSpan Step = TimeSpan.FromMilliseconds(10);

    private readonly TimeSpan[] _clocks;

    public LinkedCluster(int nodes, int seed = 1)
    {
        var random = new Random(seed);
        Watches = [.. Enumerable.Range(0, nodes).Select(_ => new LinkWatch(random.Next()))];
        _clocks = [.. Watches.Select(_ => -random.Next(50) * Step)];
        foreach ((int self, LinkWatch watch) in Watches.Index())
        {
            watch.Observe([.. Enumerable.Range(0, nodes).Where(other => other != self).Select(other => PeerOf(self, other))], NoRoutes);
        }

        Run(5 + (2 * random.NextDouble()));
    }

    public static Dictionary<IPAddress, IPAddress> NoRoutes => [];

    public LinkWatch[] Watches { get; }

    /// <summary>Gets the sender, the receiver and the link of a packet.</summary>
    public Func<int, int, IPNetwork, bool> Drops { get; set; } = (_, _, _) => false;

    public int Questions { get; set; }

    public static LinkPeer PeerOf(int self, int other) => new(
        IdOf(other),
        7946,
        [.. new[] { First, Second, LinkEnd.Advertised }.Select(link => new LinkPath(End(self, link), End(other, link)))]);

    public static NodeId IdOf(int node) => new((uint)node + 1);

    public IPNetwork InUse(int from, int to) => Watches[from].Sights.Single(s => s.Peer == IdOf(to) && s.IsInUse).Path.Link;

    public LinkState StateOf(int from, int to, IPNetwork link) =>
        Watches[from].Sights.Single(s => s.Peer == IdOf(to) && s.Path.Link == link).State;

    /// <summary>Changes the catalog of one node.</summary>
    public void SetFirstLink(int node, bool exists) => Watches[node].Observe(
        [
            .. from other in Enumerable.Range(0, Watches.Length)
               where other != node
               let peer = PeerOf(node, other)
               select peer with { Paths = [.. peer.Paths.Where(path => exists || path.Link != First)] },
        ],
        NoRoutes);

    public void Run(double seconds)
    {
        for (TimeSpan passed = TimeSpan.Zero; passed.TotalSeconds < seconds; passed += Step)
        {
            foreach ((int node, LinkWatch watch) in Watches.Index())
            {
                if ((_clocks[node] += Step) >= watch.NextRound)
                {
                    watch.Round(_clocks[node]).ForEach(question => Send(node, question));
                }
            }
        }
    }

    private static LinkEnd End(int node, IPNetwork link) => new(
        link,
        Ipv4.ToAddress(Ipv4.ToNumber(link == LinkEnd.Advertised ? IPAddress.Parse("192.0.2.0") : link.BaseAddress) + (uint)node + 1),
        link == First ? "eth1" : link == Second ? "eth2" : "eth0",
        1500);

    private void Send(int from, LinkProbe question)
    {
        int to = (int)question.Peer.Value - 1;
        Questions++;
        if (!Drops(from, to, question.Link))
        {
            Watches[to].Receive(LinkProbe.Of(IdOf(from), question.Nonce), isAnswer: false);
            if (!Drops(to, from, question.Link))
            {
                Watches[from].Receive(LinkProbe.Of(IdOf(to), question.Nonce), isAnswer: true);
            }
        }
    }
}
