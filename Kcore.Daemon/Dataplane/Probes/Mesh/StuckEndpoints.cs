using System.Net;

namespace Kcore.Daemon.Dataplane.Probes.Mesh;

/// <summary>
/// Pauses all packets to an endpoint that answers another port of this host, but not its WireGuard port. The NAT router then has a useless
/// entry for that port, which ends only if no packet refreshes it. Pure.
/// </summary>
internal sealed class StuckEndpoints
{
    private const int DoublingsMax = 3;

    /// <summary>If the line has just returned, the WireGuard port gets its own answer within this time.</summary>
    private static readonly TimeSpan Grace = TimeSpan.FromSeconds(4);

    /// <summary>Linux keeps an unanswered entry for 30 s (nf_conntrack_udp_timeout). The pause doubles for other routers.</summary>
    private static readonly TimeSpan FirstPause = TimeSpan.FromSeconds(35);

    private static readonly TimeSpan Memory = TimeSpan.FromMinutes(10);

    private readonly Dictionary<IPEndPoint, Pause> _pauses = [];
    private int _paused;

    private sealed record Pause(TimeSpan From, TimeSpan Until, int Doublings);

    public bool IsPaused(IPEndPoint? endpoint, TimeSpan now)
    {
        Pause? pause = endpoint is null || _pauses.Count == 0 ? null : _pauses.GetValueOrDefault(endpoint);
        return now >= pause?.From && now < pause.Until;
    }

    public void NoteAnswerToOtherPort(IPEndPoint endpoint, TimeSpan now)
    {
        Pause? last = _pauses.GetValueOrDefault(endpoint);
        if (last is null || now >= last.Until)
        {
            int doublings = last is null ? 0 : Math.Min(last.Doublings + 1, DoublingsMax);
            _pauses[endpoint] = new Pause(now + Grace, now + Grace + (FirstPause * (1 << doublings)), doublings);
        }
    }

    /// <summary>A probe from the endpoint has reached the WireGuard port.</summary>
    public void NoteProbe(IPEndPoint source) => _pauses.Remove(source);

    /// <summary>Returns true if a pause has begun or ended since the last call.</summary>
    public bool TakeChange(TimeSpan now)
    {
        int before = _paused;
        _paused = 0;
        foreach ((IPEndPoint endpoint, Pause pause) in _pauses)
        {
            _paused += IsPaused(endpoint, now) ? 1 : 0;
            if (now - pause.Until >= Memory)
            {
                _pauses.Remove(endpoint);
            }
        }

        return _paused != before;
    }
}
