using System.Collections.Immutable;
using System.Net;
using Kcore.Daemon.Cluster;
using Kcore.Gossip;

namespace Kcore.Daemon.Dataplane.Probes.Tunnels;

/// <summary>
/// Measures the packet loss on the path to a peer and back. A measurement begins when <see cref="PathWatch"/> has missed an answer. It consists of a series of
/// small questions. Answers count until two seconds after the last question, because a busy peer answers late. A daemon that stalls or restarts causes one gap
/// in the answers, so only several separate gaps count as packet loss. This class does no I/O: peers, answers, nonces and the time are parameters.
/// </summary>
internal sealed class LossWatch(PathRules rules, int bytes)
{
    private readonly Dictionary<NodeId, Path> _paths = [];

    /// <summary>The packet loss in percent, for paths that lose packets. The same object instance as long as nothing changes.</summary>
    public ImmutableSortedDictionary<NodeId, int> Losses { get; private set; } = ImmutableSortedDictionary<NodeId, int>.Empty;

    /// <summary>When <see cref="Ask"/> must be called next. Null if no measurement is running or planned.</summary>
    public TimeSpan? NextDeadline
    {
        get
        {
            TimeSpan? next = null;
            foreach (Path path in _paths.Values)
            {
                next = next is null || path.DueAt < next ? path.DueAt : next;
            }

            return next;
        }
    }

    public void Observe(IEnumerable<PathPeer> peers, TimeSpan now)
    {
        HashSet<NodeId> gone = [.. _paths.Keys];
        foreach (PathPeer peer in peers)
        {
            gone.Remove(peer.Node);
            if (!_paths.TryGetValue(peer.Node, out Path? path) || !path.Address.Equals(peer.Address))
            {
                _paths[peer.Node] = path = new Path(peer.Address) { IsAlive = peer.IsAlive };
                Losses = Losses.Remove(peer.Node);
            }

            if (peer.IsAlive != path.IsAlive && !LargeCluster.Is(_paths.Count))
            {
                // Measure again, because packet loss is a frequent reason why gossip suspects a live member. Many peers at once would overload it.
                path.Want(now);
            }

            path.IsAlive = peer.IsAlive;
        }

        foreach (NodeId node in gone)
        {
            _paths.Remove(node);
            Losses = Losses.Remove(node);
        }
    }

    /// <summary>Requests a measurement, because the peer did not answer every question.</summary>
    public void Doubt(NodeId node, TimeSpan now) => _paths.GetValueOrDefault(node)?.Want(now);

    public void Answered(NodeId node, UInt128 nonce)
    {
        if (_paths.TryGetValue(node, out Path? path) && path.Nonces.IndexOf(nonce) is >= 0 and int index)
        {
            path.Answered[index] = true;
        }
    }

    /// <summary>Ends the measurement. A question that this node could not send says nothing about the path.</summary>
    public void NotSent(PathQuestion question, TimeSpan now)
    {
        if (_paths.TryGetValue(question.Node, out Path? path) && path.Nonces.Contains(question.Nonce))
        {
            path.End(now + rules.LossPause);
            path.DueAt = null;
        }
    }

    /// <summary>Ends the measurements that are complete, and returns the questions to send now.</summary>
    public List<PathQuestion> Ask(TimeSpan now, Func<UInt128> nextNonce)
    {
        if (NextDeadline is not { } due || due > now)
        {
            return [];
        }

        List<PathQuestion> questions = [];
        int running = _paths.Values.Count(p => p.Nonces.Count > 0);
        foreach ((NodeId node, Path path) in _paths.Where(p => p.Value.DueAt <= now).OrderBy(p => (p.Value.DueAt, p.Key)).ToArray())
        {
            if (path.Nonces.Count > 0 && now - path.DueAt >= rules.StallMin)
            {
                // This node was stalled, so answers may have been lost in its own socket. Discard the measurement.
                path.End(now + rules.LossPause);
                path.DueAt = now + rules.LossPause;
            }
            else if (path.Nonces.Count == rules.LossCount)
            {
                Conclude(node, path, now);
            }
            else if (path.Nonces.Count > 0 || running < (LargeCluster.Is(_paths.Count) ? 1 : rules.LossAtOnce))
            {
                running += path.Nonces.Count == 0 ? 1 : 0;
                var question = new PathQuestion(node, path.Address, nextNonce(), bytes);
                path.Nonces.Add(question.Nonce);
                path.Answered.Add(false);
                path.DueAt = now + (path.Nonces.Count == rules.LossCount ? rules.LossTimeout : rules.LossPace);
                questions.Add(question);
            }
            else
            {
                path.DueAt = now + rules.LossPace;
            }
        }

        return questions;
    }

    /// <summary>
    /// Returns the percentage of unanswered questions. Returns 0 if there are fewer than <paramref name="gapsMin"/> separate gaps, because random loss leaves
    /// more.
    /// </summary>
    public static int PercentOf(IReadOnlyList<bool> answered, int gapsMin)
    {
        // Ignore the questions after the last answer, because the peer may have ended.
        bool[] known = [.. answered.Reverse().SkipWhile(a => !a).Reverse()];
        int gaps = known.Where((a, i) => a && i > 0 && !known[i - 1]).Count();
        return gaps < gapsMin ? 0 : known.Count(a => !a) * 100 / known.Length;
    }

    private void Conclude(NodeId node, Path path, TimeSpan now)
    {
        int percent = PercentOf(path.Answered, rules.LossGaps);
        path.End(now + rules.LossPause);
        path.DueAt = percent > 0 ? now + rules.LossPause : null;
        Losses = percent > 0 ? Losses.SetItem(node, percent) : Losses.Remove(node);
    }

    private sealed class Path(IPAddress address)
    {
        private TimeSpan _notBefore;

        public IPAddress Address { get; } = address;

        public bool IsAlive { get; set; }

        /// <summary>The nonces of this measurement's questions. Empty while no measurement runs.</summary>
        public List<UInt128> Nonces { get; } = [];

        public List<bool> Answered { get; } = [];

        /// <summary>When the next question must be sent or the measurement ends. Null if no measurement is wanted.</summary>
        public TimeSpan? DueAt { get; set; }

        public void Want(TimeSpan now) => DueAt ??= now > _notBefore ? now : _notBefore;

        /// <param name="notBefore">The earliest start of the next measurement. The pause is needed because the peer limits its answers.</param>
        public void End(TimeSpan notBefore)
        {
            Nonces.Clear();
            Answered.Clear();
            _notBefore = notBefore;
        }
    }
}
