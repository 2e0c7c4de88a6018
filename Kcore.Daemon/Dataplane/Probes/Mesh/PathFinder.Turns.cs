using System.Net;
using Kcore.Gossip;

namespace Kcore.Daemon.Dataplane.Probes.Mesh;

/// <summary>Decides how often each peer is probed, and how long this node may sleep.</summary>
internal sealed partial class PathFinder
{
    /// <summary>In a cluster with up to this many peers, all paths count as in use and keep their keepalives.</summary>
    private const int FewPeers = 6;

    /// <summary>Relays and other peers on which a decision waits. They are not shared.</summary>
    private readonly Turns _always = new(perSecond: 1);

    private readonly Turns _inUse = new(perSecond: 4);
    private readonly Turns _idle = new(perSecond: 1.0 / 3);
    private HashSet<NodeId> _partners = [];
    private TimeSpan _calmAt;
    private int _firstInTurn;

    /// <summary>Returns the pause that may follow a tick. A probe can shorten it, and its answer can lengthen it again.</summary>
    public TimeSpan PauseAfter(TimeSpan tick)
    {
        bool isCalm = tick >= _calmAt && !_isStale && _knocking.IsIdle && !_open.IsUnderWay
            && _inUse.Interval == Turns.Shortest && !_pending.Values.Any(question => tick - question.At < Turns.Shortest);
        return isCalm ? Turns.Shortest : Trial.Pace;
    }

    private void StayAlert(TimeSpan now) => _calmAt = now + Turns.Shortest;

    private Turns TurnsOf(PeerPath peer)
    {
        bool isWatched = _watched.Contains(peer.Address) || !_members.ContainsKey(peer.Node) || (peer.Tunnel.IsUnderWay && !peer.IsLost);
        if (isWatched)
        {
            return _always;
        }

        bool isInUse = _peers.Count <= FewPeers || peer.IsLost || peer.IsBusy || _partners.Contains(peer.Node);
        return isInUse ? _inUse : _idle;
    }

    /// <summary>Each tick begins with the next peer, or the first ones could use up the budget for ever.</summary>
    private bool AdvanceInTurn(TimeSpan now)
    {
        _inUse.ShareAmong(_peers.Values.Count(peer => TurnsOf(peer) == _inUse));
        _idle.ShareAmong(_peers.Count);
        _firstInTurn = _firstInTurn + 1 < _peers.Count ? _firstInTurn + 1 : 0;
        bool hasChanged = false;
        foreach (PeerPath peer in _peers.Values.Skip(_firstInTurn).Concat(_peers.Values.Take(_firstInTurn)))
        {
            hasChanged |= Advance(peer, now);
        }

        return hasChanged;
    }

    /// <summary>Returns true if the peer has got another endpoint.</summary>
    private bool Advance(PeerPath peer, TimeSpan now)
    {
        int choice = peer.Choice;
        Questions questions = peer.Advance(now, TurnsOf(peer), _relays);
        foreach (IPEndPoint endpoint in questions.Endpoints)
        {
            Ask(peer.Node, endpoint, IsKnownToDevice(peer), questions.IsSearch ? Candidates : [], now);
        }

        if (peer.IsLost || (questions.Endpoints is not [] && !questions.IsRoutine))
        {
            StayAlert(now);
        }

        return peer.Choice != choice;
    }
}
