using System.Globalization;
using System.Runtime.InteropServices;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Programs;
using Kcore.Daemon.Vms.Files;

namespace Kcore.Daemon.Vms.Drivers;

/// <summary>
/// Gives a running hypervisor the directory of its VM in a storage that was configured or mounted after its start. Its unit can write only
/// to the directories that existed then.
/// </summary>
internal static class LateFolders
{
    /// <summary>W_OK in unistd.h.</summary>
    private const int Write = 2;

    /// <summary>Does nothing if the directory is missing, or if the hypervisor can use it already.</summary>
    /// <returns>Why the hypervisor cannot use it before its next start. Null if it can.</returns>
    /// <exception cref="IOException">The file system of the directory has failed.</exception>
    public static async Task<string?> OpenAsync(
        VmFiles files, string unit, RunningProcess hypervisor, string folder, TimeProvider time, CancellationToken token)
    {
        string? real = HypervisorUser.Find() is null || folder == files.Directory ? null : RealPath.Of(folder);
        if (real is null)
        {
            return null;
        }

        // The directory of the VM has the group of this hypervisor.
        SystemUser.OwnerOf(files.Directory).Admit(folder);
        string seen = string.Create(CultureInfo.InvariantCulture, $"/proc/{hypervisor.Pid}/root{real}");
        if (Host.Files.IsSameFile(real, seen) && Access(seen, Write) == 0)
        {
            return null;
        }

        string? failure = await new UnitCommands(time).RunAsync("systemctl", ["bind", "--mkdir", unit, real], token);
        return failure is null ? null : $"its hypervisor gets {folder} only at the next start ({failure})";
    }

    /// <summary>For root, this fails only on a read-only mount.</summary>
    [DllImport("libc", EntryPoint = "access")]
    private static extern int Access([MarshalAs(UnmanagedType.LPUTF8Str)] string path, int mode);
}
