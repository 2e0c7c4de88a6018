using System.Net;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Cluster.Addressing;

namespace Kcore.Daemon.Dataplane.Probes.Mesh;

/// <summary>Handles the probes that arrive.</summary>
internal sealed partial class PathFinder
{
    /// <summary>Takes a probe of a node with the cluster key.</summary>
    /// <returns>The answer, which must go to the source. Null if there is none.</returns>
    public MeshProbe? Receive(MeshProbe probe, IPEndPoint source, TimeSpan now)
    {
        if (probe.From.Node == Self.Node || (probe.To ?? Self.Node) != Self.Node)
        {
            return null;
        }

        if (!probe.IsAnswer && _peers.GetValueOrDefault(probe.From.Node)?.Avoids(source, now) == true)
        {
            return null;
        }

        PeerPath? peer = probe.IsAnswer ? TakeAnswer(probe, now) : TakeQuestion(probe, source, now);
        if (peer is not null)
        {
            (IPAddress, WireguardKey?, int) before = (peer.Address, peer.Key, peer.Choice);
            if (probe.IsAnswer && !Matches(peer, probe.From))
            {
                Learn(peer, probe.From);
            }

            peer.IsReady = probe.IsReady || (!probe.IsAnswer && peer.IsReady);
            Advance(peer, now);
            if (before != (peer.Address, peer.Key, peer.Choice))
            {
                UpdateRoutes(now);
            }
        }

        if (probe.IsAnswer)
        {
            return null;
        }

        return new MeshProbe(IsAnswer: true, Self, probe.From.Node, probe.Nonce)
        {
            Seen = source,
            IsReady = peer is not null && IsKnownToDevice(peer) && Matches(peer, probe.From),
            IsRemoved = Self.IsMember && _removed.Contains(probe.From.Node),
            DirectPaths = _directPaths,
            UsesOtherPort = probe.UsesOtherPort,
        };
    }

    private PeerPath? TakeQuestion(MeshProbe question, IPEndPoint source, TimeSpan now)
    {
        MeshCard from = question.From;
        _stuck.NoteProbe(source);
        if (from.Stance == MeshStance.NeedsMesh && IsSameCluster(from))
        {
            Request = (from, now);
        }

        if (!Self.IsMember && from.IsMember && question.To is null)
        {
            _knocking.NoteCaller(source, now);
        }

        PeerPath? peer = PeerOf(from, now);
        peer?.NoteQuestion(source, question.Candidates, now);
        if (peer is not null && !Matches(peer, from))
        {
            // Only an answer can confirm the new key or address.
            peer.Hurry(now);
        }

        return peer;
    }

    private PeerPath? TakeAnswer(MeshProbe answer, TimeSpan now)
    {
        MeshCard from = answer.From;
        if (answer.Nonce - _firstNonce - 1 < _forgotten)
        {
            // Without this, the worst overload would look like silence, and the searches would grow.
            _budget.NoteLateAnswer(now);
        }

        if (!_pending.TryGetValue(answer.Nonce, out Pending? question) || (question.To ?? from.Node) != from.Node)
        {
            return null;
        }

        _pending.Remove(answer.Nonce);
        if (now - question.At >= AnswerWithin)
        {
            _budget.NoteLateAnswer(now);
            return null;
        }

        if (question.Purpose != Purpose.Path)
        {
            TakeCheck(question, answer, _peers.GetValueOrDefault(from.Node), now);
            return null;
        }

        _stuck.NoteProbe(question.Endpoint);
        IsRemoved |= answer.IsRemoved && Self.IsMember && from.Cluster == Self.Cluster;
        if (question.To is null || !Self.IsMember)
        {
            _knocking.NoteAnswer(answer, question.Endpoint, now);
        }

        PeerPath? peer = answer.IsRemoved ? null : PeerOf(from, now);
        if (peer is null)
        {
            return null;
        }

        IPNetwork? range = from.IsMember ? from.Range : null;
        _isStale |= range != peer.Range;
        (peer.DirectPaths, peer.Range) = (answer.DirectPaths, range);
        Trial trial = peer.NoteAnswer(question.Endpoint, question.At, now);
        IPAddress? old = trial.Relay is null && trial == peer.Current ? trial.Seen?.Address : null;
        if (old is not null && answer.Seen is not null && !old.Equals(answer.Seen.Address) && !IsOwn(old))
        {
            NoteNewPublicAddress(old, now);
        }

        _isStale |= trial.Relay is null && !Equals(trial.Seen, answer.Seen);
        trial.Seen = answer.Seen;
        if (trial == peer.Current && answer.IsReady)
        {
            CheckTunnel(peer, now);
        }

        return peer;
    }

    /// <summary>All paths through the NAT router may be gone, and this node is the first to know.</summary>
    private void NoteNewPublicAddress(IPAddress old, TimeSpan now)
    {
        foreach (PeerPath peer in _peers.Values)
        {
            peer.ForgetSeen(old);
        }

        HurryAll(now);
    }

    /// <summary>Returns the peer that has sent a probe, and adds it if necessary. Null if the node may not be in this mesh.</summary>
    private PeerPath? PeerOf(MeshCard card, TimeSpan now)
    {
        if (!Self.IsInMesh || !card.IsInMesh || !IsSameCluster(card) || _removed.Contains(card.Node))
        {
            return null;
        }

        if (_peers.TryGetValue(card.Node, out PeerPath? known))
        {
            return known;
        }

        bool isWelcome = (Self.IsMember && card.IsMember) || Self.Stance == MeshStance.On || card.Stance == MeshStance.On;
        if (!isWelcome || _peers.Count - _members.Count >= StrangersMax || !IsFree(card.Address!))
        {
            return null;
        }

        return _peers[card.Node] = new PeerPath(card.Node, card.Address!, key: null, now, _budget);
    }

    /// <summary>Takes the key and the address from an answer.</summary>
    private void Learn(PeerPath peer, MeshCard card)
    {
        peer.Key = card.Key;
        IPAddress? assigned = _members.GetValueOrDefault(peer.Node)?.Address;
        bool mayHave =
            assigned is null || MeshAddresses.IsTemporary(card.Address!) ? IsFree(card.Address!) : assigned.Equals(card.Address);
        if (mayHave)
        {
            peer.Address = card.Address!;
        }
    }

    private static bool Matches(PeerPath peer, MeshCard card) => peer.Address.Equals(card.Address) && Equals(peer.Key, card.Key);

    private bool IsFree(IPAddress address) => !address.Equals(Self.Address) && !_peers.Values.Any(peer => peer.Address.Equals(address));

    private bool IsSameCluster(MeshCard card) => card.Cluster == Self.Cluster || card.Cluster == 0 || Self.Cluster == 0;
}
