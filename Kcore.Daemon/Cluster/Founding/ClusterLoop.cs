using System.Collections.Immutable;
using System.Net;
using System.Security.Cryptography;
using System.Threading.Channels;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Daemon.Cluster.Discovery;
using Kcore.Daemon.Cluster.Members;
using Kcore.Daemon.Cluster.Streams;
using Kcore.Daemon.Cluster.Trust;
using Kcore.Daemon.Events;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Cluster.Founding;

/// <summary>
/// Manages the membership of this node. It looks for a cluster or founds one, takes part in it, and leaves it if it dissolves for another one.
/// Discovery only gives hints; the cluster key establishes trust. Safety never depends on a timeout. If two clusters are founded at the same time,
/// they find each other later, and one that is not in use dissolves.
/// </summary>
internal sealed partial class ClusterLoop(ClusterLoopParts parts) : IOwnFacts
{
    private static readonly TimeSpan Pace = TimeSpan.FromMilliseconds(250);
    private static readonly TimeSpan MemberPace = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan SeedPace = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan VirginPause = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan MemberPause = TimeSpan.FromSeconds(30);

    /// <summary>
    /// How long this node's epoch must have been without a quorum before the node changes to a later epoch. After a start, the voters need a moment
    /// to find each other.
    /// </summary>
    private static readonly TimeSpan UndecidedBeforeFollowing = TimeSpan.FromSeconds(10);

    /// <summary>Gossip sends a departure at once, and again within this time. Others learn it from the log.</summary>
    private static readonly TimeSpan Linger = TimeSpan.FromMilliseconds(250);

    /// <summary>How long two copies of a node may take to contact each other. They normally need a few iterations.</summary>
    private static readonly TimeSpan TwinMetWithin = TimeSpan.FromSeconds(15);

    /// <summary>Members probe each other every second, so a node that receives no datagram for three seconds has a problem.</summary>
    private static readonly TimeSpan UnheardAfter = TimeSpan.FromSeconds(3);

    private readonly ILogger _logger = parts.Logger;
    private readonly long _started = parts.Time.GetTimestamp();
    private readonly RingFingerprints _fingerprints = new(parts.Ring);
    private readonly Rendezvous _rendezvous = new(parts.Connector, parts.Identity.Id, new RingFingerprints(parts.Ring), parts.Twins,
        new Random(RandomNumberGenerator.GetInt32(int.MaxValue)), parts.Logger)
    {
        MeshAddress = () => parts.Underlay.Current.IsInMesh ? parts.Underlay.Current.NodeAddress : null,
    };
    private readonly Channel<Caller> _callers = Channel.CreateBounded<Caller>(
        new BoundedChannelOptions(256) { FullMode = BoundedChannelFullMode.DropOldest });

    private readonly Channel<bool> _wakes = Channel.CreateBounded<bool>(1);

    /// <summary>Clusters of this node that have dissolved. Members that have not noticed it yet would admit this node again.</summary>
    private ImmutableArray<UInt128> _ended = [];

    private volatile GossipLoop? _gossip;
    private TimeSpan? _silencedAt;
    private TimeSpan? _undecidedSince;
    private volatile bool _resetAsked;

    public Published<ClusterState> State { get; } = new(ClusterState.Initial);

    /// <summary>Members and facts. Keeps its last value while the node changes clusters.</summary>
    public Published<GossipView> View { get; } = new(NoMembersOf(parts));

    /// <summary>Whether <see cref="Reset"/> was called. The new start has another instance of this loop.</summary>
    public bool IsResetting => _resetAsked;

    /// <summary>This node has a join token, but is still in its own cluster, which it can give up.</summary>
    public bool IsMoving => parts.Identity is { TokenCluster: { } named, Cluster: { } own } && named != own.Id
        && parts.Consensus is { HasNeverAllocated: true, HasOtherNodes: false };

    /// <summary>The addresses at which this node looks for others. Thread-safe.</summary>
    public IReadOnlyList<IPAddress> Tried =>
        [.. _rendezvous.Places.Known.Concat(_rendezvous.Places.Guessed).Except([parts.Underlay.Current.Advertised.Address])];

    /// <summary>This node has stored addresses of other members.</summary>
    public bool HasContacts => parts.Identity.RememberedContacts().Count > 0;

