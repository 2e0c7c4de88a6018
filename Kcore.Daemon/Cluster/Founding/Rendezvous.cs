using System.Collections.Immutable;
using System.Net;
using System.Net.Sockets;
using Kcore.Contracts;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Daemon.Cluster.Discovery;
using Kcore.Daemon.Cluster.Streams;
using Kcore.Daemon.Cluster.Trust;
using Kcore.Gossip;
using Kcore.Gossip.Wire;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Cluster.Founding;

/// <summary>A possible address of a node with the same key, and the result of the last contact.</summary>
internal sealed class Candidate(IPEndPoint endpoint, Backoff backoff)
{
    public IPEndPoint Endpoint { get; } = endpoint;

    public Backoff Backoff { get; } = backoff;

    public TimeSpan NextTry { get; set; }

    /// <summary>The last mDNS announcement. It is not authenticated.</summary>
    public Announcement? Hint { get; set; }

    /// <summary>When the announcement last changed.</summary>
    public TimeSpan HintSince { get; set; }

    /// <summary>The node at this address, if it was looking for a cluster itself when it was last heard.</summary>
    public NodeId? Seeker { get; set; }

    public TimeSpan SeekerHeard { get; set; }

    /// <summary>A node with the same key has answered at this address.</summary>
    public bool HasAnswered { get; set; }

    /// <summary>The address is known only from a multicast announcement, which any host on the LAN can send.</summary>
    public bool IsGuess => IsAnnounced && !HasAnswered && !IsSeed;

    public bool IsAnnounced { get; init; }

    /// <summary>The setting <c>join</c> names the address.</summary>
    public bool IsSeed { get; set; }
}

/// <summary>The addresses of all candidates.</summary>
/// <param name="Known">Addresses that were configured or stored, that a node with the same key sent, or at which one answered.</param>
/// <param name="Guessed">Addresses that were only announced on the LAN.</param>
/// <param name="Seeds">The known addresses that were configured.</param>
internal sealed record CandidatePlaces(
    ImmutableArray<IPAddress> Known, ImmutableArray<IPAddress> Guessed, ImmutableArray<IPAddress> Seeds);

/// <summary>The answer to a greeting.</summary>
internal sealed record Encounter(IPEndPoint Endpoint, NodeId Peer, HelloMessage Hello);

/// <summary>
/// Keeps all possible addresses of other nodes (seeds, members of the last run, mDNS) and contacts them with growing pauses. An address is removed
/// only if there are too many. After a partition, or if the whole cluster gets new addresses, the nodes must find each other again.
/// </summary>
internal sealed partial class Rendezvous(PeerConnector connector, NodeId self, RingFingerprints fingerprints, DuplicateNodeDetector twins, Random random, ILogger logger)
{
    private const int MaxCandidates = 1024;
    private const int AskedAtOnce = 8;

    /// <summary>How many members of a large cluster send a greeting in one round.</summary>
    private const int GreetersInLarge = 2;
    private const int RestFactor = 5;

    /// <summary>A node that announces itself has joined or returned within this time, and the members know it.</summary>
    private static readonly TimeSpan Arrival = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan FirstRetry = TimeSpan.FromMilliseconds(250);
    private static readonly TimeSpan LongestRetry = TimeSpan.FromSeconds(30);

    private readonly Dictionary<IPEndPoint, Candidate> _candidates = [];
    private readonly HashSet<IPEndPoint> _callers = [];
    private readonly HashSet<string> _unknownSeeds = new(StringComparer.Ordinal);
    private volatile CandidatePlaces _places = new([], [], []);
    private TimeSpan _restUntil;

    public IReadOnlyCollection<Candidate> Candidates => _candidates.Values;

    /// <summary>A node in the mesh greets only addresses in it, because it could not work with a node at another one.</summary>
    public Func<IPAddress?> MeshAddress { get; init; } = () => null;

    private bool IsCrowded => LargeCluster.Is(_candidates.Count);

    /// <summary>The addresses of the candidates. A change creates a new object. Thread-safe.</summary>
    public CandidatePlaces Places => _places;

    public void Add(IPEndPoint endpoint) => Add(endpoint, isAnnounced: false);

    /// <summary>Adds an address that only this node was told, so it cannot leave the greeting to other members.</summary>
    public void AddCaller(IPEndPoint endpoint)
    {
        Add(endpoint);
        _callers.Add(endpoint);
    }

    /// <summary>Like <see cref="AddCaller"/>, and ends the pause after earlier failures.</summary>
    public void AddUrgent(IPEndPoint endpoint)
    {
        AddCaller(endpoint);
        _candidates.GetValueOrDefault(endpoint)?.NextTry = TimeSpan.Zero;
    }

