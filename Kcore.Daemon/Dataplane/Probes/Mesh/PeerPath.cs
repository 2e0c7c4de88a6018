using System.Net;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Gossip;

namespace Kcore.Daemon.Dataplane.Probes.Mesh;

/// <summary>The endpoints that a node should probe now.</summary>
/// <param name="IsSearch">True if the peer should probe this node's candidates too.</param>
/// <param name="IsRoutine">True if no decision waits for the answer.</param>
internal readonly record struct Questions(IPEndPoint[] Endpoints, bool IsSearch, bool IsRoutine);

/// <summary>
/// Chooses the endpoint of one peer. A path fails only relative to another one that answers, so a peer whose daemon is stopped or busy
/// keeps its endpoint. Pure.
/// </summary>
internal sealed class PeerPath
{
    /// <summary>
    /// A better path needs this many answers in a row. Each recent failure doubles the number, so that a bad path does not flap.
    /// </summary>
    private const int Steady = 3, DoublingsMax = 5;

    /// <summary>After traffic has undone this many returns to a direct path, the next one pauses the relay.</summary>
    private const int CrossingsMax = 3;

    private static readonly TimeSpan SearchPauseMax = TimeSpan.FromSeconds(5);

    /// <summary>The longest pause between two searches for a private path while a public one works.</summary>
    private static readonly TimeSpan ImprovePauseMax = TimeSpan.FromMinutes(5);

    /// <summary>Failures are forgotten after a direct path has lasted this long.</summary>
    private static readonly TimeSpan FailureMemory = TimeSpan.FromMinutes(5);

    /// <summary>For this long, packets on the former path can make WireGuard return to it. That is no failure of the new path.</summary>
    private static readonly TimeSpan CrossingTime = TimeSpan.FromSeconds(3);

    /// <summary>A NAT router keeps a mapping at least this long.</summary>
    private static readonly TimeSpan MappingTime = TimeSpan.FromSeconds(15);

    /// <summary>After this time without an answer, WireGuard gets a guess. It may work although the peer's daemon is down.</summary>
    private static readonly TimeSpan GuessAfter = TimeSpan.FromSeconds(5);

    /// <summary>After this time without an answer on the present path, a blocked one is better than none.</summary>
    private static readonly TimeSpan BlocksEndAfter = TimeSpan.FromSeconds(3);

    private readonly TrialSet _trials = new();
    private readonly PathSearch _search;
    private readonly SearchBudget _budget;
    private TimeSpan _chosenAt;
    private bool _isLost = true;
    private int _failures;
    private int _crossings;
    private (Trial Path, TimeSpan Until, bool IsApplied)? _pause;
    private Summary _summary;

    public PeerPath(NodeId node, IPAddress address, WireguardKey? key, TimeSpan created, SearchBudget budget)
    {
        (Node, Address, Key, _budget) = (node, address, key, budget);
        _search = new PathSearch(_trials, created);
        AnsweredAt = _chosenAt = created;
    }

    /// <summary>The state of the path, as far as the relays and the routes of this node depend on it.</summary>
    private readonly record struct Summary(
        Trial? Current, IPAddress Address, int DirectPaths, bool IsLate, bool Answers, IPAddress? PausedRelay, int Choice);

    public NodeId Node { get; }

    public IPAddress Address { get; set; }

    /// <summary>The range of the mesh in the last answer of the peer, if it was a member.</summary>
    public IPNetwork? Range { get; set; }

    public WireguardKey? Key { get; set; }

    /// <summary>The WireGuard port of the peer, for paths through relays.</summary>
    public int Port { get; set; }

    public Trial? Current => _trials.Current;

    /// <summary>Counts the decisions. It does not change when WireGuard follows the peer by itself.</summary>
    public int Choice { get; private set; }

    /// <summary>Whether the device of the peer knows this node.</summary>
    public bool IsReady { get; set; }

    /// <summary>Whether the device of this node has reported the peer.</summary>
    public bool IsInDevice { get; set; }

    /// <summary>True from the replacement of an endpoint until the peer has been sent a packet through the new one.</summary>
    public bool MustLead { get; set; }

    /// <inheritdoc cref="MeshProbe.DirectPaths"/>
    public int DirectPaths { get; set; }

    public TimeSpan AnsweredAt { get; private set; }

    public TunnelCheck Tunnel { get; } = new();

