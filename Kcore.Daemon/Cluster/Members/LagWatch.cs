using Kcore.Daemon.Reconciliation;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Cluster.Members;

/// <summary>
/// Logs when the gossip loop missed a deadline, and how much of the delay was garbage collection. The core then ignores its own probes of that time.
/// The log line explains to an operator why nodes were suspected. Not thread-safe.
/// </summary>
internal sealed partial class LagWatch(ILogger logger)
{
    /// <summary>From this delay on, the core assumes that its own node was stalled.</summary>
    private static readonly TimeSpan Threshold = new Gossip.GossipOptions().StallThreshold;

    private readonly StormLog _storm = new("stalls of this node", shown: 1, logger);
    private TimeSpan _paused = GC.GetTotalPauseDuration();
    private long _stalls;

    /// <summary>Called once per iteration.</summary>
    /// <param name="late">How long ago the core's deadline was. Negative if it is in the future.</param>
    /// <param name="now">Monotonic time.</param>
    public void Look(TimeSpan late, TimeSpan now)
    {
        _storm.Check(now);
        TimeSpan paused = GC.GetTotalPauseDuration();
        _stalls += late >= Threshold ? 1 : 0;
        if (late >= Threshold && _storm.Admits("stalls", now))
        {
            Log.Stalled(logger, (long)late.TotalMilliseconds, (long)(paused - _paused).TotalMilliseconds, _stalls);
        }

        _paused = paused;
    }

    private static partial class Log
    {
        [LoggerMessage(1125, LogLevel.Warning, "This node was stalled for {Late} ms, including {Collecting} ms of garbage collection ({Count} stalls so far). Its probes during that time are ignored")]
        public static partial void Stalled(ILogger logger, long late, long collecting, long count);
    }
}
