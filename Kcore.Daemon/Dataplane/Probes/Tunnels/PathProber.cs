using System.Collections.Frozen;
using System.Collections.Immutable;
using System.Net;
using System.Net.Sockets;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Daemon.Events;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;
using Kcore.Gossip.Wire.Sealing;
using Kcore.Netlink;
using Kcore.Netlink.Packet;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Dataplane.Probes.Tunnels;

/// <summary>
/// Sends the questions of <see cref="PathWatch"/> to the peers as tunnel packets, answers the questions of the peers, and publishes the state of the paths. It
/// only reports problems and never changes anything.
/// </summary>
internal sealed partial class PathProber(
    LocalNode self,
    Published<Underlay> underlay,
    CatalogHub catalog,
    Published<ClusterState> cluster,
    KeyRing ring,
    EventLog events,
    Random random,
    TimeProvider time,
    ILogger logger,
    PathWay way)
{
    /// <summary>The shortest pause between two iterations, which limits the load.</summary>
    private static readonly TimeSpan Breath = TimeSpan.FromMilliseconds(20);

    /// <summary>The pause between two attempts to open a socket.</summary>
    private static readonly TimeSpan SocketPause = TimeSpan.FromSeconds(5);

    /// <summary>The number of packets processed in one iteration. Further packets wait in the socket's buffer and are dropped when it is full.</summary>
    private const int ReceivedAtOnce = 64;

    private readonly PathWatch _watch = new(way.Rules, PathPacket.BytesMin, random, way.IsEncrypted);
    private readonly LossWatch _loss = new(way.Rules, PathPacket.BytesMin);
    private readonly PathTalk _talk = new(self.Id, ring);
    private readonly AnswerBudget _answers = new(way.Rules);
    private readonly AnswerBudget _notices = new(way.Rules);
    private readonly byte[] _received = new byte[PathPacket.BytesMax + 60];
    private readonly Dictionary<NodeId, PathState> _told = [];
    private readonly StormLog _storm = new("changes of paths (kctl events lists them)", shown: 5, logger);
    private readonly long _started = time.GetTimestamp();
    private CatalogSnapshot? _observed;
    private (FrozenDictionary<NodeId, PathObservation> Sights, ImmutableSortedDictionary<NodeId, int> Losses, FrozenDictionary<NodeId, PathObservation> Both)? _joined;

    public Published<PathObservations> Sights { get; } = new(PathObservations.None);

    public async Task RunAsync(CancellationToken stoppingToken)
    {
        string? told = null;
        while (true)
        {
            (CatalogSnapshot facts, long revision) = catalog.Current.Read();
            if (way.EndOf(self.Id, underlay.Current, facts.View) is not { } local)
            {
                await catalog.Current.ChangedSince((facts, revision), PathPeers.Inputs, stoppingToken);
                stoppingToken.ThrowIfCancellationRequested();
                continue;
            }

            string? refusal;
            try
            {
                using var socket = TunnelSocket.Open(local.Address, PathPacket.HandedOverTo);
                Sights.Replace(Sights.Current with { Obstacle = null });
                told = null;
                await ProbeAsync(socket, local, stoppingToken);
                continue;
            }
            catch (Exception e) when (e is SocketException or NetlinkException)
            {
                // Until the mesh is up, its address does not exist on this host. The status already says why the mesh is not up, so do not report this as well.
                bool needsMesh = way.IsEncrypted || underlay.Current.IsInMesh;
                refusal = needsMesh && e is SocketException { SocketErrorCode: SocketError.AddressNotAvailable } ? null : e.Message;
            }

            if (refusal is not null && told != refusal)
            {
                told = refusal;
                Log.NoSocket(logger, refusal);
                Sights.Replace(Sights.Current with { Obstacle = $"this node cannot probe the paths to its peers ({refusal})" });
            }

            await Task.Delay(SocketPause, time, stoppingToken);
        }
    }

    /// <summary>Runs until the node's address or the MTU changes.</summary>
    private async Task ProbeAsync(TunnelSocket socket, PathEnd local, CancellationToken stoppingToken)
    {
        _observed = null;
        Task<int> packet = ReceiveAsync(socket, stoppingToken);
        while (true)
        {
            // Process answers first, so that those received while this node was stalled still count as in time.
            for (int i = 0; i < ReceivedAtOnce && packet.IsCompleted; i++)
            {
                Take(socket, local, await packet);
                packet = ReceiveAsync(socket, stoppingToken);
            }

            (CatalogSnapshot facts, long revision) = catalog.Current.Read();
            (Underlay link, long linkRevision) = underlay.Read();
            if (way.EndOf(self.Id, link, facts.View) != local)
            {
                return;
            }

            if (_observed is null || PathPeers.Inputs.Concerns(_observed, facts))
            {
                IReadOnlyList<PathPeer> peers = PathPeers.Of(self.Id, facts, way);
                _watch.Observe(peers, Math.Min(local.Mtu, PathPacket.BytesMax), Now);
                _loss.Observe(peers, Now);
            }

            _observed = facts;

            // Late answers would count as lost, and lead to further questions.
            bool rests = facts.Gossip.IsStrained && LargeCluster.Is(facts.Gossip.Members.Members.Length);
            if (Scope is { } scope && !rests)
            {
                foreach (PathQuestion question in _watch.Ask(Now, Uid.NewRandom))
                {
                    Send(socket, _talk.Question(question, local.Address, scope), question.Address, tooLong => _watch.NotSent(question, tooLong));
                }

                MeasureLoss(socket, local, scope);
            }

            Publish(facts, link);
            TimeSpan? next = rests ? null : new[] { _watch.NextDeadline, _loss.NextDeadline }.Min();
            TimeSpan pause = next is { } due ? due - Now : Timeout.InfiniteTimeSpan;
            pause = pause < Breath && pause != Timeout.InfiniteTimeSpan ? Breath : pause;

            await FirstOf.WaitAsync(
                over =>
                [
                    packet, catalog.Current.ChangedSince((facts, revision), PathPeers.Inputs, over),
                    underlay.ChangedSince(linkRevision, over),
                ],
                pause,
                time,
                stoppingToken);
        }
    }

    private TimeSpan Now => time.GetElapsedTime(_started);

    private ClusterRef? Scope => cluster.Current is { Phase: ClusterPhase.Member, Cluster: { } here } ? here : null;

    /// <summary>Returns the length of the next packet. Returns 0 after a receive error.</summary>
    private async Task<int> ReceiveAsync(TunnelSocket socket, CancellationToken token)
    {
        try
        {
            return await socket.ReceiveAsync(_received, token);
        }
        catch (SocketException)
        {
            return 0;
        }
    }

    /// <summary>
    /// Processes a received packet. If its source is not the address that the catalog lists for the member, a router has translated it, and it is not
    /// answered. The notice about this goes to the address in the catalog, so a forged question cannot direct a packet to another host.
    /// </summary>
    private void Take(TunnelSocket socket, PathEnd local, int length)
    {
        if (_talk.Read(_received.AsSpan(0, length), Scope, out IPAddress from) is not { } message
            || Scope is not { } scope
            || way.AddressOf(message.From, catalog.Current.Current.View) is not { } peer)
        {
            return;
        }

        if (!peer.Equals(from))
        {
            // The probers of both ways receive all probes.
            if (!way.IsEncrypted && !MeshPool.Contains(from) && peer.AddressFamily == AddressFamily.InterNetwork)
            {
                _watch.Translated(message.From, new PathTranslation(from, IsOwn: false), Now);
                if (message.Kind == PathMessageKind.Question && _notices.TryTake(message.From, Now))
                {
                    Send(socket, _talk.Translated(message, from, local.Address, peer, scope), peer, _ => { });
                }
            }

            return;
        }

        if (message.Kind == PathMessageKind.Translated)
        {
            _watch.Translated(message.From, new PathTranslation(Ipv4.ToAddress((uint)(message.Nonce & uint.MaxValue)), IsOwn: true), Now);
            return;
        }

        if (message.Kind == PathMessageKind.Answer)
        {
            _loss.Answered(message.From, message.Nonce);
            if (_watch.Answered(message.From, message.Nonce, Now))
            {
                _loss.Doubt(message.From, Now);
            }

            return;
        }

        _watch.Heard(message.From);
        if (_answers.TryTake(message.From, Now))
        {
            Send(socket, _talk.Answer(message, local.Address, peer, scope), peer, _ => { });
        }
    }

    private void MeasureLoss(TunnelSocket socket, PathEnd local, ClusterRef scope)
    {
        ImmutableSortedDictionary<NodeId, int> before = _loss.Losses;
        foreach (PathQuestion question in _loss.Ask(Now, Uid.NewRandom))
        {
            Send(socket, _talk.Question(question, local.Address, scope), question.Address, _ => _loss.NotSent(question, Now));
        }

        foreach (NodeId node in before.Keys.Where(n => !_loss.Losses.ContainsKey(n)))
        {
            _watch.MeasureAgain(node, Now);
        }
    }

    /// <summary>Returns the state of the paths including their packet loss. The same object instance as long as nothing changes.</summary>
    private FrozenDictionary<NodeId, PathObservation> Joined()
    {
        FrozenDictionary<NodeId, PathObservation> sights = _watch.Sights;
        if (_joined is not { } known || !ReferenceEquals(known.Sights, sights) || !ReferenceEquals(known.Losses, _loss.Losses))
        {
            _joined = known = (sights, _loss.Losses, _loss.Losses.IsEmpty
                ? sights
                : sights.ToFrozenDictionary(s => s.Key, s => s.Value with { Loss = _loss.Losses.GetValueOrDefault(s.Key) }));
        }

        return known.Both;
    }

    private static void Send(TunnelSocket socket, byte[] datagram, IPAddress to, Action<bool> failed)
    {
        try
        {
            if (datagram.Length > 0)
            {
                socket.Send(to, datagram);
                return;
            }

            failed(false);
        }
        catch (SocketException e) when (e.SocketErrorCode is SocketError.HostUnreachable or SocketError.AccessDenied)
        {
            // Counts as unanswered: no host has the address any more, or a firewall on this host drops the packet. The same would happen to tunnel packets.
        }
        catch (SocketException e)
        {
            failed(e.SocketErrorCode == SocketError.MessageSize);
        }
    }

    private void Publish(CatalogSnapshot facts, Underlay link)
    {
        FrozenDictionary<NodeId, PathObservation> before = Sights.Current.Paths, now = Joined();
        _storm.Check(Now);
        if (ReferenceEquals(before, now))
        {
            return;
        }

        Sights.Replace(Sights.Current with { Paths = now });
        foreach ((NodeId node, PathObservation sight) in now)
        {
            PathState last = _told.GetValueOrDefault(node, PathState.Works);
            if (sight.State == PathState.Unknown || sight.State == last || sight is { State: not PathState.Broken, Loss: > 0 })
            {
                continue;
            }

            _told[node] = sight.State;
            string name = facts.NameOf(node);
            var finding = PathFinding.Of(name, sight, link);
            if (finding is null)
            {
                if (_storm.Admits("restored", Now))
                {
                    Log.Restored(logger, name);
                }

                events.Add(
                    EventTypes.PathRestored,
                    $"{(way.IsEncrypted ? "the encrypted path" : $"UDP {PathPacket.Port}")} to node {name} ({sight.Address}) "
                        + $"passes again, with packets of {sight.Full} bytes",
                    node.ToString());
            }
            else
            {
                if (_storm.Admits("damaged", Now))
                {
                    Log.Damaged(logger, name, finding.What);
                }

                events.Add(
                    sight.State == PathState.Broken ? EventTypes.PathBroken : EventTypes.PathTooSmall, finding.What, node.ToString(),
                    details: [("remedy", finding.Advice), ("next", finding.Next.Command)]);
            }
        }

        foreach (NodeId gone in _told.Keys.Except(now.Keys).ToArray())
        {
            _told.Remove(gone);
        }
    }

    private static partial class Log
    {
        [LoggerMessage(1470, LogLevel.Warning, "The path to {Node} does not carry tunnel packets as it should: {Finding}")]
        public static partial void Damaged(ILogger logger, string node, string finding);

        [LoggerMessage(1471, LogLevel.Information, "The path to {Node} carries tunnel packets again")]
        public static partial void Restored(ILogger logger, string node);

        [LoggerMessage(1472, LogLevel.Warning, "The paths to the peers cannot be probed: {Cause}")]
        public static partial void NoSocket(ILogger logger, string cause);
    }
}
