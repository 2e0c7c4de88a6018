using System.Net.Sockets;
using System.Threading.Channels;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Cluster.Members;
using Kcore.Daemon.Cluster.Trust;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Dataplane.Facts;
using Kcore.Daemon.Dataplane.Hosts;
using Kcore.Daemon.Dataplane.Probes.Tunnels;
using Kcore.Daemon.Hosting;
using Kcore.Daemon.Programs;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;
using Kcore.Gossip.Wire.Sealing;
using Kcore.Netlink;
using Kcore.Netlink.Monitor;
using Kcore.Netlink.Route;

namespace Kcore.Daemon.Dataplane.Probes.Links;

/// <param name="Refusal">Why the kernel does not have the chosen routes. Null if it has them.</param>
internal sealed record LinkStatus(LinkHost Host, ValueList<LinkSight> Sights, string? Refusal)
{
    public static LinkStatus None { get; } = new(LinkHost.None, [], null);
}

/// <summary>
/// Runs the <see cref="LinkWatch"/>, and gives the kernel the routes that it chooses. While the node has links, this loop has a thread.
/// A change of the link then waits neither for a pass of the data plane nor for a drive.
/// </summary>
internal sealed class LinkLoop(
    DataplaneFeed feed, ICatalog catalog, Published<ClusterState> cluster, Published<HostObservations> hosts, KeyRing ring,
    Published<ReconcileStatus> dataplane, SideChannel port, HomeNamespace home, TimeProvider time)
{
    private const int QueuedMax = 16_384;

    private static readonly TimeSpan _retryPause = TimeSpan.FromSeconds(1);

    private readonly long _started = time.GetTimestamp();
    private readonly Channel<LinkChange> _changes = Channel.CreateBounded<LinkChange>(QueuedMax);

    public Published<LinkStatus> Status { get; } = new(LinkStatus.None);

    private TimeSpan Now => time.GetElapsedTime(_started);

    private NodeIntent? Self => feed.Intended.Current.Intent?.Self;

    public async Task RunAsync(CancellationToken stoppingToken)
    {
        // The routes of an earlier run stay until the node knows its links.
        await feed.Intended.WhenAsync(_ => Self is not null, stoppingToken);
        while (true)
        {
            try
            {
                using RouteSocket kernel = home.OpenRoute();
                if (Self is { Links: not [] } self && cluster.Current.Cluster is { } scope)
                {
                    await catalog.Current.WhenAsync(facts => facts.View.Nodes.ContainsKey(self.Uid), stoppingToken);
                    await UrgentThread.RunAsync("links", () => Probe(kernel, self.Uid, scope, stoppingToken));
                    continue;
                }

                LinkRoutes.Apply(kernel, []);
                Status.Replace(LinkStatus.None);
            }
            catch (Exception e) when (e is NetlinkException or SocketException)
            {
                Status.Replace(LinkStatus.None with { Refusal = e.Message });
                await Task.Delay(_retryPause, time, stoppingToken);
                continue;
            }

            await feed.Intended.WhenAsync(_ => Self is { Links: not [] } && cluster.Current.Cluster is not null, stoppingToken);
        }
    }

    /// <summary>Returns each change once. <see cref="Status"/> hides a change that is undone before its reader looks again.</summary>
    public IEnumerable<LinkChange> TakeChanges()
    {
        while (_changes.Reader.TryRead(out LinkChange? change))
        {
            yield return change;
        }
    }

    private void Probe(RouteSocket kernel, NodeId node, ClusterRef scope, CancellationToken token)
    {
        using var wake = new Wake();
        using CancellationTokenRegistration stop = token.Register(wake.Set);
        using KernelNews news = home.Run(KernelNews.Open);
        var received = Channel.CreateBounded<(PathMessageKind Kind, LinkProbe Probe)>(QueuedMax);
        using var sockets = new LinkSockets(node, ring, scope, (kind, probe) =>
        {
            // Everything else can wait for the next round, which saves a wakeup.
            if (received.Writer.TryWrite((kind, probe)) && kind == PathMessageKind.Question && probe.Failing > 0)
            {
                wake.Set();
            }
        });
        var watch = new LinkWatch((long)(Uid.NewRandom() & (long.MaxValue / 2)));
        var traffic = LinkTraffic.OfHost();
        Surroundings? known = null;
        port.Receiver = sockets.Receive;
        while (Self is { Links: not [] } self && cluster.Current.Cluster == scope)
        {
            token.ThrowIfCancellationRequested();
            while (received.Reader.TryRead(out (PathMessageKind Kind, LinkProbe Probe) next))
            {
                watch.Receive(next.Probe, isAnswer: next.Kind == PathMessageKind.Answer);
            }

            if (Now >= watch.NextRound)
            {
                ValueList<string> blocked = dataplane.Current.Firewall.BlockedLinks;
                bool hasNews = news.Take() || self != known?.Self || !blocked.Equals(known.Host.Blocked);
                LinkHost host = hasNews ? LinkHost.Read(kernel, self) with { Blocked = blocked } : known!.Host;
                known = Observe(self, host, known, kernel, watch, sockets);
                watch.BusyDevices = traffic.BusyAmong(self.Links.Select(link => link.Device), Now);
                List<LinkProbe> questions = watch.Round(Now);
                questions.ForEach(sockets.Ask);
                if (hasNews || !ReferenceEquals(watch.Sights, Status.Current.Sights) || Status.Current.Refusal is not null)
                {
                    Route(kernel, known.Host, watch.Sights);
                }
            }

            wake.Sleep(watch.NextRound - Now);
        }
    }

    /// <summary>Tells the watch and the sockets what has changed in the cluster and on the host.</summary>
    private Surroundings Observe(
        NodeIntent self, LinkHost host, Surroundings? known, RouteSocket kernel, LinkWatch watch, LinkSockets sockets)
    {
        (CatalogSnapshot facts, HostObservations seen) = (catalog.Current.Current, hosts.Current);
        ValueList<LinkPeer> peers = self == known?.Self && ReferenceEquals(facts, known.Facts) && ReferenceEquals(seen, known.Hosts)
            ? known.Peers
            : LinkPeer.Of(self, facts, seen);
        if (host != known?.Host || !Equals(peers, known.Peers))
        {
            sockets.Connect(host, peers);
            watch.Observe(peers, LinkRoutes.Gateways(kernel));
        }

        if (host != known?.Host)
        {
            watch.Sweep();
        }

        return new Surroundings(self, host, facts, seen, peers);
    }

    private void Route(RouteSocket kernel, LinkHost host, ValueList<LinkSight> sights)
    {
        string? refusal = null;
        try
        {
            LinkRoutes.Apply(kernel, LinkRoutes.Wanted(host, sights));
        }
        catch (NetlinkException e)
        {
            // A device or an address can have changed since it was read. The next round tries again.
            refusal = e.Message;
        }

        foreach (LinkChange change in LinkChange.Between(Status.Current.Sights, sights, host))
        {
            _changes.Writer.TryWrite(change);
        }

        Status.Replace(new LinkStatus(host, sights, refusal));
    }

    private sealed record Surroundings(
        NodeIntent Self, LinkHost Host, CatalogSnapshot Facts, HostObservations Hosts, ValueList<LinkPeer> Peers);
}
