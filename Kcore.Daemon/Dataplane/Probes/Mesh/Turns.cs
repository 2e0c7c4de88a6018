namespace Kcore.Daemon.Dataplane.Probes.Mesh;

/// <summary>Shares a fixed number of routine probes among some peers, so that the cost does not grow with the cluster. Pure.</summary>
/// <param name="perSecond">The probes of the whole group.</param>
internal sealed class Turns(double perSecond)
{
    /// <summary>No path is probed more often while it works.</summary>
    public static readonly TimeSpan Shortest = TimeSpan.FromSeconds(1);

    /// <summary>Timers wake a little early.</summary>
    private const double Slack = 0.1;

    private double _left;
    private TimeSpan _filledAt;

    /// <summary>The pause between two probes of one peer.</summary>
    public TimeSpan Interval { get; private set; } = Shortest;

    public void ShareAmong(int peers) => Interval = Shortest * Math.Max(1, peers / perSecond);

    /// <summary>Returns false if the probe must wait, because all peers of a group would otherwise be due together for ever.</summary>
    public bool TryTake(TimeSpan now)
    {
        if (Interval == Shortest)
        {
            return true;
        }

        _left = Math.Min(Math.Max(1, perSecond), _left + ((now - _filledAt).TotalSeconds * perSecond));
        _filledAt = now;
        if (_left < 1 - Slack)
        {
            return false;
        }

        _left--;
        return true;
    }
}
