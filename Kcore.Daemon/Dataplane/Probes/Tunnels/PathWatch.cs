using System.Collections.Frozen;
using System.Net;
using Kcore.Daemon.Cluster;
using Kcore.Gossip;

namespace Kcore.Daemon.Dataplane.Probes.Tunnels;

/// <summary>A question to a peer: a tunnel packet that only this peer can answer. The size includes the IPv4 header.</summary>
internal sealed record PathQuestion(NodeId Node, IPAddress Address, UInt128 Nonce, int Bytes);

/// <summary>A peer with which this node shares an overlay.</summary>
/// <param name="IsAlive">True if its daemon is alive. Other peers are not asked, because they cannot answer.</param>
internal sealed record PathPeer(NodeId Node, IPAddress Address, bool IsAlive);

/// <summary>
/// Determines for every peer whether tunnel packets get there and back, and the largest size that passes. This class does no I/O: peers, answers, nonces
/// and the time are parameters, and the questions to send are returned. Each peer has at most one open question.
/// <code>
///   small ──answered──► full size (every ten seconds) ──answered──► Works
///     │                     └──not answered, three times──► search between the two ──► TooSmall
///     └──not answered, eight times──► Broken ──answered──► full size
/// </code>
/// Questions that stay unanswered because this node was stalled or could not send are not counted.
/// </summary>
internal sealed class PathWatch(PathRules rules, int smallBytes, Random random, bool isEncrypted = false)
{
    private readonly Dictionary<NodeId, Path> _paths = [];
    private FrozenDictionary<NodeId, PathObservation> _sights = FrozenDictionary<NodeId, PathObservation>.Empty;
    private int _fullBytes;
    private TimeSpan _spentUntil;
    private TimeSpan _queueEnd;

    private TimeSpan Slot => TimeSpan.FromSeconds(1) / rules.LargePerSecond;

    /// <summary>When <see cref="Ask"/> must be called next. Null if there is no peer to ask.</summary>
    public TimeSpan? NextDeadline
    {
        get
        {
            // The prober asks after every packet, and LINQ is several times slower here.
            TimeSpan? next = null;
            foreach (Path path in _paths.Values)
            {
                next = path.IsAlive && (next is null || path.DueAt < next) ? path.DueAt : next;
            }

            return next;
        }
    }

    /// <summary>The present state of all paths. The same object instance as long as nothing changes.</summary>
    public FrozenDictionary<NodeId, PathObservation> Sights
    {
        get
        {
            if (_sights.Count != _paths.Count || _paths.Any(p => !_sights.TryGetValue(p.Key, out PathObservation? sight) || !Shows(sight, p.Value)))
            {
                _sights = _paths.ToFrozenDictionary(p => p.Key, p => Sight(p.Value));
            }

            return _sights;
        }
    }

    /// <summary>Updates the peers and the size of this node's largest packet. Peers that are missing in the list are removed.</summary>
    public void Observe(IReadOnlyCollection<PathPeer> peers, int fullBytes, TimeSpan now)
    {
        TimeSpan spread = rules.Spread * (LargeCluster.Is(peers.Count) ? peers.Count : Math.Max(1, peers.Count / 5));
        HashSet<NodeId> gone = [.. _paths.Keys];
        foreach (PathPeer peer in peers)
        {
            gone.Remove(peer.Node);
            if (!_paths.TryGetValue(peer.Node, out Path? path) || !path.Address.Equals(peer.Address))
            {
                _paths[peer.Node] = path = new Path(peer.Address) { DueAt = now + (spread * random.NextDouble()) };
            }

            if (path.IsAlive != peer.IsAlive)
            {
                path.IsAlive = peer.IsAlive;
                path.Forget();
                path.DueAt = now + (spread * random.NextDouble());
            }
        }

        foreach (NodeId node in gone)
        {
            _paths.Remove(node);
        }

        if (Math.Max(fullBytes, smallBytes) != _fullBytes)
        {
            _fullBytes = Math.Max(fullBytes, smallBytes);
            foreach (Path path in _paths.Values)
            {
                path.MeasureAgain();
            }
        }
    }

    /// <summary>Records that a question of the peer has arrived.</summary>
    public void Heard(NodeId node)
    {
        if (_paths.TryGetValue(node, out Path? path))
        {
            path.HeardSince = true;
        }
    }

    /// <summary>
    /// Records that a probe has arrived from another address than that of its sender. It only explains a path that is broken anyway, so a replayed probe
    /// causes no finding. If both directions are translated, the observation of this node counts.
    /// </summary>
    public void Translated(NodeId node, PathTranslation translation, TimeSpan now)
    {
        if (_paths.TryGetValue(node, out Path? path) && !(translation.IsOwn && path.Translation is { IsOwn: false }))
        {
            (path.Translation, path.TranslatedAt) = (translation, now);
        }
    }

