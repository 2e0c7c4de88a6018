namespace Kcore.Daemon.Vms.Replication;

/// <summary>
/// Measures how long the writes of a guest wait for a replica, across reconnections. Each reply counts as progress, so a slow link is not silent. Thread-safe.
/// </summary>
internal sealed class LinkWatch(TimeProvider time)
{
    /// <summary>How long the other node may send no reply.</summary>
    public static readonly TimeSpan SilenceLimit = TimeSpan.FromSeconds(5);

    /// <summary>How long one request may wait behind others. Guests give up a request after 30 s or more.</summary>
    private static readonly TimeSpan DelayLimit = TimeSpan.FromSeconds(25);

    /// <summary>How long <see cref="LongestDelay"/> remembers a delay.</summary>
    private static readonly TimeSpan Memory = TimeSpan.FromMinutes(1);

    private readonly Lock _turn = new();
    private readonly TaskCompletionSource _interrupted = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private long? _silentSince = time.GetTimestamp();
    private (long At, TimeSpan Delay) _slowest;
    private int _unanswered;
    private bool _isRequestLost;
    private bool _isHopeless;

    /// <summary>Completes when the first connection has ended.</summary>
    public Task Interrupted => _interrupted.Task;

    /// <summary>Whether the guest should go on without the replica.</summary>
    public bool IsSilent
    {
        get
        {
            lock (_turn)
            {
                return _isHopeless || (_silentSince is { } since && time.GetElapsedTime(since) > SilenceLimit);
            }
        }
    }

    /// <summary>The longest time that a request has recently waited for its reply.</summary>
    public TimeSpan LongestDelay
    {
        get
        {
            lock (_turn)
            {
                return time.GetElapsedTime(_slowest.At) > Memory ? TimeSpan.Zero : _slowest.Delay;
            }
        }
    }

    /// <returns>The argument for <see cref="Answered"/>.</returns>
    public long Sent()
    {
        lock (_turn)
        {
            long now = time.GetTimestamp();
            _unanswered++;
            _silentSince ??= now;
            return now;
        }
    }

    public void Answered(long sentAt)
    {
        lock (_turn)
        {
            long now = time.GetTimestamp();
            TimeSpan delay = time.GetElapsedTime(sentAt, now);
            _slowest = delay >= _slowest.Delay || time.GetElapsedTime(_slowest.At, now) > Memory ? (now, delay) : _slowest;
            _isHopeless |= delay > DelayLimit;
            (_silentSince, _isRequestLost) = (--_unanswered > 0 ? now : null, false);
        }
    }

    /// <summary>Ends a wait that <see cref="Sent"/> has begun, and that was not for a reply of the replica.</summary>
    public void Passed()
    {
        lock (_turn)
        {
            _silentSince = --_unanswered > 0 || _isRequestLost ? _silentSince : null;
        }
    }

    /// <summary>A connection does not end the silence if the last one lost a request, because this one may lose it again.</summary>
    public void Connected()
    {
        lock (_turn)
        {
            _silentSince = _isRequestLost ? _silentSince : null;
        }
    }

    public void Disconnected()
    {
        _interrupted.TrySetResult();
        lock (_turn)
        {
            _isRequestLost |= _unanswered > 0;
            _unanswered = 0;
            _silentSince ??= time.GetTimestamp();
        }
    }

    /// <summary>The other node has answered that the replica may lack a write, so waiting for it is of no use.</summary>
    public void Refused()
    {
        lock (_turn)
        {
            _isHopeless = true;
        }
    }
}
