namespace Kcore.Daemon.Persistence;

/// <summary>Identifies the current boot of the host. Stored data about the kernel's state is invalid after a reboot.</summary>
internal static class HostBoot
{
    /// <summary>Random id that the kernel creates at each boot (random(4)). Empty if it cannot be read.</summary>
    public static string Id { get; } = Read();

    private static string Read()
    {
        try
        {
            return File.ReadAllText("/proc/sys/kernel/random/boot_id").Trim();
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return "";
        }
    }
}
