using System.Collections.Frozen;
using System.Net;
using Kcore.Daemon.Cluster;
using Kcore.Gossip;

namespace Kcore.Daemon.Dataplane.Hosts;

/// <summary>The intervals and limits of <see cref="HostWatch"/>.</summary>
internal sealed record HostWatchRules
{
    /// <summary>The interval of the requests while the daemon is suspected or dead.</summary>
    public TimeSpan Doubtful { get; init; } = TimeSpan.FromMilliseconds(500);

    /// <summary>The interval while the daemon is alive and it is unknown whether its host replies.</summary>
    public TimeSpan Introduction { get; init; } = TimeSpan.FromSeconds(2);

    /// <summary>The interval while the daemon is alive and it is known whether its host replies.</summary>
    public TimeSpan Routine { get; init; } = TimeSpan.FromSeconds(60);

    /// <summary>In a large cluster, each further host lengthens <see cref="Routine"/> by this time.</summary>
    public TimeSpan RoutinePerHost { get; init; } = TimeSpan.FromSeconds(3);

    /// <summary>Routine requests are sent together at this interval, because waking for each one costs more than the request.</summary>
    public TimeSpan RoutineRound { get; init; } = TimeSpan.FromSeconds(15);

    /// <summary>How many silent hosts are asked at the interval <see cref="Doubtful"/>. More of them are asked less often.</summary>
    public int SilentAtFullPace { get; init; } = 8;

    /// <summary>
    /// The number of unanswered requests in a row, over at least <see cref="SilenceMin"/>, after which the host of a dead daemon counts as dead too.
    /// </summary>
    public int SilenceCount { get; init; } = 6;

    public TimeSpan SilenceMin { get; init; } = TimeSpan.FromSeconds(2.5);

    /// <summary>The number of unanswered requests to the host of a live daemon after which ICMP counts as filtered.</summary>
    public int MuteCount { get; init; } = 5;

    /// <summary>If an iteration is late by this much, this node was stalled, and requests that were unanswered meanwhile are not counted.</summary>
    public TimeSpan StallMin { get; init; } = TimeSpan.FromSeconds(1);

    /// <summary>The largest number of requests in one iteration.</summary>
    public int AtOnce { get; init; } = 64;
}

/// <summary>
/// Distinguishes a dead daemon from a dead host. If gossip has declared a member dead, its forwarding entries stay while its host replies to ICMP echo.
/// A missing reply is not used as evidence in three cases:
/// the host does not reply although its daemon is alive;
/// the host has not replied since this daemon started, because ICMP may be filtered and a restart here must not withdraw entries;
/// this node itself was stalled or could not send.
/// This class does no I/O: members, replies and the time are parameters, and the hosts to ask are returned.
/// <code>
/// Unknown ──answer──► Answers ──daemon dead and silence──► Silent ──answer──► Answers
///    │                                                        └──daemon alive──► Unknown
///    └──silence, daemon alive──► Mute ──answer──► Answers
/// </code>
/// </summary>
internal sealed class HostWatch(HostWatchRules rules)
{
    private readonly Dictionary<NodeId, Host> _hosts = [];
    private FrozenDictionary<NodeId, HostState> _states = FrozenDictionary<NodeId, HostState>.Empty;

    /// <summary>When <see cref="Ask"/> must be called next. Null if there is no host to ask.</summary>
    public TimeSpan? NextDeadline => _hosts.Count == 0 ? null : _hosts.Values.Min(h => h.AskAt);

    /// <summary>The same object as long as nothing changes.</summary>
    public FrozenDictionary<NodeId, HostState> States
    {
        get
        {
            if (_states.Count != _hosts.Count || _hosts.Any(h => !_states.TryGetValue(h.Key, out HostState state) || state != h.Value.State))
            {
                _states = _hosts.ToFrozenDictionary(h => h.Key, h => h.Value.State);
            }

            return _states;
        }
    }

    /// <summary>Updates the other members and their tunnel addresses. Members that left or were removed must not be in the list.</summary>
    public void Observe(IEnumerable<(NodeId Node, IPAddress Address, MemberStatus Status)> members, TimeSpan now)
    {
        HashSet<NodeId> gone = [.. _hosts.Keys];
        foreach ((NodeId node, IPAddress address, MemberStatus status) in members)
        {
            gone.Remove(node);
            if (!_hosts.TryGetValue(node, out Host? host) || !host.Address.Equals(address))
            {
                _hosts[node] = host = new Host(address) { Status = status, AskAt = now };
                continue;
            }

            if (host.Status != status)
            {
                bool wasAlive = host.Status == MemberStatus.Alive, isAlive = status == MemberStatus.Alive;
                bool hasAnswered = IsSettledSuspect(host);
                host.Status = status;
                if (hasAnswered ? !isAlive : wasAlive != isAlive)
                {
                    // Start counting again, because the unanswered requests so far were judged by other limits.
                    host.Forget();
                    host.AskAt = now;
                }

                host.State = isAlive && host.State == HostState.Silent ? HostState.Unknown : host.State;
            }
        }

        foreach (NodeId node in gone)
        {
            _hosts.Remove(node);
        }
    }