    /// <summary>Records an answer. Answers without an open question are ignored.</summary>
    /// <returns>True if the path works but the peer did not answer the question before this one.</returns>
    public bool Answered(NodeId node, UInt128 nonce, TimeSpan now)
    {
        if (!_paths.TryGetValue(node, out Path? path) || path.Open is not { } open || open.Nonce != nonce)
        {
            return false;
        }

        bool missed = (path.State != PathState.Broken && path.Misses > 0) || (path.State == PathState.Works && path.FullMisses > 0);
        path.Open = null;
        path.Misses = 0;
        path.Translation = null;
        Passed(path, open.Bytes, now);
        return missed;
    }

    /// <summary>Measures the size again after packet loss has ended, because packet loss can look like a size limit.</summary>
    public void MeasureAgain(NodeId node, TimeSpan now)
    {
        if (_paths.TryGetValue(node, out Path? path) && path.State == PathState.TooSmall)
        {
            path.MeasureAgain();
            path.DueAt = path.Open is null ? now : path.DueAt;
        }
    }

    /// <summary>Handles a question that could not be sent.</summary>
    /// <param name="tooLong">
    /// True if the local device refuses a packet of this size. That counts as an unanswered question, because the path cannot carry the size.
    /// </param>
    public void NotSent(PathQuestion question, bool tooLong)
    {
        if (_paths.TryGetValue(question.Node, out Path? path) && path.Open?.Nonce == question.Nonce && !tooLong)
        {
            path.Forget();
        }
    }

    /// <summary>Counts the unanswered questions, and returns the questions to send now.</summary>
    public List<PathQuestion> Ask(TimeSpan now, Func<UInt128> nextNonce)
    {
        if (NextDeadline is not { } due || due > now)
        {
            return [];
        }

        if (now - due >= rules.StallMin)
        {
            foreach (Path path in _paths.Values)
            {
                path.Forget();
            }
        }

        List<PathQuestion> questions = [];
        foreach ((NodeId node, Path path) in _paths.Where(p => p.Value.IsAlive && p.Value.DueAt <= now).OrderBy(p => p.Value.DueAt).Take(rules.AtOnce))
        {
            if (path.Open is { } lost)
            {
                path.Open = null;
                Missed(path, lost.Bytes, now);
                if (path.DueAt > now)
                {
                    continue;
                }
            }

            if (!TrySpend(path, now))
            {
                path.DueAt = _queueEnd = (_queueEnd > now ? _queueEnd : now) + Slot;
                continue;
            }

            var question = new PathQuestion(node, path.Address, nextNonce(), SizeFor(path, now));
            path.Open = question;
            path.DueAt = now + rules.Timeout;
            questions.Add(question);
        }

        return questions;
    }

    /// <summary>Returns whether one more question may be sent now (<see cref="PathRules.LargePerSecond"/>).</summary>
    private bool TrySpend(Path path, TimeSpan now)
    {
        // A path in doubt may overdraw. Otherwise many broken paths would share the questions, and none would get its verdict soon.
        bool isInDoubt = path is { Misses: > 0, State: not PathState.Broken };
        TimeSpan spent = (_spentUntil > now ? _spentUntil : now) + Slot;
        if (LargeCluster.Is(_paths.Count) && !isInDoubt && spent - now > Slot * rules.Burst)
        {
            return false;
        }

        _spentUntil = LargeCluster.Is(_paths.Count) ? spent : now;
        return true;
    }

    private bool Shows(PathObservation sight, Path path) =>
        sight.State == path.Shown && sight.Full == _fullBytes && sight.Passes == path.ShownPasses && sight.Hears == path.ShownHears
        && sight.Address.Equals(path.Address) && sight.Translation == path.ShownTranslation;

    private PathObservation Sight(Path path) =>
        new(path.Shown, path.Address, _fullBytes, path.ShownPasses, path.ShownHears) { IsEncrypted = isEncrypted, Translation = path.ShownTranslation };

    private int SizeFor(Path path, TimeSpan now) => path switch
    {
        { SmallIsDue: true } => smallBytes,
        { Search: { } search } => search.Next,
        _ => now >= path.FullAt ? _fullBytes : smallBytes,
    };