    /// <summary>
    /// A relay from which the device must accept nothing for one round trip. With steady traffic in both directions, the packets that
    /// are on their way through it would otherwise undo each return to the direct path. Other peers of this relay lose packets meanwhile.
    /// </summary>
    public IPAddress? PausedRelay => _pause?.Path.Relay;

    /// <summary>True if there is no path, or if its answer is late or it is blocked.</summary>
    public bool IsLost => _isLost;

    /// <inheritdoc cref="Dataplane.Mesh.MeshRoute.IsBusy"/>
    public bool IsBusy { get; private set; }

    public bool IsDirect => Current is { Relay: null };

    public bool Answers(TimeSpan now) => Current is { AnsweredAt: not null } && !Current.HasFailed(now);

    /// <summary>Returns true if a question must get no answer. The peer then avoids a blocked path too.</summary>
    public bool Avoids(IPEndPoint source, TimeSpan now) =>
        !source.Equals(Current?.Endpoint) && _trials.Find(source)?.IsBlocked(now) == true;

    /// <summary>Blocks the present path if the tunnel has failed on it. Returns true if the tunnel must be asked now.</summary>
    public bool JudgeTunnel(TimeSpan now)
    {
        if (Tunnel.HasFailed && !IsDirect)
        {
            // The tunnel fails through a relay too, so the direct paths are not the cause.
            _trials.All.ToList().ForEach(trial => trial.Unblock());
            Tunnel.Restart(isRetry: false);
        }
        else if (Tunnel.HasFailed && !Current!.IsBlocked(now))
        {
            Current.Block(now);
        }

        return Tunnel.TryAsk(now);
    }

    /// <summary>Ends a block of the present path. That the path was blocked before is forgotten only with its other failures.</summary>
    public void NoteTunnelWorks()
    {
        Tunnel.NoteAnswer();
        if (_isLost)
        {
            Current?.Unblock();
        }
    }

    /// <summary>Returns true if the path or its state has changed since the last call.</summary>
    public bool TakeChange(TimeSpan now)
    {
        if (now >= _pause?.Until)
        {
            _pause = null;
        }

        Summary before = _summary;
        _summary = new Summary(Current, Address, DirectPaths, Current?.IsLate(now) == true, Answers(now), PausedRelay, Choice);
        return _summary != before;
    }

    /// <summary>An idle pair searches rarely, so new traffic through a relay starts the search again.</summary>
    public void NoteTraffic(bool isBusy, TimeSpan now)
    {
        if (isBusy && !IsBusy && !IsDirect)
        {
            _search.Restart(now);
        }

        IsBusy = isBusy;
    }

    /// <summary>Takes the candidates from the catalog.</summary>
    public void NoteCandidates(ValueList<IPEndPoint> published, TimeSpan now)
    {
        if (!published.Equals(_search.Published))
        {
            _search.Published = published;
            Hurry(now);
        }
    }

    /// <summary>Probes the present path in the next round, and starts the search for a better one again.</summary>
    public void Hurry(TimeSpan now)
    {
        _search.Restart(now);
        _trials.Queue(Current, now);
    }

    /// <summary>Probes every endpoint that works, even if it was asked just now, because the peer waits for news of this node.</summary>
    public void Repeat(TimeSpan now) => _trials.QueueWorking(now);

    /// <summary>Probes the public IPv4 candidates from time to time, only to learn how this node looks from there.</summary>
    public void AskForSeen(TimeSpan now)
    {
        foreach (IPEndPoint candidate in _search.Published.Where(Trial.IsPublicIpv4))
        {
            Trial trial = _trials.Of(candidate);
            if (!trial.WasAskedWithin(SearchPauseMax, now))
            {
                _trials.Queue(trial, now);
            }
        }
    }

    /// <summary>Returns the endpoints from which the peer receives this node's questions on direct paths.</summary>
    public IEnumerable<IPEndPoint> Seen(TimeSpan now) =>
        from trial in _trials.All
        let isRecent = trial == Current ? Answers(now) : now - trial.AnsweredAt < 2 * SearchPauseMax
        where trial.Relay is null && trial.Seen is not null && isRecent
        select trial.Seen;