    /// <summary>
    /// Returns known and possible addresses of other nodes. The kernel's routes to them determine which address this node advertises. A member
    /// ignores addresses that were only announced, because announcements are not authenticated. Thread-safe.
    /// </summary>
    /// <returns>Those that answer come first. The others are only read if the caller asks for them.</returns>
    public IEnumerable<PeerAddress> Peers()
    {
        // This is an iterator, so that the caller reads the state under its lock, and never replaces a choice with an older one.
        if (_partner is { } partner)
        {
            yield return new PeerAddress(partner, Answers: true);
            yield break;
        }

        IEnumerable<Member> others = View.Current.Members.Members.Where(m => m.Id != parts.Identity.Id);
        foreach (Member member in others.Where(m => m.Status == MemberStatus.Alive))
        {
            yield return new PeerAddress(member.Endpoint.Address, Answers: true);
        }

        foreach (Member member in others.Where(m => m.Status is MemberStatus.Suspect or MemberStatus.Dead))
        {
            yield return new PeerAddress(member.Endpoint.Address, Answers: false);
        }

        CandidatePlaces places = _rendezvous.Places;
        bool follows = State.Current.Phase != ClusterPhase.Member || !parts.Underlay.Current.HasAddress;
        foreach (IPAddress address in places.Known.Concat(follows ? places.Guessed : []))
        {
            yield return new PeerAddress(address, Answers: false, follows) { IsSeed = follows && places.Seeds.Contains(address) };
        }
    }

    /// <summary>Nodes of this and other clusters that were seen on the LAN.</summary>
    public Neighbourhood Neighbours { get; } = new(parts.Time);

    /// <summary>
    /// Describes which node is locked out because it has another key, and what the operator has to do. Null if no node of this cluster announces
    /// another key. Announcements are not authenticated, so this is only a hint.
    /// </summary>
    public string? LockedOut => State.Current.Cluster is { } own
        ? KeyMismatch.Find(
            own.Id, View.Current.Members, Neighbours.Where(n => n.KeyFingerprint != _fingerprints.Active), _fingerprints.Contains, parts.Consensus.Decides)
        : null;

    /// <summary>Writes facts of this node to the catalog. When the task completes, they are on disk and are being sent.</summary>
    /// <exception cref="NoClusterException">The node has no cluster yet.</exception>
    /// <exception cref="CatalogLimitException">The facts are too large or too many.</exception>
    public Task PutAsync(ImmutableArray<LocalWrite> writes, CancellationToken token) => SubmitAsync(new GossipInput.Put(writes), token);

    /// <summary>Copies changes that the log committed into the catalog.</summary>
    /// <exception cref="NoClusterException">The node has no cluster yet.</exception>
    public Task PutClusterAsync(GossipInput.PutCluster committed, CancellationToken token) => SubmitAsync(committed, token);

    /// <summary>Permanently hides a removed node and all its facts.</summary>
    /// <exception cref="NoClusterException">The node has no cluster.</exception>
    public Task ForgetAsync(NodeId node, CancellationToken token) => SubmitAsync(new GossipInput.Forget(node, uint.MaxValue), token);

    /// <inheritdoc cref="ViewPace.Hurry"/>
    public void HurryViews() => _gossip?.Hurry();

    /// <summary>Begins the next iteration at once, because a user waits for it. Thread-safe.</summary>
    public void Wake() => _wakes.Writer.TryWrite(true);

    /// <summary>Requests a restart of everything within about two seconds. The new start uses only the data that the identity keeps.</summary>
    public void Reset() => _resetAsked = true;

    /// <summary>Returns false if the gossip loop has not started an iteration within the limit, which means that it hangs.</summary>
    public bool TurnsWithin(TimeSpan limit) => _gossip is not { } gossip || parts.Time.GetElapsedTime(gossip.LastTurn) < limit;

    public async Task RunAsync(CancellationToken stoppingToken)
    {
        var sightings = new SightingFeed(parts.Discovery?.Sightings, _wakes.Reader, _rendezvous, Neighbours, Now);
        while (!stoppingToken.IsCancellationRequested)
        {
            if (parts.Identity.Departure is not Departure.None and var departure)
            {
                await StayOutAsync(departure, sightings, stoppingToken);
            }

            bool isBack = parts.Identity.Cluster is not null;
            ClusterRef cluster = parts.Identity.Cluster ?? await FindAsync(sightings, stoppingToken);
            await BeMemberAsync(cluster, isBack, sightings, stoppingToken);
            if (parts.Identity.Departure == Departure.None && parts.Identity.Cluster == cluster)
            {
                parts.Identity.LeaveCluster();
                parts.Catalog.RemoveRaftOrigin();

                // Otherwise the next cluster could take the dissolution for its own.
                View.Replace(View.Current with { Facts = View.Current.Facts.With(NodeId.Raft, LiveEntries.TableOf([])) });
            }
        }
    }

