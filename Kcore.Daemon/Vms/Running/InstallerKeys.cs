using Kcore.Daemon.Platform;
using Kcore.Daemon.Vms.Images;
using Kcore.Daemon.Vms.Monitors;
using Kcore.Daemon.Vms.Records;

namespace Kcore.Daemon.Vms.Running;

/// <summary>
/// Starts the installer of Windows. Its ISO file boots only if somebody presses a key within a few seconds, which is before a user has opened the screen.
/// </summary>
internal static class InstallerKeys
{
    /// <summary>Enter, because any other key would stop the countdown in the boot menu of another ISO file.</summary>
    private const string Key = "ret";

    /// <summary>Firmware and boot loader read a few MiB until they ask for the key. The installer has several hundred.</summary>
    private const long LoadingBytes = 32 << 20;

    /// <summary>After this time, a key would disturb a user who types on the screen.</summary>
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(60);

    /// <summary>Presses a key if the installer may be waiting for one. Never does so if the disk has a system, which must boot instead.</summary>
    /// <param name="disk">Path of the boot disk.</param>
    /// <param name="age">Time since the hypervisor started.</param>
    /// <returns>Whether the caller should call again soon.</returns>
    public static async Task<bool> PressAsync(VmRecord vm, string disk, TimeSpan age, QmpMonitor guest, CancellationToken token)
    {
        if (vm is not { Os: GuestSystem.Windows, Isos.IsEmpty: false } || age > Limit)
        {
            return false;
        }

        try
        {
            if (HasSystem(disk) || (await guest.Blocks.CountersAsync(token)).Any(drive => drive.BytesRead > LoadingBytes))
            {
                return false;
            }

            await GuestDevices.PressAsync(guest, Key, token);
            return true;
        }
        catch (IOException)
        {
            // The hypervisor has just ended. The next observation shows this.
            return false;
        }
    }

    private static bool HasSystem(string path)
    {
        using HostFile disk = Host.Files.Open(path, OpenMode.Read, followsLinks: true);
        return PartitionTable.Read(disk) != BootWays.Unknown;
    }
}
