namespace Kcore.Daemon.Vms.Monitors;

/// <summary>The state of a guest as its hypervisor reports it.</summary>
internal enum GuestState
{
    Running = 0,

    /// <summary>The hypervisor paused the guest because the disk of the host is full.</summary>
    DiskFull = 1,

    /// <summary>The hypervisor paused the guest for another reason, which <see cref="GuestReport.Detail"/> names.</summary>
    Paused = 2,

    /// <summary>The guest kernel panicked.</summary>
    Panicked = 3,

    /// <summary>The hypervisor was started with a paused guest (<see cref="Drivers.VmLaunch.IsPaused"/>).</summary>
    Waiting = 4,

    /// <summary>The guest has shut down, and its hypervisor waits for <see cref="IVmMonitor.PressPowerButtonAsync"/> to end.</summary>
    Off = 5,
}

/// <summary>Why the connection to a hypervisor ended.</summary>
internal enum GuestEnd
{
    /// <summary>The hypervisor crashed, was killed or gave no reason, or this side closed the connection.</summary>
    Unknown = 0,

    /// <summary>The guest shut down, by its own command or after the power button was pressed.</summary>
    PoweredOff = 1,

    /// <summary>The guest kernel panicked.</summary>
    Panicked = 2,

    /// <summary>The hypervisor was told to exit, usually by a signal.</summary>
    Stopped = 3,
}

/// <param name="Version">Name and version of the hypervisor, such as <c>QEMU 7.2.22</c>.</param>
internal sealed record GuestReport(GuestState State, string? Detail, string Version);

/// <summary>
/// Control connection to a running hypervisor. All calls throw an <see cref="IOException"/> if the hypervisor does not answer in time, and a
/// <see cref="MonitorRefusedException"/> if it refuses. Calls may run concurrently.
/// </summary>
internal interface IVmMonitor : IAsyncDisposable
{
    /// <summary>Completes when the hypervisor has ended or the connection is lost. Never fails.</summary>
    Task<GuestEnd> Ended { get; }

    Task<GuestReport> ReportAsync(CancellationToken token);

    /// <summary>Returns the machine type of the guest with its version (<see cref="Drivers.QemuMachines"/>). Null if the hypervisor has only one.</summary>
    Task<string?> MachineAsync(CancellationToken token);

    /// <summary>Presses the ACPI power button. Callers must repeat this, because a guest ignores the button while it boots.</summary>
    Task PressPowerButtonAsync(CancellationToken token);

    /// <summary>Resumes a guest that the hypervisor has paused.</summary>
    Task ContinueAsync(CancellationToken token);

    /// <summary>Informs the guest that a disk has grown. The file must already have the new size.</summary>
    /// <param name="node">As <see cref="Records.VmDisk.Id"/>. A guest of Cloud Hypervisor has only its boot disk.</param>
    Task ResizeDiskAsync(string node, long bytes, CancellationToken token);
}

/// <summary>The hypervisor refused a command. The connection remains usable.</summary>
internal sealed class MonitorRefusedException(string message) : IOException(message);