    public async Task HandleHelloAsync(
        StreamOrigin origin, ReadOnlyMemory<byte> body, Func<ReadOnlyMemory<byte>, bool, ValueTask> reply, CancellationToken token)
    {
        NodeId peer = origin.Node;
        HelloMessage hello = HelloMessage.Decode(body);
        if (hello.Twin is { } twin)
        {
            // The sender knows another running copy of this node at this address.
            _callers.Writer.TryWrite(new(twin, IsJoining: false));
        }

        if (peer == parts.Identity.Id)
        {
            parts.Twins.Met(hello.Endpoint, hello.Name, hello.BootNonce);
        }
        else if (!origin.IsTranslated(hello.LocalAddress) && !(hello.IsInMesh && MeshAddresses.IsTemporary(hello.Endpoint.Address)))
        {
            // An address behind NAT is useless here, and so is a temporary one in the mesh. This node would greet it forever.
            NoteCaller(hello);
        }

        // If another copy of the sender runs, the sender cannot detect it by gossip. Return the address at which this node knows the copy.
        Member? known = hello.BootNonce == 0 ? null : View.Current.Members.Find(peer);
        bool isTwin = known is { IsActive: true } && known.BootNonce != hello.BootNonce && !known.Endpoint.Equals(hello.Endpoint);
        HelloMessage answer = OwnHello() with
        {
            Twin = isTwin ? known!.Endpoint : null,
            Known = known is null ? null : new KnownStart(known.Epoch, known.BootNonce),
            Removed = State.Current.Phase == ClusterPhase.Member && parts.Consensus.IsRemoved(peer),
            GivenUp = hello.Cluster?.Epoch < State.Current.Cluster?.Epoch ? parts.Consensus.GivenUpOn(peer) : default,
            LocalAddress = origin.Destination,
        };
        await reply(answer.Encode(), true);
    }

    public Task HandleGossipAsync(
        StreamOrigin origin, ReadOnlyMemory<byte> body, Func<ReadOnlyMemory<byte>, bool, ValueTask> reply, CancellationToken token) =>
        _gossip is { } gossip
            ? gossip.ServeStreamAsync(origin.Node, body, reply, token)
            : throw new IOException("this node is in no cluster");

    private void Event(EventType type, string message) => parts.Events.Add(type, message, parts.Identity.Id.ToString());

    private GossipView NoMembers => NoMembersOf(parts);

    private static GossipView NoMembersOf(ClusterLoopParts parts) =>
        new(new MembershipView(0, parts.Identity.Id, []), LiveEntries.None, 0, 0);

    private TimeSpan Now() => parts.Time.GetElapsedTime(_started);

    private async Task SubmitAsync(GossipInput input, CancellationToken token)
    {
        try
        {
            await (_gossip ?? throw new NoClusterException()).SubmitAsync(input, token);
        }
        catch (ChannelClosedException)
        {
            // The node has just left its cluster.
            throw new NoClusterException();
        }
    }

    private IPEndPoint OwnEndpoint => new(parts.Underlay.Current.NodeAddress, parts.Options.GossipPort);

    private HelloMessage OwnHello() => new(
        parts.NodeName,
        State.Current.Cluster,
        State.Current.Cluster is null || IsMoving || !parts.Consensus.IsInUse,
        OwnEndpoint,
        _ended)
    {
        BootNonce = parts.Identity.BootNonce,
        Decides = State.Current.Phase == ClusterPhase.Member && parts.Consensus is { Decides: true, VotesAlone: false },
        Moves = IsMoving,
        Target = parts.Identity.TokenCluster,
        Voters = parts.Consensus.VoterCount,
        IsInMesh = parts.Underlay.Current.IsInMesh,
    };

    /// <summary>Ends this start if a new one is needed.</summary>
    /// <exception cref="StartAgainException">
    /// A reset was requested, another node keeps this identity, or a copy of this node started later under it.
    /// </exception>
    private void StartAgainIfAsked()
    {
        if (_resetAsked)
        {
            throw new StartAgainException("this node was reset");
        }

        if (parts.Twins.Yields)
        {
            parts.Identity.Replace();
            throw new StartAgainException("another node runs with this node's identity; this one starts again as a new node");
        }

        if (parts.Twins.IsOvertaken)
        {
            throw new StartAgainException("a copy of this node started later than this node; this node restarts, because other nodes ignore it until then");
        }

        // If the copy does not answer within the limit, it may be gone. No other node can then decide which copy keeps the identity.
        if (parts.Twins.IsSilenced && (parts.Twins.HasMet || Now() - (_silencedAt ??= Now()) >= TwinMetWithin))
        {
            throw new StartAgainException("gossip has stopped in favour of a copy of this node; this node keeps its identity and restarts, because other nodes ignore it until then");
        }
    }

