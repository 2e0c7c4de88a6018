using Kcore.Daemon.Platform;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Records;

namespace Kcore.Daemon.Vms.Running;

/// <summary>
/// Notes that a VM was stopped for a start that has not happened yet. Its unit then looks like one that a user has stopped on the host, so without
/// this note the next daemon would leave the VM off. A reboot may remove the note, because systemd then starts the VM.
/// </summary>
internal static class DueStart
{
    /// <exception cref="IOException">The file cannot be created.</exception>
    public static void Note(VmDirectories directories, string vm)
    {
        Host.Files.CreateDirectory(directories.Runtime);
        Host.Files.Open(directories.StartDue(vm), OpenMode.Append).Dispose();
    }

    /// <summary>The note is removed only after the start. If the guest has powered itself off since, the start has happened.</summary>
    public static bool IsNoted(VmDirectories directories, VmRecord vm) =>
        Host.Files.Exists(directories.StartDue(vm.Name)) && !Host.Files.Exists(directories.Of(vm).PoweredOff);

    /// <summary>Idempotent.</summary>
    public static void Clear(VmDirectories directories, string vm)
    {
        if (Host.Files.Exists(directories.StartDue(vm)))
        {
            OwnFiles.Delete(directories.StartDue(vm));
        }
    }
}
