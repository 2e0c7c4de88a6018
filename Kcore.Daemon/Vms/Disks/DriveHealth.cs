using Kcore.Daemon.Platform;

namespace Kcore.Daemon.Vms.Disks;

/// <summary>What the probes have shown about the drive of one directory. Pure: the caller passes the time.</summary>
internal sealed record DriveHealth
{
    /// <summary>Linux resets a SCSI or NVMe drive after 30 s without an answer, and the drive often works again then.</summary>
    public static readonly TimeSpan HangLimit = TimeSpan.FromSeconds(40);

    /// <summary>How long a failed drive must work before it gets VMs and replicas again.</summary>
    public static readonly TimeSpan Probation = TimeSpan.FromSeconds(30);

    private const int ErrorsMax = 3;
    private const string Silent = "does not answer";

    /// <summary>What is wrong, as the predicate of a sentence. It stays during the <see cref="Probation"/>.</summary>
    public string? Fault { get; private init; }

    /// <summary>Whether the drive has a fault, and no probe has succeeded since.</summary>
    public bool IsFailing => Fault is not null && WorksSince is null;

    /// <summary>Whether the fault is that the drive does not answer.</summary>
    public bool Hangs => Fault == Silent;

    /// <summary>Whether a probe has failed, so that further ones should follow at once.</summary>
    public bool IsSuspect => Errors is > 0 and < ErrorsMax;

    public DriveReading? Device { get; private init; }

    /// <summary>When the last probe has ended.</summary>
    public TimeSpan? ProbedAt { get; private init; }

    /// <summary>The failed probes in a row.</summary>
    private int Errors { get; init; }

    private TimeSpan? WorksSince { get; init; }

    /// <summary>For how long the drive has completed no request during the present probe.</summary>
    private TimeSpan Silence { get; init; }

    /// <summary>A drive that completes other requests is only slow, however long the probe waits.</summary>
    /// <param name="waited">The time since the probe began, or since the last call.</param>
    public DriveHealth AfterWait(TimeSpan waited, DriveReading? device)
    {
        DriveHealth next =
            this with { Device = device ?? Device, Silence = device?.Progress > Device?.Progress ? default : Silence + waited };
        return next.Silence < HangLimit ? next : next with { Fault = Silent, WorksSince = null };
    }

    /// <param name="error">As from <see cref="IDrives.ProbeAsync"/>.</param>
    public DriveHealth AfterProbe(TimeSpan now, string? error, DriveReading? device)
    {
        DriveHealth next =
            this with { Device = device ?? Device, ProbedAt = now, Silence = default, Errors = error is null ? 0 : Errors + 1 };
        return next.Errors switch
        {
            0 => next with { WorksSince = WorksSince ?? now, Fault = now - WorksSince >= Probation ? null : Fault },
            < ErrorsMax => next,
            _ => next with { Fault = $"fails ({error})", WorksSince = null },
        };
    }
}