    /// <summary>
    /// Detects that a copy of this node ran and is gone. If members remember the start of that copy as the later one, they ignore this node.
    /// </summary>
    /// <exception cref="StartAgainException">That is the case. The next start will be later than the copy's.</exception>
    private void OutlastTwin(IEnumerable<Encounter> encounters)
    {
        var self = new KnownStart(parts.Identity.BootEpoch, parts.Identity.BootNonce);
        foreach (HelloMessage hello in encounters.Select(e => e.Hello))
        {
            if (hello is { Twin: null, Removed: false, Known: { Epoch: < uint.MaxValue } known } && self.IsOvertakenBy(known))
            {
                parts.Identity.RaiseBootEpoch(known.Epoch);
                throw new StartAgainException("a copy of this node ran and started later than this node; this node restarts, because other nodes ignore it until then");
            }
        }
    }

    /// <summary>Contacts the nodes seen on the LAN. After a change of keys, some of them may accept this node now.</summary>
    private void LookAround()
    {
        _rendezvous.RetrySeeds();
        foreach (Neighbour neighbour in Neighbours.Current)
        {
            _rendezvous.Add(neighbour.Sighting, Now());
        }
    }

    private void NoteCaller(HelloMessage hello)
    {
        bool isJoining = hello.Cluster is null && State.Current.Phase == ClusterPhase.Member;
        if (isJoining && IsAlone())
        {
            ChooseAddressFor(hello.Endpoint.Address);
        }

        if (hello.Cluster is not null || !LargeCluster.Is(View.Current.Members.Members.Length))
        {
            // This node may not know the sender's address yet. When two clusters meet, the one that was contacted may have to dissolve.
            _callers.Writer.TryWrite(new(hello.Endpoint, isJoining));
        }
    }

    private void TakeCallers()
    {
        while (_callers.Reader.TryRead(out Caller? caller))
        {
            if (caller.IsExpected)
            {
                _rendezvous.AddUrgent(caller.Endpoint);
            }
            else if (caller.IsJoining)
            {
                _rendezvous.Expect(caller.Endpoint, Now());
            }
            else
            {
                _rendezvous.AddCaller(caller.Endpoint);
            }
        }
    }

    private void Announce(ClusterRef? cluster) => parts.Discovery?.Announce(new Announcement(
        parts.Identity.Id.Value,
        _fingerprints.Active,
        cluster is { } c ? c.Id : null,
        cluster?.Epoch ?? 0,
        cluster is null || parts.Consensus.HasNeverAllocated,
        (ushort)parts.Options.GossipPort,
        (ushort)parts.Options.RaftPort)
    {
        OtherFingerprints = _fingerprints.Others,
    });

    private sealed record Caller(IPEndPoint Endpoint, bool IsJoining, bool IsExpected = false);

    private static partial class Log
    {
        [LoggerMessage(1140, LogLevel.Information, "Founded cluster {Cluster:x32}")]
        public static partial void Founded(ILogger logger, UInt128 cluster);

        [LoggerMessage(1141, LogLevel.Information, "Joined cluster {Cluster:x32} through {Contact}")]
        public static partial void Joined(ILogger logger, UInt128 cluster, IPEndPoint contact);

        [LoggerMessage(1142, LogLevel.Warning, "{Contact} does not admit this node, which keeps asking: {Reason}")]
        public static partial void JoinRefused(ILogger logger, IPEndPoint contact, string reason);

        [LoggerMessage(1143, LogLevel.Information, "Joining through {Contact} failed and is retried: {Cause}")]
        public static partial void JoinFailed(ILogger logger, IPEndPoint contact, string cause);

        [LoggerMessage(1144, LogLevel.Information, "Cluster {Cluster:x32} has dissolved, and its nodes join cluster {Target:x32}")]
        public static partial void Dissolved(ILogger logger, UInt128 cluster, UInt128 target);

        [LoggerMessage(1146, LogLevel.Warning,
            "This node is no longer a member of cluster {Cluster:x32} ({Departure}). To join again, it needs a new token")]
        public static partial void Out(ILogger logger, UInt128? cluster, Departure departure);

        [LoggerMessage(1147, LogLevel.Warning, "The cluster was recovered. This node changes from epoch {Old} to epoch {New} with a new copy of the Raft log")]
        public static partial void Followed(ILogger logger, uint old, uint @new);

        [LoggerMessage(1145, LogLevel.Error, "ClusterConflict: this is cluster {Cluster:x32}; {Other}. They keep working apart; move one side over")]
        public static partial void Conflict(ILogger logger, UInt128 cluster, string other);
    }
}
