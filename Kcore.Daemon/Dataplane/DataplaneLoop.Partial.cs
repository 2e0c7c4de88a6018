using Kcore.Daemon.Dataplane.Apply;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Dataplane.Entries;
using Kcore.Daemon.Dataplane.Observed;
using Kcore.Daemon.Dataplane.Plan;

namespace Kcore.Daemon.Dataplane;

/// <summary>Chooses partial passes, and keeps their own notifications from starting a complete one.</summary>
internal sealed partial class DataplaneLoop
{
    /// <summary>Returns null if the inputs need a complete pass.</summary>
    private static PartialChange? ChangeOf(DataplanePass pass, InputSnapshot inputs, DesiredState desired) => inputs switch
    {
        { FirstNotification: null, Intent: not null, Devices.Count: 0 } => pass.ChangeUntil(desired),
        { FirstNotification: null, Intent: null, Devices.Count: > 0 } => pass.RepairOf(inputs.Devices.Keys),
        _ => null,
    };

    /// <summary>
    /// Logs an entry for another node that a complete pass had to change, although neither an intent nor the kernel gave a cause.
    /// </summary>
    private void ReportMissed(IEnumerable<DataplaneStep> steps)
    {
        DataplaneStep? missed = steps.FirstOrDefault(step => step
            is DataplaneStep.SetEntry { Entry: TunnelEntry or Neighbour or RemoteRoute }
            or DataplaneStep.RemoveEntry { Entry: TunnelEntry or Neighbour or RemoteRoute });
        if (missed is not null)
        {
            Log.Missed(logger, Key(missed));
        }
    }

    /// <returns>What was read afterwards. Null if a complete pass is needed.</returns>
    private async Task<ObservedState?> ChangeAsync(
        DataplanePass pass, PartialChange change, DesiredState desired, Func<DataplaneStep, bool> isAllowed, Action<StepResult> made,
        CancellationToken cancellationToken)
    {
        ChangeFilter before = _filter;
        ObservedState? seen = null;
        try
        {
            // Do not wait for the notifications that the steps cause, because a guest may wait. They lead to another read of the device.
            seen = await pass.ChangeAsync(change, desired, Admits, made, () => _inputs.LooksAt(change.Devices), cancellationToken);
            return seen;
        }
        finally
        {
            _filter = seen is null ? before : _filter.With(change, seen);
        }

        bool Admits(ObservedState found, DataplanePlan plan)
        {
            _filter = before.With(change, found);
            return plan.Steps.All(isAllowed);
        }
    }
}
