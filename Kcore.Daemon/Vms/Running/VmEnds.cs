using Kcore.Daemon.Platform;
using Kcore.Daemon.Programs;
using Kcore.Daemon.Vms.Drivers;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Monitors;
using Kcore.Daemon.Vms.Records;

namespace Kcore.Daemon.Vms.Running;

/// <summary>
/// Decides why a VM has no hypervisor. Only the user or the guest stops a VM for good, so <see cref="VmEnd.GuestOff"/> needs evidence that the
/// guest was not asked to shut down. Without this evidence, the VM stays wanted.
/// </summary>
/// <remarks>
/// A guest that obeys the power button ends exactly like one that powers itself off. With systemd, only the unit knows the difference, so the
/// unit stores the evidence in <see cref="VmFiles.PoweredOff"/>. This works while the daemon is down, and the file outlasts a reboot.
/// </remarks>
internal static class VmEnds
{
    /// <summary>Returns the end of a VM that is a systemd unit.</summary>
    /// <param name="reported">What the last hypervisor has told this daemon.</param>
    public static VmEnd OfUnit(VmFiles files, ProgramState unit, GuestEnd reported) => (unit.Activity, unit.ExitStatus) switch
    {
        (ProgramActivity.Running or ProgramActivity.Stopping, _) => VmEnd.Pending,
        (ProgramActivity.Starting, _) => VmEnd.Unknown,

        // A hypervisor also exits without an error after SIGTERM.
        _ when Host.Files.Exists(files.PoweredOff) => reported is GuestEnd.Stopped or GuestEnd.Panicked ? VmEnd.Failed : VmEnd.GuestOff,
        (ProgramActivity.Failed, _) => VmEnd.GivenUp,
        (_, 0) => VmEnd.HostStopped,
        (_, not null) => VmEnd.Failed,

        // While the host shuts down, systemd unloads stopped units and forgets their exit status.
        _ => reported == GuestEnd.PoweredOff ? VmEnd.HostStopped : VmEnd.Unknown,
    };

    /// <summary>Returns the end of a VM that is a child of the daemon. Such a guest gets the power button only from a command of the user.</summary>
    /// <inheritdoc cref="OfUnit"/>
    public static VmEnd OfChild(VmFiles files, HypervisorKind hypervisor, ProgramState child, GuestEnd reported) => (child.ExitStatus, reported) switch
    {
        (null or 0, GuestEnd.PoweredOff) => VmEnd.GuestOff,

        // Cloud Hypervisor reports no reason.
        (0, _) when hypervisor == HypervisorKind.CloudHypervisor && !IsUnexplained(files) => VmEnd.GuestOff,
        (null, _) => VmEnd.Unknown,
        _ => VmEnd.Failed,
    };

    /// <summary>The event for <see cref="VmEnd.GuestOff"/>. Version 51 of Cloud Hypervisor ends in the same way after SIGTERM.</summary>
    public static string OfGuest(VmFiles files, HypervisorKind hypervisor) => " was switched off by its guest"
        + (hypervisor == HypervisorKind.CloudHypervisor && !OutlivesGuest(files) ? ", or by a SIGTERM to Cloud Hypervisor" : "");

    /// <summary>Stores the evidence if a hypervisor has exited without an error before its unit was stopped.</summary>
    /// <param name="exitCode">EXIT_CODE of systemd.exec(5). Null while the hypervisor runs.</param>
    /// <param name="exitStatus">EXIT_STATUS of systemd.exec(5).</param>
    /// <exception cref="IOException">The file cannot be created.</exception>
    /// <exception cref="VmStartException">The exit is a failure. systemd restarts a unit whose command for the stop has failed.</exception>
    public static void Note(VmFiles files, string? exitCode, string? exitStatus)
    {
        if ((exitCode, exitStatus) is not ("exited", "0"))
        {
            return;
        }

        if (IsUnexplained(files))
        {
            throw new VmStartException("Cloud Hypervisor has ended although its guest has not shut down");
        }

        NoteGuestOff(files);
    }

    /// <summary>Stores the evidence that the guest has powered itself off.</summary>
    /// <exception cref="IOException">The file cannot be created.</exception>
    public static void NoteGuestOff(VmFiles files)
    {
        Host.Files.Open(files.PoweredOff, OpenMode.Append).Dispose();
        Host.Files.FlushDirectory(files.Directory);
    }

    /// <summary>Removes the evidence durably, because the VM is about to start or to leave this node. Idempotent.</summary>
    public static void Clear(VmFiles files)
    {
        if (Host.Files.Exists(files.PoweredOff))
        {
            OwnFiles.Delete(files.PoweredOff);
            Host.Files.FlushDirectory(files.Directory);
        }
    }

    /// <summary>Whether an exit without an error is a failure.</summary>
    private static bool IsUnexplained(VmFiles files) =>
        OutlivesGuest(files) && !Host.Files.Exists(Path.Combine(files.Sockets, VmSockets.GuestOff));

    private static bool OutlivesGuest(VmFiles files)
    {
        try
        {
            return VmStart.Read(files.Start).Arguments.Contains(CloudHypervisorCommand.OutlivesGuest, StringComparer.Ordinal);
        }
        catch (VmStartException)
        {
            return false;
        }
    }
}
