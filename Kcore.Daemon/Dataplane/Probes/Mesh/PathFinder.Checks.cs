using System.Net;
using Kcore.Daemon.Cluster.Addressing;

namespace Kcore.Daemon.Dataplane.Probes.Mesh;

/// <summary>Asks the questions that test more than a path: through the tunnel, and from another port.</summary>
internal sealed partial class PathFinder
{
    /// <summary>A peer must have been silent for this long before another port is tried.</summary>
    private static readonly TimeSpan OtherPortAfter = TimeSpan.FromSeconds(10);

    /// <summary>The time between two questions from another port, for all peers together.</summary>
    private static readonly TimeSpan OtherPortPause = TimeSpan.FromSeconds(2);

    private readonly StuckEndpoints _stuck = new();
    private readonly OpenPaths _open = new();
    private TimeSpan _otherPortAt;
    private int _otherPortTurn;

    /// <summary>Returns true if nothing may be sent from the WireGuard port to an endpoint (<see cref="StuckEndpoints"/>).</summary>
    public bool IsPaused(IPEndPoint endpoint, TimeSpan now) => _stuck.IsPaused(endpoint, now);

    /// <summary>Follows an answer on the present path, which shows that the daemon of the peer runs.</summary>
    private void CheckTunnel(PeerPath peer, TimeSpan now)
    {
        if (peer.Port != 0 && !_situation!.HasLinks && IsKnownToDevice(peer) && peer.JudgeTunnel(now))
        {
            IPEndPoint inside = InsideOf(peer);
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

    private void CheckOpenPath(TimeSpan now)
    {
        if (_peers.Count <= FewPeers)
        {
            _open.Clear();
            return;
        }

        IEnumerable<PeerPath> plain = _peers.Values.Where(peer => IsWithoutNat(peer) && peer.Answers(now));
        bool isDue = Routes?.IsSettled == true && !_budget.IsStrained(now);
        PeerPath? next = isDue ? _open.Next(plain, now) : null;
        if (next is not null)
        {
            send(next.Current!.Endpoint, CheckOf(Purpose.Open, next, next.Current.Endpoint, now) with { UsesOtherPort = true });
        }
    }

    private bool IsWithoutNat(PeerPath peer) => peer is { IsDirect: true, Current.Seen: not null } && IsOwn(peer.Current.Seen.Address);

    /// <summary>A relayed path needs none, because the path to the relay has its own.</summary>
    private bool NeedsKeepalive(PeerPath peer) => peer.Current?.Relay is null && !(_open.IsOpen(peer) && IsWithoutNat(peer));

    /// <summary>Returns the WireGuard port of a peer inside the tunnel.</summary>
    private IPEndPoint InsideOf(PeerPath peer) => new(MeshAddresses.Moved(peer.Address, Self.Range), peer.Port);

    /// <summary>The card has no address and no key, so that the peer answers without taking the source for a path.</summary>
    private MeshProbe CheckOf(Purpose purpose, PeerPath peer, IPEndPoint endpoint, TimeSpan now)
    {
        _pending[++_nonce] = new Pending(peer.Node, endpoint, now, purpose);
        return new MeshProbe(IsAnswer: false, Self with { Address = null, Key = null }, peer.Node, _nonce);
    }

    private void TakeCheck(Pending question, MeshProbe answer, PeerPath? peer, TimeSpan now)
    {
        if (question.Purpose == Purpose.Tunnel)
        {
            peer?.NoteTunnelWorks();
        }
        else if (question.Purpose == Purpose.Open && answer.UsesOtherPort)
        {
            _open.NoteAnswer(answer.From.Node, now);
        }
        else if (question.Purpose == Purpose.OtherPort && peer?.Answers(now) == false)
        {
            _stuck.NoteAnswerToOtherPort(question.Endpoint, now);
            peer.Hurry(now);
        }
    }
}
