using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Events;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Running;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Vms.HighAvailability;

/// <summary>Records each change of the <see cref="HaState"/> of this node's VMs as an event and as a line of the log.</summary>
internal sealed partial class HaEvents(LocalVms locals, ProtectedVms vms, ILogger logger)
{
    /// <summary>Returns to the caller before it writes anything, so that a hanging drive cannot delay the pause of a guest.</summary>
    public async Task RecordAsync(VmRecord vm, HaStatus status)
    {
        ProtectedVm known = vms.Of(vm);
        HaState before = known.Recorded.Current.State;
        known.Recorded.Replace(status);
        if (status.State == before)
        {
            return;
        }

        string text = TextOf(status);
        (string, string)[] reason = status.Cause is null ? [] : [("reason", status.Cause.Reason)];
        locals.Of(vm).Event(
            EventTypes.VmHaStateChanged, $" {text}", [("from", before.ToString()), ("state", status.State.ToString()), .. reason]);
        await Task.Yield();
        Log.StateChanged(logger, vm.Name, text);
    }

    private static string TextOf(HaStatus status)
    {
        string state = status.State switch
        {
            HaState.Degraded => "is degraded",
            HaState.Syncing => "is syncing its replica",
            HaState.AtRisk => "is at risk",
            HaState.Paused => "is paused",
            HaState.FailingOver => "is failing over",
            _ => "is protected",
        };
        return status switch
        {
            { Cause: null } => state,
            { State: HaState.Syncing } => $"{state} (first cause: {status.Cause.Text})",
            _ => $"{state}: {status.Cause.Text}",
        };
    }

    private static partial class Log
    {
        [LoggerMessage(7301, LogLevel.Information, "VM {Vm} {Change}")]
        public static partial void StateChanged(ILogger logger, string vm, string change);
    }
}
