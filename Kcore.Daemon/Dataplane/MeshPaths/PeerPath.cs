using System.Net;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Gossip;

namespace Kcore.Daemon.Dataplane.MeshPaths;

/// <summary>The endpoints that a node should probe now.</summary>
/// <param name="IsSearch">True if the peer should probe this node's candidates too.</param>
internal readonly record struct Questions(IPEndPoint[] Endpoints, bool IsSearch);

/// <summary>
/// Chooses the endpoint of one peer. A path fails only relative to another one that answers, so a peer whose daemon is stopped or busy keeps
/// its endpoint. Pure.
/// </summary>
internal sealed class PeerPath(NodeId node, IPAddress address, WireguardKey? key, TimeSpan created)
{
    private const int TrialsMax = 32;

    /// <summary>A better path needs this many answers in a row. Each recent failure doubles the number, so that a bad path does not flap.</summary>
    private const int Steady = 3, DoublingsMax = 5;

    private static readonly TimeSpan SearchPauseMax = TimeSpan.FromSeconds(5);

    /// <summary>The longest pause between two searches for a private path while a public one works.</summary>
    private static readonly TimeSpan ImprovePauseMax = TimeSpan.FromMinutes(5);

    /// <summary>Failures are forgotten after a direct path has lasted this long.</summary>
    private static readonly TimeSpan FailureMemory = TimeSpan.FromMinutes(5);

    /// <summary>An endpoint that is no candidate is probed for this long after its last packet.</summary>
    private static readonly TimeSpan CallerMemory = TimeSpan.FromMinutes(2);

    /// <summary>After this time without an answer, WireGuard gets a guess. It may work although the peer's daemon is down.</summary>
    private static readonly TimeSpan GuessAfter = TimeSpan.FromSeconds(5);

    private readonly Dictionary<IPEndPoint, Trial> _trials = [];
    private readonly List<Trial> _due = [];
    private ValueList<IPEndPoint> _published = [];
    private ValueList<IPEndPoint> _told = [];
    private TimeSpan _searchSince = created;
    private TimeSpan _searchAt = created;
    private TimeSpan _chosenAt = created;
    private bool _isLost = true;
    private int _failures;
    private Summary _summary;

    /// <summary>All that the relays, the candidates and the routes of this node depend on.</summary>
    private readonly record struct Summary(Trial? Current, IPAddress Address, IPEndPoint? Seen, int DirectPaths, bool IsLate, bool Answers);

    public NodeId Node => node;

    public IPAddress Address { get; set; } = address;

    public WireguardKey? Key { get; set; } = key;

    /// <summary>The WireGuard port of the peer, for paths through relays.</summary>
    public int Port { get; set; }

    public Trial? Current { get; private set; }

    /// <summary>Counts the decisions. It does not change when WireGuard follows the peer by itself.</summary>
    public int Choice { get; private set; }

    /// <summary>Whether the device of the peer knows this node.</summary>
    public bool IsReady { get; set; }

    /// <inheritdoc cref="MeshProbe.DirectPaths"/>
    public int DirectPaths { get; set; }

    public TimeSpan AnsweredAt { get; private set; } = created;

    public bool IsDirect => Current is { Relay: null };

    public bool Answers(TimeSpan now) => Current is { AnsweredAt: not null } && !Current.HasFailed(now);

    /// <summary>Returns true if the path or its state has changed since the last call.</summary>
    public bool TakeChange(TimeSpan now)
    {
        Summary before = _summary;
        _summary = new Summary(Current, Address, Current?.Seen, DirectPaths, Current?.IsLate(now) == true, Answers(now));
        return _summary != before;
    }

    /// <summary>Takes the candidates from the catalog.</summary>
    public void NoteCandidates(ValueList<IPEndPoint> published, TimeSpan now)
    {
        if (!published.Equals(_published))
        {
            _published = published;
            Hurry(now);
        }
    }

