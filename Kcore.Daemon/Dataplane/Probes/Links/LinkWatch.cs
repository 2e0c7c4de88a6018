using System.Net;
using Kcore.Daemon.Cluster;
using Kcore.Gossip;

namespace Kcore.Daemon.Dataplane.Probes.Links;

/// <summary>
/// Decides which paths are probed in each round. While all is well, a node with many peers probes them in turn, so its work does not
/// grow with the cluster. A dead NIC, cable or switch shows on the paths to several of them, and the node then probes all. Pure.
/// </summary>
/// <param name="round">The number before the first round.</param>
internal sealed class LinkWatch(long round)
{
    /// <summary>Up to this many peers are probed together, and twice as often.</summary>
    private const int Few = 4;

    /// <summary>Unused links are probed in one of this many regular rounds, and half as often if many peers are all well.</summary>
    private const int StandbyBeats = 4;

    private static readonly TimeSpan _beat = TimeSpan.FromMilliseconds(500), _hurry = TimeSpan.FromMilliseconds(100);

    /// <summary>The shortest time between two rounds with all peers. It limits the cost of a link that loses packets.</summary>
    private static readonly TimeSpan _sweepPause = TimeSpan.FromSeconds(1);

    /// <summary>How much later than this node another member of a large cluster may learn of a new link.</summary>
    private static readonly TimeSpan _spreadPerPeer = TimeSpan.FromMilliseconds(100), _spreadMax = TimeSpan.FromSeconds(10);

    private readonly HashSet<PeerLinks> _doubted = [];
    private Dictionary<NodeId, PeerLinks> _peers = [];
    private PeerLinks[] _asked = [];
    private PeerLinks[][] _byLinkInUse = [], _bySilence = [];
    private TimeSpan _lastRound, _nextBeat, _nextSweep, _lastNewsAt;
    private TimeSpan? _probationEnd;
    private long _round = round, _beats = round;
    private PeerLinks? _lastNews;
    private bool _needsSweep, _hasDeadLink;

    /// <summary>The same object as long as nothing changes.</summary>
    public ValueList<LinkSight> Sights { get; private set; } = [];

    public TimeSpan NextRound { get; private set; }

    /// <summary>As from <see cref="LinkTraffic"/>. The probes that these devices lose do not make a link lossy.</summary>
    public IReadOnlyCollection<string> BusyDevices { get; set; } = [];

    /// <param name="gateways">The next hops of the existing routes, by the address of the peer.</param>
    public void Observe(ValueList<LinkPeer> peers, IReadOnlyDictionary<IPAddress, IPAddress> gateways)
    {
        _peers = peers.ToDictionary(
            peer => peer.Node, peer => _peers.GetValueOrDefault(peer.Node) ?? new(peer, gateways.GetValueOrDefault(peer.Address)));
        foreach (LinkPeer changed in peers.Where(peer => _peers[peer.Node].Peer != peer))
        {
            _peers[changed.Node].Observe(changed, _lastRound + LargeCluster.Pause(_peers.Count, _spreadPerPeer, _spreadMax));
        }

        _asked = [.. _asked.Intersect(_peers.Values)];
        _doubted.IntersectWith(_peers.Values);
        Doubt(_peers.Values.Where(peer => peer.IsInDoubt));
        Summarize();
    }

    public void Receive(LinkProbe probe, bool isAnswer)
    {
        if (!_peers.TryGetValue(probe.Peer, out PeerLinks? peer))
        {
            return;
        }

        if (isAnswer)
        {
            peer.Answered(probe);
            return;
        }

        peer.Questioned(probe);
        Doubt(peer.IsInDoubt ? [peer] : []);
    }

    /// <summary>Probes all paths soon, as after a change of a device.</summary>
    public void Sweep() => Doubt(_peers.Values);