    /// <summary>Ends the pauses of the configured addresses, because they may accept this node now.</summary>
    public void RetrySeeds()
    {
        foreach (Candidate seed in _candidates.Values.Where(candidate => candidate.IsSeed))
        {
            seed.NextTry = TimeSpan.Zero;
        }
    }

    /// <summary>Adds the address of a node that is about to join this cluster. It is greeted only if it does not arrive.</summary>
    public void Expect(IPEndPoint endpoint, TimeSpan now)
    {
        Add(endpoint);
        _candidates.GetValueOrDefault(endpoint)?.NextTry = now + Arrival;
    }

    private void AddSeed(IPEndPoint endpoint)
    {
        Add(endpoint);
        Candidate? candidate = _candidates.GetValueOrDefault(endpoint);
        if (candidate is { IsSeed: false })
        {
            candidate.IsSeed = true;
            PublishPlaces();
        }
    }

    private void Add(IPEndPoint endpoint, bool isAnnounced)
    {
        if (_candidates.ContainsKey(endpoint))
        {
            return;
        }

        // Any host on the LAN can announce any number of addresses. If the list is full, remove one that never answered.
        if (_candidates.Count == MaxCandidates && _candidates.Values.FirstOrDefault(c => !c.HasAnswered) is { } silent)
        {
            _candidates.Remove(silent.Endpoint);
        }

        if (_candidates.Count < MaxCandidates)
        {
            _candidates.Add(endpoint, new Candidate(endpoint, new Backoff(FirstRetry, LongestRetry, random)) { IsAnnounced = isAnnounced });
            PublishPlaces();
        }
    }

    /// <summary>Adds an announced node if it has the same key. If the announcement changed, the node is contacted immediately.</summary>
    public void Add(DiscoveredPeer peer, TimeSpan now)
    {
        if (!peer.Node.Fingerprints.Any(fingerprints.Contains) || peer.IsGoodbye)
        {
            return;
        }

        var endpoint = new IPEndPoint(peer.Addresses[0], peer.Node.GossipPort);
        Add(endpoint, isAnnounced: true);
        if (_candidates.TryGetValue(endpoint, out Candidate? candidate))
        {
            if (candidate.Hint != peer.Node)
            {
                candidate.NextTry = candidate.HintSince = now;
                candidate.Backoff.Reset();
            }

            candidate.Hint = peer.Node;
            candidate.Seeker = peer.Node.ClusterId is null ? new NodeId(peer.Node.NodeUid) : null;
            candidate.SeekerHeard = now;
        }
    }

    /// <summary>Resolves the seeds and adds their addresses.</summary>
    /// <returns>False if no name could be resolved, for example at boot before the name server is reachable.</returns>
    public async Task<bool> ResolveAsync(ImmutableArray<(string Host, int Port)> seeds, CancellationToken token)
    {
        int unknown = 0;
        foreach ((string host, int port) in seeds)
        {
            try
            {
                foreach (IPAddress address in await Dns.GetHostAddressesAsync(host, AddressFamily.InterNetwork, token))
                {
                    AddSeed(new IPEndPoint(address, port));
                }

                _unknownSeeds.Remove(host);
            }
            catch (SocketException e)
            {
                unknown++;
                if (_unknownSeeds.Add(host))
                {
                    Log.SeedUnknown(logger, host, e.Message);
                }
            }
        }

        return seeds.IsEmpty || unknown < seeds.Length;
    }

    /// <summary>Returns the candidates that a node without a cluster should greet now.</summary>
    public List<Candidate> DueForSeeker(TimeSpan now)
    {
        _callers.Clear();
        return IsCrowded ? [.. OneOfMany(_candidates.Values, now)] : Due(_candidates.Values, now);
    }

    /// <summary>
    /// Returns the candidates that a member should greet now. All members of a <see cref="LargeCluster"/> know the same ones, so chance decides which
    /// members greet them.
    /// </summary>
    /// <param name="members">The number of members that do the same.</param>
    /// <param name="met">The addresses that need no greeting.</param>
    /// <param name="now">Monotonic time.</param>
    public List<Candidate> DueForMember(int members, HashSet<IPEndPoint> met, TimeSpan now)
    {
        Candidate[] callers = [.. _callers.Select(_candidates.GetValueOrDefault).OfType<Candidate>().Where(IsStranger)];
        _callers.Clear();
        if (!IsCrowded && !LargeCluster.Is(members))
        {
            return Due(_candidates.Values.Where(IsStranger), now);
        }

        bool hasTurn = random.Next(members) < GreetersInLarge;
        IEnumerable<Candidate> others = hasTurn ? OneOfMany(_candidates.Values.Where(c => now - c.HintSince >= Arrival && IsStranger(c)), now) : [];
        return Due(callers.Where(_ => now >= _restUntil).Union(others), now);

        bool IsStranger(Candidate candidate) => !met.Contains(candidate.Endpoint);
    }

