namespace Kcore.Daemon.Reconciliation;

/// <summary>Selects the changes of a snapshot that wake a loop.</summary>
internal interface ISubscription<in T>
{
    /// <summary>Runs on the thread of the snapshot's writer, so it must be quick.</summary>
    bool Concerns(T before, T now);
}