    /// <summary>Probes the present path in the next round, and starts the search for a better one again.</summary>
    public void Hurry(TimeSpan now)
    {
        _searchSince = _searchAt = now;
        Queue(Current, now);
    }

    /// <summary>Probes every endpoint that works, even if it was asked just now, because the peer waits for news of this node.</summary>
    public void Repeat(TimeSpan now) => _due.AddRange(_trials.Values.Where(t => t == Current || t.Works(now)).Except(_due).ToArray());

    /// <summary>Takes the endpoint to which WireGuard has followed the peer.</summary>
    public void NoteRoaming(IPEndPoint endpoint, TimeSpan now)
    {
        if (!endpoint.Equals(Current?.Endpoint))
        {
            Use(TrialOf(endpoint), now);
            Queue(Current, now);
        }
    }

    /// <param name="candidates">Not empty if the peer searches.</param>
    public void NoteQuestion(IPEndPoint source, ValueList<IPEndPoint> candidates, TimeSpan now)
    {
        Trial trial = TrialOf(source);
        trial.HeardAt = now;
        if (_isLost || trial.Kind < Current?.Kind || (trial != Current && candidates is not []))
        {
            Queue(trial, now);
        }

        if (candidates is not [])
        {
            // The peer may have lost the present path, and this node may not ask it for a long time.
            _told = candidates;
            Queue(Current, now);
            foreach (IPEndPoint candidate in candidates.Where(c => _isLost || Trial.KindOf(c) <= Current?.Kind))
            {
                Queue(TrialOf(candidate), now);
            }
        }
    }

    public Trial NoteAnswer(IPEndPoint asked, TimeSpan askedAt, TimeSpan now)
    {
        Trial trial = TrialOf(asked);
        trial.NoteAnswer(askedAt, now);
        AnsweredAt = now;
        return trial;
    }

    /// <summary>Forgets an address that this node no longer has outside of its NAT.</summary>
    public void ForgetSeen(IPAddress old)
    {
        foreach (Trial trial in _trials.Values.Where(t => old.Equals(t.Seen?.Address)))
        {
            trial.Seen = null;
        }
    }

    /// <summary>Chooses the endpoint, and returns what must be probed.</summary>
    /// <param name="interval">The pause between two probes of a path that works.</param>
    /// <param name="relays">The nodes that can relay for this node.</param>
    public Questions Advance(TimeSpan now, TimeSpan interval, IReadOnlyList<IPAddress> relays)
    {
        bool isLost = Current is null || Current.IsLate(now);
        if (isLost && !_isLost)
        {
            _searchSince = _searchAt = now;
        }

        _isLost = isLost;
        if (Current is { Relay: null } && !isLost && now - _chosenAt >= FailureMemory)
        {
            _failures = 0;
        }

        bool isSearch = now >= _searchAt && (isLost || Current!.Kind != PathKind.Private);
        if (isSearch)
        {
            Search(now, interval, relays);
        }

        Decide(now, relays);
        if (Current is not null && !_isLost && !Current.WasAskedWithin(interval, now))
        {
            Queue(Current, now);
        }

        if (_due.Count == 0)
        {
            return new Questions([], IsSearch: false);
        }

        foreach (Trial trial in _due)
        {
            trial.NoteQuestion(now);
        }

        IPEndPoint[] due = [.. _due.Select(trial => trial.Endpoint)];
        _due.Clear();
        return new Questions(due, isSearch);
    }