    /// <summary>
    /// Notes how long a round of greetings took. If many hosts start at once, their handshakes keep each other from ending in time, and every new attempt
    /// would add to that. A node with many candidates therefore rests several times as long as the round took.
    /// </summary>
    public void Rest(TimeSpan begun, TimeSpan now)
    {
        TimeSpan rest = (now - begun) * RestFactor * (0.5 + random.NextDouble());
        _restUntil = IsCrowded ? now + (rest < LongestRetry ? rest : LongestRetry) : TimeSpan.Zero;
    }

    private bool IsDue(Candidate candidate, TimeSpan now) =>
        candidate.NextTry <= now && (MeshAddress() is null || MeshAddresses.IsInRangeOf(MeshAddress(), candidate.Endpoint.Address));

    private List<Candidate> Due(IEnumerable<Candidate> candidates, TimeSpan now) =>
        [.. candidates.Where(c => IsDue(c, now)).OrderBy(c => c.NextTry).Take(AskedAtOnce)];

    /// <summary>Returns at most one candidate, and prefers one that announces a cluster. Those that announce none will call by themselves.</summary>
    private IEnumerable<Candidate> OneOfMany(IEnumerable<Candidate> candidates, TimeSpan now) => now < _restUntil
        ? []
        : candidates.Where(c => IsDue(c, now) && c.Hint is not { ClusterId: null })
            .OrderBy(c => (c.Hint is null, c.NextTry, random.Next())).Take(1);

    /// <summary>Sends a greeting to candidates and returns the answers. The pause before the next one grows up to <paramref name="longestPause"/>.</summary>
    public async Task<List<Encounter>> AskAsync(
        PeerCalls calls, HelloMessage hello, List<Candidate> due, TimeSpan longestPause, TimeSpan now, CancellationToken token)
    {
        foreach (Candidate candidate in due)
        {
            TimeSpan pause = candidate.Backoff.Next();
            candidate.NextTry = now + (pause < longestPause ? pause : longestPause);
        }

        Candidate[] guesses = [.. due.Where(c => c.IsGuess)];
        Encounter?[] answers = await Task.WhenAll(due.Select(c => AskOneAsync(calls, c, hello, now, token)));
        if (guesses.Any(c => !c.IsGuess))
        {
            PublishPlaces();
        }

        return [.. answers.OfType<Encounter>()];
    }

    private void PublishPlaces() => _places = new(
        [.. _candidates.Values.Where(c => !c.IsGuess).Select(c => c.Endpoint.Address).Distinct()],
        [.. _candidates.Values.Where(c => c.IsGuess).Select(c => c.Endpoint.Address).Distinct()],
        [.. _candidates.Values.Where(c => c.IsSeed).Select(c => c.Endpoint.Address).Distinct()]);

    /// <summary>Sends a greeting and ignores the answer.</summary>
    public async Task TellAsync(IPEndPoint endpoint, HelloMessage hello, CancellationToken token)
    {
        try
        {
            await connector.CallAsync(endpoint, StreamKind.Hello, hello.Encode(), token);
        }
        catch (IOException e)
        {
            Log.NoAnswer(logger, endpoint, e.Message);
        }
    }

    private async Task<Encounter?> AskOneAsync(
        PeerCalls calls, Candidate candidate, HelloMessage hello, TimeSpan now, CancellationToken token)
    {
        try
        {
            (NodeId peer, ReadOnlyMemory<byte> body) = await calls.CallAsync(
                candidate.Endpoint, StreamKind.Hello, local => (hello with { LocalAddress = local }).Encode(), token);
            HelloMessage answer = HelloMessage.Decode(body);
            candidate.Seeker = answer.Cluster is null ? peer : null;
            candidate.SeekerHeard = now;
            candidate.HasAnswered = true;
            if (answer.Twin is { } twin)
            {
                Add(twin);
            }

            if (peer != self)
            {
                return new Encounter(candidate.Endpoint, peer, answer);
            }

            twins.Met(candidate.Endpoint, answer.Name, answer.BootNonce);
            return null;
        }
        catch (Exception e) when (e is IOException or WireFormatException)
        {
            Log.NoAnswer(logger, candidate.Endpoint, e.Message);
            return null;
        }
    }

    private static partial class Log
    {
        [LoggerMessage(1130, LogLevel.Warning, "Seed {Host} cannot be looked up: {Cause}")]
        public static partial void SeedUnknown(ILogger logger, string host, string cause);

        [LoggerMessage(1131, LogLevel.Debug, "No answer from {Endpoint}: {Cause}")]
        public static partial void NoAnswer(ILogger logger, IPEndPoint endpoint, string cause);
    }
}