    /// <summary>Takes the endpoint to which WireGuard has followed the peer.</summary>
    public void NoteRoaming(IPEndPoint endpoint, TimeSpan now)
    {
        if (_pause is { IsApplied: false } pause)
        {
            // A relayed packet may have arrived between the change of the endpoint and the pause, so the choice is repeated.
            _pause = (pause.Path, now + (pause.Path.RoundTrip ?? Trial.Pace) + Trial.Pace, IsApplied: true);
            Choice++;
            return;
        }

        if (endpoint.Equals(Current?.Endpoint))
        {
            return;
        }

        Trial next = _trials.Of(endpoint);
        if (next.Kind > Current?.Kind)
        {
            bool hasCrossed = now - _chosenAt < CrossingTime;
            _crossings = hasCrossed ? _crossings + 1 : 0;
            _failures += hasCrossed ? 0 : 1;
        }

        Use(next, now);
        _trials.Queue(Current, now);
    }

    /// <param name="candidates">Not empty if the peer searches.</param>
    public void NoteQuestion(IPEndPoint source, ValueList<IPEndPoint> candidates, TimeSpan now)
    {
        Trial trial = _trials.Of(source);
        bool isNewSource = trial.HeardAt is null;
        trial.HeardAt = now;
        if (AwaitsDevices(trial, now) || _budget.IsStrained(now))
        {
            return;
        }

        if (isNewSource && trial.Relay is null)
        {
            // The peer may have another public address, and an idle path would not be asked for a long time.
            _trials.Queue(Current, now);
        }

        if (_isLost || trial.Kind < Current?.Kind || (trial != Current && candidates is not []))
        {
            _trials.Queue(trial, now);
        }

        if (candidates is not [])
        {
            // The peer may have lost the present path, and this node may not ask it for a long time.
            _search.Told = candidates;
            _trials.Queue(Current, now);
            foreach (Trial told in candidates.Select(_trials.Of))
            {
                if (_isLost || (told.Kind <= Current?.Kind && !told.WasAskedWithin(MappingTime, now)))
                {
                    _trials.Queue(told, now);
                }
            }
        }
    }

    public Trial NoteAnswer(IPEndPoint asked, TimeSpan askedAt, TimeSpan now)
    {
        Trial trial = _trials.Of(asked);
        if (trial.IsLateAfter(now - askedAt))
        {
            _budget.NoteLateAnswer(now);
        }

        trial.NoteAnswer(askedAt, now);
        AnsweredAt = now;
        return trial;
    }

    /// <summary>Forgets an address that this node no longer has outside of its NAT.</summary>
    public void ForgetSeen(IPAddress old)
    {
        foreach (Trial trial in _trials.All.Where(t => old.Equals(t.Seen?.Address)))
        {
            trial.Seen = null;
        }
    }

    /// <summary>Chooses the endpoint, and returns what must be probed.</summary>
    /// <param name="turns">Says how often a path that works is probed.</param>
    /// <param name="relays">The nodes that can relay for this node.</param>
    public Questions Advance(TimeSpan now, Turns turns, IReadOnlyList<IPAddress> relays)
    {
        bool isLost = Current is null || Current.IsLate(now) || Current.IsBlocked(now);
        if (isLost && !_isLost)
        {
            // Earlier answers on other paths say nothing now: the peer's daemon may have stopped since.
            _trials.ResetStreaks();
            _search.Restart(now);
        }

        _isLost = isLost;
        if (Current?.HasFailed(now) == true && now - (Current.AnsweredAt ?? _chosenAt) >= BlocksEndAfter)
        {
            foreach (Trial trial in _trials.All)
            {
                trial.EndBlock();
            }
        }

        if (Current is { Relay: null } && !isLost && now - _chosenAt >= FailureMemory)
        {
            _failures = 0;
            Current.Unblock();
        }

        bool isSearch = _search.IsDue(now) && (isLost || Current!.Kind != PathKind.Private)
            && (_search.IsFirstRound || _budget.TryTakeRound(now, isRepair: isLost && Current is not null));
        if (isSearch)
        {
            Search(now, turns.Interval, relays);
        }

        Decide(now, relays);
        bool isRoutine = !_trials.HasDue && !_isLost;
        if (Current is not null && !_isLost && !Current.WasAskedWithin(turns.Interval, now) && turns.TryTake(now))
        {
            _trials.Queue(Current, now);
        }

        return new Questions(_trials.TakeDue(now), isSearch, isRoutine);
    }

