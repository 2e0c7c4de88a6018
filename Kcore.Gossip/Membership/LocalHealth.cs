namespace Kcore.Gossip;

/// <summary>
/// Estimates how reliable the probes of this node are (Lifeguard, Dadgar et al. 2017, §IV.A), and how long an answer usually takes.
/// A node that receives answers late probes more slowly instead of suspecting others.
/// </summary>
internal sealed class LocalHealth(GossipOptions options)
{
    /// <summary>The smallest round trip that is distinguished, because timers are not more precise.</summary>
    private static readonly TimeSpan RoundTripMin = TimeSpan.FromMilliseconds(5);
    private static readonly TimeSpan RoundTripMax = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan LossMemory = TimeSpan.FromMinutes(1);
    private TimeSpan _lossyUntil = TimeSpan.MinValue;
    private TimeSpan _smoothed;
    private TimeSpan _deviation;

    /// <summary>0 if this node is healthy, up to <see cref="GossipOptions.HealthMax"/>.</summary>
    public int Score { get; private set; }

    /// <summary>
    /// The time within which nearly every answer arrives: mean plus four deviations of the
    /// measured round trips, as TCP estimates it (RFC 6298 §2). Zero before the first measurement.
    /// </summary>
    public TimeSpan RoundTrip { get; private set; }

    /// <summary>The duration of one probe with all its attempts. On a slow network, the direct pings alone need two round trips.</summary>
    public TimeSpan Period => Turn.Later(options.ProbePeriod, RoundTrip * (2 / Probe.HelpersAt)) * (1 + Score);

    /// <summary>True if a datagram between this node and a member that answers was lost recently.</summary>
    public bool IsLossy(TimeSpan now) => now < _lossyUntil;

    public void NoteLoss(TimeSpan now) => _lossyUntil = now + LossMemory;

    public void Improve() => Score = Math.Max(Score - 1, 0);

    public void Worsen() => Score = Math.Min(Score + 1, options.HealthMax);

    public void Measured(TimeSpan roundTrip)
    {
        roundTrip = roundTrip < RoundTripMax ? roundTrip : RoundTripMax;
        if (RoundTrip == TimeSpan.Zero)
        {
            (_smoothed, _deviation) = (roundTrip, roundTrip / 2);
        }
        else
        {
            TimeSpan error = roundTrip - _smoothed;
            _deviation += (error.Duration() - _deviation) / 4;
            _smoothed += error / 8;
        }

        RoundTrip = Turn.Later(_smoothed + (4 * _deviation), RoundTripMin);
    }
}