    /// <summary>Records a reply of a host.</summary>
    public void Answered(IPAddress address)
    {
        foreach (Host host in _hosts.Values.Where(h => h.Address.Equals(address)))
        {
            // The next request was planned for a host that might not answer.
            bool wasAsked = host.AskedAt is not null;
            bool wasOpen = wasAsked && host is { Status: MemberStatus.Alive, State: HostState.Unknown };
            host.AskAt = wasOpen ? NextRoutine(host.AskAt - rules.Introduction) : host.AskAt;
            host.Forget();
            host.State = HostState.Answers;
            host.AskAt = wasAsked && IsSettledSuspect(host) ? NextRoutine(host.AskAt) : host.AskAt;
        }
    }

    /// <summary>In a large cluster, one reply is enough until a suspicion ends. Otherwise all would keep asking a busy host.</summary>
    private bool IsSettledSuspect(Host host) =>
        LargeCluster.Is(_hosts.Count) && host is { Status: MemberStatus.Suspect, State: HostState.Answers, AskedAt: null };

    /// <summary>Records that this node could not send the request.</summary>
    public void NotSent(IPAddress address)
    {
        foreach (Host host in _hosts.Values.Where(h => h.Address.Equals(address)))
        {
            host.Forget();
        }
    }

    /// <summary>Counts the unanswered requests, and returns the hosts to ask now.</summary>
    public List<IPAddress> Ask(TimeSpan now)
    {
        if (NextDeadline is { } due && now - due >= rules.StallMin)
        {
            foreach (Host host in _hosts.Values)
            {
                host.Forget();
            }
        }

        List<IPAddress> asked = [];
        int silent = _hosts.Values.Count(h => h.State == HostState.Silent);
        foreach (Host host in _hosts.Values.Where(h => h.AskAt <= now).OrderBy(h => h.AskAt).Take(rules.AtOnce))
        {
            if (host.AskedAt is not null)
            {
                host.Unanswered++;
                Judge(host, now);
            }

            host.AskedAt = now;
            host.SilentSince ??= now;
            host.AskAt = NextRequest(host, silent, now);
            asked.Add(host.Address);
        }

        return asked;
    }

    private void Judge(Host host, TimeSpan now)
    {
        switch (host.Status)
        {
            case MemberStatus.Alive when host.Unanswered >= rules.MuteCount:
                host.State = HostState.Mute;
                break;
            case MemberStatus.Dead when host.State == HostState.Answers
                && host.Unanswered >= rules.SilenceCount && now - host.SilentSince >= rules.SilenceMin:
                host.State = HostState.Silent;
                break;
            default:
                break;
        }
    }

    private TimeSpan NextRequest(Host host, int silent, TimeSpan now) => host switch
    {
        { State: HostState.Silent } => now + (rules.Doubtful * Math.Max(1, silent / rules.SilentAtFullPace)),
        { Status: not MemberStatus.Alive } => now + rules.Doubtful,
        { State: HostState.Unknown } or { State: HostState.Answers, Unanswered: > 0 } => now + rules.Introduction,
        _ => NextRoutine(now),
    };

    private TimeSpan NextRoutine(TimeSpan asked)
    {
        TimeSpan interval = rules.Routine + LargeCluster.Pause(_hosts.Count, rules.RoutinePerHost, most: 10 * rules.Routine);
        return rules.RoutineRound * Math.Floor((asked + interval) / rules.RoutineRound);
    }

    private sealed class Host(IPAddress address)
    {
        public IPAddress Address { get; } = address;

        public MemberStatus Status { get; set; }

        public HostState State { get; set; }

        public TimeSpan AskAt { get; set; }

        /// <summary>Null if there is no open request.</summary>
        public TimeSpan? AskedAt { get; set; }

        public TimeSpan? SilentSince { get; set; }

        public int Unanswered { get; set; }

        public void Forget() => (AskedAt, SilentSince, Unanswered) = (null, null, 0);
    }
}