    private void Search(TimeSpan now, TimeSpan interval, IReadOnlyList<IPAddress> relays)
    {
        TimeSpan pauseMax = !_isLost && IsDirect ? ImprovePauseMax : SearchPauseMax;
        bool mayRelay = Port != 0 && !MeshAddresses.IsTemporary(Address) && !_trials.All.Any(t => AwaitsDevices(t, now));
        IReadOnlyList<IPAddress> usableRelays = mayRelay ? relays : [];
        TimeSpan longestPause = pauseMax > interval ? pauseMax : interval;
        IPEndPoint[] round = _search.TakeRound(now, longestPause, usableRelays, new IPEndPoint(Address, Port));
        IPEndPoint[] wanted = [.. round.Where(IsWorthAsking)];
        foreach (IPEndPoint endpoint in wanted)
        {
            _trials.Queue(_trials.Of(endpoint), now);
        }

        // The question on the present path tells the peer to probe at the same time, which opens two NAT routers for each other.
        if (_isLost || wanted.Length > 0)
        {
            _trials.Queue(Current, now);
        }

        bool IsWorthAsking(IPEndPoint endpoint) => _isLost || Trial.KindOf(endpoint) < Current!.Kind;
    }

    private void Decide(TimeSpan now, IReadOnlyList<IPAddress> relays)
    {
        Trial? best = BestOther(now, relays);
        if (best is null)
        {
            IPEndPoint? guess = Current is null && now - AnsweredAt >= GuessAfter ? _search.Published.FirstOrDefault(IsPublic) : null;
            if (guess is not null)
            {
                Choose(_trials.Of(guess), now);
            }

            return;
        }

        bool isProven = Current switch
        {
            // After a restart of the daemon, the device may still have an endpoint that works.
            // A relay waits for the direct path, because two ends that begin on different paths follow each other back and forth.
            null => IsReady && IsInDevice && (best.Relay is null || best.Streak >= Steady),

            // A daemon that has just returned answers on all paths, and one lost question on the present path must not decide.
            _ when _isLost => (Current.HasFailed(now) || Current.IsBlocked(now)) && best.Streak >= Steady,
            _ => best.Streak >= Steady << Math.Min(_failures, DoublingsMax),
        };
        if (isProven)
        {
            Choose(best, now);
            return;
        }

        // A failed path is replaced also under strain, because one slow peer can cause that for hours.
        if (AwaitsDevices(best, now) || (_budget.IsStrained(now) && Current?.HasFailed(now) != true))
        {
            return;
        }

        _trials.Queue(best, now);
        if (_isLost)
        {
            _trials.Queue(Current, now);
        }

        static bool IsPublic(IPEndPoint endpoint) => Trial.KindOf(endpoint) == PathKind.Public;
    }

    /// <summary>
    /// Returns true if a first, direct path works, and only a device lacks its peer. Each end reports that (<see cref="Repeat"/>).
    /// If all nodes polled each other at the change to the mesh, a large cluster would have no CPU time left to create the devices.
    /// </summary>
    private bool AwaitsDevices(Trial trial, TimeSpan now) => Current is null && trial.Relay is null && trial.Works(now);

    private Trial? BestOther(TimeSpan now, IReadOnlyList<IPAddress> relays)
    {
        Trial? best = null;
        foreach (Trial trial in _trials.All)
        {
            bool isOption = trial != Current && trial.Works(now) && !trial.IsBlocked(now) && (_isLost || trial.Kind < Current!.Kind)
                && (trial.Relay is null || relays.Contains(trial.Relay));
            if (isOption && (best is null || (trial.Kind, trial.RoundTrip).CompareTo((best.Kind, best.RoundTrip)) < 0))
            {
                best = trial;
            }
        }

        return best;
    }

    private void Choose(Trial trial, TimeSpan now)
    {
        if (trial.Kind > Current?.Kind)
        {
            (_failures, _crossings) = (_failures + 1, 0);
        }

        if (Current?.Relay is not null && trial.Relay is null && _crossings >= CrossingsMax)
        {
            (_pause, _crossings) = ((Current, now + CrossingTime, IsApplied: false), 0);
        }

        MustLead = Current is not null;
        Use(trial, now);
        Choice++;
    }

    private void Use(Trial next, TimeSpan now)
    {
        _trials.Use(next);
        Tunnel.Restart(isRetry: next.WasBlocked);
        _isLost = next.IsLate(now);
        _chosenAt = now;
        _search.Restart(now, delay: Trial.Pace);
    }
}
