using System.Net;

namespace Kcore.Daemon.Dataplane.Probes.Mesh;

/// <summary>Asks the questions that test more than a path: through the tunnel, and from another port.</summary>
internal sealed partial class PathFinder
{
    /// <summary>A peer must have been silent for this long before another port is tried.</summary>
    private static readonly TimeSpan OtherPortAfter = TimeSpan.FromSeconds(10);

    /// <summary>The time between two questions from another port, for all peers together.</summary>
    private static readonly TimeSpan OtherPortPause = TimeSpan.FromSeconds(2);

    private readonly StuckEndpoints _stuck = new();
    private TimeSpan _otherPortAt;
    private int _otherPortTurn;

    /// <summary>Returns true if nothing may be sent from the WireGuard port to an endpoint (<see cref="StuckEndpoints"/>).</summary>
    public bool IsPaused(IPEndPoint endpoint, TimeSpan now) => _stuck.IsPaused(endpoint, now);

    /// <summary>Follows an answer on the present path, which shows that the daemon of the peer runs.</summary>
    private void CheckTunnel(PeerPath peer, TimeSpan now)
    {
        if (peer.Port != 0 && !_situation!.HasLinks && IsKnownToDevice(peer) && peer.JudgeTunnel(now))
        {
            var inside = new IPEndPoint(peer.Address, peer.Port);
            send(inside, CheckOf(Purpose.Tunnel, peer, inside, now));
        }
    }

    private void TryOtherPort(TimeSpan now)
    {
        if (!_missesPeer || now < _otherPortAt || _situation!.Own.Any(Trial.IsPublicIpv4))
        {
            return;
        }

        _otherPortAt = now + OtherPortPause;
        (PeerPath Peer, IPEndPoint Endpoint)[] lost =
        [
            .. from peer in _peers.Values
               let endpoint = peer.Current?.Endpoint
               where peer.Tunnel.IsSilent && !peer.Answers(now) && now - peer.AnsweredAt >= OtherPortAfter
               where endpoint is not null && peer.IsDirect && Trial.IsPublicIpv4(endpoint) && !IsPaused(endpoint, now)
               select (peer, endpoint),
        ];
        if (lost is not [])
        {
            (PeerPath next, IPEndPoint at) = lost[_otherPortTurn++ % lost.Length];
            sendFromOtherPort(at, CheckOf(Purpose.OtherPort, next, at, now));
        }
    }

    /// <summary>The card has no address and no key, so that the peer answers without taking the source for a path.</summary>
    private MeshProbe CheckOf(Purpose purpose, PeerPath peer, IPEndPoint endpoint, TimeSpan now)
    {
        _pending[++_nonce] = new Pending(peer.Node, endpoint, now, purpose);
        return new MeshProbe(IsAnswer: false, Self with { Address = null, Key = null }, peer.Node, _nonce);
    }

    private void TakeCheck(Pending question, PeerPath? peer, TimeSpan now)
    {
        if (question.Purpose == Purpose.Tunnel)
        {
            peer?.NoteTunnelWorks();
        }
        else if (peer?.Answers(now) == false)
        {
            _stuck.NoteAnswerToOtherPort(question.Endpoint, now);
            peer.Hurry(now);
        }
    }
}
