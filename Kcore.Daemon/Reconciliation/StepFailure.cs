namespace Kcore.Daemon.Reconciliation;

/// <summary>Why a step of an <see cref="Reconciler{TStep}"/> failed. The step is repeated.</summary>
/// <param name="Cause">A message for users.</param>
/// <param name="NeedsPause">False if the next attempt may follow soon: the failed one waited for a quorum until its time was up, or cost nothing.</param>
internal sealed record StepFailure(string Cause, bool NeedsPause = true)
{
    /// <summary>An exception that the step should have handled. It is logged with its stack.</summary>
    public Exception? Unexpected { get; init; }
}
