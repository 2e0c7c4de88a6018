namespace Kcore.Transfers.Formats;

/// <summary>Keeps a sender below a rate.</summary>
public sealed class SendingPace(long bytesPerSecond, TimeProvider time)
{
    /// <summary>A sender may make up for this much lost time, because timers fire late. A longer pause causes no burst.</summary>
    private static readonly TimeSpan Credit = TimeSpan.FromMilliseconds(100);

    private readonly long _begun = time.GetTimestamp();
    private TimeSpan _due;

    /// <summary>Waits for as long as these bytes take at the rate.</summary>
    public Task WaitAsync(long bytes, CancellationToken token)
    {
        TimeSpan now = time.GetElapsedTime(_begun);
        _due = (_due > now - Credit ? _due : now - Credit) + TimeSpan.FromSeconds((double)bytes / bytesPerSecond);
        return _due > now ? Task.Delay(_due - now, time, token) : Task.CompletedTask;
    }
}
