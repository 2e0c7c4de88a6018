using System.Net;

namespace Kcore.Daemon.Dataplane.Probes.Mesh;

/// <summary>Asks endpoints at which this node knows nobody, and remembers the members that answer there. Pure.</summary>
internal sealed class Knocking
{
    private const int CallersMax = 16, GreetingsMax = 64;

    private static readonly TimeSpan PauseMax = TimeSpan.FromSeconds(3);

    /// <summary>How long an answer or an invitation counts.</summary>
    private static readonly TimeSpan Memory = TimeSpan.FromSeconds(15);

    private readonly Dictionary<IPEndPoint, (TimeSpan Since, TimeSpan Next)> _schedule = [];
    private readonly Dictionary<IPEndPoint, TimeSpan> _callers = [];
    private readonly Dictionary<IPEndPoint, Greeting> _greetings = [];

    public IEnumerable<Greeting> Greetings => _greetings.Values;

    public bool IsIdle => _schedule.Count == 0 && _callers.Count == 0 && _greetings.Count == 0;

    /// <summary>Notes a member that has invited this node. Its NAT router passes packets only to this endpoint.</summary>
    public void NoteCaller(IPEndPoint source, TimeSpan now)
    {
        if (_callers.Count < CallersMax || _callers.ContainsKey(source))
        {
            _callers[source] = now;
        }
    }

    public void NoteAnswer(MeshProbe answer, IPEndPoint asked, TimeSpan now)
    {
        Greeting? before = _greetings.GetValueOrDefault(asked);
        if (answer.From.IsMember && (before is not null || _greetings.Count < GreetingsMax))
        {
            _greetings[asked] = new Greeting(answer.From, asked, answer.Seen, before?.Since ?? now, now);
        }
    }

    /// <summary>Asks all endpoints again at once, because this node has something new to say.</summary>
    public void Hurry() => _schedule.Clear();

    /// <summary>Returns the endpoints to ask now. The pause grows with the time since the first question.</summary>
    public List<IPEndPoint> Due(IEnumerable<IPEndPoint> endpoints, TimeSpan now)
    {
        RemoveWhere(_callers, (_, heardAt) => now - heardAt >= Memory);
        RemoveWhere(_greetings, (_, greeting) => now - greeting.At >= Memory);
        HashSet<IPEndPoint> wanted = [.. endpoints, .. _callers.Keys];
        RemoveWhere(_schedule, (endpoint, _) => !wanted.Contains(endpoint));
        List<IPEndPoint> due = [];
        foreach (IPEndPoint endpoint in wanted)
        {
            (TimeSpan since, TimeSpan next) = _schedule.GetValueOrDefault(endpoint, (now, now));
            if (now >= next)
            {
                TimeSpan pause = Trial.Pace + ((now - since) / 8);
                _schedule[endpoint] = (since, now + (pause < PauseMax ? pause : PauseMax));
                due.Add(endpoint);
            }
        }

        return due;
    }

    private static void RemoveWhere<T>(Dictionary<IPEndPoint, T> table, Func<IPEndPoint, T, bool> isStale)
    {
        foreach ((IPEndPoint endpoint, T value) in table)
        {
            if (isStale(endpoint, value))
            {
                table.Remove(endpoint);
            }
        }
    }
}
