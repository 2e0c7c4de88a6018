using Kcore.Daemon.Persistence;

namespace Kcore.Daemon.Dataplane.Apply;

/// <summary>
/// Opens the journals with the state of the host's settings and network cards before Kcore changed them. A reboot resets both, and the administrator may have
/// configured them since. So journals from before the last boot are deleted. The file "boot" contains the id of the boot to which the journals belong. The
/// postrm script reads it too.
/// </summary>
internal static class HostJournals
{
    /// <param name="directory">The data directory.</param>
    /// <param name="boot">See <see cref="HostBoot.Id"/>.</param>
    /// <param name="bootedAt">The time of the boot. It is compared with the age of journals from versions that did not write the file "boot".</param>
    /// <exception cref="IOException">The directory cannot be read or written.</exception>
    public static (SysctlJournal Sysctls, UplinkJournal Uplinks) Open(string directory, string boot, DateTimeOffset bootedAt)
    {
        string sysctls = Path.Combine(directory, "sysctl.json"), uplinks = Path.Combine(directory, "uplinks.json"), marker = Path.Combine(directory, "boot");
        bool isMarked = File.Exists(marker);
        if (!isMarked || File.ReadAllText(marker).Trim() != boot)
        {
            // Delete the journals before writing the marker. Otherwise a crash in between would make old journals look valid.
            foreach (string journal in (string[])[sysctls, uplinks])
            {
                if (isMarked || File.GetLastWriteTimeUtc(journal) < bootedAt.UtcDateTime)
                {
                    File.Delete(journal);
                }
            }

            File.WriteAllText(marker, boot + "\n");
        }

        return (new SysctlJournal(sysctls), new UplinkJournal(uplinks));
    }
}
