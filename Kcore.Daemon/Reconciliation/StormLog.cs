using System.Globalization;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Reconciliation;

/// <summary>
/// Keeps a storm of similar messages out of the log. The first ones are logged. The others are counted, and one line tells the counts when the storm has
/// ended, or once a minute while it lasts. Not thread-safe.
/// </summary>
/// <param name="subject">What the messages are about, in the plural.</param>
/// <param name="shown">How many messages of a storm are logged.</param>
/// <param name="logger">The log.</param>
internal sealed partial class StormLog(string subject, int shown, ILogger logger)
{
    /// <summary>A storm has ended after this time without a message.</summary>
    public static readonly TimeSpan Calm = TimeSpan.FromSeconds(10);

    private static readonly TimeSpan LongestSilence = TimeSpan.FromMinutes(1);

    private readonly SortedDictionary<string, int> _counts = new(StringComparer.Ordinal);
    private int _logged;
    private TimeSpan _firstCounted;
    private TimeSpan _last;

    /// <summary>Returns true if the caller should log the message. Otherwise it is counted.</summary>
    /// <param name="kind">The word that follows its count.</param>
    /// <param name="now">Monotonic time.</param>
    public bool Admits(string kind, TimeSpan now)
    {
        Check(now);
        _last = now;
        if (_logged < shown)
        {
            _logged++;
            return true;
        }

        _firstCounted = _counts.Count == 0 ? now : _firstCounted;
        _counts[kind] = _counts.GetValueOrDefault(kind) + 1;
        return false;
    }

    /// <summary>Logs the counts if they are due. The caller must call this now and then.</summary>
    public void Check(TimeSpan now)
    {
        bool isOver = now - _last >= Calm;
        if (_counts.Count > 0 && (isOver || now - _firstCounted >= LongestSilence))
        {
            string counts = string.Join(", ", _counts.Select(c => string.Create(CultureInfo.InvariantCulture, $"{c.Value} {c.Key}")));
            Log.Counted(logger, subject, (long)Math.Ceiling((_last - _firstCounted).TotalSeconds), counts);
            _counts.Clear();
        }

        _logged = isOver ? 0 : _logged;
    }

    private static partial class Log
    {
        [LoggerMessage(1008, LogLevel.Warning, "Further {Subject} within {Seconds} s: {Counts}")]
        public static partial void Counted(ILogger logger, string subject, long seconds, string counts);
    }
}
