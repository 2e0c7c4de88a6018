using Kcore.Contracts;

namespace Kcore.Daemon.Programs;

/// <summary>
/// Returns how long to wait before a process that ended is restarted. The first restarts are immediate, so that killing a process once does not
/// interrupt its service for seconds. After three short runs in a row the process is assumed to fail by itself, and the waits grow. Pure.
/// </summary>
internal sealed class RestartPause
{
    private const int HopelessCount = 3;

    /// <summary>A process that runs for at least this long has started successfully.</summary>
    private static readonly TimeSpan _settled = TimeSpan.FromSeconds(2);

    private readonly Backoff _pauses = new(TimeSpan.FromSeconds(1), TimeSpan.FromSeconds(30));
    private int _failures;

    /// <summary>The last three or more runs were all short.</summary>
    public bool IsHopeless => _failures >= HopelessCount;

    /// <summary>Returns the wait before the next start.</summary>
    /// <param name="lived">How long the process ran. Zero if it could not be started.</param>
    public TimeSpan After(TimeSpan lived)
    {
        _failures = lived < _settled ? _failures + 1 : 0;
        if (!IsHopeless)
        {
            _pauses.Reset();
        }

        return IsHopeless ? _pauses.Next() : TimeSpan.Zero;
    }
}
