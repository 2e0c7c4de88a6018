using System.Net;

namespace Kcore.Daemon.Dataplane.Probes.Mesh;

/// <summary>The known endpoints of one peer, and which of them get the next questions. Pure.</summary>
internal sealed class TrialSet
{
    private const int TrialsMax = 32;

    private readonly Dictionary<IPEndPoint, Trial> _trials = [];
    private readonly List<Trial> _due = [];

    /// <summary>The endpoint that WireGuard uses.</summary>
    public Trial? Current { get; private set; }

    public Dictionary<IPEndPoint, Trial>.ValueCollection All => _trials.Values;

    public bool HasDue => _due.Count > 0;

    public Trial? Find(IPEndPoint endpoint) => _trials.GetValueOrDefault(endpoint);

    /// <summary>Adds the endpoint if it is new.</summary>
    public Trial Of(IPEndPoint endpoint)
    {
        if (_trials.TryGetValue(endpoint, out Trial? known))
        {
            return known;
        }

        if (_trials.Count >= TrialsMax)
        {
            _trials.Remove(All.Where(t => t != Current).MinBy(t => (t.AnsweredAt, t.HeardAt))!.Endpoint);
        }

        return _trials[endpoint] = new Trial(endpoint);
    }

    public void Use(Trial next)
    {
        Current = next;
        ResetStreaks();
    }

    /// <summary>Makes the other endpoints prove anew that they work.</summary>
    public void ResetStreaks()
    {
        foreach (Trial other in All.Where(t => t != Current))
        {
            other.Streak = 0;
        }
    }

    /// <summary>Does nothing for an endpoint that is blocked, or that was asked just now.</summary>
    public void Queue(Trial? trial, TimeSpan now)
    {
        bool isUsable = trial is not null && (trial == Current || !trial.IsBlocked(now));
        if (isUsable && !trial!.WasAskedWithin(Trial.Pace, now) && !_due.Contains(trial))
        {
            _due.Add(trial);
        }
    }

    /// <summary>Queues every endpoint that works, even if it was asked just now.</summary>
    public void QueueWorking(TimeSpan now) => _due.AddRange(All.Where(t => t == Current || t.Works(now)).Except(_due).ToArray());

    /// <summary>Returns the queued endpoints, which then count as asked.</summary>
    public IPEndPoint[] TakeDue(TimeSpan now)
    {
        if (!HasDue)
        {
            return [];
        }

        foreach (Trial trial in _due)
        {
            trial.NoteQuestion(now);
        }

        IPEndPoint[] due = [.. _due.Select(trial => trial.Endpoint)];
        _due.Clear();
        return due;
    }
}