    private void Passed(Path path, int bytes, TimeSpan now)
    {
        path.SmallIsDue = false;
        path.DueAt = now;
        if (bytes == _fullBytes)
        {
            (path.State, path.Search, path.FullMisses) = (PathState.Works, null, 0);
            Rest(path, now);
        }
        else if (path.Search is { } search)
        {
            search.Passed(bytes);
            Conclude(path, search, now);
        }
        else
        {
            // The largest size may have changed while the path was broken, so determine it again.
            path.State = path.State == PathState.Broken ? PathState.Unknown : path.State;
            if (path.FullAt > now)
            {
                Rest(path, now);
            }
        }
    }

    private void Missed(Path path, int bytes, TimeSpan now)
    {
        path.DueAt = now;
        if (bytes == smallBytes)
        {
            // At the first miss, discard earlier questions of the peer, because they may have arrived before the path was cut.
            path.HeardSince &= path.Misses > 0;
            path.Translation = now - path.TranslatedAt < rules.Translation ? path.Translation : null;
            path.Misses++;
            if (path.Misses >= rules.BrokenCount)
            {
                path.State = PathState.Broken;
                path.MeasureAgain();
                path.DueAt = now + rules.Broken - rules.Timeout;
            }
        }
        else if (path.Search is { } search && bytes != _fullBytes)
        {
            search.Missed(bytes, rules.SearchCount);
            Conclude(path, search, now);
        }
        else
        {
            FullMissed(path, now);
        }
    }

    /// <summary>
    /// Handles an unanswered full-size question. The next question is a small one, because the loss indicates a size limit only if the small questions before
    /// and after it are answered.
    /// </summary>
    private void FullMissed(Path path, TimeSpan now)
    {
        path.SmallIsDue = true;
        bool known = path.State == PathState.TooSmall;
        if (++path.FullMisses >= rules.TooSmallCount || known)
        {
            path.FullMisses = 0;
            path.FullAt = now + rules.FullPause;
            if (!known || now >= path.SearchAt)
            {
                path.Search = new SizeSearch(smallBytes, _fullBytes);
            }
        }
    }

    private void Conclude(Path path, SizeSearch search, TimeSpan now)
    {
        if (!search.IsOver)
        {
            return;
        }

        // If only the small size passed, check again that it still passes. Otherwise the path may have been cut during the search.
        if (search.Low == smallBytes && !search.IsConfirmed)
        {
            path.SmallIsDue = true;
            return;
        }

        (path.State, path.Passes, path.Search) = (PathState.TooSmall, search.Low, null);
        path.SearchAt = now + rules.Search;
        path.FullAt = now + rules.FullPause;
        Rest(path, now);
    }

    /// <summary>Schedules the next routine question. The random offset avoids that all peers are asked at the same moment.</summary>
    private void Rest(Path path, TimeSpan now)
    {
        double seconds = Math.Max(rules.Routine.TotalSeconds, (double)_paths.Count / rules.RoutinePerSecond);
        path.DueAt = now + TimeSpan.FromSeconds(seconds * (0.9 + (0.2 * random.NextDouble())));
    }

    private sealed class Path(IPAddress address)
    {
        public IPAddress Address { get; } = address;

        public bool IsAlive { get; set; } = true;

        public PathState State { get; set; }

        public int? Passes { get; set; }

        /// <summary>The question that has not been answered yet.</summary>
        public PathQuestion? Open { get; set; }

        /// <summary>When the open question counts as unanswered, or when the next one must be sent.</summary>
        public TimeSpan DueAt { get; set; }

        public TimeSpan FullAt { get; set; }

        public TimeSpan SearchAt { get; set; }

        public SizeSearch? Search { get; set; }

        /// <summary>True if the next question must be a small one, whatever else is due.</summary>
        public bool SmallIsDue { get; set; } = true;

        public int Misses { get; set; }

        public int FullMisses { get; set; }

        /// <summary>True if a question of the peer arrived after this node's first unanswered question.</summary>
        public bool HeardSince { get; set; }

        public PathTranslation? Translation { get; set; }

        public TimeSpan TranslatedAt { get; set; }

        /// <summary>The state to report. It is unknown while the peer's daemon is not alive, because nothing can answer then.</summary>
        public PathState Shown => IsAlive ? State : PathState.Unknown;

        public int? ShownPasses => Shown == PathState.TooSmall ? Passes : null;

        public bool ShownHears => Shown == PathState.Broken && HeardSince;

        public PathTranslation? ShownTranslation => Shown == PathState.Broken ? Translation : null;

        public void Forget()
        {
            (Open, Misses, FullMisses) = (null, 0, 0);
            SmallIsDue = true;
        }

        public void MeasureAgain()
        {
            (Search, FullMisses, FullAt) = (null, 0, TimeSpan.Zero);
            SmallIsDue = true;
        }
    }
}
