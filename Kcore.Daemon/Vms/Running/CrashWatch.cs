using Kcore.Daemon.Events;
using Kcore.Daemon.Vms.Monitors;
using Kcore.Daemon.Vms.Records;

namespace Kcore.Daemon.Vms.Running;

/// <summary>Records that a hypervisor has ended unexpectedly and was started again. A VM that stays off has a finding instead.</summary>
internal sealed class CrashWatch(LocalVm local)
{
    /// <summary>The <see cref="VmRecord.Starts"/> at the crash. A start by a user changes them.</summary>
    private int? _starts;

    /// <param name="end">Why the last hypervisor has ended.</param>
    public void Look(VmRecord vm, VmRun? before, VmRun run, GuestEnd end)
    {
        if (before?.Process is not null && run.Process != before.Process)
        {
            bool isUnexpected = end is GuestEnd.Unknown or GuestEnd.Panicked && run.End is not (VmEnd.GuestOff or VmEnd.HostStopped);
            _starts = isUnexpected && vm is { IsWanted: true, IsRestarting: false, Phase: VmPhase.Ready } ? vm.Starts : null;
        }

        if (run.Process is not null && _starts is { } starts)
        {
            _starts = null;
            if (starts == vm.Starts)
            {
                local.Event(EventTypes.VmCrashed, " has crashed or was killed, and was started again");
            }
        }
    }
}
