using System.Net;
using Kcore.Gossip;

namespace Kcore.Daemon.Dataplane.Probes.Mesh;

/// <summary>
/// Finds the paths that need no keepalive. The peer answers a question from another port, and that answer arrives only if no firewall
/// waits for a packet of this host first. Pure.
/// </summary>
internal sealed class OpenPaths
{
    private const int MissesMax = 2;

    private static readonly TimeSpan AnswerWithin = TimeSpan.FromSeconds(1);

    /// <summary>The pause between two repeated checks, for all paths together. It is shorter than the timeouts of firewalls.</summary>
    private static readonly TimeSpan RepeatPause = TimeSpan.FromSeconds(10);

    private readonly Dictionary<NodeId, Check> _checks = [];
    private (NodeId Node, IPEndPoint Endpoint, int Misses)? _asked;
    private TimeSpan _askAt;
    private TimeSpan _repeatAt;
    private bool _hasNews;

    private sealed record Check(IPEndPoint Endpoint, bool IsOpen, TimeSpan At);

    /// <summary>True while paths wait for their first check.</summary>
    public bool IsUnderWay { get; private set; }

    public bool IsOpen(PeerPath peer) => CheckOf(peer)?.IsOpen == true;

    public void Clear()
    {
        _hasNews |= _checks.Count > 0;
        _checks.Clear();
        (_asked, IsUnderWay) = (null, false);
    }

    /// <summary>Returns the peer that must be asked now, or null.</summary>
    /// <param name="peers">Those that answer on a direct path without NAT.</param>
    public PeerPath? Next(IEnumerable<PeerPath> peers, TimeSpan now)
    {
        if (now < _askAt)
        {
            return null;
        }

        if (_asked?.Misses >= MissesMax)
        {
            NoteClosed(now);
        }

        // A peer without a check comes first.
        PeerPath? next = peers.MinBy(peer => (peer.Node != _asked?.Node, CheckOf(peer)?.At));
        IsUnderWay = next is not null && (CheckOf(next) is null || next.Node == _asked?.Node);
        if (next is null || (!IsUnderWay && now < _repeatAt))
        {
            (_asked, _askAt) = (null, now + RepeatPause);
            return null;
        }

        _asked = (next.Node, next.Current!.Endpoint, next.Node == _asked?.Node ? _asked.Value.Misses + 1 : 1);
        (_askAt, _repeatAt) = (now + AnswerWithin, now + RepeatPause);
        return next;
    }

    public void NoteAnswer(NodeId node, TimeSpan now)
    {
        if (_asked?.Node == node)
        {
            Check? before = _checks.GetValueOrDefault(node);
            _hasNews |= before?.IsOpen != true || !before.Endpoint.Equals(_asked.Value.Endpoint);
            _checks[node] = new Check(_asked.Value.Endpoint, IsOpen: true, now);
            (_asked, _askAt) = (null, now);
        }
    }

    /// <summary>
    /// Returns true if the device must learn of changes. Open paths are reported together, because each report reads all its peers.
    /// </summary>
    public bool TakeChange()
    {
        bool isDue = _hasNews && (!IsUnderWay || _checks.Count <= 1);
        _hasNews &= !isDue;
        return isDue;
    }

    private void NoteClosed(TimeSpan now)
    {
        (NodeId node, IPEndPoint endpoint, _) = _asked!.Value;
        if (_checks.GetValueOrDefault(node)?.IsOpen == true)
        {
            // A new firewall probably affects all peers.
            _checks.Clear();
            _hasNews = true;
        }

        _checks[node] = new Check(endpoint, IsOpen: false, now);
        _asked = null;
    }

    private Check? CheckOf(PeerPath peer)
    {
        Check? check = _checks.GetValueOrDefault(peer.Node);
        return check?.Endpoint.Equals(peer.Current?.Endpoint) == true ? check : null;
    }
}
