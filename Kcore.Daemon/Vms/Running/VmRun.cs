using Kcore.Daemon.Programs;
using Kcore.Daemon.Vms.Records;

namespace Kcore.Daemon.Vms.Running;

/// <summary>Why a VM has no hypervisor process.</summary>
internal enum VmEnd
{
    /// <summary>The VM has not run since the host started, or its end was not observed.</summary>
    Unknown = 0,

    /// <summary>The guest shut down by itself.</summary>
    GuestOff = 1,

    /// <summary>The systemd unit of the VM was stopped, manually or because the host shuts down.</summary>
    HostStopped = 2,

    /// <summary>The hypervisor crashed or could not start.</summary>
    Failed = 3,

    /// <summary>The hypervisor failed five times within five minutes. It is not restarted automatically any more.</summary>
    GivenUp = 4,

    /// <summary>The systemd unit has not ended yet, so the reason is not known.</summary>
    Pending = 5,
}

/// <summary>The observed state of a VM's hypervisor.</summary>
/// <param name="Process">Null if no hypervisor runs.</param>
/// <param name="IsStarting">No hypervisor runs, but systemd is about to start one.</param>
/// <param name="Since">When the process started.</param>
/// <param name="LastWords">After a failure, the last line of the hypervisor's output.</param>
internal sealed record VmRun(RunningProcess? Process, bool IsStarting, VmEnd End, int Restarts = 0, DateTimeOffset? Since = null, string? LastWords = null)
{
    /// <summary>Returns when the guest booted, which was on another node if it moved here while it ran. Null if no hypervisor runs.</summary>
    public DateTimeOffset? BootedAt(VmRecord vm) => vm.Continued is { } continued && (continued.Pid, continued.StartTime) == (Process?.Pid, Process?.StartTime) ? continued.BootedAt : Since;
}

/// <summary>The next step for a VM.</summary>
internal enum VmStep
{
    Nothing = 0,
    Start = 1,
    Stop = 2,

    /// <summary>Record that the VM should be off, because its guest has shut down.</summary>
    AcceptEnd = 3,

    /// <summary>Record that the hypervisor has ended for a restart, so that a new one starts.</summary>
    AcceptRestart = 4,
}

/// <summary>Compares the desired with the observed state of a VM and selects the next step. Pure.</summary>
internal static class VmRules
{
    /// <param name="isAsked">Whether a user has requested a start since the VM ended.</param>
    public static VmStep Next(VmRecord vm, VmRun run, bool isAsked) => (run.Process, vm.IsWanted) switch
    {
        (not null, true) => vm.IsRestarting ? VmStep.Stop : VmStep.Nothing,
        (not null, false) => VmStep.Stop,
        (null, false) => VmStep.Nothing,
        _ when run.End == VmEnd.Pending => VmStep.Nothing,
        _ when vm.IsRestarting => VmStep.AcceptRestart,
        _ when run.IsStarting => VmStep.Nothing,
        _ when isAsked => VmStep.Start,
        _ => AfterEnd(vm.Spec.Restart, run.End),
    };

    private static VmStep AfterEnd(VmRestart restart, VmEnd end) => (end, restart) switch
    {
        (VmEnd.Unknown, _) => VmStep.Start,
        (VmEnd.HostStopped or VmEnd.GivenUp, _) => VmStep.Nothing,
        (VmEnd.GuestOff, VmRestart.Always) => VmStep.Start,
        (VmEnd.GuestOff, _) => VmStep.AcceptEnd,
        (_, VmRestart.Never) => VmStep.Nothing,
        _ => VmStep.Start,
    };
}
