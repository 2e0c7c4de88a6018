namespace Kcore.Daemon.Consensus.Maintenance;

/// <summary>
/// Decides when the members compare their states: after a number of log entries, or after some time if there are fewer. Without new entries they never do. Each
/// comparison reads the whole state, and no request is answered meanwhile, so there is a shortest time between two.
/// </summary>
internal sealed class StateChecks
{
    public const ulong EveryEntries = 1024;

    public static readonly TimeSpan AtEarliest = TimeSpan.FromMinutes(1);
    public static readonly TimeSpan AtLatest = TimeSpan.FromMinutes(10);

    private (ulong Applied, TimeSpan At)? _last;

    /// <summary>Restarts the count, because this node does not lead.</summary>
    public void Forget() => _last = null;

    public bool IsDue(ulong applied, TimeSpan now)
    {
        _last ??= (applied, now);
        TimeSpan passed = now - _last.Value.At;
        return (applied >= _last.Value.Applied + EveryEntries && passed >= AtEarliest) || (applied > _last.Value.Applied && passed >= AtLatest);
    }

    /// <summary>Restarts the count after a comparison, whether it succeeded or failed.</summary>
    public void Done(ulong applied, TimeSpan now) => _last = (applied, now);
}
