namespace Kcore.Daemon.Reconciliation;

/// <summary>Lets a loop wait until something happens, but not for longer than a limit.</summary>
internal static class FirstOf
{
    /// <summary>
    /// Returns when the first of several waits ends, or after <paramref name="limit"/>. The other waits are cancelled, so that they do not
    /// accumulate.
    /// </summary>
    /// <param name="begin">Starts the waits. Its argument is the token that cancels them.</param>
    /// <param name="limit"><see cref="Timeout.InfiniteTimeSpan"/> for no limit.</param>
    /// <param name="time">The clock.</param>
    /// <param name="token">Ends the wait with an <see cref="OperationCanceledException"/>.</param>
    public static async Task WaitAsync(Func<CancellationToken, IEnumerable<Task>> begin, TimeSpan limit, TimeProvider time, CancellationToken token)
    {
        using CancellationTokenSource over = CancellationTokenSource.CreateLinkedTokenSource(token);

        // Task.Delay ends at once for less than a millisecond, so the loop would spin until its moment.
        limit = limit is { Ticks: > 0 and < TimeSpan.TicksPerMillisecond } ? TimeSpan.FromMilliseconds(1) : limit;
        await Task.WhenAny([.. begin(over.Token), Task.Delay(limit, time, over.Token)]);

        // The callbacks only end waits. CancelAsync would run them on another thread, whose waking costs more than most turns of a loop.
#pragma warning disable CA1849, MA0042
        over.Cancel();
#pragma warning restore CA1849, MA0042
        token.ThrowIfCancellationRequested();
    }
}
