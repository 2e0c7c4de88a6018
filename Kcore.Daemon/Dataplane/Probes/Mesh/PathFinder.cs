using System.Net;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Daemon.Dataplane.Mesh;
using Kcore.Gossip;

namespace Kcore.Daemon.Dataplane.Probes.Mesh;

/// <summary>
/// Finds a path to each node of the mesh, and chooses the relays (docs/decisions/mesh.md). Probes and the state of the device go in, and
/// probes and routes come out. It has no socket and no clock. Not thread-safe.
/// </summary>
/// <param name="firstNonce">Must differ between the starts of a node, or recorded answers would count.</param>
/// <param name="send">Sends a probe from the WireGuard port. It must not call this object.</param>
/// <param name="sendFromOtherPort">The same from a port that has sent nothing before.</param>
internal sealed partial class PathFinder(
    ulong firstNonce, Action<IPEndPoint, MeshProbe> send, Action<IPEndPoint, MeshProbe> sendFromOtherPort)
{
    /// <summary>The largest number of nodes that are peers although the catalog of this node does not have them.</summary>
    private const int StrangersMax = 256;

    private const int RelaysMax = 8, SeenMax = 2, MirrorsMax = 2;

    /// <summary>A later answer proves no path, but it still shows overload.</summary>
    private static readonly TimeSpan AnswerWithin = TimeSpan.FromSeconds(5);

    private static readonly TimeSpan QuestionMemory = TimeSpan.FromSeconds(15);
    private static readonly TimeSpan StrangerMemory = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan Settling = TimeSpan.FromSeconds(3);

    private readonly ulong _firstNonce = firstNonce;
    private readonly SortedDictionary<NodeId, PeerPath> _peers = [];
    private readonly Dictionary<NodeId, MeshMember> _members = [];
    private readonly Dictionary<ulong, Pending> _pending = [];
    private readonly Knocking _knocking = new();
    private readonly SearchBudget _budget = new();
    private Dictionary<NodeId, MeshRoute> _device = [];
    private HashSet<NodeId> _removed = [];
    private HashSet<IPAddress> _watched = [];
    private HashSet<IPAddress> _silentRelays = [];

    /// <summary>The peers that are asked by IPv4 beside their paths, to learn the outer endpoint of this node.</summary>
    private PeerPath[] _mirrors = [];

    private ValueList<IPAddress> _relays = [];
    private ValueList<IPEndPoint> _seen = [];
    private MeshSituation? _situation;
    private TimeSpan _inMeshSince;
    private ulong _nonce = firstNonce;

    /// <summary>The number of questions up to the last one that was forgotten without an answer.</summary>
    private ulong _forgotten;

    private int _directPaths;
    private bool _missesPeer;

    /// <summary>True if the relays and the routes must be derived again, although no path has changed.</summary>
    private bool _isStale;

    private enum Purpose
    {
        Path,
        Tunnel,
        OtherPort,
        Open,
    }

    private sealed record Pending(NodeId? To, IPEndPoint Endpoint, TimeSpan At, Purpose Purpose);

    /// <summary>Null while this node is not in the mesh. It stays the same object while nothing changes.</summary>
    public MeshRoutes? Routes { get; private set; }

    /// <summary>The addresses of this host, and those from which other nodes receive its probes.</summary>
    public ValueList<IPEndPoint> Candidates => [.. (_situation?.Own ?? []).Take(EndpointList.Max - SeenMax), .. _seen];

    /// <summary>The members that have lately answered a question for any node.</summary>
    public IEnumerable<Greeting> Greetings => _knocking.Greetings;

    /// <summary>True once a member has answered that the cluster has removed this node.</summary>
    public bool IsRemoved { get; private set; }

    /// <summary>The last node that has asked to join through the mesh, and when.</summary>
    public (MeshCard From, TimeSpan At)? Request { get; private set; }

    /// <summary>
    /// True if only a probe or a new situation can cause work. Otherwise call <see cref="Tick"/> as <see cref="PauseAfter"/> says.
    /// </summary>
    public bool IsIdle => !Self.IsInMesh && _knocking.IsIdle && _situation is { Seeds: [], Invited: [] };

    private MeshCard Self => _situation?.Self ?? throw new InvalidOperationException("the situation must be known first");

    public IEnumerable<MeshSight> Sights(TimeSpan now) =>
        from peer in _peers.Values
        let relay = peer.Current?.Relay is null ? null : _peers.Values.FirstOrDefault(other => other.Address.Equals(peer.Current.Relay))
        select new MeshSight(peer.Node, peer.Current?.Endpoint, relay?.Node, peer.Current?.RoundTrip, peer.Answers(now));

    public void Observe(MeshSituation next, TimeSpan now)
    {
        MeshSituation? last = _situation;
        (_situation, _isStale) = (next, true);
        (_removed, _partners) = ([.. next.Removed], [.. next.Partners]);
        bool isOtherMesh = !next.Self.IsInMesh || last?.Self.IsInMesh != true
            || (last.Self.IsMember && (last.Self.Cluster != next.Self.Cluster || !next.Self.IsMember));
        if (isOtherMesh)
        {
            (_inMeshSince, _seen, _relays, IsRemoved) = (now, [], [], false);
            _peers.Clear();
            _open.Clear();
            _members.Clear();
        }

        if (next.Self.IsInMesh)
        {
            TakeMembers(next.Members, now);
        }

        if (next.Self != last?.Self || !next.Own.Equals(last.Own))
        {
            _knocking.Hurry();
            HurryAll(now);
        }

        Tick(now);
    }

    /// <summary>Takes the peers that the WireGuard device has, with their present endpoints.</summary>
    public void ObserveDevice(IEnumerable<MeshRoute> peers, TimeSpan now)
    {
        HashSet<NodeId> wereKnown = [.. _peers.Values.Where(IsKnownToDevice).Select(peer => peer.Node)];
        _device = peers.ToDictionary(peer => peer.Node);
        foreach (PeerPath peer in _peers.Values.Where(IsKnownToDevice))
        {
            MeshRoute present = _device[peer.Node];
            peer.IsInDevice = true;
            peer.NoteTraffic(present.IsBusy, now);
            if (peer.Tunnel.NoteDevice(present.IsSilent))
            {
                peer.NoteTunnelWorks();
            }

            if (present.Endpoint is not null && present.Choice == peer.Choice)
            {
                Lead(peer);
                peer.NoteRoaming(present.Endpoint, now);
            }

            if (!wereKnown.Contains(peer.Node))
            {
                peer.Repeat(now);
            }
        }

        Tick(now);
    }

    /// <summary>Sends the probes that are due, and decides. It may be called more often than necessary.</summary>
    public void Tick(TimeSpan now)
    {
        foreach ((ulong nonce, Pending question) in _pending)
        {
            if (now - question.At >= QuestionMemory)
            {
                _pending.Remove(nonce);
                _forgotten = Math.Max(_forgotten, nonce - _firstNonce);
            }
        }

        if (_peers.Count > _members.Count)
        {
            ForgetSilentStrangers(now);
        }

        // An idle node only compares here, and neither sorts nor allocates for each peer.
        bool hasChanged = _stuck.TakeChange(now) || _isStale || Routes is { IsSettled: false };
        hasChanged |= _open.TakeChange();
        foreach (PeerPath peer in _peers.Values)
        {
            hasChanged |= peer.TakeChange(now);
        }

        if (hasChanged)
        {
            int directBefore = _directPaths;
            ChooseRelays(now);
            if (_isStale || _directPaths != directBefore)
            {
                NoteSeen(now);
            }

            _missesPeer = _peers.Count == 0 || _peers.Values.Any(peer => !peer.Answers(now));
        }

        foreach (PeerPath mirror in _mirrors)
        {
            mirror.AskForSeen(now);
        }

        hasChanged |= AdvanceInTurn(now);
        Knock(now);
        TryOtherPort(now);
        CheckOpenPath(now);
        if (hasChanged)
        {
            UpdateRoutes(now);
        }

        _isStale = false;
    }

    private void ForgetSilentStrangers(TimeSpan now)
    {
        PeerPath[] silent = [.. _peers.Values.Where(peer => now - peer.AnsweredAt >= StrangerMemory && !_members.ContainsKey(peer.Node))];
        foreach (PeerPath peer in silent)
        {
            _isStale |= _peers.Remove(peer.Node);
        }
    }

    /// <summary>
    /// Sends one packet through the tunnel, so that the peer's device follows to the new endpoint. Otherwise its next packet would undo
    /// the choice. The peer's daemon ignores the packet, because it answers no question.
    /// </summary>
    private void Lead(PeerPath peer)
    {
        if (peer.MustLead && peer.Port != 0)
        {
            send(InsideOf(peer), new MeshProbe(IsAnswer: true, Self, peer.Node, Nonce: 0));
        }

        peer.MustLead = false;
    }

    private void TakeMembers(ValueList<MeshMember> members, TimeSpan now)
    {
        var before = new Dictionary<NodeId, MeshMember>(_members);
        _members.Clear();
        foreach (MeshMember member in members)
        {
            _members[member.Node] = member;
            if (!_peers.TryGetValue(member.Node, out PeerPath? peer))
            {
                _peers[member.Node] = peer = new PeerPath(member.Node, member.Address, member.Wireguard?.Key, now, _budget);
            }

            // A new key first arrives in an answer, because gossip needs the tunnel. The catalog then lags behind.
            bool hasNewKey = member.Wireguard is not null && !member.Wireguard.Equals(before.GetValueOrDefault(member.Node)?.Wireguard);
            if (hasNewKey && !peer.Answers(now))
            {
                peer.Key = member.Wireguard!.Key;
            }

            // A node that has just been admitted still needs its temporary address for the answer.
            peer.Address = MeshAddresses.IsTemporary(peer.Address) && peer.Answers(now) ? peer.Address : member.Address;
            peer.Port = member.Wireguard?.Port ?? 0;
            peer.NoteCandidates(member.Candidates, now);
        }

        foreach (NodeId node in _removed)
        {
            _peers.Remove(node);
            _members.Remove(node);
        }
    }

    private void HurryAll(TimeSpan now)
    {
        StayAlert(now);
        foreach (PeerPath peer in _peers.Values)
        {
            peer.Hurry(now);
        }
    }

    private bool IsKnownToDevice(PeerPath peer) =>
        _device.TryGetValue(peer.Node, out MeshRoute? present) && present.Key.Equals(peer.Key) && present.Address.Equals(peer.Address);

    /// <summary>A member asks its seeds only while it misses a peer, because all hosts may have new addresses.</summary>
    private void Knock(TimeSpan now)
    {
        bool needsSeeds = _missesPeer || !Self.IsMember;
        IEnumerable<IPEndPoint> wanted = needsSeeds ? _situation!.Seeds.Concat(_situation.Invited) : _situation!.Invited;
        foreach (IPEndPoint endpoint in _knocking.Due(wanted, now))
        {
            Ask(to: null, endpoint, isReady: false, [], now);
        }
    }

    private void Ask(NodeId? to, IPEndPoint endpoint, bool isReady, ValueList<IPEndPoint> candidates, TimeSpan now)
    {
        if (IsPaused(endpoint, now))
        {
            return;
        }

        _pending[++_nonce] = new Pending(to, endpoint, now, Purpose.Path);
        send(endpoint, new MeshProbe(IsAnswer: false, Self, to, _nonce) { IsReady = isReady, Candidates = candidates });
    }

    private void UpdateRoutes(TimeSpan now)
    {
        if (!Self.IsInMesh)
        {
            Routes = null;
            return;
        }

        // WireGuard repeats its handshakes as long as it has the peer, so a pause must remove the peer.
        IEnumerable<MeshRoute> peers =
            from peer in _peers.Values
            where peer.Key is not null && !_stuck.IsPaused(peer.Current?.Endpoint, now)
            select new MeshRoute(peer.Node, peer.Address, peer.Key!, peer.Current?.Endpoint, peer.Choice)
            {
                NeedsKeepalive = NeedsKeepalive(peer),
            };

        // The kernel forwards for other nodes only if it has a route to this node's own range, so this node is one of its relays.
        IEnumerable<IPAddress> open = _relays.Except(_peers.Values.Select(peer => peer.PausedRelay).OfType<IPAddress>());
        ValueList<IPAddress> relays = MeshAddresses.IsTemporary(Self.Address!) ? [] : [Self.Address!, .. open];
        var routes = new MeshRoutes(Self.Address!, [.. peers], relays, IsSettled: now - _inMeshSince >= Settling) { Ranges = Ranges(now) };
        Routes = routes == Routes ? Routes : routes;
    }

    /// <summary>A member that has missed a change of the range can learn of it only by gossip, so both ends use both ranges.</summary>
    private ValueList<IPNetwork> Ranges(TimeSpan now)
    {
        IPNetwork? other = _situation!.OtherRange
            ?? _peers.Values.FirstOrDefault(peer => peer.Range is not null && peer.Range != Self.Range && peer.Answers(now))?.Range;
        return other is null ? [Self.Range] : [Self.Range, other.Value];
    }
}
