using Kcore.Daemon.Consensus.State;

namespace Kcore.Daemon.Consensus.Maintenance;

/// <summary>
/// Advances the clock of the log while addresses are in quarantine. Each step is the time that this host measured since the clock last changed. The measurement
/// is monotonic and uses no wall clock. After a change of leader the clock can therefore be late, but never early.
/// </summary>
internal sealed class ClockKeeper
{
    /// <summary>The interval between two steps while the clock is needed. An address stays in quarantine for up to two intervals longer.</summary>
    public static readonly TimeSpan Every = TimeSpan.FromSeconds(30);

    private object? _log;
    private ulong _clock;
    private TimeSpan _since;

    /// <summary>
    /// Records the current reading of the clock. Every node calls this continuously, so that a new leader knows for how long the clock has not changed.
    /// </summary>
    /// <param name="log">The log that the clock belongs to. Another log restarts the measurement.</param>
    /// <param name="clock">The reading in milliseconds.</param>
    /// <param name="now">Monotonic time, read after <paramref name="clock"/>.</param>
    public void Hear(object log, ulong clock, TimeSpan now)
    {
        if (!ReferenceEquals(log, _log) || clock != _clock)
        {
            (_log, _clock, _since) = (log, clock, now);
        }
    }

    /// <summary>The command that the leader should propose now, or null.</summary>
    /// <param name="isNeeded">True if addresses are in quarantine.</param>
    /// <param name="seen">A log index that was applied before <paramref name="now"/> was read.</param>
    /// <param name="now">Monotonic time, as in <see cref="Hear"/>.</param>
    public ConsensusCommand.AdvanceClock? Due(bool isNeeded, ulong seen, TimeSpan now)
    {
        TimeSpan passed = now - _since;
        return isNeeded && passed >= Every
            ? new ConsensusCommand.AdvanceClock(seen, _clock + Math.Min((ulong)passed.TotalMilliseconds, ConsensusState.ClockStepMax))
            : null;
    }
}
