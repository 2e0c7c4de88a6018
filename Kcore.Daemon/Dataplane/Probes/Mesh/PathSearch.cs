using System.Net;
using Kcore.Daemon.Cluster.Addressing;

namespace Kcore.Daemon.Dataplane.Probes.Mesh;

/// <summary>Knows where else a peer may answer, and when to ask there. The pause between two rounds grows with the search. Pure.</summary>
internal sealed class PathSearch(TrialSet trials, TimeSpan created)
{
    private const int RelaysPerRound = 2;

    /// <summary>An endpoint that is no candidate is probed for this long after its last packet.</summary>
    private static readonly TimeSpan CallerMemory = TimeSpan.FromMinutes(2);

    private TimeSpan _since = created;
    private TimeSpan _dueAt = created;
    private int _rounds;

    /// <summary>The candidates in the catalog.</summary>
    public ValueList<IPEndPoint> Published { get; set; } = [];

    /// <summary>The candidates in the last question of the peer that had any.</summary>
    public ValueList<IPEndPoint> Told { get; set; } = [];

    /// <summary>The first round for a new peer asks no relay. It needs no budget, so a start finds direct paths at once.</summary>
    public bool IsFirstRound => trials.Current is null && _rounds == 0;

    public bool IsDue(TimeSpan now) => now >= _dueAt;

    /// <summary>Begins with short pauses again.</summary>
    public void Restart(TimeSpan now, TimeSpan delay = default) => (_since, _dueAt) = (now, now + delay);

    /// <summary>Returns the endpoints of a round, and schedules the next one.</summary>
    /// <param name="relays">The nodes that can relay for the peer. They take turns.</param>
    /// <param name="peer">The address of the peer in the mesh, with its WireGuard port.</param>
    public IPEndPoint[] TakeRound(TimeSpan now, TimeSpan pauseMax, IReadOnlyList<IPAddress> relays, IPEndPoint peer)
    {
        _dueAt = now + TimeSpan.FromTicks(Math.Clamp((now - _since).Ticks / 2, Trial.Pace.Ticks, pauseMax.Ticks));
        IEnumerable<IPEndPoint> callers = trials.All.Where(t => t.Relay is null && now - t.HeardAt < CallerMemory).Select(t => t.Endpoint);
        IPAddress[] others = IsFirstRound ? [] : [.. relays.Where(relay => !relay.Equals(peer.Address))];
        IEnumerable<IPEndPoint> relayed = Enumerable.Range(RelaysPerRound * _rounds++, Math.Min(RelaysPerRound, others.Length))
            .Select(turn => new IPEndPoint(MeshAddresses.Via(others[turn % others.Length], peer.Address), peer.Port));
        return [.. Published, .. Told, .. callers, .. relayed];
    }
}
