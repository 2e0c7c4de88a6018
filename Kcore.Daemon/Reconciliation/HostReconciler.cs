using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Reconciliation;

/// <summary>
/// An <see cref="Reconciler{TStep}"/> for state that only the host knows. Its one step reads the host, compares it with snapshots and corrects it. The step runs again
/// when one of these snapshots changes, and after the time given to <see cref="Watch.Within"/>, because the host sends no notifications.
/// </summary>
internal abstract class HostReconciler(string subject, TimeProvider time, ILogger logger, TimeSpan? longestPause = null)
    : Reconciler<string>(subject, time, logger, longestPause)
{
    private Task _changed = Task.CompletedTask;

    /// <summary>The step sees its own results.</summary>
    protected sealed override TimeSpan Settling => TimeSpan.Zero;

    protected sealed override IEnumerable<string> Plan(Watch read)
    {
        if (_changed.IsCompleted)
        {
            return ["check"];
        }

        read.Until(_changed);
        return [];
    }

    protected sealed override async Task<StepFailure?> DoAsync(string step, CancellationToken token)
    {
        var read = new Watch(Time);
        await CheckAsync(read, token);
        _changed = read.ChangedAsync(token);
        return null;
    }

    /// <summary>Compares the host with the snapshots, and corrects it. An exception leads to another check after a pause.</summary>
    protected abstract Task CheckAsync(Watch read, CancellationToken token);
}