    /// <summary>Evaluates the last round, and returns the questions of the next one.</summary>
    public List<LinkProbe> Round(TimeSpan now)
    {
        _lastRound = now;
        Judge(now);
        if (_needsSweep && now >= _nextSweep)
        {
            (_needsSweep, _nextSweep) = (false, now + _sweepPause);
            Sweep();
        }

        bool isUrgent = _doubted.Count > 0 || _needsSweep;
        IEnumerable<PeerLinks> sample = [];
        if (now >= _nextBeat)
        {
            _nextBeat = now + (_peers.Count <= Few ? _beat / 2 : _beat);
            sample = Turn(_byLinkInUse, ++_beats);
            int period = _peers.Count <= Few || _hasDeadLink ? StandbyBeats : 2 * StandbyBeats;
            _doubted.UnionWith(_beats % period == 0 ? Turn(_bySilence, _beats / period) : []);
            _doubted.UnionWith(now >= _probationEnd ? _peers.Values.Where(peer => now >= peer.ProbationEnd) : []);
            _doubted.UnionWith(_peers.Values.Where(peer => peer.SuspectsLoss).OrderBy(peer => peer.LastAsked).Take(Few));
        }

        _round++;

        // Hosts that are too busy to answer must not get ever more questions.
        _asked = [.. _doubted.Except(_doubted.Where(peer => peer.IsLate).OrderBy(peer => peer.LastAsked).Skip(Few)).Union(sample)];
        List<LinkProbe> questions =
            [.. _asked.SelectMany(peer => peer.Ask(_round, onAllLinks: _doubted.Contains(peer), BusyDevices, now))];
        _doubted.ExceptWith(_asked);
        NextRound = isUrgent || _nextBeat < now + _hurry ? now + _hurry : _nextBeat;
        return questions;
    }

    private static IEnumerable<PeerLinks> Turn(PeerLinks[][] groups, long turn) =>
        groups.SelectMany(peers => peers.Length <= Few ? peers : [peers[turn % peers.Length]]);

    private void Judge(TimeSpan now)
    {
        bool hasChanged = false, hasReturned = false;
        foreach (PeerLinks peer in _asked)
        {
            (LinkSight[] before, bool wasSilent) = ([.. peer.Sights], peer.IsSilent);
            if (peer.Judge(now))
            {
                Widen(peer, now);
            }

            hasChanged |= wasSilent != peer.IsSilent || !before.SequenceEqual(peer.Sights);
            hasReturned |= wasSilent && !peer.IsSilent;
        }

        Doubt(_asked.Where(peer => peer.IsInDoubt));
        Doubt(hasReturned ? _peers.Values.Where(peer => peer.IsSilent) : []);
        if (hasChanged)
        {
            Summarize();
        }
    }

    /// <summary>If one NIC fails, all other nodes have news of one peer. Each probes only a few more, unless these have news.</summary>
    private void Widen(PeerLinks peer, TimeSpan now)
    {
        _needsSweep |= _lastNews is not null && _lastNews != peer && now - _lastNewsAt <= _beat * 2 * StandbyBeats;
        (_lastNews, _lastNewsAt) = (peer, now);
        Doubt(_needsSweep ? [] : _peers.Values.Where(other => !other.IsSilent).OrderBy(other => other.LastAsked).Take(Few));
    }

    private void Doubt(IEnumerable<PeerLinks> peers)
    {
        _doubted.UnionWith(peers);
        NextRound = _doubted.Count > 0 ? _lastRound + _hurry : NextRound;
    }

    private void Summarize()
    {
        Sights = [.. _peers.Values.SelectMany(peer => peer.Sights)];
        _byLinkInUse = [.. _peers.Values.Where(peer => peer.HasAlternative).GroupBy(peer => peer.InUse.Link, (_, of) => of.ToArray())];
        _bySilence = [.. _peers.Values.GroupBy(peer => peer.IsSilent, (_, of) => of.ToArray())];
        _hasDeadLink = Sights.Any(sight => sight.State == LinkState.Dead);
        _probationEnd = _peers.Values.Min(peer => peer.ProbationEnd);
    }
}