    private void Search(TimeSpan now, TimeSpan interval, IReadOnlyList<IPAddress> relays)
    {
        TimeSpan longest = !_isLost && IsDirect ? ImprovePauseMax : Max(SearchPauseMax, interval);
        TimeSpan pause = Max(Trial.Pace, (now - _searchSince) / 2);
        _searchAt = now + (pause < longest ? pause : longest);

        IPEndPoint[] callers = [.. _trials.Values.Where(t => t.Relay is null && now - t.HeardAt < CallerMemory).Select(t => t.Endpoint)];
        IPEndPoint[] relayed = Port == 0 || MeshAddresses.IsTemporary(Address)
            ? []
            : [.. relays.Where(relay => !relay.Equals(Address)).Select(relay => new IPEndPoint(MeshAddresses.Via(relay, Address), Port))];
        IPEndPoint[] wanted = [.. _published.Concat(_told).Concat(callers).Concat(relayed).Where(IsWorthAsking)];
        foreach (IPEndPoint endpoint in wanted)
        {
            Queue(TrialOf(endpoint), now);
        }

        // The question on the present path tells the peer to probe at the same time, which opens two NAT routers for each other.
        if (_isLost || wanted.Length > 0)
        {
            Queue(Current, now);
        }

        bool IsWorthAsking(IPEndPoint endpoint) => _isLost || Trial.KindOf(endpoint) < Current!.Kind;
    }

    private void Decide(TimeSpan now, IReadOnlyList<IPAddress> relays)
    {
        Trial? best = BestOther(now, relays);
        if (best is null)
        {
            IPEndPoint? guess = Current is null && now - AnsweredAt >= GuessAfter ? _published.FirstOrDefault(IsPublic) : null;
            if (guess is not null)
            {
                Choose(TrialOf(guess), now);
            }

            return;
        }

        bool isProven = Current switch
        {
            null => IsReady,

            // A daemon that has just returned answers on all paths, and one answer must not come before that on the present path.
            _ when _isLost => Current.HasFailed(now) && best.Streak > 1,
            _ => best.Streak >= Steady << Math.Min(_failures, DoublingsMax),
        };
        if (isProven)
        {
            Choose(best, now);
            return;
        }

        Queue(best, now);
        if (_isLost)
        {
            Queue(Current, now);
        }

        static bool IsPublic(IPEndPoint endpoint) => Trial.KindOf(endpoint) == PathKind.Public;
    }

    private Trial? BestOther(TimeSpan now, IReadOnlyList<IPAddress> relays)
    {
        Trial? best = null;
        foreach (Trial trial in _trials.Values)
        {
            bool isOption = trial != Current && trial.Works(now) && (trial.Relay is null || relays.Contains(trial.Relay))
                && (_isLost || trial.Kind < Current!.Kind);
            if (isOption && (best is null || (trial.Kind, trial.RoundTrip).CompareTo((best.Kind, best.RoundTrip)) < 0))
            {
                best = trial;
            }
        }

        return best;
    }

    private void Choose(Trial trial, TimeSpan now)
    {
        Use(trial, now);
        Choice++;
    }

    private void Use(Trial next, TimeSpan now)
    {
        if (next.Kind > Current?.Kind)
        {
            _failures++;
        }

        // The other endpoints must prove anew that they work.
        foreach (Trial other in _trials.Values.Where(t => t != next))
        {
            other.Streak = 0;
        }

        Current = next;
        _isLost = next.IsLate(now);
        _chosenAt = _searchSince = now;
        _searchAt = now + Trial.Pace;
    }

    private void Queue(Trial? trial, TimeSpan now)
    {
        if (trial is not null && !trial.WasAskedWithin(Trial.Pace, now) && !_due.Contains(trial))
        {
            _due.Add(trial);
        }
    }

    private Trial TrialOf(IPEndPoint endpoint)
    {
        if (_trials.TryGetValue(endpoint, out Trial? known))
        {
            return known;
        }

        if (_trials.Count >= TrialsMax)
        {
            _trials.Remove(_trials.Values.Where(t => t != Current).MinBy(t => (t.AnsweredAt, t.HeardAt))!.Endpoint);
        }

        return _trials[endpoint] = new Trial(endpoint);
    }

    private static TimeSpan Max(TimeSpan a, TimeSpan b) => a > b ? a : b;
}
